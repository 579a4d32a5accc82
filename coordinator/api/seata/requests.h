// Translates between Seata's requests and the calls for registered transactions in thrift/client.thrift.
#pragma once

#include <functional>
#include <optional>
#include <variant>

#include "common/rpc/client.h"
#include "coordinator/api/seata/codec.h"

namespace vow::seata {

// The limit for applications, resources and tables, and for the stored part of a transaction's name.
inline constexpr std::size_t max_name_bytes = 512;

using Request =
    std::variant<wire::BeginRegisteredRequest, wire::RegisterBranchRequest, wire::UpdateBranchRequest,
                 wire::QueryRowsRequest, wire::ConcludeRequest, wire::RegisteredStatusRequest>;

// The parts of a request that the accepting node supplies.
struct Origin {
  std::string_view application{};
  std::int64_t connection_id = 0;
  std::int64_t branch_id = 0;
  bool may_wait = true;  // for a locked row
  std::size_t max_rows = 0;
};

// Returns the concatenated 16-byte hashes of the rows in "table:key,key;table:key". The hash is part of the
// log format.
[[nodiscard]] Result<std::string, std::string> hash_rows(std::string_view resource,
                                                         std::string_view lock_keys, std::size_t max_rows);
// Returns at most `max_bytes` of valid UTF-8.
[[nodiscard]] std::string display_text(std::string_view text, std::size_t max_bytes);

inline constexpr std::string_view state_machine_error =
    "Vow does not support Seata's saga state machine, because it could not retry a compensation that fails; "
    "use "
    "@CompensationBusinessAction, or a saga of Vow (VOW-1039)";
// Returns true if the request comes from Seata's saga state machine. to_request() rejects it.
[[nodiscard]] bool uses_state_machine(const Message& message);

// Returns the call for a client's request, or the response that rejects it.
[[nodiscard]] Result<Request, Response> to_request(const Message& message, const Origin& origin);
// Returns the response to a request that has definitely failed.
[[nodiscard]] Response failed_response(Type type, std::string error);
// Makes one attempt. `done` receives nullopt if the request must be repeated.
void send_request(rpc::Client& leader, const Request& request, rpc::CallTimeout timeout,
                  std::function<void(std::optional<Response>)> done);

}  // namespace vow::seata

// The client's side of Seata's wire format. It shares no code with the listener, and is itself tested against frames of the
// Java client (tests/server/seata/golden_frames.txt).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace vow::seata_client {

inline constexpr std::size_t header_bytes = 16;

enum class Kind { request, response, one_way, heartbeat, heartbeat_response };
enum class Mode { at, tcc, state_machine, xa, saga_annotation };

// Message types that a coordinator sends.
namespace message_type {
inline constexpr int begun = 2, commit_branch = 3, rollback_branch = 5, commit_result = 8,
                     rollback_result = 10, branch_registered = 12, branch_reported = 14, status_result = 16,
                     global_report_result = 18, lock_result = 22, ordered_results = 60,
                     initiator_registered = 102, participant_registered = 104, delete_undo_logs = 111,
                     batch_results = 121;
}
namespace global_status {
inline constexpr int unknown = 0, open = 1, rolling_back = 4, timeout_rolling_back = 6, committed = 9,
                     rolled_back = 11, rollback_failed = 12, timeout_rolled_back = 13,
                     timeout_rollback_failed = 14, finished = 15;
}
namespace branch_status {
inline constexpr int prepared = 2, failed = 3, committed = 5, commit_retry = 6, rolled_back = 8,
                     rollback_retry = 9, rollback_blocked = 10, commit_unknown = 11, rollback_unknown = 12,
                     read_only = 13;
}
namespace exception_code {
inline constexpr int lock_conflict = 2, no_transaction = 10, not_open = 11, lock_conflict_no_retry = 20;
}

struct Frame {
  Kind kind = Kind::request;
  std::int32_t id = 0;
  std::string body{};
  int version = 1;
  int codec = 1;
  int compressor = 0;
  std::string header_pairs{};  // encoded
};

struct Branch {
  Mode mode = Mode::at;
  std::string resource = "orders-db";
  std::string rows{};  // "table:key,key;table:key"
  std::string data{};
};

// A message from the coordinator. Its type determines which fields are set.
struct Message {
  int type = 0;
  std::int32_t id = 0;  // of the frame, or of the request in a batch
  bool ok = false;
  std::string error{};
  int code = 0;
  int status = 0;
  bool is_free = false;
  std::string xid{};
  std::int64_t branch = 0;
  Mode mode = Mode::at;
  std::string resource{};
  std::string data{};
  std::vector<Message> parts{};  // of a batch
};

[[nodiscard]] std::string big_endian(std::int64_t value, std::size_t bytes);
// Returns the string after its length, which takes `length_bytes`.
[[nodiscard]] std::string sized(std::string_view value, std::size_t length_bytes = 2);

[[nodiscard]] std::string encode(const Frame& frame);
// Returns the total length of the frame that starts with `header`.
[[nodiscard]] std::size_t frame_length(std::string_view header);
// Both throw std::runtime_error if a byte is missing, left over or invalid.
[[nodiscard]] Frame decode_frame(std::string_view bytes);
[[nodiscard]] Message decode_message(const Frame& frame);

// The bodies of the frames that a client sends.
namespace body {
[[nodiscard]] std::string register_initiator(std::string_view application, std::string_view extra = "",
                                             std::string_view version = "2.6.0");
[[nodiscard]] std::string register_participant(std::string_view application, std::string_view resources,
                                               std::string_view version = "2.6.0");
[[nodiscard]] std::string begin(std::int32_t timeout_ms = 60'000, std::string_view name = "checkout");
[[nodiscard]] std::string commit(std::string_view xid);
[[nodiscard]] std::string rollback(std::string_view xid);
[[nodiscard]] std::string status(std::string_view xid);
// Reports that the state machine has committed.
[[nodiscard]] std::string report_saga(std::string_view xid);
[[nodiscard]] std::string register_branch(std::string_view xid, const Branch& branch);
[[nodiscard]] std::string lock_query(std::string_view xid, const Branch& branch);
// Names the mode AT and no resource, as the Java client does for any branch.
[[nodiscard]] std::string report(std::string_view xid, std::int64_t branch, int status,
                                 std::string_view data = "");
// `result` is the encoded result code, message and exception code; the default means success.
[[nodiscard]] std::string phase_two_result(const Message& command, int status,
                                           std::string_view result = std::string_view("\1\0", 2));
// Clients before 1.5 send no ids.
[[nodiscard]] std::string batch(const std::vector<std::string>& requests,
                                const std::vector<std::int32_t>& ids = {});
}  // namespace body

// Returns the digest of an initiator in the group `default` at 127.0.0.1.
[[nodiscard]] std::string signature(std::string_view secret_key, std::int64_t timestamp_ms);
// Returns the `extra` field of that initiator's registration.
[[nodiscard]] std::string signed_extra(std::string_view access_key, std::string_view secret_key,
                                       std::int64_t timestamp_ms);

}  // namespace vow::seata_client

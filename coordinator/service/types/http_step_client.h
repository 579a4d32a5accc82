// Interface for sending saga steps as HTTP requests, to services that do not use the SDK.
//
// The client knows the node's configuration: the allowed hosts and headers, and the named services with
// their secrets. Secrets never cross this interface.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/state/saga/definition.h"

namespace vow::services {

struct StepRequest {
  std::string call;  // "POST http://flights/book" or "POST service://payments/charges", without placeholders
  std::vector<std::pair<std::string, std::string>> headers;
  std::string body;              // JSON, or empty
  std::uint64_t timeout_ms = 0;  // 0 selects the client's default
};

struct StepResponse {
  int status = 0;                    // 0 if no response arrived
  std::string body{};                // the error message if no response arrived
  bool is_too_long = false;          // the body exceeded max_response_bytes and was dropped
  std::uint64_t retry_after_ms = 0;  // from the Retry-After header
};

class HttpStepClient {
 public:
  // Exceeds the limit on outputs, because a step can select parts of a larger response.
  static constexpr std::size_t max_response_bytes = std::size_t{1} << 20;

  virtual ~HttpStepClient() = default;
  // Sends the request at most once. Calls `done` exactly once, later, with the response or on timeout. Both
  // run on the loop.
  virtual void call(StepRequest request, std::function<void(StepResponse)> done) = 0;
  // Returns the number of requests that may be in flight to all hosts together.
  [[nodiscard]] virtual std::size_t max_requests() const = 0;
  // Returns the concurrency limit of the named service in `call`, if the service has its own.
  [[nodiscard]] virtual std::optional<std::size_t> max_requests_for(std::string_view /*call*/) const {
    return {};
  }
  // Returns an error message if `call` names an unknown service or a host that is not allowed. The path and
  // the query may contain placeholders.
  [[nodiscard]] virtual std::optional<std::string> check_destination(std::string_view /*call*/) const {
    return {};
  }
  // Returns an error message if the destination of `call` does not allow a header. The name is in lower case.
  [[nodiscard]] virtual std::optional<std::string> check_header(std::string_view /*call*/,
                                                                std::string_view /*header*/) const {
    return {};
  }
};

// Returns an error message, with the step's name, if `client` cannot send an HTTP call of the step. A null
// client can send none. The result depends on this node's configuration, so only the leader checks, before it
// proposes a record.
[[nodiscard]] std::optional<std::string> check_destinations(const HttpStepClient* client,
                                                            const sagas::Step& step);
// The same for all steps and for `on_end`.
[[nodiscard]] std::optional<std::string> check_destinations(const HttpStepClient* client,
                                                            const sagas::Definition& definition);

}  // namespace vow::services

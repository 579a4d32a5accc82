// Interface for sending saga steps as HTTP requests, to services that do not use the SDK.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/state/saga/step_scheduler.h"

namespace vow::services {

struct StepRequest {
  std::string call;  // "POST http://flights/book"
  std::vector<std::pair<std::string, std::string>> headers;
  std::string body;  // JSON
};

class HttpStepClient {
 public:
  virtual ~HttpStepClient() = default;
  // Sends the request. Calls `done` exactly once, with the response or on timeout. Both run on the loop.
  virtual void call(StepRequest request, std::function<void(sagas::AttemptResult)> done) = 0;
  // Returns the number of requests that may be in flight to all hosts together.
  [[nodiscard]] virtual std::size_t max_requests() const = 0;
};

// Maps an HTTP response to the result of an attempt.
[[nodiscard]] sagas::AttemptResult to_attempt_result(int status, std::string body);

}  // namespace vow::services

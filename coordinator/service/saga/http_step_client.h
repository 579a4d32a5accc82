// Who sends the steps of sagas to services by HTTP: services without the SDK.
#pragma once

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

class StepCaller {
 public:
  virtual ~StepCaller() = default;
  // Called on the loop. So is `done`, once: with what the service has answered, or when the time for that is up.
  virtual void call(StepRequest request, std::function<void(sagas::Answer)> done) = 0;
};

// What a response means. `status` is that of HTTP.
[[nodiscard]] sagas::Answer answer_of(int status, std::string body);

}  // namespace vow::services

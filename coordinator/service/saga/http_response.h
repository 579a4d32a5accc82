// Classifies the responses to HTTP steps.
#pragma once

#include "coordinator/service/types/http_step_client.h"
#include "coordinator/state/saga/step_scheduler.h"

namespace vow::services {

// Returns the result of an attempt at the step or at its compensation:
//
//   202, 425                 pending, unless listed in `accept_on`
//   2xx, `accept_on`         completed; with `reject_when`, refused if it holds, and an error if it cannot be
//                            evaluated
//   `reject_on`              refused; a compensation cannot be refused
//   any other, no response   error
[[nodiscard]] sagas::AttemptResult classify_response(const sagas::Step& step, bool is_compensation,
                                                     const StepResponse& response);

}  // namespace vow::services

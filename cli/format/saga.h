// Output of `vow saga show`.
#pragma once

#include <cstdint>
#include <string>

#include "common/types/wire_states.h"
#include "thrift/gen/client/client_types.h"

namespace vow::cli {

[[nodiscard]] inline bool is_unfinished_saga(const std::string& state) {
  return state == name(wire::SagaState::running) || state == name(wire::SagaState::compensating);
}
// Returns the state for a list, in which an activity such as sleeping or paused replaces the state.
[[nodiscard]] inline std::string display_state(const wire::SagaInfo& saga) {
  if (!saga.activity.empty()) return saga.activity;
  return saga.paused ? std::string(name(wire::SagaActivity::paused)) : saga.state;
}

[[nodiscard]] std::string describe_saga(const wire::SagaInfo& saga, std::int64_t now_ms, bool color);

}  // namespace vow::cli

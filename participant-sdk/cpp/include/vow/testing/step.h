/// @file
/// The steps of the commit protocol, at which tests can inject crashes (see testing.h).
#pragma once

#include <cstdint>
#include <string_view>

#include "vow/export.h"

namespace vow {

/// A step of the commit protocol in a client process.
enum class step : std::uint8_t {
  enlist,       ///< a branch begins
  prepare,      ///< a branch is prepared in its database
  vote,         ///< the branch's vote is sent to the coordinator, or added to the initiator's commit request
  commit,       ///< the commit request is sent to the coordinator
  decide,       ///< the coordinator's decision arrives
  finish,       ///< a prepared branch is committed or rolled back in its database
  acknowledge,  ///< the finished branch is reported to the coordinator
  saga_step,    ///< the function of a saga requests a step and receives its output, or reports its result
};
/// Returns the name of the step.
[[nodiscard]] VOW_EXPORT std::string_view name(step value);

}  // namespace vow

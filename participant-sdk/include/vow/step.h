/// @file
/// The steps that a process takes for a transaction. Tests can end the process at each of them (testing.h).
#pragma once

#include <cstdint>
#include <string_view>

#include "vow/export.h"

namespace vow {

/// A step of the commit protocol in a client process.
enum class step : std::uint8_t {
  enlist,       ///< a branch begins to work
  prepare,      ///< a branch is prepared in its database
  vote,         ///< the coordinator is told so
  commit,       ///< the coordinator is asked to commit
  decide,       ///< its answer arrives
  end,          ///< a prepared branch is committed or rolled back in its database
  acknowledge,  ///< the coordinator is told so
};
/// Returns the name of the step.
[[nodiscard]] VOW_EXPORT std::string_view name(step of);

}  // namespace vow

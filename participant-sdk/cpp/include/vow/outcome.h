/// @file
/// Transaction outcomes and branch modes.
#pragma once

#include <cstdint>
#include <string_view>

#include "vow/export.h"

namespace vow {

/// The outcome of a transaction, as far as it is known.
enum class outcome : std::uint8_t {
  /// All participants have committed or will commit. This outcome is final.
  committed,
  /// All participants have rolled back or will roll back. This outcome is final.
  rolled_back,
  /// This process does not know the outcome yet. Call client::wait() to get it.
  unknown,
};
/// Returns the name of the outcome.
[[nodiscard]] VOW_EXPORT std::string_view name(outcome value);

}  // namespace vow

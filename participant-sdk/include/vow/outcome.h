/// @file
/// What is known about the outcome of a transaction.
#pragma once

#include <cstdint>
#include <string_view>

#include "vow/export.h"

namespace vow {

/// The outcome of a transaction, as far as it is known.
enum class outcome : std::uint8_t {
  /// It is committed everywhere, or will be: nothing can change that any more.
  committed,
  /// It is rolled back everywhere, or will be: likewise.
  rolled_back,
  /// The outcome is not known here yet. client::wait() finds out.
  unknown,
};
/// Returns the name of the outcome.
[[nodiscard]] VOW_EXPORT std::string_view name(outcome of);

/// How a branch is prepared.
enum class mode : std::uint8_t {
  xa,  ///< by the database's own prepared transaction
};

}  // namespace vow

// Catalog entries for participant databases, in ascending order of code.
#pragma once

#include <span>

#include "coordinator/cli/errors/catalog.h"

namespace vow::cli {

// Returns VOW-51xx: database configuration.
[[nodiscard]] std::span<const Explanation> database_explanations();
// Returns VOW-52xx: database operations.
[[nodiscard]] std::span<const Explanation> branch_explanations();

}  // namespace vow::cli

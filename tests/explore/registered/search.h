// Breadth-first search of the model of registered transactions.
#pragma once

#include <span>

#include "tests/explore/registered/world.h"
#include "tests/explore/search.h"

namespace vow::explore::registered_model {

[[nodiscard]] std::span<const Bounds> full_bounds();
// Returns small bounds that take a few seconds in total.
[[nodiscard]] std::span<const Bounds> quick_bounds();

// Needs make_checks_throw(). `SearchResult::steps_of_kind` is indexed by Action.
[[nodiscard]] SearchResult explore(const Bounds& bounds);

}  // namespace vow::explore::registered_model

// Breadth-first search of all states of a scope, which yields a shortest counterexample.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tests/explore/scope.h"
#include "tests/explore/world.h"

namespace vow::explore {

struct Counterexample {
  std::string violation;           // the violated invariant
  std::vector<std::string> steps;  // a shortest path to the violation
};

struct SearchResult {
  std::string scope;
  std::uint64_t states = 0;
  std::uint64_t steps = 0;          // transitions executed
  std::uint64_t leader_states = 0;  // distinct states of the production code
  std::uint32_t depth = 0;          // length of the longest shortest path
  std::uint64_t liveness_runs = 0;  // fault-free runs that checked liveness
  bool complete = false;
  double seconds = 0;
  std::optional<Counterexample> counterexample;
  std::array<std::uint64_t, step_kinds> steps_of_kind{};  // only steps that changed the state
  std::array<std::uint64_t, 16> verdicts{};
};

struct SearchOptions {
  std::uint64_t max_states = 60'000'000;  // the search stops, incomplete, beyond this limit
  std::function<void(std::uint64_t states, std::uint32_t depth)> progress;
};

[[nodiscard]] SearchResult explore(const Scope& scope, const SearchOptions& options);

// Returns a function for each scope of the native model or the registered model, which explores that scope.
using Exploration = std::function<SearchResult()>;
[[nodiscard]] std::vector<Exploration> explorations(bool is_registered, bool is_quick);

}  // namespace vow::explore

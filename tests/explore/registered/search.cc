#include "tests/explore/registered/search.h"

#include <chrono>
#include <deque>

#include "common/base/check.h"
#include "tests/explore/invariants.h"
#include "tests/explore/visited_set.h"

namespace vow::explore::registered_model {
namespace {

static_assert(static_cast<std::size_t>(Action::restore_backup) < step_kinds);

constexpr std::array<Bounds, 3> all_bounds{{{"registered_disasters", {2, 0}, true},
                                            {"registered_rows", {1, 2}, false},
                                            {"registered", {2, 2}, true}}};

// A state is stored as the shortest path to it, because a machine is large and cannot be copied.
using Path = std::vector<Move>;

Cluster replay(const Bounds& bounds, const Path& path) {
  Cluster cluster(bounds);
  for (const Move move : path) cluster.execute(move);
  return cluster;
}

// Adds the unvisited successors of the state to the queue. After an exception, `path` leads to the violation.
void expand(const Bounds& bounds, Path& path, VisitedSet& visited, std::deque<Path>& queue,
            SearchResult& result) {
  Cluster cluster = replay(bounds, path);
  const std::string before = cluster.fingerprint();
  for (const Move move : cluster.enabled_moves()) {
    path.push_back(move);
    cluster.execute(move);
    ++result.steps;
    const std::string after = cluster.fingerprint();
    if (visited.insert(after)) queue.push_back(path);
    path.pop_back();
    if (after != before) ++result.steps_of_kind[static_cast<std::size_t>(move.action)];
    if (after != before || move.action == Action::load_snapshot) cluster = replay(bounds, path);
  }
  ++result.liveness_runs;
  cluster.check_liveness();
}

}  // namespace

std::span<const Bounds> full_bounds() { return std::span(all_bounds).last(1); }
std::span<const Bounds> quick_bounds() { return std::span(all_bounds).first(2); }

SearchResult explore(const Bounds& bounds) {
  const auto start_time = std::chrono::steady_clock::now();
  SearchResult result;
  result.scope = bounds.name;
  VisitedSet visited;
  visited.insert(Cluster(bounds).fingerprint());
  std::deque<Path> queue(1);
  Path path;
  const auto report = [&](const char* violation) {
    result.counterexample = Counterexample{violation, {}};
    for (const Move move : path) result.counterexample->steps.push_back(describe(move));
  };
  try {
    while (!queue.empty()) {
      path = std::move(queue.front());
      queue.pop_front();
      result.depth = static_cast<std::uint32_t>(path.size());
      expand(bounds, path, visited, queue, result);
    }
    result.complete = true;
  } catch (const InvariantViolation& violation) {
    report(violation.what());
  } catch (const CheckFailed& failure) {
    report(failure.what());
  }
  result.states = visited.size();
  result.seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - start_time).count();
  return result;
}

}  // namespace vow::explore::registered_model

#include "tests/sim/ledger.h"

#include <fmt/format.h>

#include "coordinator/raft/message.h"
#include "tests/sim/violation.h"

namespace vow::sim {
namespace {

constexpr const char* never_applied = "a rejected command is never applied";
constexpr const char* applied_once = "a command appears at one log position";

}  // namespace

void Ledger::rejected(std::uint64_t attempt) {
  rejected_.insert(attempt);
  if (const auto found = positions_.find(attempt); found != positions_.end()) {
    throw Violation(never_applied, fmt::format("attempt {} was rejected, but is in the log at {}", attempt,
                                               raft::describe(found->second)));
  }
}

void Ledger::done(std::uint64_t attempt, storage::LogPosition position) {
  const auto found = positions_.find(attempt);
  if (found == positions_.end() || found->second != position) {
    throw Violation(
        "a successful command is in the log at the reported position",
        fmt::format("attempt {} was reported successful at {}, but {}", attempt, raft::describe(position),
                    found == positions_.end() ? "was not applied" : "is at another position"));
  }
}

void Ledger::applied(std::uint64_t attempt, storage::LogPosition position) {
  if (attempt == 0 || attempt >= next_) {
    throw Violation("only proposed commands are applied",
                    fmt::format("attempt {} at {} was never made", attempt, raft::describe(position)));
  }
  if (rejected_.contains(attempt)) {
    throw Violation(never_applied, fmt::format("attempt {} was rejected, but is applied at {}", attempt,
                                               raft::describe(position)));
  }
  const auto [it, is_new] = positions_.emplace(attempt, position);
  if (!is_new && it->second != position) {
    throw Violation(applied_once, fmt::format("attempt {} is in the log at {} and at {}", attempt,
                                              raft::describe(it->second), raft::describe(position)));
  }
}

}  // namespace vow::sim

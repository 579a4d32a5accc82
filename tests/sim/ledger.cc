#include "tests/sim/ledger.h"

#include <fmt/format.h>

#include "coordinator/raft/message.h"
#include "tests/sim/violation.h"

namespace vow::sim {
namespace {

constexpr const char* refused_means_never = "a rejected command is never applied";
constexpr const char* once = "a command appears at one log position";

}  // namespace

void Ledger::refused(std::uint64_t attempt) {
  refused_.insert(attempt);
  if (const auto found = places_.find(attempt); found != places_.end()) {
    throw Violation(refused_means_never, fmt::format("attempt {} was rejected, but is in the log at {}",
                                                     attempt, raft::describe(found->second)));
  }
}

void Ledger::done(std::uint64_t attempt, storage::LogPosition at) {
  const auto found = places_.find(attempt);
  if (found == places_.end() || found->second != at) {
    throw Violation("a successful command is in the log at the reported position",
                    fmt::format("attempt {} was reported successful at {}, but {}", attempt, raft::describe(at),
                                found == places_.end() ? "was not applied" : "is at another position"));
  }
}

void Ledger::applied(std::uint64_t attempt, storage::LogPosition at) {
  if (attempt == 0 || attempt >= next_) {
    throw Violation("only proposed commands are applied",
                    fmt::format("attempt {} at {} was never made", attempt, raft::describe(at)));
  }
  if (refused_.contains(attempt)) {
    throw Violation(refused_means_never,
                    fmt::format("attempt {} was rejected, but is applied at {}", attempt, raft::describe(at)));
  }
  const auto [place, is_new] = places_.emplace(attempt, at);
  if (!is_new && place->second != at) {
    throw Violation(once, fmt::format("attempt {} is in the log at {} and at {}", attempt,
                                      raft::describe(place->second), raft::describe(at)));
  }
}

}  // namespace vow::sim

#include "participant-sdk/cpp/branch/shared_branches.h"

#include <fmt/format.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

SharedBranches::Taken SharedBranches::take_existing(const std::string& xid, const std::string& branch) {
  const Instant until = std::chrono::steady_clock::now() + runtime_.options().call_timeout;
  return take(xid, branch, until, /*reserve=*/false);
}

SharedBranches::Taken SharedBranches::take(const std::string& xid, const std::string& branch, Instant until,
                                           bool reserve) {
  const Key key{xid, branch};
  std::unique_lock lock(mutex_);
  const bool is_free = changed_.wait_until(lock, until, [&] {
    const auto it = branches_.find(key);
    return it == branches_.end() || it->second != nullptr;
  });
  if (!is_free) return {Found::in_use};

  const auto it = branches_.find(key);
  if (it != branches_.end()) return {Found::taken, std::move(it->second)};
  if (reserve) branches_.try_emplace(key);
  return {Found::none};
}

void SharedBranches::put(std::unique_ptr<SharedBranch> branch) {
  {
    const std::lock_guard lock(mutex_);
    auto& slot = branches_[{branch->id.xid, branch->id.branch}];
    slot = std::move(branch);
  }
  changed_.notify_all();
}

void SharedBranches::drop(const std::string& xid, const std::string& branch) {
  {
    const std::lock_guard lock(mutex_);
    branches_.erase({xid, branch});
  }
  changed_.notify_all();
}

std::vector<std::pair<SharedBranches::Key, Instant>> SharedBranches::idle_branches() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::pair<Key, Instant>> result;
  for (const auto& [key, branch] : branches_) {
    if (branch) result.emplace_back(key, branch->deadline);
  }
  return result;
}

std::vector<std::unique_ptr<SharedBranch>> SharedBranches::take_all(const std::string& resource) {
  std::vector<std::unique_ptr<SharedBranch>> result;
  {
    const std::lock_guard lock(mutex_);
    for (auto it = branches_.begin(); it != branches_.end();) {
      if (it->second && it->second->resource == resource) {
        result.push_back(std::move(it->second));
        it = branches_.erase(it);
      } else {
        ++it;
      }
    }
  }

  changed_.notify_all();
  return result;
}

void SharedBranches::rollback(const std::string& xid, const std::string& branch) {
  auto taken = take_existing(xid, branch);
  if (taken.found == Found::in_use) throw shared_in_use(xid, branch);
  if (taken.found == Found::none) return;

  try {
    taken.branch->work->rollback();
  } catch (const std::exception& failure) {
    // Closing the connection rolls back an unprepared branch.
    runtime_.log(log_level::debug,
                 fmt::format("{} in {}: {}", xid, taken.branch->resource, without_retry_advice(failure)));
  }

  taken.branch->work->notify_completion(false);
  taken.branch.reset();
  drop(xid, branch);
}

void SharedBranches::run_cleanup() {
  const Clock& clock = runtime_.clock();
  std::uint64_t connections = 0;
  Instant next = clock.now();
  while (runtime_.wait_for_reconnect(connections, next)) {
    try {
      // A branch that has not voted may be rolled back at any time, and cannot commit after its deadline.
      for (const auto& [key, deadline] : idle_branches()) {
        if (clock.now() >= deadline) discard(key, "the deadline has passed");
      }
      for (CoordinatorSession& session : clusters_.sessions()) query_outcomes(session);
    } catch (...) {
      if (!runtime_.is_dead()) throw;
    }
    next = clock.now() + runtime_.options().recovery_interval;
  }
}

// The coordinator forgets these branches when the leader changes or the session ends, and then sends no
// rollback.
void SharedBranches::query_outcomes(CoordinatorSession& session) {
  auto branches = idle_branches();
  std::erase_if(branches, [&](const auto& branch) { return clusters_.of(branch.first.first) != &session; });
  if (branches.empty()) return;
  const auto connection = session.connection(runtime_.clock().now(), {});
  if (!connection) return;

  // `involved` stays unset, because it would roll back a transaction that is still open.
  std::vector<wire::OutcomeRequest> queries(std::min(branches.size(), max_outcome_queries));
  for (std::size_t i = 0; i < queries.size(); ++i) queries[i].xid = branches[i].first.first;
  const auto responses = connection->client().outcomes(queries, runtime_.options().call_timeout);
  if (!responses) {
    session.abandon(connection);
    return;
  }

  // A commit includes only prepared branches, so even then an idle one is a leftover of a late duplicate.
  for (std::size_t i = 0; i < std::min(queries.size(), responses->size()); ++i) {
    const auto verdict = (*responses)[i].verdict;
    const bool is_final = verdict == wire::Verdict::rolled_back || verdict == wire::Verdict::committed ||
                          verdict == wire::Verdict::nothing_to_commit;
    if (is_final) discard(branches[i].first, "the transaction has finished");
  }
}

void SharedBranches::discard(const Key& key, const char* reason) {
  const auto& [xid, branch] = key;
  try {
    rollback(xid, branch);
    runtime_.log(log_level::info, fmt::format("rolled back a shared branch of {}: {}", xid, reason));
  } catch (const std::exception& failure) {
    runtime_.log(log_level::warning, fmt::format("cannot roll back a shared branch of {}: {}", xid,
                                                 without_retry_advice(failure)));
  }
}

}  // namespace vow::sdk

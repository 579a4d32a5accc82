#include "participant-sdk/branch/shared_branches.h"

#include <fmt/format.h>

#include "participant-sdk/support/errors.h"

namespace vow::sdk {

SharedBranches::Taken SharedBranches::take_existing(const std::string& xid, const std::string& branch) {
  return take(xid, branch, std::chrono::steady_clock::now() + runtime_.options().call_timeout, false);
}

SharedBranches::Taken SharedBranches::take(const std::string& xid, const std::string& branch, Instant until,
                                           bool keep_place) {
  const Key key{xid, branch};
  std::unique_lock lock(mutex_);
  const bool is_free = changed_.wait_until(lock, until, [&] {
    const auto at = branches_.find(key);
    return at == branches_.end() || at->second != nullptr;
  });
  if (!is_free) return {Found::in_use};
  const auto at = branches_.find(key);
  if (at != branches_.end()) return {Found::taken, std::move(at->second)};
  if (keep_place) branches_.try_emplace(key);
  return {Found::none};
}

void SharedBranches::put(std::unique_ptr<SharedBranch> branch) {
  {
    const std::lock_guard lock(mutex_);
    auto& place = branches_[{branch->as.xid, branch->as.branch}];
    place = std::move(branch);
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

std::vector<std::pair<SharedBranches::Key, Instant>> SharedBranches::waiting() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::pair<Key, Instant>> all;
  for (const auto& [key, branch] : branches_) {
    if (branch) all.emplace_back(key, branch->deadline);
  }
  return all;
}

std::vector<std::unique_ptr<SharedBranch>> SharedBranches::take_all(const std::string& resource) {
  std::vector<std::unique_ptr<SharedBranch>> all;
  {
    const std::lock_guard lock(mutex_);
    for (auto at = branches_.begin(); at != branches_.end();) {
      if (at->second && at->second->resource == resource) {
        all.push_back(std::move(at->second));
        at = branches_.erase(at);
      } else {
        ++at;
      }
    }
  }
  changed_.notify_all();
  return all;
}

void SharedBranches::rollback(const std::string& xid, const std::string& branch) {
  auto taken = take_existing(xid, branch);
  if (taken.found == Found::in_use) throw shared_in_use(xid, branch);
  if (taken.found == Found::none) return;
  try {
    taken.branch->work->rollback();
  } catch (const std::exception& problem) {
    // Closing the connection rolls back an unprepared branch.
    runtime_.log(log_level::debug,
                 fmt::format("{} in {}: {}", xid, taken.branch->resource, without_retry_advice(problem)));
  }
  taken.branch->work->has_ended(false);
  taken.branch.reset();
  drop(xid, branch);
}

void SharedBranches::run_cleanup() {
  const Clock& clock = runtime_.clock();
  std::uint64_t connections = 0;
  for (Instant next = clock.now(); runtime_.wait_for_reconnect(connections, next);
       next = clock.now() + runtime_.options().recovery_interval) {
    try {
      // A branch that has not voted may be rolled back at any time, and cannot commit after its deadline.
      for (const auto& [key, deadline] : waiting()) {
        if (clock.now() >= deadline) discard(key, "the deadline has passed");
      }
      query_outcomes();
    } catch (...) {
      if (!runtime_.is_dead()) throw;
    }
  }
}

// The coordinator forgets these branches when the leader changes or the session ends, and then sends no rollback.
void SharedBranches::query_outcomes() {
  const auto branches = waiting();
  const auto connection = branches.empty() ? nullptr : link_.connection(runtime_.clock().now(), {});
  if (!connection) return;
  // `involved` stays unset, because it would roll back a transaction that is still open.
  std::vector<wire::Question> questions(std::min(branches.size(), questions_max));
  for (std::size_t i = 0; i < questions.size(); ++i) questions[i].xid = branches[i].first.first;
  const auto answers = connection->client().outcomes(questions, runtime_.options().call_timeout);
  if (!answers) return link_.doubt(connection);
  for (std::size_t i = 0; i < std::min(questions.size(), answers->size()); ++i) {
    if ((*answers)[i].verdict == wire::Verdict::rolled_back) discard(branches[i].first, "the transaction is rolled back");
  }
}

void SharedBranches::discard(const Key& key, const char* reason) {
  const auto& [xid, branch] = key;
  try {
    rollback(xid, branch);
    runtime_.log(log_level::info,
                 fmt::format("rolled back a shared branch of {}: {}", xid, reason));
  } catch (const std::exception& problem) {
    runtime_.log(log_level::warning, fmt::format("cannot roll back a shared branch of {}: {}", xid,
                                                 without_retry_advice(problem)));
  }
}

}  // namespace vow::sdk

#include "coordinator/service/status/monitor.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/fair_share.h"
#include "coordinator/service/status/diagnostics.h"

namespace vow::services {

void Monitor::on_applied(const machine::Command& command) {
  if (const auto* decide = std::get_if<machine::Decide>(&command)) {
    time_series_.record_commit(decide->xid, decide->timestamp_ms);
    return;
  }

  const auto* conclude = std::get_if<registered::Conclude>(std::get_if<registered::Record>(&command));
  if (conclude == nullptr) return;

  // A late commit is applied as a rollback.
  if (service_.machine().resolve_registered(conclude->xid, /*is_leader=*/false).is_commit())
    time_series_.record_commit(conclude->xid, conclude->timestamp_ms);
}

void Monitor::tick(txn::ClockTime now) {
  time_series_.prune(now.wall_ms);
  if (const Leader* const leader = service_.leader_state()) sample(*leader, now);

  if (waiters_.empty()) return;
  refresh(now);
  for (Waiter& entry : std::exchange(waiters_, {})) {
    const bool is_unchanged = entry.after == status_.version;
    if (is_unchanged && now.monotonic_ms < entry.deadline_ms && !entry.done.is_cancelled()) {
      waiters_.push_back(std::move(entry));
    } else {
      entry.done(status_);
    }
  }
}

void Monitor::sample(const Leader& leader, txn::ClockTime now) {
  if (term_state_.term != leader.term()) term_state_ = {.term = leader.term()};

  const std::uint64_t rollbacks =
      leader.transactions().counters().rolled_back + leader.registered().counters().rolled_back;
  const std::uint64_t new_rollbacks = rollbacks - term_state_.rollbacks;
  term_state_.rollbacks = rollbacks;
  time_series_.record_leader_stats(leader.clock_ms(), new_rollbacks, leader.delivery().undelivered());

  if (now.monotonic_ms < term_state_.sample_at_ms) return;
  term_state_.sample_at_ms = now.monotonic_ms + HotRows::sample_interval_ms;
  term_state_.hot_rows.sample(leader.deadlocks().waits(now.monotonic_ms));

  // Padding with index 0 ensures that no follower counts as lagging early in the term.
  term_state_.committed.resize(Trends::lag_ms / HotRows::sample_interval_ms);
  term_state_.committed.push_front(service_.node().raft().commit());
  term_state_.appended.resize(Trends::lag_ms / HotRows::sample_interval_ms);
  term_state_.appended.push_front(service_.node().raft().log().last().index);
}

void Monitor::await(const wire::StatusRequest& request, txn::ClockTime now, Callback<wire::Status> done) {
  refresh(now);
  if (request.after != status_.version || request.wait_ms == 0) return done(status_);

  // The caller has the current version, so it waits for a change, within its share of the waiters.
  std::string principal = done.owner();
  const auto own = principal.empty() ? 0 : std::ranges::count(waiters_, principal, &Waiter::principal);
  if (!is_within_share(static_cast<std::size_t>(own), waiters_.size(), max_waiters))
    return done(reject(Code::overloaded, "too many status requests are waiting; retry without wait_ms"));

  waiters_.push_back({request.after, now.monotonic_ms + static_cast<std::uint64_t>(request.wait_ms),
                      std::move(principal), std::move(done)});
}

void Monitor::refresh(txn::ClockTime now) {
  const Leader* const leader = service_.leader_state();
  const std::uint64_t clock_ms = leader != nullptr ? leader->clock_ms() : now.wall_ms;
  const NodeId leader_id = service_.node().raft().leadership().leader;

  // Reuse the summary for a second, unless the leadership has changed. Only its clock is always current.
  const bool has_same_leader = leader_ == leader_id && status_.is_leader == (leader != nullptr);
  const bool is_valid = has_same_leader && now.monotonic_ms < valid_until_ms_;
  leader_ = leader_id;
  if (!is_valid) status_ = wire::Status();
  status_.clock_ms = number(clock_ms);
  if (is_valid) return;

  valid_until_ms_ = now.monotonic_ms + 1'000;
  status_.node = to_string(service_.node().self());
  status_.is_leader = leader != nullptr;
  status_.sagas = number(service_.machine().sagas().size());
  status_.memory_budget_bytes = number(service_.memory_budget_bytes());
  status_.state_quota_bytes = number(service_.state_quota_bytes());
  status_.state_bytes = number(service_.state_bytes());
  status_.last_backup_ms = number(service_.machine().last_backup_ms());

  Trends trends;
  if (leader != nullptr) {
    sample(*leader, now);
    const txn::OpenTransactions& table = leader->transactions().open();
    status_.transactions = number(table.size() - table.count(txn::State::rolled_back) +
                                  service_.machine().registered().unfinished());
    status_.hot_rows = term_state_.hot_rows.top();
    status_.outboxes = list_outboxes(*leader, max_outboxes);
    status_.agents = leader->delivery().agent_names(max_listed_agents);
    add_deadlocks(*leader, now);
    trends = {
        .past_commit_index = term_state_.committed.back(),
        .past_last_index = term_state_.appended.back(),
        .hot_rows = status_.hot_rows,
        .samples = time_series_.between(clock_ms - std::min(clock_ms, Trends::window_ms), clock_ms).samples};
  }

  status_.findings = diagnose(service_, trends);
  status_.has_more = status_.findings.size() > max_findings;
  if (status_.has_more) status_.findings.resize(max_findings);
  status_.version = version();
}

void Monitor::add_deadlocks(const Leader& leader, txn::ClockTime now) {
  for (const bool named_locks : {false, true}) {
    const auto& recent = named_locks ? leader.locks().deadlocks() : leader.deadlocks().recent();
    for (wire::DeadlockInfo entry : recent.entries) {
      entry.named_locks = named_locks;
      // Convert the monotonic time to the clock of the summary.
      entry.at_ms += status_.clock_ms - number(now.monotonic_ms);
      status_.deadlocks.push_back(std::move(entry));
    }
  }

  std::stable_sort(status_.deadlocks.begin(), status_.deadlocks.end(),
                   [](const auto& a, const auto& b) { return a.at_ms > b.at_ms; });
}

std::string Monitor::version() const {
  // While work is in progress, attempt counts and ages change without a new record.
  const bool is_idle =
      status_.findings.empty() && status_.hot_rows.empty() && status_.transactions + status_.sagas == 0;
  std::string fingerprint =
      fmt::format("{} {} {} {}", status_.node, leader_.value(), service_.node().applied().index.value(),
                  is_idle ? 0 : valid_until_ms_);

  // These events change the summary without a log record.
  if (const Leader* const leader = service_.leader_state()) {
    const TxnService::Counters& counters = leader->transactions().counters();
    fingerprint += fmt::format(" {} {} {} {} {}", counters.rolled_back, counters.all_read_only,
                               leader->context().sessions_opened(), leader->delivery().session_count(),
                               leader->deadlocks().victim_count());
  }
  for (const wire::OutboxInfo& outbox : status_.outboxes)
    fingerprint += fmt::format(" {} {} {}", outbox.resource, outbox.messages, outbox.oldest_ms);

  return fmt::format("{:x}", std::hash<std::string>{}(fingerprint));
}

}  // namespace vow::services

#include "coordinator/service/status/monitor.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/service/status/diagnostics.h"

namespace vow::services {

void Monitor::applied(const machine::Command& command) {
  if (const auto* decide = std::get_if<machine::Decide>(&command)) last_hour_.committed(*decide);
}

void Monitor::tick(txn::Moment now) {
  last_hour_.pass(now.wall_ms);
  if (const Leader* const leader = service_.leading()) sample(*leader, now);
  if (waiters_.empty()) return;
  refresh(now);
  for (Waiter& each : std::exchange(waiters_, {})) {
    if (each.after == status_.version && now.monotonic_ms < each.until_ms) {
      waiters_.push_back(std::move(each));
    } else {
      each.done(status_);
    }
  }
}

void Monitor::sample(const Leader& leader, txn::Moment now) {
  if (of_term_.term != leader.term()) of_term_ = {.term = leader.term()};
  const std::uint64_t rollbacks = leader.transactions().counters().rolled_back;
  last_hour_.led(leader.clock_ms(), rollbacks - std::exchange(of_term_.rollbacks, rollbacks),
                 leader.delivery().undelivered());
  if (now.monotonic_ms < of_term_.sample_at_ms) return;
  of_term_.sample_at_ms = now.monotonic_ms + HotRows::sample_every_ms;
  of_term_.hot_rows.sample(leader.deadlocks().waits(now.monotonic_ms));
  // Padding with index 0 ensures that no follower counts as lagging early in the term.
  of_term_.committed.resize(Trends::lag_ms / HotRows::sample_every_ms);
  of_term_.committed.push_front(service_.node().raft().commit());
}

void Monitor::await(const wire::AwaitStatus& request, txn::Moment now, Done<wire::Status> done) {
  refresh(now);
  if (request.after != status_.version || request.wait_ms == 0) return done(status_);
  if (waiters_.size() >= waiters_max)
    return done(reject(Code::overloaded, "too many status requests are waiting; retry without wait_ms"));
  waiters_.push_back(
      {request.after, now.monotonic_ms + static_cast<std::uint64_t>(request.wait_ms), std::move(done)});
}

void Monitor::refresh(txn::Moment now) {
  const Leader* const leader = service_.leading();
  const std::uint64_t clock_ms = leader != nullptr ? leader->clock_ms() : now.wall_ms;
  const NodeId leads = service_.node().raft().leadership().leader;
  const bool is_valid = std::exchange(leader_, leads) == leads && status_.leading == (leader != nullptr) &&
                        now.monotonic_ms < valid_until_ms_;
  if (!is_valid) status_ = wire::Status();
  status_.clock_ms = number(clock_ms);
  if (is_valid) return;

  valid_until_ms_ = now.monotonic_ms + 1'000;
  status_.node = to_string(service_.node().self());
  status_.leading = leader != nullptr;
  status_.sagas = number(service_.machine().sagas().size());
  Trends trends;
  if (leader != nullptr) {
    sample(*leader, now);
    const txn::OpenTransactions& table = leader->transactions().open();
    status_.transactions = number(table.size() - table.count(txn::State::rolled_back));
    status_.hot_rows = of_term_.hot_rows.shown();
    add_deadlocks(*leader, now);
    trends = {
        .committed_before = of_term_.committed.back(),
        .hot_rows = status_.hot_rows,
        .samples = last_hour_.between(clock_ms - std::min(clock_ms, Trends::samples_ms), clock_ms).samples};
  }
  status_.findings = findings_of(service_, trends);
  status_.has_more = status_.findings.size() > findings_max;
  if (status_.has_more) status_.findings.resize(findings_max);
  status_.version = version();
}

void Monitor::add_deadlocks(const Leader& leader, txn::Moment now) {
  for (const bool of_locks : {false, true}) {
    for (wire::DeadlockShown each :
         (of_locks ? leader.locks().deadlocks() : leader.deadlocks().recent()).all) {
      each.of_locks = of_locks;
      each.at_ms += status_.clock_ms - number(now.monotonic_ms);
      status_.deadlocks.push_back(std::move(each));
    }
  }
  std::stable_sort(status_.deadlocks.begin(), status_.deadlocks.end(),
                   [](const auto& a, const auto& b) { return a.at_ms > b.at_ms; });
}

std::string Monitor::version() const {
  // While work is in progress, attempt counts and ages change without a new record.
  const bool is_quiet =
      status_.findings.empty() && status_.hot_rows.empty() && status_.transactions + status_.sagas == 0;
  std::string all = fmt::format("{} {} {} {}", status_.node, leader_.value(),
                                service_.node().applied().index.value(), is_quiet ? 0 : valid_until_ms_);
  if (const Leader* const leader = service_.leading()) {
    const TxnService::Counters& counters = leader->transactions().counters();
    all += fmt::format(" {} {} {} {} {}", counters.rolled_back, counters.only_read,
                       leader->context().sessions_opened(), leader->delivery().session_count(),
                       leader->deadlocks().found());
  }
  return fmt::format("{:x}", std::hash<std::string>{}(all));
}

}  // namespace vow::services

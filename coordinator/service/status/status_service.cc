#include "coordinator/service/status/status_service.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/service/saga/saga_view.h"
#include "coordinator/service/txn/txn_view.h"

namespace vow::services {
namespace {

// Work budget for one list, which is built on the loop. Scanning a transaction or branch costs 1, and
// formatting it costs `format_cost`.
constexpr std::size_t list_cost_max = 500'000;
constexpr std::size_t cost_of_showing = 10;

// Maximum number of holders and waiters listed for one lock.
constexpr std::size_t queue_shown_max = 10;

template <class Branches>
bool fits(std::string_view state, const Branches& branches, const TransactionFilter& filter) {
  if (!filter.state.empty() && state != filter.state) return false;
  return filter.resource.empty() ||
         std::any_of(branches.begin(), branches.end(),
                     [&](const txn::OpenBranch& branch) { return branch.resource == filter.resource; });
}

// Returns the oldest matching transactions, with abort tombstones last. If the budget runs out, the result
// covers only part of the table.
std::vector<txn::Xid> oldest(const txn::OpenTransactions& table, const TransactionFilter& filter) {
  if (filter.unfinished && table.size() == table.count(txn::State::rolled_back)) return {};
  std::vector<std::pair<bool, txn::Xid>> all;
  const auto keep_oldest = [&] {
    if (all.size() <= filter.limit) return;
    std::nth_element(all.begin(), all.begin() + number(filter.limit), all.end());
    all.resize(filter.limit);
  };
  std::size_t cost = 0;
  for (std::size_t part = 0; part < table.parts() && cost < list_cost_max; ++part) {
    table.for_each_in(part, [&](const txn::Xid& xid, const txn::Transaction& transaction) {
      const bool has_ended = transaction.state == txn::State::rolled_back;
      if (has_ended && filter.unfinished) return;
      cost += 1 + (filter.resource.empty() ? 0 : transaction.branches.size());
      if (xid > filter.after && fits(name(transaction.state), transaction.branches, filter))
        all.emplace_back(has_ended, xid);
    });
    if (all.size() >= 4 * filter.limit) keep_oldest();
  }
  keep_oldest();
  std::sort(all.begin(), all.end());
  std::vector<txn::Xid> xids;
  xids.reserve(all.size());
  for (const auto& [has_ended, xid] : all) xids.push_back(xid);
  return xids;
}

}  // namespace

std::vector<TransactionShown> StatusService::list_transactions(const TransactionFilter& filter) const {
  std::vector<TransactionShown> found;
  std::size_t cost = 0;
  const auto enough = [&] { return found.size() >= filter.limit || cost >= list_cost_max; };
  if (leading_) {
    for (const txn::Xid& xid : oldest(leading_->transactions().open(), filter)) {
      if (enough()) break;
      found.push_back(show(xid).value());
      cost += (1 + found.back().branches.size()) * cost_of_showing;
    }
  }
  if (filter.unfinished) return found;
  // Append finished transactions, newest first.
  for (std::size_t nth = 0; nth < local_.recent_transactions.size() && !enough(); ++nth) {
    const RecentTransactions::Ended& ended = local_.recent_transactions.latest(nth);
    const std::size_t looks = 1 + ended.branches.size();
    cost += looks;
    if (leading_ && leading_->transactions().open().find(ended.xid) != nullptr) continue;
    if (!fits(name(ended.answer.verdict), ended.branches, filter)) continue;
    found.push_back(shown(ended));
    cost += looks * cost_of_showing;
  }
  return found;
}

std::optional<TransactionShown> StatusService::show(const txn::Xid& xid) const {
  TransactionShown one;
  const txn::Transaction* transaction = leading_ ? leading_->transactions().open().find(xid) : nullptr;
  if (transaction != nullptr) {
    one = shown(xid, *transaction, leading_->context());
    // An abort tombstone has no branches.
    const RecentTransactions::Ended* ended =
        one.branches.empty() ? local_.recent_transactions.find(xid) : nullptr;
    if (ended != nullptr) one.branches = shown(*ended).branches;
  } else if (const RecentTransactions::Ended* ended = local_.recent_transactions.find(xid)) {
    one = shown(*ended);
  } else if (const txn::Decision* decision = machine().decisions().find(xid)) {
    one = shown(*decision, machine().decisions().resources());
  } else {
    const txn::Answer answer = leading_ ? leading_->transactions().look(xid) : local_.replicated_outcome(xid);
    const bool is_known = answer.verdict == txn::Verdict::committed ||
                          answer.verdict == txn::Verdict::rolled_back ||
                          answer.verdict == txn::Verdict::forgotten;
    if (!is_known) return std::nullopt;
    one = shown(xid, answer);
  }
  if (const auto* forced = machine().decisions().forced(xid)) {
    for (const txn::Forced& each : *forced) one.forced.push_back(shown(each));
    for (BranchShown& branch : one.branches) {
      const auto is_it = [&](const txn::Forced& each) { return each.branch.view() == branch.branch; };
      if (std::any_of(forced->begin(), forced->end(), is_it)) branch.standing = "forced";
    }
  }
  return one;
}

std::vector<SagaShown> StatusService::list_sagas(const SagaFilter& filter) const {
  std::vector<SagaShown> all;
  const auto is_wanted = [&](const sagas::Saga& saga) {
    return all.size() < filter.limit && (filter.state.empty() || filter.state == name(saga.state())) &&
           (filter.name.empty() || filter.name == saga.definition().name);
  };
  machine().sagas().for_each_after(filter.after, [&](const sagas::Sagas::Running& one) {
    if (is_wanted(one.saga)) all.push_back(shown(one.id, one.saga, saga_service()));
    return all.size() < filter.limit;
  });
  if (filter.unfinished) return all;
  for (const auto& ended : local_.recent_sagas.all()) {
    if (is_wanted(ended.saga)) all.push_back(shown(ended));
  }
  return all;
}

std::optional<SagaShown> StatusService::show(const sagas::SagaId& id) const {
  if (const sagas::Saga* const saga = machine().sagas().find(id)) return shown(id, *saga, saga_service());
  for (const auto& ended : local_.recent_sagas.all()) {
    if (ended.id == id) return shown(ended);
  }
  return std::nullopt;
}

std::vector<wire::LockShown> StatusService::list_locks(const wire::ListLocks& request) const {
  const locks::Locks& all = machine().locks();
  std::vector<wire::LockShown> found;
  for (auto at = all.queues().lower_bound(request.prefix);
       at != all.queues().end() && at->first.starts_with(request.prefix) && std::ssize(found) < request.limit;
       ++at) {
    wire::LockShown& lock = found.emplace_back();
    lock.name = at->first;
    for (const auto& [place, slot] : at->second) {
      if (lock.queue.size() == queue_shown_max) break;
      lock.queue.push_back(shown(*all.entries().at(slot), all));
    }
    lock.left_out = number(at->second.size() - lock.queue.size());
  }
  return found;
}

std::vector<SessionShown> StatusService::list_sessions() const {
  if (!leading_) return {};
  std::vector<SessionShown> all = leading_->delivery().sessions(local_.now.monotonic_ms);
  for (SessionShown& session : all)
    session.session =
        number(txn::session_number(leading_->term(), static_cast<std::uint32_t>(session.session)).value());
  return all;
}

std::vector<ResourceShown> StatusService::list_resources() const {
  return leading_ ? leading_->delivery().resources(local_.now.monotonic_ms) : std::vector<ResourceShown>();
}

void StatusService::tick() {
  look_at_disk();
  monitor_.tick(local_.now);
}

void StatusService::look_at_disk() {
  const raft::Raft& raft = node().raft();
  if (raft.ticks_without_write() == 0) disk_worked_at_ms_ = local_.now.monotonic_ms;
  const bool works = node().refusal().empty() && !raft.disk_hangs();
  if (std::exchange(disk_works_, works) == works) return;
  disk_changed_({"disk", works, works ? "the disk has recovered" : check_disk().detail});
}

Check StatusService::check_disk() const {
  const auto failed = [](std::string why) { return Check{"disk", false, std::move(why)}; };
  if (node().stopped()) return failed(node().stopped()->what);
  const raft::Raft& raft = node().raft();
  if (!raft.is_writable())
    return failed("this node rejects new entries until its disk is writable: " + node().refusal());
  if (!raft.disk_hangs()) {
    const std::string& waits = node().refusal();
    return {"disk", true,
            waits.empty() ? "the log is writable" : "the log is writable, but snapshots are failing: " + waits};
  }
  const std::uint64_t waited_ms = local_.now.monotonic_ms - disk_worked_at_ms_;
  return failed(fmt::format(
      "the disk is stalled: a write has waited for {:.1f} s without an error. This node applies no entries until "
      "the write completes, and is the leader only if no other node can be. Check the disk and the kernel log",
      static_cast<double>(waited_ms) / 1000));
}

std::vector<Check> StatusService::checks() const {
  std::vector<Check> all{check_disk()};

  const raft::Leadership leadership = node().raft().leadership();
  const bool knows = !leadership.leader.is_zero();
  all.push_back(
      {"leader", knows,
       knows ? fmt::format("node {} is the leader in term {}", leadership.leader.value(), leadership.term.value())
             : "no leader is known: a majority of the members must be up and able to reach each other"});

  const Index committed = node().raft().commit();
  const Index applied = node().applied().index;
  const bool caught_up = applied + 1'000 >= committed;
  all.push_back({"applied", caught_up,
                 fmt::format("applied up to {} of {} committed", applied.value(), committed.value())});
  const bool leads = leadership.role == raft::Role::leader;
  all.push_back({"term_started", !leads || leading_ != nullptr,
                 !leads     ? "this node is a follower"
                 : leading_ ? "this node is the leader and is serving requests"
                            : "this node is the leader and is waiting for the first entry of its term to be committed"});
  all.push_back({"serving", !local_.draining,
                 local_.draining ? "this node is shutting down" : "this node accepts new work"});
  const std::vector<Limit> limits = leading_ ? leading_->limits() : std::vector<Limit>(1);
  const Limit& fullest = *std::max_element(
      limits.begin(), limits.end(), [](const Limit& a, const Limit& b) { return a.share() < b.share(); });
  all.push_back({"capacity", fullest.standing() != Limit::Standing::reached,
                 fullest.standing() == Limit::Standing::far ? "usage is well below all limits" : words_of(fullest)});
  all.push_back(check_clock());
  return all;
}

Check StatusService::check_clock() const {
  const std::string mend = "fix time synchronization on this host";
  if (const auto astray_ms = node().clock_astray_ms(node().self())) {
    return {"clock", false,
            fmt::format("the wall clock is {} most members' clocks: this node should not be the leader; {}",
                        distance(*astray_ms), mend)};
  }
  if (local_.now.wall_ms > txn::Xid::clock_ms_max)
    return {"clock", false,
            "the wall clock is set to a year after 2108, which transaction IDs cannot represent; " + mend};
  if (leading_ && leading_->clock_is_off())
    return {"clock", false,
            "the wall clock has jumped by more than 5 s since this node became the leader: " + mend};
  return {"clock", true, "the wall clock agrees with those of the members"};
}

}  // namespace vow::services

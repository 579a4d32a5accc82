// What operators see of a coordinator.
#include <algorithm>

#include "coordinator/service/node_coordinator.h"
#include "coordinator/service/status/monitor.h"
#include "coordinator/service/txn/txn_view.h"

namespace vow::services {
namespace {

// What a list may cost, since making it holds up the loop. Each transaction and branch that it looks at costs
// one, and each that it shows costs cost_of_showing.
constexpr std::size_t list_cost_max = 500'000;
constexpr std::size_t cost_of_showing = 10;

// Monitoring keeps the figures of each resource for months. If there are more resources than this, only those
// with the largest backlogs have figures.
constexpr std::size_t resources_measured_max = 1'000;

template <class Branches>
bool fits(std::string_view state, const Branches& branches, const TransactionFilter& filter) {
  if (!filter.state.empty() && state != filter.state) return false;
  return filter.resource.empty() ||
         std::any_of(branches.begin(), branches.end(),
                     [&](const txn::OpenBranch& branch) { return branch.resource == filter.resource; });
}

// The oldest of those that fit. Marks come last, since they have ended. Of a table that is too large to look through,
// it has the oldest of a part.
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

std::vector<ResourceShown> measured(std::vector<ResourceShown> resources) {
  if (resources.size() <= resources_measured_max) return resources;
  std::stable_sort(resources.begin(), resources.end(),
                   [](const auto& a, const auto& b) { return a.backlog > b.backlog; });
  resources.resize(resources_measured_max);
  return resources;
}

Metric gauge(std::string name, std::string help, double value,
             std::map<std::string, std::string> labels = {}) {
  return {std::move(name), std::move(help), Metric::Kind::gauge, std::move(labels), value, {}};
}

Metric counter(std::string name, std::string help, std::uint64_t value,
               std::map<std::string, std::string> labels = {}) {
  return {std::move(name),
          std::move(help),
          Metric::Kind::counter,
          std::move(labels),
          static_cast<double>(value),
          {}};
}

}  // namespace

std::vector<TransactionShown> NodeCoordinator::list(const TransactionFilter& filter) const {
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
  // Then what has ended, the latest first.
  for (std::size_t nth = 0; nth < recent_.size() && !enough(); ++nth) {
    const RecentTransactions::Ended& ended = recent_.latest(nth);
    const std::size_t looks = 1 + ended.branches.size();
    cost += looks;
    if (leading_ && leading_->transactions().open().find(ended.xid) != nullptr) continue;
    if (!fits(name(ended.answer.verdict), ended.branches, filter)) continue;
    found.push_back(shown(ended));
    cost += looks * cost_of_showing;
  }
  return found;
}

std::optional<TransactionShown> NodeCoordinator::show(const txn::Xid& xid) const {
  TransactionShown one;
  const txn::Transaction* transaction = leading_ ? leading_->transactions().open().find(xid) : nullptr;
  if (transaction != nullptr) {
    one = shown(xid, *transaction, *leading_);
    // A mark has no branches any more.
    const RecentTransactions::Ended* ended = one.branches.empty() ? recent_.find(xid) : nullptr;
    if (ended != nullptr) one.branches = shown(*ended).branches;
  } else if (const RecentTransactions::Ended* ended = recent_.find(xid)) {
    one = shown(*ended);
  } else if (const txn::Decision* decision = machine().decisions().find(xid)) {
    one = shown(*decision, machine().decisions().resources());
  } else {
    const txn::Answer answer =
        leading_ ? leading_->transactions().look(xid) : answer_as_follower(xid, std::nullopt);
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

std::vector<SessionShown> NodeCoordinator::sessions() const {
  if (!leading_) return {};
  std::vector<SessionShown> all = leading_->delivery().sessions(now_.monotonic_ms);
  for (SessionShown& session : all)
    session.session =
        number(txn::session_number(leading_->term(), static_cast<std::uint32_t>(session.session)).value());
  return all;
}

std::vector<ResourceShown> NodeCoordinator::resources() const {
  return leading_ ? leading_->delivery().resources(now_.monotonic_ms) : std::vector<ResourceShown>();
}

void NodeCoordinator::status(const wire::AwaitStatus& request, Done<wire::Status> done) {
  monitor_->await(request, now_, std::move(done));
}

wire::Samples NodeCoordinator::samples(const wire::ListSamples& request) const {
  return monitor_->last_hour().between(static_cast<std::uint64_t>(request.since_ms), now_.wall_ms);
}

std::vector<Metric> NodeCoordinator::metrics() const {
  const raft::Raft& raft = node_->raft();
  const txn::Decisions& decisions = machine().decisions();
  std::vector<Metric> all{
      gauge("vow_leading", "1 if this node leads and answers", leading_ ? 1 : 0),
      gauge("vow_term", "The current Raft term", static_cast<double>(raft.term().value())),
      gauge("vow_committed_index", "The last entry known to be committed",
            static_cast<double>(raft.commit().value())),
      gauge("vow_applied_index", "The last entry that was applied",
            static_cast<double>(node_->applied().index.value())),
      gauge("vow_snapshot_index", "The last entry that the newest snapshot covers",
            static_cast<double>(node_->snapshot().index.value())),
      gauge("vow_decisions", "Decisions on record", static_cast<double>(decisions.size())),
      gauge("vow_decisions_unfinished", "Decisions with a branch that has not confirmed",
            static_cast<double>(decisions.unfinished())),
      gauge("vow_sagas", "Sagas that run, or undo what they did",
            static_cast<double>(machine().sagas().size())),
      gauge("vow_sagas_bytes", "Size of their definitions, inputs and outputs",
            static_cast<double>(machine().sagas().bytes())),
      gauge("vow_locks_held", "Holders of named locks", static_cast<double>(machine().locks().held())),
      gauge("vow_locks_waiting", "Requests that wait for a named lock",
            static_cast<double>(machine().locks().entries().size() - machine().locks().held())),
      gauge("vow_leases", "Leases under which processes hold locks",
            static_cast<double>(machine().locks().leases().size())),
      gauge("vow_committed_bits_bytes", "Memory for the committed bits of dropped decisions",
            static_cast<double>(decisions.bit_bytes())),
      counter("vow_records_applied_total", "Records of the replicated log that were applied",
              replica_.figures().records),
      counter("vow_record_bytes_applied_total", "Size of the records that were applied",
              replica_.figures().bytes),
      counter("vow_leaderships_total", "How often this node became the leader", leaderships_),
  };
  for (const Check& check : checks())
    all.push_back(gauge("vow_check_ok", "1 if this check of /readyz succeeds", check.ok ? 1 : 0,
                        {{"check", check.name}}));
  if (leading_) add_metrics_of_leader(all);
  return all;
}

void NodeCoordinator::add_metrics_of_leader(std::vector<Metric>& all) const {
  for (const txn::State state : {txn::State::open, txn::State::preparing, txn::State::deciding,
                                 txn::State::committing, txn::State::rolling_back, txn::State::rolled_back}) {
    all.push_back(gauge("vow_transactions", "Transactions in the leader's table, by state",
                        static_cast<double>(leading_->transactions().open().count(state)),
                        {{"state", std::string(name(state))}}));
  }
  const Transactions::Counters& counters = leading_->transactions().counters();
  const std::string help = "Transactions that were ended in this leadership, by outcome";
  all.push_back(counter("vow_transactions_total", help, counters.committed, {{"outcome", "committed"}}));
  all.push_back(counter("vow_transactions_total", help, counters.rolled_back, {{"outcome", "rolled_back"}}));
  all.push_back(
      counter("vow_transactions_total", help, counters.only_read, {{"outcome", "nothing_to_commit"}}));
  all.push_back(
      counter("vow_rollbacks_unserved_total",
              "Transactions rolled back with a branch that no process had undone a minute after the deadline",
              counters.unserved));
  all.push_back(counter("vow_transactions_finished_total",
                        "Committed transactions that all branches have confirmed", counters.finished));
  all.push_back(counter("vow_transactions_resumed_total", "Decisions taken over from earlier leaders",
                        counters.resumed));
  all.push_back(counter("vow_votes_total", "Votes, including repeated ones", counters.votes));
  for (const auto& [limit, count] : leading_->refusals())
    all.push_back(counter("vow_overloaded_total", "Requests refused because a limit was reached, by limit",
                          count, {{"limit", limit}}));
  for (const Limit& limit : leading_->limits())
    all.push_back(gauge("vow_limit_used_ratio", "How much of a limit is in use; at 1 requests are refused",
                        limit.share(), {{"limit", std::string(limit.setting)}}));
  const DecisionTimes& times = leading_->transactions().decision_times();
  all.push_back({"vow_decision_duration_seconds",
                 "From a decision's proposal until it is on record",
                 Metric::Kind::histogram,
                 {},
                 times.sum_seconds(),
                 times.buckets()});
  all.push_back(
      counter("vow_deadlocks_total",
              "Transactions that were told to give way, as they waited for each other across resources",
              leading_->deadlocks().found()));
  const LockManager::Counters& of_locks = leading_->locks().counters();
  all.push_back(counter("vow_locks_granted_total", "Named locks that were granted", of_locks.granted));
  all.push_back(counter("vow_lock_deadlocks_total", "Requests for named locks that were refused as deadlocks",
                        of_locks.deadlocks));
  all.push_back(counter("vow_leases_expired_total",
                        "Leases that expired while they held a lock or waited for one", of_locks.expired));
  const sagas::Attempts::Failing failing = leading_->sagas().attempts().failing();
  const std::string last_failed = "Steps of sagas whose last attempt failed, at doing or at undoing them";
  all.push_back(
      gauge("vow_saga_steps_failing", last_failed, static_cast<double>(failing.steps), {{"at", "doing"}}));
  all.push_back(gauge("vow_saga_steps_failing", last_failed, static_cast<double>(failing.compensations),
                      {{"at", "undoing"}}));
  const auto& waiting = leading_->transactions().room_for_sagas().by_service();
  if (waiting.size() <= resources_measured_max) {
    for (const auto& [service, bytes] : waiting)
      all.push_back(gauge("vow_sagas_waiting_bytes", "Size of the sagas that wait for a service",
                          static_cast<double>(bytes), {{"service", service}}));
  }
  all.push_back(gauge("vow_waiting_calls", "Calls that wait for a transaction's end",
                      static_cast<double>(leading_->transactions().waiting())));
  all.push_back(gauge("vow_undelivered", "Commands that are not confirmed yet",
                      static_cast<double>(leading_->delivery().undelivered())));
  all.push_back(gauge("vow_sessions", "Sessions of participants and initiators",
                      static_cast<double>(leading_->delivery().session_count())));
  all.push_back(gauge("vow_resources", "Resources that are served, or have commands waiting",
                      static_cast<double>(leading_->delivery().resource_count())));
  for (const ResourceShown& resource : measured(leading_->delivery().resources(now_.monotonic_ms))) {
    const std::map<std::string, std::string> label{{"resource", resource.resource}};
    all.push_back(gauge("vow_resource_instances", "Processes that serve a resource",
                        static_cast<double>(resource.instances), label));
    all.push_back(gauge("vow_resource_backlog", "Commands for a resource that are not confirmed yet",
                        static_cast<double>(resource.backlog), label));
    all.push_back(gauge("vow_resource_failing", "Commands for a resource whose last attempt failed",
                        static_cast<double>(resource.failing), label));
    all.push_back(gauge("vow_resource_oldest_seconds",
                        "How long the oldest unconfirmed command for a resource has waited",
                        static_cast<double>(resource.oldest_ms) / 1000.0, label));
  }
}

Check NodeCoordinator::check_disk() const {
  const auto failed = [](std::string why) { return Check{"disk", false, std::move(why)}; };
  if (node_->stopped()) return failed(node_->stopped()->what);
  const raft::Raft& raft = node_->raft();
  if (!raft.is_writable())
    return failed("this node accepts nothing new until its disk can be written: " + node_->refusal());
  if (!raft.disk_hangs()) {
    const std::string& waits = node_->refusal();
    return {"disk", true,
            waits.empty() ? "the log can be written" : "the log can be written, but no snapshot: " + waits};
  }
  const std::uint64_t waited_ms = now_.monotonic_ms - disk_worked_at_ms_;
  return failed(fmt::format(
      "the disk hangs: a write has waited for {:.1f} s, without an error. This node applies nothing until "
      "the write is done, and leads only if no other can. Check the disk and the kernel's log",
      static_cast<double>(waited_ms) / 1000));
}

std::vector<Check> NodeCoordinator::checks() const {
  std::vector<Check> all{check_disk()};

  const raft::Leadership leadership = node_->raft().leadership();
  const bool knows = !leadership.leader.is_zero();
  all.push_back(
      {"leader", knows,
       knows ? fmt::format("node {} leads in term {}", leadership.leader.value(), leadership.term.value())
             : "no leader is known: a majority of the members must be up and reach one another"});

  const Index committed = node_->raft().commit();
  const Index applied = node_->applied().index;
  const bool caught_up = applied + 1'000 >= committed;
  all.push_back({"applied", caught_up,
                 fmt::format("applied up to {} of {} committed", applied.value(), committed.value())});
  const bool leads = leadership.role == raft::Role::leader;
  all.push_back({"answering", !leads || leading_ != nullptr,
                 !leads     ? "this node follows"
                 : leading_ ? "this node leads and answers"
                            : "this node leads, and waits for the first entry of its term to be committed"});
  all.push_back(
      {"serving", !draining_, draining_ ? "this node is shutting down" : "this node takes on new work"});
  const std::vector<Limit> limits = leading_ ? leading_->limits() : std::vector<Limit>(1);
  const Limit& fullest = *std::max_element(
      limits.begin(), limits.end(), [](const Limit& a, const Limit& b) { return a.share() < b.share(); });
  all.push_back({"room", fullest.standing() != Limit::Standing::reached,
                 fullest.standing() == Limit::Standing::far ? "no limit is near" : words_of(fullest)});
  all.push_back(check_clock());
  return all;
}

Check NodeCoordinator::check_clock() const {
  const std::string mend = "repair this machine's time synchronisation";
  if (const auto astray_ms = node_->clock_astray_ms(node_->self())) {
    return {"clock", false,
            fmt::format("the wall clock is {} most members' clocks: another node should lead; {}",
                        distance(*astray_ms), mend)};
  }
  if (now_.wall_ms > txn::Xid::clock_ms_max)
    return {"clock", false,
            "the wall clock shows a year after 2108, in which no transaction can begin: " + mend};
  if (leading_ && leading_->clock_is_off())
    return {"clock", false,
            "the wall clock has jumped by more than 5 s since this node became the leader: " + mend};
  return {"clock", true, "the wall clock agrees with those of the members"};
}

}  // namespace vow::services

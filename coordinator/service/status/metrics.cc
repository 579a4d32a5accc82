// The metrics that a node exports.
#include <algorithm>

#include "coordinator/service/status/status_service.h"

namespace vow::services {
namespace {

// Monitoring keeps the figures of each resource for months. If there are more resources than this, only those
// with the largest backlogs have figures.
constexpr std::size_t resources_measured_max = 1'000;

std::vector<ResourceShown> measured(std::vector<ResourceShown> resources) {
  if (resources.size() <= resources_measured_max) return resources;
  std::stable_sort(resources.begin(), resources.end(),
                   [](const auto& a, const auto& b) { return a.backlog > b.backlog; });
  resources.resize(resources_measured_max);
  return resources;
}

using Labels = std::map<std::string, std::string>;

Metric gauge(std::string name, std::string help, auto value, Labels labels = {}) {
  return {std::move(name), std::move(help), Metric::Kind::gauge, std::move(labels),
          static_cast<double>(value)};
}

Metric counter(std::string name, std::string help, std::uint64_t value, Labels labels = {}) {
  return {std::move(name), std::move(help), Metric::Kind::counter, std::move(labels),
          static_cast<double>(value)};
}

}  // namespace

std::vector<Metric> StatusService::metrics() const {
  const raft::Raft& raft = node().raft();
  const txn::Decisions& decisions = machine().decisions();
  std::vector<Metric> all{
      gauge("vow_leading", "1 if this node leads and answers", leading_ ? 1 : 0),
      gauge("vow_term", "The current Raft term", raft.term().value()),
      gauge("vow_committed_index", "The last entry known to be committed", raft.commit().value()),
      gauge("vow_applied_index", "The last entry that was applied", node().applied().index.value()),
      gauge("vow_snapshot_index", "The last entry that the newest snapshot covers",
            node().snapshot().index.value()),
      gauge("vow_decisions", "Decisions on record", decisions.size()),
      gauge("vow_decisions_unfinished", "Decisions with a branch that has not confirmed",
            decisions.unfinished()),
      gauge("vow_sagas", "Sagas that run, or undo what they did", machine().sagas().size()),
      gauge("vow_sagas_bytes", "Size of their definitions, inputs and outputs", machine().sagas().bytes()),
      gauge("vow_locks_held", "Holders of named locks", machine().locks().held()),
      gauge("vow_locks_waiting", "Requests that wait for a named lock",
            machine().locks().entries().size() - machine().locks().held()),
      gauge("vow_leases", "Leases under which processes hold locks", machine().locks().leases().size()),
      gauge("vow_committed_bits_bytes", "Memory for the committed bits of dropped decisions",
            decisions.bit_bytes()),
      counter("vow_records_applied_total", "Records of the replicated log that were applied",
              local_.replica.figures().records),
      counter("vow_record_bytes_applied_total", "Size of the records that were applied",
              local_.replica.figures().bytes),
      counter("vow_leaderships_total", "How often this node became the leader", local_.leaderships),
  };
  for (const Check& check : checks())
    all.push_back(gauge("vow_check_ok", "1 if this check of /readyz succeeds", check.ok ? 1 : 0,
                        {{"check", check.name}}));
  if (leading_) add_metrics_of_leader(all);
  return all;
}

void StatusService::add_metrics_of_leader(std::vector<Metric>& all) const {
  const TxnService& transactions = leading_->transactions();
  const Delivery& delivery = leading_->delivery();
  for (const txn::State state : {txn::State::open, txn::State::preparing, txn::State::deciding,
                                 txn::State::committing, txn::State::rolling_back, txn::State::rolled_back}) {
    all.push_back(gauge("vow_transactions", "Transactions in the leader's table, by state",
                        transactions.open().count(state), {{"state", std::string(name(state))}}));
  }
  const TxnService::Counters& counters = transactions.counters();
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
  for (const auto& [limit, count] : leading_->context().refusals())
    all.push_back(counter("vow_overloaded_total", "Requests refused because a limit was reached, by limit",
                          count, {{"limit", limit}}));
  for (const Limit& limit : leading_->limits())
    all.push_back(gauge("vow_limit_used_ratio", "How much of a limit is in use; at 1 requests are refused",
                        limit.share(), {{"limit", std::string(limit.setting)}}));
  const DecisionTimes& times = transactions.decision_times();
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
  const LockService::Counters& of_locks = leading_->locks().counters();
  all.push_back(counter("vow_locks_granted_total", "Named locks that were granted", of_locks.granted));
  all.push_back(counter("vow_lock_deadlocks_total", "Requests for named locks that were refused as deadlocks",
                        of_locks.deadlocks));
  all.push_back(counter("vow_leases_expired_total",
                        "Leases that expired while they held a lock or waited for one", of_locks.expired));
  const sagas::Attempts::Failing failing = leading_->sagas().attempts().failing();
  const std::string last_failed = "Steps of sagas whose last attempt failed, at doing or at undoing them";
  all.push_back(gauge("vow_saga_steps_failing", last_failed, failing.steps, {{"at", "doing"}}));
  all.push_back(gauge("vow_saga_steps_failing", last_failed, failing.compensations, {{"at", "undoing"}}));
  const auto& waiting = transactions.room_for_sagas().by_service();
  if (waiting.size() <= resources_measured_max) {
    for (const auto& [service, bytes] : waiting)
      all.push_back(gauge("vow_sagas_waiting_bytes", "Size of the sagas that wait for a service", bytes,
                          {{"service", service}}));
  }
  all.push_back(
      gauge("vow_waiting_calls", "Calls that wait for a transaction's end", transactions.waiting()));
  all.push_back(gauge("vow_undelivered", "Commands that are not confirmed yet", delivery.undelivered()));
  all.push_back(gauge("vow_sessions", "Sessions of participants and initiators", delivery.session_count()));
  all.push_back(gauge("vow_resources", "Resources that are served, or have commands waiting",
                      delivery.resource_count()));
  for (const ResourceShown& resource : measured(delivery.resources(local_.now.monotonic_ms))) {
    const Labels label{{"resource", resource.resource}};
    all.push_back(
        gauge("vow_resource_instances", "Processes that serve a resource", resource.instances, label));
    all.push_back(gauge("vow_resource_backlog", "Commands for a resource that are not confirmed yet",
                        resource.backlog, label));
    all.push_back(gauge("vow_resource_failing", "Commands for a resource whose last attempt failed",
                        resource.failing, label));
    all.push_back(gauge("vow_resource_oldest_seconds",
                        "How long the oldest unconfirmed command for a resource has waited",
                        static_cast<double>(resource.oldest_ms) / 1000.0, label));
  }
}

}  // namespace vow::services

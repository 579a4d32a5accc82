// The metrics that a node exports.
#include <algorithm>
#include <map>

#include "coordinator/service/registered/registered_view.h"
#include "coordinator/service/status/diagnostics.h"

namespace vow::services {
namespace {

// Bounds label cardinality. Beyond this many resources, only those with the largest backlogs are exported.
constexpr std::size_t max_exported_resources = 1'000;

std::vector<ResourceInfo> limit_cardinality(std::vector<ResourceInfo> resources) {
  if (resources.size() <= max_exported_resources) return resources;
  std::stable_sort(resources.begin(), resources.end(),
                   [](const auto& a, const auto& b) { return a.backlog > b.backlog; });
  resources.resize(max_exported_resources);
  return resources;
}

void add_database_metrics(const ScanReport& report, const MetricLabels& label, std::uint64_t now_ms,
                          std::vector<Metric>& result) {
  const KnownDatabase& known = report.database;
  const bool is_older = known.has_only_older_database(now_ms);
  const bool has_mismatch = (known.rejection() && !is_older) || known.record().has_misplaced_work;

  result.push_back(gauge("vow_database_behind", "1 if the database has gone back in time, otherwise 0",
                         is_older || known.record().has_loss() ? 1 : 0, label));
  result.push_back(gauge("vow_database_mismatch",
                         "1 if a process is connected to a copy or to another database, otherwise 0",
                         has_mismatch ? 1 : 0, label));
  result.push_back(gauge("vow_role_mismatch",
                         "1 if a process has a role that cannot finish the branches of another, otherwise 0",
                         report.roles.find_mismatch() ? 1 : 0, label));
}

void add_recovery_metrics(const Leader& leader, std::vector<Metric>& result) {
  const std::uint64_t now_ms = leader.context().monotonic_ms();
  for (const auto& [resource, report] : leader.scan_reports().worst(max_exported_resources)) {
    const MetricLabels label{{"resource", *resource}};
    std::size_t stuck = 0;
    std::uint64_t oldest_ms = 0;
    std::map<std::string_view, std::size_t> operator_branches;  // by reason
    for (const auto& [cause, group] : report->stuck) {
      stuck += group.count;
      oldest_ms = std::max(oldest_ms, group.age_ms(now_ms));
      if (cause.kind == StuckCause::Kind::needs_operator) operator_branches[cause.reason] += group.count;
    }

    for (const auto& [reason, count] : operator_branches) {
      result.push_back(gauge("vow_recovery_operator_branches",
                             "Number of prepared branches whose outcome the cluster cannot determine", count,
                             {{"resource", *resource}, {"reason", std::string(reason)}}));
    }

    result.push_back(gauge("vow_recovery_stuck_branches",
                           "Number of prepared branches that recovery has not been able to finish", stuck,
                           label));
    result.push_back(gauge("vow_recovery_oldest_seconds", "Age of the oldest stuck prepared branch",
                           static_cast<double>(oldest_ms) / 1000.0, label));
    result.push_back(gauge("vow_recovery_failing",
                           "1 if the scans for prepared branches fail or have stopped, otherwise 0",
                           report->is_failing() ? 1 : 0, label));
    result.push_back(gauge("vow_resource_abandoned",
                           "1 if the resource has no instance and may have prepared branches, otherwise 0",
                           report->is_abandoned ? 1 : 0, label));

    result.push_back(gauge("vow_database_failing", "1 if the database's commits keep failing, otherwise 0",
                           report->writes.error.empty() ? 0 : 1, label));
    add_database_metrics(*report, label, now_ms, result);

    result.push_back(gauge("vow_unsafe_schema_change",
                           "1 if the database has had working tables of gh-ost or Spirit, otherwise 0",
                           report->past_working_tables.empty() ? 0 : 1, label));
    result.push_back(
        gauge("vow_unknown_binlog_reader",
              "1 if a reader of the database's binary log is not known to be a replica, otherwise 0",
              report->binlog_readers.exists() ? 1 : 0, label));
    result.push_back(gauge("vow_outbox_conflict",
                           "1 if the relays of two clusters claim the outbox, otherwise 0",
                           report->outbox_conflict.exists() ? 1 : 0, label));
  }
}

void add_outbox_metrics(const Leader& leader, std::vector<Metric>& result) {
  for (const wire::OutboxInfo& outbox : list_outboxes(leader, max_exported_resources)) {
    const MetricLabels label{{"resource", outbox.resource}};
    result.push_back(
        gauge("vow_outbox_messages", "Number of undelivered messages, up to 10,000", outbox.messages, label));
    result.push_back(gauge("vow_outbox_oldest_seconds", "Age of the oldest undelivered message",
                           static_cast<double>(outbox.oldest_ms) / 1000.0, label));
    result.push_back(gauge("vow_outbox_blocked", "Number of blocked keys and topics", outbox.blocked, label));
    result.push_back(gauge("vow_outbox_has_relay", "1 if a relay holds the lock of the outbox, otherwise 0",
                           outbox.__isset.relay ? 1 : 0, label));
  }
}

// `service` is null on a follower.
void add_registered_metrics(const registered::Table& table, const RegisteredService* service,
                            std::vector<Metric>& result) {
  using State = registered::State;
  for (const State state : {State::open, State::in_doubt, State::committing, State::rolling_back}) {
    result.push_back(gauge("vow_registered_transactions",
                           "Number of unfinished registered transactions, by state", table.count(state),
                           {{"state", std::string(state_name(state))}}));
  }
  result.push_back(gauge("vow_row_locks", "Number of rows with a global lock", table.locked_rows()));
  if (service == nullptr) return;

  result.push_back(gauge("vow_row_lock_requests_waiting",
                         "Number of branches that wait for a global row lock", service->waiting_requests()));
  result.push_back(counter("vow_row_lock_waits_total",
                           "Total number of branches that waited for a global row lock",
                           service->counters().lock_waits));
  result.push_back(counter("vow_row_lock_conflicts_total",
                           "Total number of branches rejected because of a locked row",
                           service->counters().lock_conflicts));
  result.push_back(counter("vow_branches_unconfirmed_total",
                           "Total number of XA branches finished without a confirmation",
                           service->counters().unconfirmed));

  using Kind = BranchProblem::Kind;
  const std::vector<BranchProblem> problems = service->problems();
  for (const Kind kind : {Kind::blocked, Kind::failed_after_commit, Kind::xa_unknown, Kind::unconfirmed}) {
    result.push_back(
        gauge("vow_registered_problems", "Number of registered branches with a finding, by its kind",
              std::ranges::count(problems, kind, &BranchProblem::kind), {{"kind", finding_kind(kind)}}));
  }
}

void add_saga_metrics(const SagaService& service, std::uint64_t now_ms, std::vector<Metric>& result) {
  const sagas::StepScheduler::FailureCounts failing = service.scheduler().failure_counts(now_ms);
  const std::string failing_help = "Number of saga steps whose last attempt failed, by phase";
  result.push_back(gauge("vow_saga_steps_failing", failing_help, failing.steps, {{"phase", "execute"}}));
  result.push_back(
      gauge("vow_saga_steps_failing", failing_help, failing.compensations, {{"phase", "compensate"}}));

  std::size_t unassigned = 0;
  std::size_t backlogged = 0;
  for (const SagaRuns::Backlog& backlog : service.runs().backlogs()) {
    if (backlog.instances == 0) unassigned += backlog.sagas;
    if (backlog.is_stalled) backlogged += backlog.sagas;
  }

  using Kind = SagaRuns::Problem::Kind;
  std::map<Kind, std::size_t> problems;
  for (const auto& [id, problem] : service.runs().problems()) ++problems[problem.kind];

  // Each cause has the name of the corresponding finding.
  const auto add_stalled = [&](const char* cause, std::size_t count) {
    result.push_back(gauge("vow_sagas_stalled",
                           "Number of saga steps and functions that need an operator, by cause", count,
                           {{"cause", cause}}));
  };
  add_stalled("step_rejected", failing.rejected_tasks);
  add_stalled("step_blocked", failing.blocked_tasks);
  add_stalled("step_pending", failing.long_pending_tasks);
  add_stalled("saga_unassigned", unassigned);
  add_stalled("saga_backlog", backlogged);
  add_stalled("saga_code_changed", problems[Kind::code_changed]);
  add_stalled("saga_function_failing", problems[Kind::function_failed]);
  add_stalled("saga_function_hung", problems[Kind::hung]);
  add_stalled("saga_function_crashing", problems[Kind::crashing]);
  add_stalled("saga_out_of_memory", problems[Kind::no_memory]);
}

// Returns the time for which the oldest request for a named lock has been waiting.
double oldest_lock_wait_seconds(const locks::LockTable& table, std::uint64_t now_ms) {
  std::uint64_t oldest_ms = now_ms;
  for (const auto& [name, queue] : table.queues()) {
    if (name.starts_with(relay_lock_prefix)) continue;  // a standby relay waits indefinitely

    // A queue is in the order of arrival, so its first waiter is its oldest.
    for (const auto& [position, slot] : queue) {
      const locks::Entry& entry = *table.entries().at(slot);
      if (entry.is_held()) continue;
      oldest_ms = std::min(oldest_ms, entry.timestamp_ms);
      break;
    }
  }
  return static_cast<double>(now_ms - oldest_ms) / 1000.0;
}

// `leader` is null on a follower.
void add_overload_metrics(const NodeContext& local, const Leader* leader, std::vector<Metric>& result) {
  auto rejections = local.call_budget->overloads().counts;
  if (leader != nullptr) {
    for (std::size_t i = 0; i < limit_count; ++i) {
      const auto limit = static_cast<Limit>(i);
      rejections[std::string(limit_info(limit).setting)] += leader->ledger().rejections()[limit];
    }
  }

  for (const auto& [limit, count] : rejections) {
    result.push_back(counter("vow_overloaded_total",
                             "Total number of requests rejected because of overload, by limit", count,
                             {{"limit", limit}}));
  }
}

void add_certificate_metrics(const std::vector<CertificateStatus>& certificates,
                             std::vector<Metric>& result) {
  for (const CertificateStatus& certificate : certificates) {
    const MetricLabels labels{{"certificate", certificate.kind}};
    result.push_back(gauge("vow_tls_expiry_timestamp_seconds", "Time at which the certificate expires",
                           certificate.expiry_ms / 1000, labels));
    result.push_back(gauge("vow_tls_renewal_timestamp_seconds",
                           "Time at which the certificate should be replaced", certificate.renewal_ms / 1000,
                           labels));
  }
}

void add_transaction_metrics(const Leader& leader, std::vector<Metric>& result) {
  const TxnService& transactions = leader.transactions();
  for (const txn::State state : {txn::State::open, txn::State::preparing, txn::State::deciding,
                                 txn::State::committing, txn::State::rolling_back, txn::State::rolled_back}) {
    result.push_back(gauge("vow_transactions", "Number of transactions in the leader's table, by state",
                           transactions.open().count(state), {{"state", std::string(name(state))}}));
  }

  const TxnService::Counters& counters = transactions.counters();
  const std::string help = "Total number of transactions completed in this term, by outcome";
  const auto add_outcome = [&](const char* outcome, std::uint64_t count) {
    result.push_back(counter("vow_transactions_total", help, count, {{"outcome", outcome}}));
  };
  add_outcome("committed", counters.committed + leader.registered().counters().committed);
  add_outcome("rolled_back", counters.rolled_back + leader.registered().counters().rolled_back);
  add_outcome("nothing_to_commit", counters.all_read_only);

  result.push_back(
      counter("vow_rollbacks_unserved_total",
              "Total number of rollbacks with a branch still unserved one minute after the deadline",
              counters.unserved));
  result.push_back(counter("vow_transactions_finished_total",
                           "Total number of committed transactions confirmed by all branches",
                           counters.finished));
  result.push_back(counter("vow_transactions_resumed_total",
                           "Total number of decisions resumed from earlier terms", counters.resumed));
  result.push_back(
      counter("vow_votes_total", "Total number of votes received, including duplicates", counters.votes));
  result.push_back(
      counter("vow_commits_not_visible_total",
              "Total number of waits for a commit that timed out before all branches had finished",
              counters.not_visible));
}

void add_named_lock_metrics(const Leader& leader, const locks::LockTable& table,
                            std::vector<Metric>& result) {
  const LockService::Counters& lock_counters = leader.locks().counters();
  result.push_back(
      counter("vow_locks_granted_total", "Total number of named locks granted", lock_counters.granted));
  result.push_back(counter("vow_lock_deadlocks_total",
                           "Total number of lock requests rejected to prevent a deadlock",
                           lock_counters.deadlocks));
  result.push_back(counter("vow_leases_expired_total",
                           "Total number of leases that expired while holding or waiting for a lock",
                           lock_counters.expired));
  result.push_back(gauge("vow_locks_oldest_wait_seconds",
                         "Waiting time of the oldest request for a named lock",
                         oldest_lock_wait_seconds(table, leader.clock_ms())));
}

void add_hold_metrics(const HoldService& holds, std::vector<Metric>& result) {
  const auto add_result = [&](const char* label, std::uint64_t count) {
    result.push_back(counter("vow_holds_total", "Total number of requests for holds, by result", count,
                             {{"result", label}}));
  };
  add_result("intact", holds.counters().intact);
  add_result("broken", holds.counters().broken);
  add_result("expired", holds.counters().expired);
  add_result("rejected", holds.counters().rejected);

  result.push_back(
      holds.pauses().metric("vow_hold_pause_seconds", "Time for which a hold has paused commits"));
}

}  // namespace

std::vector<Metric> StatusService::metrics() const {
  const raft::Raft& raft = node().raft();
  const txn::Decisions& decisions = machine().decisions();
  std::vector<Metric> result{
      gauge("vow_is_leader", "1 if this node is the leader and is serving requests, otherwise 0",
            leader_ ? 1 : 0),
      gauge("vow_term", "Current Raft term", raft.term().value()),
      gauge("vow_commit_index", "Index of the last log entry known to be committed", raft.commit().value()),
      gauge("vow_applied_index", "Index of the last log entry that was applied",
            node().applied().index.value()),
      gauge("vow_snapshot_index", "Index of the last log entry in the latest snapshot",
            node().snapshot().index.value()),

      gauge("vow_memory_budget_bytes", "Memory that this node may use (memory.budget)",
            memory_budget_bytes()),
      gauge("vow_state_quota_bytes", "Part of the memory budget for transactions, decisions, sagas and locks",
            state_quota_bytes()),
      gauge("vow_state_bytes", "Estimated usage of the state quota; new work is rejected from 90 %",
            state_bytes()),

      gauge("vow_decisions", "Number of commit decisions in the replicated state", decisions.size()),
      gauge("vow_decisions_unfinished", "Number of commit decisions with an unconfirmed branch",
            decisions.unfinished()),
      gauge("vow_sagas", "Number of running or compensating sagas", machine().sagas().size()),
      gauge("vow_sagas_bytes", "Estimated memory of the running or compensating sagas",
            machine().sagas().bytes()),
      gauge("vow_sagas_suspended", "Number of sagas that were restored from a backup and await an operator",
            machine().sagas().suspended()),
      gauge("vow_recovery_mode", "1 from a restore until `vow recover finish`, otherwise 0",
            machine().restore_info().is_recovering ? 1 : 0),
      gauge("vow_backup_age_seconds",
            "Time since the latest recorded backup, or else since the latest restore, or else since 1970",
            static_cast<double>(backup_age_ms()) / 1000.0),
      gauge("vow_backup_max_age_seconds", "Age beyond which a backup is overdue (backup.max_age); 0 if unset",
            static_cast<double>(max_backup_age_ms()) / 1000.0),
      gauge("vow_locks_held", "Number of holders of named locks", machine().locks().held_count()),
      gauge("vow_locks_waiting", "Number of requests waiting for a named lock",
            machine().locks().entries().size() - machine().locks().held_count()),
      gauge("vow_leases", "Number of open lock leases", machine().locks().leases().size()),
      gauge("vow_committed_bits_bytes", "Memory used by the committed bits of compacted decisions",
            decisions.bits().bytes()),

      counter("vow_records_applied_total", "Total number of log records applied",
              local_.replica.stats().records),
      counter("vow_record_bytes_applied_total", "Total size of the log records applied",
              local_.replica.stats().bytes),
      counter("vow_terms_led_total", "Total number of terms in which this node was the leader",
              local_.terms_led),
      gauge("vow_calls_bytes", "Memory held by calls whose response has not been encoded yet",
            local_.call_budget->used_bytes()),
  };

  add_overload_metrics(local_, leader_.get(), result);
  add_certificate_metrics(certificates(), result);
  for (const Check& check : checks()) {
    result.push_back(gauge("vow_check_ok", "1 if the readiness check passes, otherwise 0", check.ok ? 1 : 0,
                           {{"check", check.name}}));
  }
  add_registered_metrics(machine().registered(), leader_ ? &leader_->registered() : nullptr, result);

  if (leader_) {
    add_leader_metrics(result);
    add_recovery_metrics(*leader_, result);
    add_outbox_metrics(*leader_, result);
  }
  return result;
}

void StatusService::add_leader_metrics(std::vector<Metric>& result) const {
  result.push_back(gauge("vow_membership_pending",
                         "Number of differences between the declared and the actual members",
                         leader_->membership().differences().size()));

  const TxnService& transactions = leader_->transactions();
  add_transaction_metrics(*leader_, result);
  for (const LimitUsage& limit : leader_->ledger().monitored_usage()) {
    result.push_back(gauge("vow_limit_used_ratio", "Fraction of a limit in use; requests are rejected at 1",
                           limit.ratio(), {{"limit", std::string(limit.setting())}}));
  }
  result.push_back(transactions.decision_latency().metric(
      "vow_decision_duration_seconds", "Latency from proposing a commit decision to applying it"));
  result.push_back(counter("vow_deadlocks_total",
                           "Total number of transactions chosen as victims of cross-resource deadlocks",
                           leader_->deadlocks().victim_count()));

  add_named_lock_metrics(*leader_, machine().locks(), result);
  add_hold_metrics(leader_->holds(), result);
  add_saga_metrics(leader_->sagas(), leader_->clock_ms(), result);

  const auto& waiting = leader_->ledger().saga_quota().by_service();
  if (waiting.size() <= max_exported_resources) {
    for (const auto& [service, bytes] : waiting) {
      result.push_back(gauge("vow_sagas_waiting_bytes", "Total size of the sagas waiting for a service",
                             bytes, {{"destination", service}}));
    }
  }

  result.push_back(gauge("vow_calls_waiting", "Number of calls waiting for a transaction's outcome",
                         transactions.waiter_count()));
  add_delivery_metrics(result);
}

void StatusService::add_delivery_metrics(std::vector<Metric>& result) const {
  const Delivery& delivery = leader_->delivery();
  result.push_back(gauge("vow_commands_pending", "Number of unconfirmed commands", delivery.undelivered()));
  result.push_back(
      gauge("vow_sessions", "Number of open participant and initiator sessions", delivery.session_count()));
  result.push_back(
      gauge("vow_resources", "Number of resources known to the leader", delivery.resource_count()));

  for (const ResourceInfo& resource : limit_cardinality(monitored_resources())) {
    if (is_saga_resource(resource.resource)) continue;  // a run holds no locks, and may last long
    const MetricLabels label{{"resource", resource.resource}};
    result.push_back(
        gauge("vow_resource_instances", "Number of processes serving a resource", resource.instances, label));
    result.push_back(gauge("vow_resource_backlog", "Number of unconfirmed commands for a resource",
                           resource.backlog, label));
    result.push_back(gauge("vow_resource_failing",
                           "Number of commands for a resource whose last attempt failed", resource.failing,
                           label));
    result.push_back(gauge("vow_resource_oldest_seconds",
                           "Age of the oldest unconfirmed command for a resource",
                           static_cast<double>(resource.oldest_ms) / 1000.0, label));
  }
}

}  // namespace vow::services

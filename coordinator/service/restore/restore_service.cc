#include "coordinator/service/restore/restore_service.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "common/base/units.h"
#include "coordinator/service/context/command_callback.h"
#include "coordinator/service/types/page.h"

namespace vow::services {
namespace {

wire::ForcedOutcomeInfo to_forced_outcome_info(const txn::ForceOutcome& outcome) {
  wire::ForcedOutcomeInfo info;
  info.xid = to_string(outcome.xid);
  info.committed = outcome.committed;
  info.at_ms = number(outcome.timestamp_ms);
  info.operator_name = outcome.operator_name;
  info.reason = outcome.reason;

  for (const txn::Preparation& preparation : outcome.preparations) {
    wire::Preparation& named = info.preparations.emplace_back();
    named.branch = preparation.branch.view();
    named.nonce = number(preparation.nonce.value());
  }
  return info;
}

}  // namespace

void RestoreService::tick() {
  if (leader_.monotonic_ms() < epoch_started_ms_ + txn::Epochs::interval_ms) return;
  epoch_started_ms_ = leader_.monotonic_ms();

  const txn::BeginEpoch begin{.timestamp_ms = leader_.clock_ms(),
                              .term = leader_.term,
                              .epoch = leader_.machine.decisions().epochs().next()};
  leader_.propose(machine::Command(begin));
}

void RestoreService::record_backup(const wire::RecordBackupRequest&, Callback<void> done) {
  leader_.node.submit(Payload(machine::encode(machine::RecordBackup{leader_.clock_ms()})),
                      to_command_callback(std::move(done), NodeId()));
}

std::uint64_t RestoreService::remaining_lease_ms() const {
  if (!leader_.machine.restore_info().is_recovering) return 0;
  return lease_wait_ms - std::min(lease_wait_ms, leader_.monotonic_ms() - started_ms_);
}

// A name with a slash is a saga step or a route of a Seata client, unless a participant has scanned it.
std::vector<std::string> RestoreService::served_resources() const {
  constexpr std::size_t max_resources = 1'000;

  std::set<std::string> names;
  for (const auto& [resource, report] : scans_.worst(max_resources)) names.insert(*resource);
  for (const ResourceInfo& info : leader_.delivery.resources(leader_.monotonic_ms())) {
    const bool is_plain = info.resource.find('/') == std::string::npos && !is_saga_resource(info.resource);
    if (is_plain && info.instances > 0) names.insert(info.resource);
  }

  std::vector<std::string> resources(names.begin(), names.end());
  resources.resize(std::min(resources.size(), max_resources));
  return resources;
}

wire::RecoveryInfo RestoreService::show_recovery(const wire::Empty&) const {
  const machine::RestoreInfo& restore = leader_.machine.restore_info();
  wire::RecoveryInfo info;
  info.recovering = restore.is_recovering;
  info.restored_ms = number(restore.restored_ms);
  info.backup_ms = number(restore.backup_ms);
  info.operator_name = restore.operator_name;
  info.reason = restore.reason;
  info.suspended_sagas = number(leader_.machine.sagas().suspended());
  info.forced_outcomes = number(leader_.machine.decisions().forced_outcomes().size());
  info.leases_expire_in_ms = number(remaining_lease_ms());
  info.backup_resources = restore.resources;
  info.served_resources = served_resources();
  return info;
}

void RestoreService::force_outcome(const wire::ForceOutcomeRequest& request, Callback<void> done) {
  txn::ForceOutcome force{.timestamp_ms = leader_.clock_ms(),
                          .xid = *txn::parse_xid(request.xid),
                          .committed = request.committed,
                          .preparations = {},
                          .operator_name = request.operator_name,
                          .reason = request.reason};
  for (const wire::Preparation& listed : request.preparations) {
    force.preparations.push_back(
        {*txn::BranchName::parse(listed.branch), txn::Nonce(static_cast<std::uint64_t>(listed.nonce))});
  }

  // Check the current outcome first, because an operator must never override one that the cluster has
  // decided.
  const txn::Response current = transactions_.peek_outcome(force.xid);
  if (current.verdict == txn::Verdict::not_leader) {
    done(reject(Code::not_ready, "the transaction is from a later term than this leader; retry the request"));
    return;
  }
  if (current.reason != txn::Reason::history_lost && current.reason != txn::Reason::forced) {
    done(
        reject(Code::invalid,
               fmt::format("the outcome of {} is {}; only a transaction whose history was lost can be forced",
                           request.xid, txn::name(current.verdict))));
    return;
  }

  // A conflict with an earlier forced outcome is detected when the command is applied.
  const auto conflict = reject(
      Code::invalid,
      fmt::format("the request contradicts the outcome that is already forced, or names a branch twice; see "
                  "`vow tx show {}`",
                  request.xid));
  leader_.node.submit(Payload(machine::encode(force)), to_command_callback(std::move(done), conflict));
}

wire::ListForcedOutcomesResponse RestoreService::list_forced_outcomes(
    const wire::ListForcedOutcomesRequest& request) const {
  const auto& outcomes = leader_.machine.decisions().forced_outcomes().by_xid();
  auto next = request.__isset.after ? outcomes.upper_bound(*txn::parse_xid(request.after)) : outcomes.begin();

  PageBuilder<wire::ForcedOutcomeInfo> builder(static_cast<std::size_t>(request.limit));
  for (; next != outcomes.end() && !builder.has_ended(); ++next)
    builder.add(to_forced_outcome_info(next->second), to_string(next->first));

  Page<wire::ForcedOutcomeInfo> page = builder.take();
  wire::ListForcedOutcomesResponse response;
  if (!page.next.empty()) response.__set_next_cursor(page.next);
  response.outcomes = std::move(page);
  return response;
}

void RestoreService::finish_recovery(const wire::FinishRecoveryRequest& request, Callback<void> done) {
  if (!leader_.machine.restore_info().is_recovering) return done({});

  // Wait until the longest lease has expired, unless the admin confirms that the holders have stopped. The
  // restored state lacks the leases that were granted after the backup, so a lock could get two holders.
  if (remaining_lease_ms() > 0 && !request.holders_stopped) {
    done(reject(Code::invalid,
                fmt::format("a process may hold a lock from before the restore for another {}; wait, or "
                            "stop all lock holders and confirm it with --holders-stopped",
                            humanize_duration(remaining_lease_ms()))));
    return;
  }

  leader_.node.submit(Payload(machine::encode(machine::FinishRecovery{leader_.clock_ms()})),
                      to_command_callback(std::move(done), NodeId()));
}

}  // namespace vow::services

#include "coordinator/service/restore/restore_service.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/units.h"
#include "coordinator/service/context/command_callback.h"

namespace vow::services {

void RestoreService::tick() {
  if (leader_.monotonic_ms() < epoch_started_ms_ + txn::Epochs::interval_ms) return;
  epoch_started_ms_ = leader_.monotonic_ms();

  const txn::BeginEpoch begin{.timestamp_ms = leader_.clock_ms(),
                              .term = leader_.term,
                              .epoch = leader_.machine.decisions().epochs().next()};
  leader_.propose(machine::Command(begin));
}

std::uint64_t RestoreService::remaining_lease_ms() const {
  if (!leader_.machine.restore_info().is_recovering) return 0;
  return lease_wait_ms - std::min(lease_wait_ms, leader_.monotonic_ms() - started_ms_);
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

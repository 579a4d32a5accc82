// Executes the admin actions that follow a restore: it forces the outcomes of transactions whose history was
// lost, and leaves recovery mode. It also records backups, and begins the epochs that make a loss of history
// detectable (state/txn/epochs.h).
#pragma once

#include "coordinator/service/recovery/scan_reports.h"
#include "coordinator/service/router/txn_router.h"

namespace vow::services {

class RestoreService final : public RestoreApi {
 public:
  // The longest TTL of a lease, plus the margin for clock drift.
  static constexpr std::uint64_t lease_wait_ms = 660'000;

  RestoreService(LeaderContext& leader, TxnRouter& transactions, const ScanReports& scans)
      : leader_(leader), transactions_(transactions), scans_(scans) {}

  void record_backup(const wire::RecordBackupRequest& request, Callback<void> done) override;
  wire::RecoveryInfo show_recovery(const wire::Empty& request) const override;
  void force_outcome(const wire::ForceOutcomeRequest& request, Callback<void> done) override;
  wire::ListForcedOutcomesResponse list_forced_outcomes(
      const wire::ListForcedOutcomesRequest& request) const override;
  void finish_recovery(const wire::FinishRecoveryRequest& request, Callback<void> done) override;

  void tick();

 private:
  // Returns the time until every lease of the previous incarnation has expired. Only this leader's monotonic
  // clock is trusted, so a leader change restarts the wait.
  [[nodiscard]] std::uint64_t remaining_lease_ms() const;
  [[nodiscard]] std::vector<std::string> served_resources() const;

  LeaderContext& leader_;
  TxnRouter& transactions_;
  const ScanReports& scans_;
  const std::uint64_t started_ms_ = leader_.monotonic_ms();
  std::uint64_t epoch_started_ms_ = started_ms_;
};

}  // namespace vow::services

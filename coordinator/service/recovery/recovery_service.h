// Serves the call `reconcile` on the leader: applies the rules to each branch, and records the stuck ones.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "coordinator/service/recovery/expiry_bounds.h"
#include "coordinator/service/recovery/scan_reports.h"
#include "coordinator/service/router/txn_router.h"

namespace vow::services {

class RecoveryService final : private RecoveryState {
 public:
  // Both arguments must outlive this object.
  RecoveryService(LeaderContext& leader, TxnRouter& transactions)
      : leader_(leader), transactions_(transactions) {}

  [[nodiscard]] wire::ReconcileResponse reconcile(const ReconcileRequest& request);
  void tick();
  [[nodiscard]] const ScanReports& reports() const { return reports_; }

 private:
  txn::Response outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                        txn::CallerRole role) override {
    return transactions_.outcome(xid, preparation, role);
  }
  bool has_sagas(const txn::Xid& xid) const override { return leader_.machine.sagas().has_sagas(xid); }
  std::uint64_t clock_ms() const override { return leader_.clock_ms(); }

  LeaderContext& leader_;
  TxnRouter& transactions_;
  ExpiryBounds expiry_bounds_;
  ScanReports reports_{leader_.ledger};
  std::uint64_t next_sweep_ms_ = 0;
  std::uint64_t next_census_ms_ = 0;
};

// Returns a human-readable cause of the action needs_operator.
[[nodiscard]] std::string describe_operator_cause(const Ruling& ruling);

}  // namespace vow::services

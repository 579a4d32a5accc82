// Serves the call `reconcile` on the leader: applies the rules to each branch, and records the stuck ones. Also serves
// the calls about a resource's database, and keeps the replicated table of resources in step with the reports, so that
// the next leader knows each database, and which resources need a scan.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "coordinator/service/recovery/expiry_bounds.h"
#include "coordinator/service/recovery/scan_reports.h"
#include "coordinator/service/router/txn_router.h"

namespace vow::services {

class RecoveryService final : private RecoveryState {
 public:
  // The time in which an unserved resource may still be named by on_session_expired(), or have its last branches
  // confirmed.
  static constexpr std::uint64_t release_delay_ms = 3'000;

  // Both arguments must outlive this object.
  RecoveryService(LeaderContext& leader, TxnRouter& transactions);

  [[nodiscard]] wire::ReconcileResponse reconcile(const ReconcileRequest& request);
  // Forgets an unserved resource, with its findings and its table ID.
  void retire(const std::string& resource, Callback<void> done);

  // These are defined in database_checks.cc.
  [[nodiscard]] wire::CheckDatabaseResponse check_database(const CheckDatabaseRequest& request);
  void adopt(const wire::AdoptDatabaseRequest& request, Callback<wire::AdoptDatabaseResponse> done);
  void acknowledge(const std::string& resource, Callback<void> done);

  void on_session_opened(const OpenSessionRequest& request);
  // Handles the orderly close of a session that has not expired.
  void on_session_closed();
  void on_session_expired(const Delivery::ExpiredSession& session);
  void tick();
  [[nodiscard]] const ScanReports& reports() const { return reports_; }

 private:
  // A pass over the open transactions, for the prepared branches of the resources that are otherwise idle.
  struct BranchSearch {
    std::map<std::string, bool> has_branch;  // by resource; empty between passes
    std::uint64_t idle_since_ms = 0;
    std::size_t page = 0;
  };

  // These are defined in database_checks.cc.
  [[nodiscard]] bool accept_scan(const ReconcileRequest& request);
  [[nodiscard]] bool accept_vote(const txn::Vote& vote);
  [[nodiscard]] bool may_replace_database(const std::string& resource, Reporter reporter) const;
  void judge(const wire::CheckDatabaseRequest& check, ScanReport& report, bool is_witness,
             wire::CheckDatabaseResponse& response);

  // Returns the reason why the resource's present database is still needed, if it is.
  [[nodiscard]] std::optional<std::string> why_database_is_needed(const std::string& resource) const;
  // Replicates an operator's change to the report of a resource, which may have been erased.
  void replicate_now(const std::string& resource, Callback<void> done);
  [[nodiscard]] std::uint32_t cluster_version() const { return leader_.node.raft().configuration().version; }
  [[nodiscard]] ScanNeed need_from_now() const { return {leader_.monotonic_ms(), leader_.clock_ms()}; }
  [[nodiscard]] Presence presence_of(const std::string& resource) const;
  [[nodiscard]] std::uint64_t finished_before(const wire::ReconcileRequest& scan) const;
  // Returns a transaction that has a prepared branch of the resource, and may still have to roll it back.
  [[nodiscard]] std::optional<txn::Xid> find_uncommitted(const std::string& resource) const;
  void sweep_soon();
  void replicate();
  void sweep();
  void continue_search();
  void release_idle(const BranchSearch& finished);

  txn::Response outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                        txn::CallerRole role) override {
    return transactions_.outcome(xid, preparation, role);
  }
  bool has_sagas(const txn::Xid& xid) const override { return leader_.machine.sagas().has_sagas(xid); }
  bool has_live_initiator(const txn::Xid& xid) const override;
  std::uint64_t clock_ms() const override { return leader_.clock_ms(); }

  LeaderContext& leader_;
  TxnRouter& transactions_;
  ExpiryBounds expiry_bounds_;
  ScanReports reports_{leader_.ledger};
  BranchSearch search_;
  std::uint64_t last_sweep_ms_ = 0;
  std::uint64_t next_sweep_ms_ = 0;
  std::size_t expected_sessions_ = 0;  // the number of sessions, unless one has expired since the last sweep
  std::uint64_t expiries_known_at_ms_ = 0;
  std::size_t proposals_in_flight_ = 0;
  std::uint64_t next_proposal_ms_ = 0;
};

// Returns the cause and the remedy for the latest rejected process, as sentences.
[[nodiscard]] std::pair<std::string, std::string> describe_rejection(const std::string& resource,
                                                                     const KnownDatabase& known,
                                                                     std::uint64_t now_ms);
[[nodiscard]] std::string role_remedy(const RoleMismatch& mismatch);
// Returns a human-readable cause of the action needs_operator.
[[nodiscard]] std::string describe_operator_cause(const Ruling& ruling);

}  // namespace vow::services

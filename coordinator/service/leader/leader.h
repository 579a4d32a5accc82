// Owns the services that exist only while this node is the leader, and drives them. It is created once the
// first entry of the term is applied, and destroyed when leadership ends.
//
//   request ──▶ service ──▶ record ──▶ log ──▶ on_applied() ──▶ service ──▶ response
//                  └──▶ command ──▶ Delivery ──▶ participant's report ──▶ service
//
// The leader is deterministic: its owner provides the time and the randomness.
#pragma once

#include <optional>
#include <vector>

#include "coordinator/service/access/access_service.h"
#include "coordinator/service/admin/admin_service.h"
#include "coordinator/service/lock/lock_service.h"
#include "coordinator/service/registered/registered_service.h"
#include "coordinator/service/restore/restore_service.h"
#include "coordinator/service/router/txn_router.h"
#include "coordinator/service/saga/saga_starter.h"
#include "coordinator/service/session/session_service.h"
#include "coordinator/service/snapshot_hold/hold_service.h"

namespace vow::services {

struct LeaderOptions {
  // The measured heap from which the leader rejects new work, whatever the estimates say.
  std::size_t max_heap_bytes = std::size_t{12} << 30;
  // The state quota, which covers the replicated state and the leader's tables.
  std::size_t max_state_bytes = std::size_t{4} << 30;
  TxnServiceOptions transactions;
  DeliveryOptions delivery;
  LockOptions locks;
  RegisteredOptions registered{};
  std::size_t max_sessions = 10'000;
  std::size_t max_closed_sessions = 100'000;  // whose principal is remembered, for each principal
  std::vector<std::string> admins{};          // auth.admins, for display
  // Client for HTTP saga steps, or null if they are unsupported. Must outlive the leader.
  HttpStepClient* http_step_client = nullptr;
  std::size_t max_concurrent_requests = 1'000;  // HTTP steps per host
  std::uint64_t replace_after_ms = 30'000;      // silence after which a new node may replace a member
  bool is_development = false;                  // the cluster accepts any database for a resource
};

class Leader {
 public:
  Leader(const LeaderOptions& options, Term term, NodeContext& local, Random random);

  void set_time(txn::ClockTime now) {
    context_.set_time(now);
    transactions_.update_time();
  }
  void tick();
  [[nodiscard]] std::uint64_t clock_ms() const { return context_.clock_ms(); }
  // Returns true if the term clock is so far from the wall clock that leadership should be transferred.
  [[nodiscard]] bool clock_has_drifted() const { return context_.clock_has_drifted(); }

  [[nodiscard]] SessionService& sessions() { return sessions_; }
  [[nodiscard]] AdminService& admin() { return admin_; }
  [[nodiscard]] RestoreService& restore() { return restore_; }
  [[nodiscard]] MembershipService& membership() { return membership_; }
  [[nodiscard]] const MembershipService& membership() const { return membership_; }
  [[nodiscard]] AccessService& access() { return access_; }
  [[nodiscard]] const AccessService& access() const { return access_; }
  [[nodiscard]] TxnRouter& router() { return router_; }
  [[nodiscard]] TxnService& transactions() { return transactions_; }
  [[nodiscard]] const TxnService& transactions() const { return transactions_; }
  [[nodiscard]] RegisteredService& registered() { return registered_; }
  [[nodiscard]] const RegisteredService& registered() const { return registered_; }
  [[nodiscard]] SagaService& sagas() { return sagas_; }
  [[nodiscard]] const SagaService& sagas() const { return sagas_; }
  [[nodiscard]] SagaStarter& saga_starts() { return saga_starts_; }
  [[nodiscard]] LockService& locks() { return locks_; }
  [[nodiscard]] const LockService& locks() const { return locks_; }
  [[nodiscard]] HoldService& holds() { return holds_; }
  [[nodiscard]] const HoldService& holds() const { return holds_; }
  [[nodiscard]] const DeadlockDetector& deadlocks() const { return sessions_.deadlocks(); }
  [[nodiscard]] const ScanReports& scan_reports() const { return sessions_.scan_reports(); }

  // Handles an applied command of any term.
  void on_applied(const machine::Command& command, machine::Effect effect);

  // Processes the output of the services. Returns true if a record was proposed.
  bool pump();
  // Returns true if work remains for another loop iteration.
  [[nodiscard]] bool has_more() const {
    return transactions_.is_resuming() || registered_.is_resuming() || sagas_.is_resuming() ||
           transactions_.has_overdue_waits() || registered_.has_overdue_waits() ||
           registered_.phase_two().has_ready() || delivery().has_more() ||
           (!holds_.is_idle() && holds_.has_more());
  }
  // Returns the time after which pump() has work even without an event or a tick.
  [[nodiscard]] std::optional<std::uint64_t> timer_delay_ms() const;
  // Completes all waiting calls when leadership is lost.
  void shutdown();

  [[nodiscard]] Term term() const { return context_.term; }
  [[nodiscard]] const LeaderContext& context() const { return context_; }
  [[nodiscard]] Ledger& ledger() { return context_.ledger; }
  [[nodiscard]] const Ledger& ledger() const { return context_.ledger; }
  [[nodiscard]] const Delivery& delivery() const { return context_.delivery; }
  void check_invariants() const;

 private:
  LeaderContext context_;
  TxnService transactions_;
  RegisteredService registered_;
  TxnRouter router_{context_, transactions_, registered_};
  SagaService sagas_;
  SagaStarter saga_starts_{context_, transactions_, sagas_};
  LockService locks_;
  HoldService holds_;
  SessionService sessions_;
  MembershipService membership_;
  AdminService admin_;
  AccessService access_;
  RestoreService restore_{context_, router_, sessions_.scan_reports()};
};

}  // namespace vow::services

// Owns the services that exist only while this node is the leader, and drives them. It is created once the first
// entry of the term is applied, and destroyed when leadership ends.
//
//   request ──▶ service ──▶ record ──▶ log ──▶ applied() ──▶ service ──▶ response
//                  └──▶ command ──▶ Delivery ──▶ participant's report ──▶ service
//
// The leader is deterministic: its owner provides the time and the randomness.
#pragma once

#include <vector>

#include "coordinator/service/admin/admin_service.h"
#include "coordinator/service/lock/lock_service.h"
#include "coordinator/service/session/session_service.h"

namespace vow::services {

struct LeaderOptions {
  TransactionsOptions transactions;
  DeliveryOptions delivery;
  LockOptions locks;
  std::size_t sessions_max = 10'000;
  // For sagas' steps by HTTP; null: there is nobody who sends them. It outlives the leader.
  StepCaller* step_caller = nullptr;
  std::size_t requests_at_once_max = 1'000;  // such steps, to one host
};

class Leader {
 public:
  Leader(const LeaderOptions& options, Term term, NodeContext& local, Random random);

  // --- time
  void now(txn::Moment now) {
    context_.now(now);
    transactions_.time_passed();
  }
  void tick();
  [[nodiscard]] std::uint64_t clock_ms() const { return context_.clock_ms(); }
  // The clock is too far off the wall clock, so another node should lead.
  [[nodiscard]] bool clock_is_off() const { return context_.clock_is_off(); }

  [[nodiscard]] SessionService& sessions() { return sessions_; }
  [[nodiscard]] AdminService& admin() { return admin_; }
  [[nodiscard]] TxnService& transactions() { return transactions_; }
  [[nodiscard]] const TxnService& transactions() const { return transactions_; }
  [[nodiscard]] SagaService& sagas() { return sagas_; }
  [[nodiscard]] const SagaService& sagas() const { return sagas_; }
  [[nodiscard]] LockService& locks() { return locks_; }
  [[nodiscard]] const LockService& locks() const { return locks_; }
  [[nodiscard]] const Deadlocks& deadlocks() const { return sessions_.deadlocks(); }

  // Called for the applied commands of every term. `effect` is what the command did.
  void applied(const machine::Command& command, machine::Effect effect);

  // Carries out what the calls above have led to. True if something was sent to be replicated.
  bool pump();
  // There is more to do than one turn allows, so another turn should follow soon.
  [[nodiscard]] bool has_more() const {
    return transactions_.is_resuming() || sagas_.is_resuming() || delivery().has_more();
  }
  // The node no longer leads: tells everyone who waits.
  void end();

  [[nodiscard]] Term term() const { return context_.term; }
  [[nodiscard]] const LeaderContext& context() const { return context_; }
  [[nodiscard]] const Delivery& delivery() const { return context_.delivery; }
  // The limits that concern all clients.
  [[nodiscard]] std::vector<Limit> limits() const;
  void check_invariants() const;

 private:
  const LeaderOptions options_;
  LeaderContext context_;
  TxnService transactions_;
  SagaService sagas_;
  LockService locks_;
  SessionService sessions_;
  AdminService admin_;
};

}  // namespace vow::services

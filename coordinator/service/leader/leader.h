// What exists only while this node leads: sessions, the delivery of work to them, and a part for each
// feature. It is created once the term's first entry is applied, and destroyed when the node stops leading.
//
//   calls ──▶ a part ──▶ records ──▶ the log ──▶ applied() ──▶ the part ──▶ answers
//                  └───▶ work for participants ──▶ delivery ──▶ what they confirm ──▶ the part
//
// Transactions are such a part (txn_service.h), and so are sagas (saga_service.h) and locks (lock_service.h). They have
// the same functions, as far as they need them: for what clients ask, carry_out(), tick(), end(), for what was applied,
// and for what was confirmed.
//
// The leader is deterministic: now() tells it the time, its owner provides randomness, and what is to be
// replicated goes through `Propose`.
#pragma once

#include <unordered_map>
#include <vector>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/lock/lock_service.h"
#include "coordinator/service/saga/saga_service.h"
#include "coordinator/service/txn/deadlock_detector.h"
#include "coordinator/service/txn/txn_service.h"
#include "coordinator/service/types/limits.h"

namespace vow::services {

struct LeaderOptions {
  TransactionsOptions transactions;
  DeliveryOptions delivery;
  LockOptions locks;
  std::size_t sessions_max = 10'000;
  // For sagas' steps by HTTP; null: there is nobody who sends them. It outlives the leader.
  StepCaller* step_caller = nullptr;
  std::size_t requests_at_once_max = 1'000;  // such steps, to one host
  History* history = &History::none();       // it outlives the leader
};

class Leader {
 public:
  Leader(const LeaderOptions& options, Term term, txn::Moment now, const machine::Machine& machine,
         RecentTransactions& recent, LeaderContext::Propose propose, Random random);

  // --- time
  void now(txn::Moment now) {
    context_.now(now);
    transactions_.time_passed();
  }
  void tick();
  [[nodiscard]] std::uint64_t clock_ms() const { return context_.clock_ms(); }
  // The clock is too far off the wall clock, so another node should lead.
  [[nodiscard]] bool clock_is_off() const { return context_.clock_is_off(); }

  // --- sessions (coordinator.h)
  [[nodiscard]] Result<SessionOpened, Problem> open_session(const OpenSession& request);
  void close_session(txn::SessionNumber session);
  void cut_off(txn::SessionNumber session, std::uint64_t over);
  void poll(const Poll& poll, PollDone done);
  void report(txn::SessionNumber session, const Report& report);
  [[nodiscard]] Result<wire::Deadlocks, Problem> find_deadlocks(txn::SessionNumber session,
                                                                std::vector<wire::Wait> waits);

  [[nodiscard]] Transactions& transactions() { return transactions_; }
  [[nodiscard]] const Transactions& transactions() const { return transactions_; }
  [[nodiscard]] SagaDriver& sagas() { return sagas_; }
  [[nodiscard]] const SagaDriver& sagas() const { return sagas_; }
  [[nodiscard]] LockManager& locks() { return locks_; }
  [[nodiscard]] const LockManager& locks() const { return locks_; }
  [[nodiscard]] const Deadlocks& deadlocks() const { return deadlocks_; }

  // --- what became of proposals
  void refused(Payload command) { context_.refused(std::move(command)); }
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
  [[nodiscard]] std::uint32_t sessions_opened() const { return context_.sessions_opened(); }
  [[nodiscard]] const Delivery& delivery() const { return context_.delivery; }
  [[nodiscard]] const LeaderContext::Refusals& refusals() const { return context_.refusals(); }
  void count_refusal(std::string_view setting) { context_.count_refusal(setting); }
  // The limits that concern all clients.
  [[nodiscard]] std::vector<Limit> limits() const;
  void check_invariants() const;

 private:
  void deliver();
  void answer(const PollDone& done, Delivery::Answered answered);

  const LeaderOptions options_;
  LeaderContext context_;
  Transactions transactions_;
  SagaDriver sagas_;
  LockManager locks_;
  Deadlocks deadlocks_;
  std::unordered_map<PollToken, PollDone> polls_;
  PollToken last_poll_;
};

}  // namespace vow::services

#include "coordinator/service/leader/leader.h"

#include <algorithm>

namespace vow::services {
namespace {

Amounts configured_limits(const LeaderOptions& options) {
  const TxnServiceOptions& transactions = options.transactions;

  Amounts max;
  max[Limit::memory] = options.max_heap_bytes;
  max[Limit::state] = options.max_state_bytes;
  max[Limit::sagas] = transactions.max_saga_bytes;
  max[Limit::keys] = transactions.max_key_bytes;
  max[Limit::committed_bits] = transactions.committed_bits_bytes;
  max[Limit::open] = transactions.open.max_open;
  max[Limit::undelivered] = transactions.open.max_undelivered;
  max[Limit::tombstones] = transactions.open.max_tombstones;
  max[Limit::backlog] = options.delivery.max_backlog;
  max[Limit::locked_rows] = options.registered.max_locked_rows;
  max[Limit::decided_names] = transactions.open.max_resources;
  max[Limit::served_names] = transactions.open.max_resources;
  max[Limit::sessions] = options.max_sessions;
  max[Limit::leases] = options.locks.max_leases;
  max[Limit::lock_requests] = options.locks.max_requests;
  max[Limit::lease_requests] = options.locks.max_lease_requests;
  return max;
}

// Returns whether the state machine has ignored a decision that this leader awaits. A client that reuses a
// sequence number can make a decision look like the duplicate of a compacted one.
bool is_alias_of_compacted(const txn::Xid& xid, machine::Effect effect, const txn::OpenTransactions& table,
                           const txn::Decisions& decisions) {
  if (effect != machine::Effect::ignored) return false;
  const txn::Transaction* const transaction = table.find(xid);
  return transaction != nullptr && transaction->state == txn::State::deciding && decisions.has_bit(xid);
}

}  // namespace

Leader::Leader(const LeaderOptions& options, Term term, NodeContext& local, Random random)
    : context_(term, local, options.delivery, configured_limits(options), random),
      transactions_(options.transactions, context_),
      registered_(options.registered, context_, transactions_),
      sagas_(context_, transactions_, {options.http_step_client, options.max_concurrent_requests},
             random.fork()),
      locks_(context_, transactions_),
      holds_(context_, transactions_, registered_, random.fork()),
      sessions_(context_, transactions_, sagas_, router_),
      membership_(options.replace_after_ms, context_),
      admin_(context_, sagas_, membership_, sessions_.recovery()),
      access_(options.max_closed_sessions, options.admins, context_, transactions_, router_, holds_) {
  context_.http_steps = options.http_step_client;
  context_.is_development = options.is_development;
}

void Leader::on_applied(const machine::Command& command, machine::Effect effect) {
  if (!holds_.is_idle() && effect == machine::Effect::applied) holds_.on_applied(command);

  // A transaction that is rolling back has no decision, so a ForceBranch record leaves the replicated state
  // unchanged. It must finish the branch regardless of `effect`.
  if (const auto* force = std::get_if<txn::ForceBranch>(&command)) transactions_.on_forced(*force);

  // Pass the record to the services that it concerns.
  const auto notify_sagas = [&]<class T>([[maybe_unused]] const T& alternative) {
    if constexpr (std::is_convertible_v<T, sagas::Record>) sagas_.on_applied(alternative);
  };
  std::visit(notify_sagas, command);
  saga_starts_.on_applied(command);
  registered_.on_applied(command);
  if (const auto* record = std::get_if<locks::Record>(&command))
    locks_.on_applied(*record, context_.machine.lock_effect());
  if (std::holds_alternative<access::Record>(command)) access_.check_sessions();

  const auto* const decide = std::get_if<machine::Decide>(&command);
  if (decide == nullptr) return;

  // If the state machine rejects a decision that this leader awaits, the transaction rolls back.
  const bool is_alias =
      is_alias_of_compacted(decide->xid, effect, transactions_.open(), context_.machine.decisions());
  if (effect == machine::Effect::rejected || is_alias) transactions_.on_decision_rejected(*decide);
  if (effect != machine::Effect::applied) return;

  // An applied decision starts phase two, and takes effect together with its step and its sagas.
  transactions_.on_decided(*decide);
  if (decide->step) sagas_.on_applied(*decide->step);
  for (const sagas::StartSaga& saga : decide->sagas) sagas_.on_applied(saga);
}

bool Leader::pump() {
  context_.proposals.submit_waiting();
  transactions_.resume_batch();
  transactions_.end_overdue_waits();
  registered_.resume_batch();
  registered_.resume_requests();
  registered_.expire_waits();
  registered_.end_overdue_waits();
  registered_.phase_two().send_ready();
  sagas_.resume_batch();

  // Enqueue commands before collecting confirmations. Confirmations may produce more output, hence the loop.
  do {
    for (const txn::Xid& xid : transactions_.process_output()) sagas_.on_committed(xid);
    sagas_.process_output();
    sessions_.deliver();
  } while (transactions_.has_output() || sagas_.has_output());

  if (!holds_.is_idle()) holds_.advance();
  registered_.phase_two().propose_finish();
  return context_.proposals.take_proposed_flag();
}

std::optional<std::uint64_t> Leader::timer_delay_ms() const {
  const std::optional<std::uint64_t> rows_ms = registered_.timer_delay_ms();
  const std::optional<std::uint64_t> holds_ms = holds_.timer_delay_ms();
  if (rows_ms && holds_ms) return std::min(*rows_ms, *holds_ms);
  return rows_ms ? rows_ms : holds_ms;
}

void Leader::tick() {
  context_.proposals.retry_rejected();
  context_.ledger.tick();
  transactions_.tick();
  registered_.tick();
  sagas_.tick();
  saga_starts_.tick();
  locks_.tick();
  access_.tick();
  restore_.tick();
  membership_.tick();
  sessions_.tick();
  context_.delivery.tick(context_.monotonic_ms());
}

void Leader::shutdown() {
  holds_.shutdown();
  context_.delivery.shutdown();
  sessions_.deliver();
  transactions_.shutdown();
  registered_.shutdown();
  sagas_.shutdown();
  saga_starts_.shutdown();
  locks_.shutdown();
  context_.proposals.shutdown();
}

void Leader::check_invariants() const {
  transactions_.check_invariants();
  registered_.check_invariants();
  delivery().check_invariants();
}

}  // namespace vow::services

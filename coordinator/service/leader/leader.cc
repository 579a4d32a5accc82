#include "coordinator/service/leader/leader.h"

namespace vow::services {

Leader::Leader(const LeaderOptions& options, Term term, NodeContext& local, Random random)
    : options_(options),
      context_(term, local, options.delivery, random),
      transactions_(options.transactions, context_),
      sagas_(context_, transactions_, {options.step_caller, options.requests_at_once_max}, random.fork()),
      locks_(options.locks, context_, transactions_),
      sessions_(options.sessions_max, context_, transactions_, sagas_),
      admin_(context_, transactions_, sagas_) {}

void Leader::applied(const machine::Command& command, machine::Effect effect) {
  // A transaction that is rolling back has no decision, so a ForceBranch record leaves the replicated state
  // unchanged. It must finish the branch regardless of `effect`.
  if (const auto* force = std::get_if<txn::Force>(&command)) transactions_.forced(*force);
  if (const auto* done = std::get_if<sagas::StepDone>(&command)) sagas_.applied(*done);
  if (const auto* undone = std::get_if<sagas::StepUndone>(&command)) sagas_.applied(*undone);
  if (const auto* turn = std::get_if<sagas::TurnBack>(&command)) sagas_.applied(*turn);
  if (const auto* acted = std::get_if<sagas::Acted>(&command)) sagas_.applied(*acted);
  if (const auto* added = std::get_if<sagas::AddStep>(&command)) sagas_.applied(*added);
  if (const auto* complete = std::get_if<sagas::Complete>(&command)) sagas_.applied(*complete);
  if (const auto* record = std::get_if<locks::Record>(&command))
    locks_.applied(*record, context_.machine.lock_effect());
  const auto* const decide = std::get_if<machine::Decide>(&command);
  if (decide == nullptr) return;
  if (effect == machine::Effect::refused) transactions_.refused(decide->xid);
  if (effect != machine::Effect::done) return;
  transactions_.decided(*decide);
  if (decide->step) sagas_.applied(*decide->step);
  for (const sagas::Begin& each : decide->sagas) sagas_.applied(each);
}

bool Leader::pump() {
  transactions_.resume_some();
  sagas_.resume_some();
  // Enqueue commands before collecting confirmations. Confirmations may produce more output, hence the loop.
  do {
    for (const txn::Xid& xid : transactions_.carry_out()) sagas_.committed(xid);
    sagas_.carry_out();
    sessions_.deliver();
  } while (transactions_.has_output() || sagas_.has_output());
  return context_.has_proposed();
}

void Leader::tick() {
  context_.propose_refused();
  transactions_.tick();
  sagas_.tick();
  locks_.tick();
  context_.delivery.tick(context_.monotonic_ms());
}

void Leader::end() {
  context_.delivery.end();
  sessions_.deliver();
  transactions_.end();
  sagas_.end();
  locks_.end();
}

std::vector<Limit> Leader::limits() const {
  std::vector<Limit> all = transactions_.limits();
  all.push_back({"sessions.max", delivery().session_count(), options_.sessions_max});
  all.push_back({"locks.leases_max", context_.machine.locks().leases().size(), options_.locks.leases_max});
  all.push_back(
      {"locks.requests_max", context_.machine.locks().entries().size(), options_.locks.requests_max});
  return all;
}

void Leader::check_invariants() const {
  transactions_.check_invariants();
  delivery().check_invariants();
}

}  // namespace vow::services

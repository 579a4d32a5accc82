#include "coordinator/service/leader/leader.h"

#include <utility>

#include <fmt/format.h>

#include "coordinator/common/base/check.h"

namespace vow::services {
namespace {

Failure<Problem> no_room(std::string what) {
  return Failure{Problem{Problem::Code::overloaded, std::move(what), {}}};
}

}  // namespace

Leader::Leader(const LeaderOptions& options, Term term, txn::Moment now, const machine::Machine& machine,
               RecentTransactions& recent, LeaderContext::Propose propose, Random random)
    : options_(options),
      context_(term, now, machine, options.delivery, std::move(propose), random, *options.history),
      transactions_(options.transactions, context_, recent),
      sagas_(context_, transactions_, {options.step_caller, options.requests_at_once_max}, random.fork()),
      locks_(context_, transactions_) {}

Result<SessionOpened, Problem> Leader::open_session(const OpenSession& request) {
  const Delivery& delivery = context_.delivery;
  if (delivery.session_count() >= options_.sessions_max) {
    context_.count_refusal("sessions.max");
    return no_room(fmt::format("{} sessions are open, as many as this node allows (sessions.max)",
                               delivery.session_count()));
  }
  const std::size_t resources_max = options_.transactions.open.resources_max;
  const bool may_be_many = delivery.served_count() + request.serves.size() > resources_max;
  const std::size_t served = may_be_many ? delivery.served_count_with(request.serves) : 0;
  if (served > resources_max && served > delivery.served_count()) {
    context_.count_refusal("transactions.resources_max");
    return no_room(
        fmt::format("{} resources are served, and with this session's there would be more than {} "
                    "(transactions.resources_max)",
                    delivery.served_count(), resources_max));
  }
  if (!context_.has_session_number_left())
    return no_room("this term has no session number left; the next leader will have new ones");
  const txn::SessionNumber session = context_.next_session();
  transactions_.session_opened(session);
  context_.delivery.open(session, request, context_.monotonic_ms());
  return SessionOpened{.session = txn::session_number(term(), static_cast<std::uint32_t>(session.value())),
                       .cell = context_.machine.decisions().cell(),
                       .incarnation = context_.machine.decisions().incarnation(),
                       .term = term(),
                       .clock_ms = clock_ms(),
                       .expires_after_ms = static_cast<std::uint32_t>(options_.delivery.session_expires_ms),
                       .timeout_s_max = options_.transactions.open.timeout_s_max};
}

void Leader::cut_off(txn::SessionNumber session, std::uint64_t over) {
  context_.delivery.cut_off(context_.here(session), over, context_.monotonic_ms());
}

void Leader::close_session(txn::SessionNumber session) {
  context_.delivery.close(context_.here(session), context_.monotonic_ms());
}

void Leader::poll(const Poll& poll, PollDone done) {
  last_poll_ = last_poll_.next();
  polls_.emplace(last_poll_, std::move(done));
  Poll as_known_here = poll;
  as_known_here.session = context_.here(poll.session);
  context_.delivery.poll(as_known_here, last_poll_, context_.monotonic_ms());
}

void Leader::report(txn::SessionNumber session, const Report& report) {
  context_.delivery.report(context_.here(session), report, context_.monotonic_ms());
}

// Processes whose calls of one transaction run side by side do not know of each other's work. Those that have voted are
// known here.
Result<wire::Deadlocks, Problem> Leader::find_deadlocks(txn::SessionNumber session,
                                                        std::vector<wire::Wait> waits) {
  if (!context_.delivery.has_session(context_.here(session)))
    return Failure{Problem{Problem::Code::no_session, "the session is not open: open another", {}}};
  for (wire::Wait& each : waits) {
    const auto xid = txn::parse_xid(each.xid);
    const txn::Transaction* known = xid ? transactions_.open().find(*xid) : nullptr;
    if (known == nullptr) continue;
    for (const txn::OpenBranch& branch : known->branches)
      if (branch.holds_work()) each.works_in.push_back(branch.resource);
  }
  auto victims = deadlocks_.report(context_.here(session), std::move(waits), context_.monotonic_ms());
  if (!victims)
    return no_room(
        "more transactions wait in all than are searched for deadlocks: they end by the time limits of their "
        "locks");
  wire::Deadlocks found;
  found.victims = *std::move(victims);
  return found;
}

void Leader::applied(const machine::Command& command, machine::Effect effect) {
  // A transaction that is being rolled back has no decision, so this record has no effect on the replicated
  // state. It ends the branch all the same.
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
  // Instructions go out before confirmations come in. These may lead to new output, and so to another round.
  do {
    for (const txn::Xid& xid : transactions_.carry_out()) sagas_.committed(xid);
    sagas_.carry_out();
    deliver();
  } while (transactions_.has_output() || sagas_.has_output());
  return context_.has_proposed();
}

void Leader::deliver() {
  Delivery::Output output = context_.delivery.take_output();
  for (Delivery::Answered& answered : output.polls) {
    const auto waiting = polls_.extract(answered.token);
    VOW_CHECK(!waiting.empty(), "poll {} was answered twice", answered.token.value());
    answer(waiting.mapped(), std::move(answered));
  }
  for (const Delivery::Confirmed& confirmed : output.confirmed) transactions_.confirmed(confirmed);
  for (const Report& report : output.steps) sagas_.session_executor().reported(report);
}

void Leader::answer(const PollDone& done, Delivery::Answered answered) {
  switch (answered.how) {
    case Delivery::Answered::End::commands:
      sagas_.session_executor().fill_in(answered.commands);
      return done(Polled{clock_ms(), term(), std::move(answered.commands)});
    case Delivery::Answered::End::no_session:
      return done(
          Failure{Problem{Problem::Code::no_session,
                          "the session was never opened in this term, or has been silent for too long: open "
                          "another",
                          {}}});
    case Delivery::Answered::End::ended:
      return done(Failure{Problem{Problem::Code::no_session, "the session has ended", {}}});
  }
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
  deliver();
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

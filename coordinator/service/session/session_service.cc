#include "coordinator/service/session/session_service.h"

#include <utility>

#include <fmt/format.h>

#include "coordinator/common/base/check.h"

namespace vow::services {

Result<SessionOpened, Problem> SessionService::open_session(const OpenSession& request) {
  if (leader_.local.draining) return Failure{leader_.local.not_leading()};
  const Delivery& delivery = leader_.delivery;
  if (delivery.session_count() >= sessions_max_) {
    leader_.count_refusal("sessions.max");
    return reject(Code::overloaded,
                  fmt::format("too many sessions: {} are open (sessions.max)",
                              delivery.session_count()));
  }
  const std::size_t resources_max = transactions_.options().open.resources_max;
  const bool may_be_many = delivery.served_count() + request.serves.size() > resources_max;
  const std::size_t served = may_be_many ? delivery.served_count_with(request.serves) : 0;
  if (served > resources_max && served > delivery.served_count()) {
    leader_.count_refusal("transactions.resources_max");
    return reject(Code::overloaded,
                  fmt::format("too many resources: {} are served, and this session would exceed the limit of {} "
                              "(transactions.resources_max)",
                              delivery.served_count(), resources_max));
  }
  if (!leader_.has_session_number_left())
    return reject(Code::overloaded,
                  "the session numbers of this term are exhausted; a new leader resets them");
  const txn::SessionNumber session = leader_.next_session();
  transactions_.session_opened(session);
  leader_.delivery.open(session, request, leader_.monotonic_ms());
  return SessionOpened{
      .session = txn::session_number(leader_.term, static_cast<std::uint32_t>(session.value())),
      .cell = leader_.machine.decisions().cell(),
      .incarnation = leader_.machine.decisions().incarnation(),
      .term = leader_.term,
      .clock_ms = leader_.clock_ms(),
      .expires_after_ms = static_cast<std::uint32_t>(delivery.options().session_expires_ms),
      .timeout_s_max = transactions_.options().open.timeout_s_max};
}

void SessionService::cut_off(txn::SessionNumber session, std::uint64_t over) {
  leader_.delivery.cut_off(leader_.here(session), over, leader_.monotonic_ms());
}

void SessionService::close_session(txn::SessionNumber session) {
  leader_.delivery.close(leader_.here(session), leader_.monotonic_ms());
}

void SessionService::poll(const Poll& poll, PollDone done) {
  last_poll_ = last_poll_.next();
  polls_.emplace(last_poll_, std::move(done));
  Poll as_known_here = poll;
  as_known_here.session = leader_.here(poll.session);
  leader_.delivery.poll(as_known_here, last_poll_, leader_.monotonic_ms());
}

void SessionService::report(txn::SessionNumber session, const Report& report) {
  leader_.delivery.report(leader_.here(session), report, leader_.monotonic_ms());
}

// Processes that handle parallel calls of one transaction do not know each other's resources, so add those of
// the branches that have voted.
Result<wire::Deadlocks, Problem> SessionService::find_deadlocks(txn::SessionNumber session,
                                                                std::vector<wire::Wait> waits) {
  if (!leader_.delivery.has_session(leader_.here(session)))
    return reject(Code::no_session, "the session is not open; open a new session");
  for (wire::Wait& each : waits) {
    const auto xid = txn::parse_xid(each.xid);
    const txn::Transaction* known = xid ? transactions_.open().find(*xid) : nullptr;
    if (known == nullptr) continue;
    for (const txn::OpenBranch& branch : known->branches)
      if (branch.holds_work()) each.works_in.push_back(branch.resource);
  }
  auto victims = deadlocks_.report(leader_.here(session), std::move(waits), leader_.monotonic_ms());
  if (!victims)
    return reject(
        Code::overloaded,
        "too many waiting transactions for deadlock detection; deadlocks will be resolved by lock "
        "timeouts");
  wire::Deadlocks found;
  found.victims = *std::move(victims);
  return found;
}

void SessionService::deliver() {
  Delivery::Output output = leader_.delivery.take_output();
  for (Delivery::Answered& answered : output.polls) {
    const auto waiting = polls_.extract(answered.token);
    VOW_CHECK(!waiting.empty(), "poll {} was completed twice", answered.token.value());
    waiting.mapped()(response_to(std::move(answered)));
  }
  for (const Delivery::Confirmed& confirmed : output.confirmed) transactions_.confirmed(confirmed);
  for (const Report& report : output.steps) sagas_.session_executor().reported(report);
}

Result<Polled, Problem> SessionService::response_to(Delivery::Answered poll) {
  using End = Delivery::Answered::End;
  if (poll.how == End::ended) return reject(Code::no_session, "the session has ended");
  if (poll.how == End::no_session)
    return reject(Code::no_session,
                  "the session has expired or was not opened in this term; open a new session");
  sagas_.session_executor().fill_in(poll.commands);
  return Polled{leader_.clock_ms(), leader_.term, std::move(poll.commands)};
}

}  // namespace vow::services

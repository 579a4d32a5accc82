#include "coordinator/service/session/session_service.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/strings.h"

namespace vow::services {
namespace {

// Rejects a client that has seen more of this incarnation than this leader has. The claim could be forged, so it affects
// only that client.
std::optional<Error> check_history(const wire::KnownEpoch& known, const txn::Decisions& decisions) {
  const Term term(static_cast<std::uint64_t>(known.term));
  if (static_cast<std::uint32_t>(known.incarnation) != decisions.incarnation() ||
      decisions.epochs().history(term, static_cast<std::uint32_t>(known.epoch)) != txn::History::missing)
    return std::nullopt;
  const bool may_be_deposed = term > decisions.epochs().latest_term();
  return Error{
      may_be_deposed ? Code::not_ready : Code::invalid,
      fmt::format("this node lacks an epoch of term {} that the client has seen: {}the cluster was started "
                  "from a copy of its data and has lost history (`vow explain VOW-2117`)",
                  known.term, may_be_deposed ? "it is no longer the leader, or " : ""),
      {}};
}

}  // namespace

std::optional<Error> SessionService::check_limits(const OpenSessionRequest& request) {
  const Delivery& delivery = leader_.delivery;
  const std::size_t weight = session_weight(request.resources.size()), total = delivery.sessions_weight();
  if (total + weight > max_sessions_) {
    leader_.count_rejection("sessions.max_sessions");
    return Error{
        Code::overloaded,
        fmt::format("too many sessions: {} are open (sessions.max_sessions)", delivery.session_count()),
        {}};
  }
  const std::size_t max_resources = transactions_.options().open.max_resources;
  const bool may_exceed_half = delivery.served_count() + request.resources.size() > max_resources / 2;
  const std::size_t served = may_exceed_half ? delivery.served_count_with(request.resources) : 0;
  const bool adds_names = served > delivery.served_count();
  if (served > max_resources && adds_names) {
    leader_.count_rejection("transactions.max_resources");
    return Error{
        Code::overloaded,
        fmt::format("too many resources: {} are served, and this session would exceed the limit of {} "
                    "(transactions.max_resources)",
                    delivery.served_count(), max_resources),
        {}};
  }
  if (!leader_.has_session_number_left())
    return Error{
        Code::overloaded, "the session numbers of this term are exhausted; a new leader resets them", {}};
  // A participant without credentials has the quotas of its host. There may be many hosts, so the last quarter of each
  // limit stays reserved for other clients. All hosts share one quota of session numbers.
  const bool has_principal = request.caller && request.caller->principal != access::network_principal;
  if (!has_principal && !request.participant_id) return std::nullopt;
  const Account* const owner = request.caller ? leader_.owners.account(request.caller->principal) : nullptr;
  const Delivery::HostUsage usage = delivery.host_usage(request.host);
  const Account host{.principal = "host " + vow::quoted(request.host),
                     .session_weight = usage.session_weight,
                     .session_numbers = owner != nullptr ? owner->session_numbers : 0,
                     .served_names = usage.served_names};

  const auto usable = [&](std::size_t max) { return has_principal ? max : max - max / 4; };
  const Account& account = has_principal ? *owner : host;
  if (auto error = leader_.check_quota(account, account.session_weight + weight - 1,
                                       {"sessions.max_sessions", total + weight - 1, usable(max_sessions_)}))
    return error;
  if (auto error =
          leader_.check_quota(account, account.session_numbers,
                              {"session numbers", leader_.sessions_opened(), txn::Xid::max_native_session}))
    return error;
  if (!adds_names) return std::nullopt;
  return leader_.check_quota(account, account.served_names + request.resources.size() - 1,
                             {"transactions.max_resources", served - 1, usable(max_resources)});
}

Result<OpenSessionResponse, Error> SessionService::open_session(const OpenSessionRequest& request) {
  if (leader_.local.draining) return Failure{leader_.local.not_leader_error()};
  const txn::Decisions& decisions = leader_.machine.decisions();
  if (request.known_epoch) {
    if (auto error = check_history(*request.known_epoch, decisions)) return Failure{*std::move(error)};
  }
  if (auto error = check_limits(request)) return Failure{*std::move(error)};
  const txn::SessionNumber session = leader_.next_session();
  transactions_.on_session_opened(session);
  leader_.delivery.open(session, request, leader_.monotonic_ms());
  if (request.caller)
    leader_.owners.open(static_cast<std::uint32_t>(session.value()),
                        {request.caller, request.resources.size()});

  const txn::SessionNumber id =
      txn::session_number(leader_.term, static_cast<std::uint32_t>(session.value()));
  if (const LogSink& debug = leader_.local.log_debug) {
    debug(fmt::format("session {} opened by {}, serving {} resources", id.value(),
                      vow::quoted(request.process), request.resources.size()));
  }

  return OpenSessionResponse{
      .session = id,
      .cluster_id = decisions.cluster_id(),
      .incarnation = decisions.incarnation(),
      .term = leader_.term,
      .clock_ms = leader_.clock_ms(),
      .expires_after_ms = static_cast<std::uint32_t>(leader_.delivery.options().session_timeout_ms),
      .max_timeout_s = transactions_.options().open.max_timeout_s,
      .epoch = decisions.epochs().latest(),
      .superseded_incarnations = {decisions.incarnations().begin(), decisions.incarnations().end() - 1},
      .home_cluster_id = leader_.machine.home_cluster_id(),
      .drained = leader_.machine.placement().drained};
}

void SessionService::on_disconnect(txn::SessionNumber session, std::uint64_t connection_id) {
  if (const LogSink& debug = leader_.local.log_debug)
    debug(fmt::format("session {} lost a connection", session.value()));

  leader_.delivery.on_disconnect(leader_.local_session(session), connection_id, leader_.monotonic_ms());
}

void SessionService::close_session(txn::SessionNumber session) {
  if (const LogSink& debug = leader_.local.log_debug)
    debug(fmt::format("session {} closed by its client", session.value()));

  leader_.delivery.close(leader_.local_session(session), leader_.monotonic_ms());
  leader_.owners.close(txn::session_index(leader_.local_session(session)), leader_.monotonic_ms());
}

void SessionService::poll(const PollRequest& poll, PollCallback done) {
  last_poll_ = last_poll_.next();
  PollRequest local_poll = poll;
  local_poll.session = leader_.local_session(poll.session);
  const bool may_wait = !done.is_cancelled();
  polls_.emplace_hint(polls_.end(), last_poll_,
                      Poll{local_poll.session, std::move(done), may_wait, poll.drained});
  leader_.delivery.poll(local_poll, last_poll_, leader_.monotonic_ms());
}

void SessionService::tick() {
  recovery_.tick();
  for (const auto& [token, poll] : polls_) {
    const bool is_cancelled = poll.done.is_cancelled();
    if (is_cancelled || poll.drained == !leader_.machine.placement().drained)
      leader_.delivery.end_poll(poll.session, token, is_cancelled && poll.may_wait, leader_.monotonic_ms());
  }
}

void SessionService::report(txn::SessionNumber session, const Report& report) {
  // The participant's error is omitted, because it may quote application data.
  if (const LogSink& debug = leader_.local.log_debug; debug && !report.completed) {
    debug(fmt::format("session {} {} the {} command of {}", session.value(),
                      report.refused ? "refused" : "failed", txn::name(report.action),
                      txn::to_string(report.xid)));
  }

  router_.on_report(leader_.local_session(session), report);
  leader_.delivery.report(leader_.local_session(session), report, leader_.monotonic_ms());
}

// Processes that handle parallel calls of one transaction do not know each other's resources, so add those of
// the branches that have voted.
Result<wire::FindDeadlocksResponse, Error> SessionService::find_deadlocks(txn::SessionNumber session,
                                                                          std::vector<wire::LockWait> waits) {
  if (!leader_.delivery.has_session(leader_.local_session(session)))
    return reject(Code::no_session, "the session is not open; open a new session");
  for (wire::LockWait& wait : waits) {
    const auto xid = txn::parse_xid(wait.xid);
    if (const registered::Transaction* const entry =
            xid ? leader_.machine.registered().find(*xid) : nullptr) {
      for (const registered::Branch& branch : entry->branches)
        if (branch.preparation) wait.held_resources.push_back(branch.resource);
    }
    const txn::Transaction* transaction = xid ? transactions_.open().find(*xid) : nullptr;
    if (transaction == nullptr) continue;
    for (const txn::OpenBranch& branch : transaction->branches)
      if (branch.has_work()) wait.held_resources.push_back(branch.resource);
  }
  const Account* const account = leader_.owners.find(txn::session_index(session));
  auto victims = deadlocks_.report(leader_.local_session(session), std::move(waits), leader_.monotonic_ms(),
                                   account != nullptr ? account->principal : "");
  if (!victims)
    return reject(Code::overloaded,
                  "too many waiting transactions for deadlock detection; deadlocks will be resolved by lock "
                  "timeouts");

  if (const LogSink& debug = leader_.local.log_debug) {
    for (const wire::DeadlockVictim& victim : *victims)
      debug(fmt::format("{} is the victim of a deadlock with {}", victim.xid, victim.conflicts_with));
  }

  wire::FindDeadlocksResponse response;
  response.victims = *std::move(victims);
  return response;
}

void SessionService::deliver() {
  Delivery::Output output = leader_.delivery.take_output();
  for (Delivery::PollResult& result : output.polls) {
    const auto waiting = polls_.extract(result.token);
    VOW_CHECK(!waiting.empty(), "poll {} was completed twice", result.token.value());
    waiting.mapped().done(make_response(std::move(result)));
  }
  for (const Delivery::Confirmed& confirmed : output.confirmed) router_.on_confirmed(confirmed);
  for (const Report& report : output.steps) sagas_.on_report(report);
}

Result<PollResponse, Error> SessionService::make_response(Delivery::PollResult poll) {
  using Status = Delivery::PollResult::Status;
  if (poll.status == Status::ended) return reject(Code::no_session, "the session has ended");
  if (poll.status == Status::no_session)
    return reject(Code::no_session,
                  "the session has expired or was not opened in this term; open a new session");
  sagas_.session_executor().attach_inputs(poll.commands);
  router_.attach_details(poll.commands);
  return PollResponse{leader_.clock_ms(), leader_.term, std::move(poll.commands),
                      leader_.machine.decisions().epochs().latest(), leader_.machine.placement().drained};
}

}  // namespace vow::services

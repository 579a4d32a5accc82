#include "coordinator/service/session/session_service.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "common/base/strings.h"

namespace vow::services {
namespace {

// Rejects a client that has seen more of this incarnation than this leader has. The claim could be forged, so
// it affects only that client.
std::optional<Error> check_history(const wire::KnownEpoch& known, const txn::Decisions& decisions) {
  const Term term(static_cast<std::uint64_t>(known.term));
  if (static_cast<std::uint32_t>(known.incarnation) != decisions.incarnation()) return std::nullopt;
  const txn::History history = decisions.epochs().history(term, static_cast<std::uint32_t>(known.epoch));
  if (history != txn::History::missing) return std::nullopt;

  const bool may_be_deposed = term > decisions.epochs().latest_term();
  return Error{
      may_be_deposed ? Code::not_ready : Code::invalid,
      fmt::format("this node lacks an epoch of term {} that the client has seen: {}the cluster was started "
                  "from a copy of its data and has lost history (`vow explain VOW-2117`)",
                  known.term, may_be_deposed ? "it is no longer the leader, or " : ""),
      {}};
}

bool has_credentials(const OpenSessionRequest& request) {
  return request.caller && request.caller->principal != access::network_principal;
}

// Adds the resources of the branches that have voted to those that the waiting transaction holds, because
// processes that handle parallel calls of one transaction do not know each other's. Returns their number.
std::size_t add_voted_resources(wire::LockWait& wait, const registered::Table& registered,
                                const txn::OpenTransactions& native) {
  const auto xid = txn::parse_xid(wait.xid);
  if (!xid) return 0;

  const std::size_t reported = wait.held_resources.size();
  if (const registered::Transaction* const entry = registered.find(*xid)) {
    for (const registered::Branch& branch : entry->branches)
      if (branch.preparation) wait.held_resources.push_back(branch.resource);
  }
  if (const txn::Transaction* const transaction = native.find(*xid)) {
    for (const txn::OpenBranch& branch : transaction->branches)
      if (branch.has_work() || branch.awaits_vote()) wait.held_resources.push_back(branch.resource);
  }
  return wait.held_resources.size() - reported;
}

}  // namespace

std::optional<Error> SessionService::check_limits(const OpenSessionRequest& request) {
  // A session that only saves time must leave capacity for those that a process needs.
  const std::size_t max_optional = leader_.delivery.options().max_optional_sessions;
  if (request.is_optional && leader_.delivery.session_count() >= max_optional) {
    return Error{Code::overloaded,
                 fmt::format("the leader admits no optional session beyond {} sessions, which follows from "
                             "sessions.max_sessions and http.max_connections",
                             max_optional),
                 {}};
  }

  const std::size_t weight = session_weight(request.resources.size());
  if (auto error = check_share(request, Limit::sessions, weight, weight)) return error;

  // Finding the new names costs a lookup for each, and no share can be exceeded below half of the limit.
  const LimitUsage names = leader_.ledger.usage(Limit::served_names);
  if (names.used + request.resources.size() > names.max / 2) {
    const std::size_t added = leader_.delivery.served_count_with(request.resources) - names.used;
    if (added > 0) {
      if (auto error = check_share(request, Limit::served_names, request.resources.size(), added))
        return error;
    }
  }

  // Anonymous sessions take numbers without a charge. All hosts without credentials share one account.
  LimitUsage numbers = leader_.ledger.usage(Limit::session_numbers);
  numbers.used = leader_.sessions_opened();
  const Account* const account = request.caller ? leader_.ledger.account(request.caller->principal) : nullptr;
  const bool has_quota = account != nullptr && (has_credentials(request) || request.participant_id);
  if (!has_quota) return leader_.ledger.admit(numbers, {}, 0);
  return leader_.ledger.admit(numbers, account->name, account->charged[Limit::session_numbers]);
}

std::optional<Error> SessionService::check_share(const OpenSessionRequest& request, Limit limit,
                                                 std::size_t amount, std::size_t added) {
  // The ledger only decides on one more unit, so treat the other units as already used (hence `- 1`).
  Ledger& ledger = leader_.ledger;
  LimitUsage usage = ledger.usage(limit);
  if (added > usage.max) {
    return Error{Code::invalid,
                 fmt::format("the session counts as {} {}, which exceeds the limit of {} ({}); serve fewer "
                             "resources, or raise the setting",
                             added, limit_info(limit).unit, usage.max, usage.setting()),
                 {}};
  }
  usage.used += added - 1;

  if (has_credentials(request)) {
    const Account& account = *ledger.account(request.caller->principal);
    return ledger.admit(usage, account.name, account.charged[limit] + amount - 1);
  }
  if (!request.participant_id) return ledger.admit(usage, {}, 0);

  // A participant without credentials has the quota of its host. There may be many hosts, so the last quarter
  // of the limit stays reserved for other clients.
  const Delivery::HostUsage host = leader_.delivery.host_usage(request.host);
  const std::size_t own = limit == Limit::sessions ? host.session_weight : host.served_names;
  usage.max -= usage.max / 4;
  return ledger.admit(usage, "host " + vow::quoted(request.host), own + amount - 1);
}

Result<OpenSessionResponse, Error> SessionService::open_session(const OpenSessionRequest& request) {
  // Run all checks first, so that a rejected request uses no session number.
  if (leader_.local.draining) return Failure{leader_.local.not_leader_error()};
  const txn::Decisions& decisions = leader_.machine.decisions();
  if (request.known_epoch) {
    if (auto error = check_history(*request.known_epoch, decisions)) return Failure{*std::move(error)};
  }
  if (std::ranges::count(request.superseded_incarnations,
                         static_cast<std::int32_t>(decisions.incarnation())) > 0)
    return reject(Code::invalid,
                  "this node belongs to the cluster from before a restore, and must be stopped permanently");
  if (auto error = check_limits(request)) return Failure{*std::move(error)};

  // Register the session under its local number, which is its index in this term.
  const txn::SessionNumber local_session = leader_.next_session();
  const std::uint32_t index = txn::session_index(local_session);
  transactions_.on_session_opened(local_session);
  leader_.delivery.open(local_session, request, leader_.monotonic_ms());
  if (request.caller) leader_.owners.open(index, request.caller, request.resources.size());
  recovery_.on_session_opened(request);

  // Give the client an id that also contains the term. With the index alone, a later leader would mistake
  // this session for one of its own.
  const txn::SessionNumber session_id = txn::session_number(leader_.term, index);
  if (const LogSink& debug = leader_.local.log_debug) {
    debug(fmt::format("session {} opened by {}, serving {} resources", session_id.value(),
                      vow::quoted(request.process), request.resources.size()));
  }

  // The list starts with the bootstrap, so it is never empty. All but its last element are superseded.
  const std::vector<std::uint32_t>& incarnations = decisions.incarnations();
  return OpenSessionResponse{
      .session = session_id,
      .cluster_id = decisions.cluster_id(),
      .incarnation = decisions.incarnation(),
      .term = leader_.term,
      .clock_ms = leader_.clock_ms(),
      .expires_after_ms = static_cast<std::uint32_t>(leader_.delivery.options().session_timeout_ms),
      .max_timeout_s = transactions_.options().open.max_timeout_s,
      .epoch = decisions.epochs().latest(),
      .superseded_incarnations = {incarnations.begin(), incarnations.end() - 1},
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

  const txn::SessionNumber local_session = leader_.local_session(session);
  if (leader_.delivery.has_session(local_session)) {
    recovery_.on_session_closed();
    transactions_.on_session_closed(local_session);
  }
  leader_.delivery.close(local_session, leader_.monotonic_ms());
  leader_.owners.close(txn::session_index(local_session), leader_.monotonic_ms());

  // The session may have expired, even since the last call of deliver().
  collect_lost_sessions();
  if (!VOW_INJECTED_BUG(late_close_ignored)) lost_.erase(local_session);
}

void SessionService::collect_lost_sessions() {
  for (Delivery::ExpiredSession& expired : leader_.delivery.take_expired()) {
    const txn::SessionNumber session = expired.number;
    lost_[session] = {std::move(expired), leader_.monotonic_ms() + retire_delay_ms};
  }
}

// Rolls back the undecided transactions of dead processes. A rollback before the decision is always safe, so
// suspecting a live process only costs it a retry.
void SessionService::retire_lost_sessions() {
  for (auto it = lost_.begin(); it != lost_.end();) {
    if (leader_.monotonic_ms() < it->second.retire_at_ms) {
      ++it;
      continue;
    }

    if (!VOW_INJECTED_BUG(dead_initiator_awaited))
      transactions_.retire_session(txn::session_index(it->first));
    recovery_.on_session_expired(it->second.session);
    it = lost_.erase(it);
  }
}

void SessionService::poll(const PollRequest& poll, PollCallback done) {
  last_poll_ = last_poll_.next();
  PollRequest local_poll = poll;
  local_poll.session = leader_.local_session(poll.session);

  // A poll of a closed connection can still be queued when its client has reconnected. It must not take the
  // session back, or the session would count as disconnected.
  const bool may_wait = !done.is_cancelled();
  const bool may_be_stale = !may_wait && !poll.is_pooled;
  if (may_be_stale && leader_.delivery.uses_other_connection(local_poll.session, poll.connection_id))
    return done(make_response({}));

  polls_.emplace_hint(polls_.end(), last_poll_,
                      Poll{local_poll.session, std::move(done), may_wait, poll.drained});
  leader_.delivery.poll(local_poll, last_poll_, leader_.monotonic_ms());
}

void SessionService::tick() {
  retire_lost_sessions();
  recovery_.tick();
  deadlocks_.expire(leader_.monotonic_ms());

  for (const auto& [token, poll] : polls_) {
    const bool is_cancelled = poll.done.is_cancelled();
    const bool is_outdated = poll.drained && *poll.drained != leader_.machine.placement().drained;
    if (!is_cancelled && !is_outdated) continue;

    const bool is_abandoned = is_cancelled && poll.may_wait;
    leader_.delivery.end_poll(poll.session, token, is_abandoned, leader_.monotonic_ms());
  }
}

void SessionService::report(txn::SessionNumber session, const Report& report) {
  // The participant's error is omitted, because it may quote application data.
  if (const LogSink& debug = leader_.local.log_debug; debug && !report.completed) {
    debug(fmt::format("session {} {} the {} command of {}", session.value(),
                      report.refused ? "refused" : "failed", txn::name(report.action),
                      txn::to_string(report.xid)));
  }

  const txn::SessionNumber local_session = leader_.local_session(session);
  router_.on_report(local_session, report);
  leader_.delivery.report(local_session, report, leader_.monotonic_ms());
}

Result<wire::FindDeadlocksResponse, Error> SessionService::find_deadlocks(txn::SessionNumber session,
                                                                          std::vector<wire::LockWait> waits) {
  const txn::SessionNumber local_session = leader_.local_session(session);
  if (!leader_.delivery.has_session(local_session))
    return reject(Code::no_session, "the session is not open; open a new session");

  // Many waits may name one large transaction, so stop once the detector is certain to reject the report.
  const std::size_t max_branches = leader_.ledger.usage(Limit::lock_waits).max;
  std::size_t branches = 0;
  for (wire::LockWait& wait : waits) {
    branches += add_voted_resources(wait, leader_.machine.registered(), transactions_.open());
    if (branches > max_branches) break;
  }

  Account* const account = leader_.ledger.owner_of(txn::session_index(session));
  auto victims = deadlocks_.report(local_session, std::move(waits), leader_.monotonic_ms(), account);
  if (!victims) return Failure{victims.error()};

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
  collect_lost_sessions();
}

Result<PollResponse, Error> SessionService::make_response(Delivery::PollResult poll) {
  using Status = Delivery::PollResult::Status;
  if (poll.status == Status::ended) return reject(Code::no_session, "the session has ended");
  if (poll.status == Status::no_session) {
    return reject(Code::no_session,
                  "the session has expired or was not opened in this term; open a new session");
  }

  sagas_.session_executor().attach_inputs(poll.commands);
  router_.attach_details(poll.commands);
  return PollResponse{.clock_ms = leader_.clock_ms(),
                      .term = leader_.term,
                      .commands = std::move(poll.commands),
                      .epoch = leader_.machine.decisions().epochs().latest(),
                      .drained = leader_.machine.placement().drained};
}

}  // namespace vow::services

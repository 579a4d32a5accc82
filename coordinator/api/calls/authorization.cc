#include "coordinator/api/calls/authorization.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/types/prepared_name.h"
#include "coordinator/api/calls/authenticator.h"
#include "coordinator/service/types/routes.h"
#include "coordinator/state/saga/parser/definition_parser.h"

namespace vow::api {
namespace {

std::string cannot_use(std::string_view principal, std::string_view kind, std::string_view used) {
  return fmt::format("{} may not use the {} {}; {}", principal, kind, vow::quoted(used),
                     grant_remedy(principal, "--uses", used));
}

// Returns "scheme://host/*" for an HTTP call. The rest of the URL may contain secrets.
std::string origin_pattern(std::string_view call) {
  const std::size_t authority_at = call.find("://") + 3;
  const std::size_t scheme_at = call.rfind(' ', authority_at) + 1;  // 0 if there is no method
  std::string_view authority =
      call.substr(authority_at, call.find_first_of("/?#", authority_at) - authority_at);
  authority.remove_prefix(authority.rfind('@') + 1);

  constexpr std::size_t max_authority_bytes = 200;
  return fmt::format("{}{}/*", call.substr(scheme_at, authority_at - scheme_at),
                     authority.substr(0, max_authority_bytes));
}

}  // namespace

// The message omits the owner, because IDs are guessable.
Denial Authorizer::check_owner(services::Owner owner, std::string_view kind) const {
  if (!owner || *owner == grant.principal) return {};
  return fmt::format("the {} does not belong to {}; only the principal that created it may use it", kind,
                     grant.principal);
}

Denial Authorizer::check_session(txn::SessionNumber session) const {
  return check_owner(state.session_owner(session), "session");
}

Denial Authorizer::check_saga(const std::string& saga) const {
  return check_owner(state.saga_owner(*sagas::parse_saga_id(saga)), "saga");
}

Denial Authorizer::check_serves(const std::string& resource) const {
  if (grant.may_serve(resource)) return {};
  const char* const flags = grant.has(access::Role::participant) ? "--serves" : "--role participant --serves";
  const std::string shown = services::display_resource(resource);
  return fmt::format("{} may not serve {}; {}", grant.principal, vow::quoted(shown),
                     grant_remedy(grant.principal, flags, shown));
}

Denial Authorizer::check_call(const std::string& call) const {
  if (grant.may_call(call)) return {};
  if (sagas::is_http_call(call)) return cannot_use(grant.principal, "URL at", origin_pattern(call));
  return cannot_use(grant.principal, "step", call);
}

const access::Grant& Authorizer::grant_of(std::string_view owner) const {
  static const access::Grant none;
  static const access::Grant gateway = access::gateway_grant(access::network_principal);
  if (owner == grant.principal) return grant;
  if (access::is_gateway_principal(owner)) return gateway;
  const auto it = state.table().grants().find(owner);
  return it == state.table().grants().end() ? none : *it->second;
}

// Sessions

Denial Authorizer::authorize(wire::OpenSessionRequest& request) const {
  for (const wire::ServedResource& served : request.resources) {
    if (Denial denial = check_serves(served.resource)) return denial;
  }
  for (const std::string& step : request.steps) {
    if (Denial denial = check_serves(step)) return denial;
  }
  for (const std::string& saga : request.sagas) {
    if (Denial denial = check_serves(services::saga_resource(saga))) return denial;
  }
  for (const std::string& resource : request.participant.resources) {
    if (Denial denial = check_serves(resource)) return denial;
  }
  return {};
}

Denial Authorizer::authorize(wire::CloseSessionRequest& request) const {
  return check_session(to_session(request.session));
}

Denial Authorizer::authorize(services::PollRequest& request) const { return check_session(request.session); }

// Success is accepted from any session, so the resource of the command decides.
Denial Authorizer::authorize(Reports& request) const {
  for (const services::Report& report : request.reports) {
    const std::string* const resource = state.command_resource(report.xid, report.key);
    if (resource == nullptr) continue;
    if (Denial denial = check_serves(*resource)) return denial;
  }
  return check_session(request.session);
}

// A wait can make another transaction on the same resources a victim, so all its resources must be in the
// grant of its transaction's owner. Other waits are dropped: one foreign transaction must not disable
// detection for a whole process.
Denial Authorizer::authorize(wire::FindDeadlocksRequest& request) const {
  std::erase_if(request.waits, [&](const wire::LockWait& wait) {
    const access::Grant& owner =
        grant_of(state.transaction_owner(to_xid(wait.xid)).value_or(grant.principal));
    const auto is_usable = [&](const std::string& resource) { return owner.may_use(resource); };
    const bool is_party = &owner == &grant || grant.may_serve(wait.awaited_resource);
    return !is_party || !is_usable(wait.awaited_resource) ||
           !std::ranges::all_of(wait.held_resources, is_usable);
  });
  return check_session(to_session(request.session));
}

// Transactions

// A vote or enlistment can abort the transaction, even before its initiator has used the xid.
Denial Authorizer::check_branch(const txn::Xid& xid, const txn::BranchName& branch,
                                const std::string& resource, txn::SessionNumber session) const {
  if (Denial denial = check_serves(resource)) return denial;
  if (Denial denial = check_session(session)) return denial;

  const services::Owner owner = state.transaction_owner(xid);
  if (!owner) return {};
  if (owner->empty()) return "the session in the xid has no principal; begin a new transaction";
  if (!grant_of(*owner).may_use(resource))
    return "the initiator " + cannot_use(*owner, "resource", services::display_resource(resource));

  // A request for an existing branch also needs the right to the resource that the branch already has.
  const std::string* const stored = state.branch_resource(xid, branch);
  if (stored == nullptr || *stored == resource || grant.may_serve(*stored)) return {};
  return fmt::format("branch {} belongs to a resource that {} does not serve", branch.view(),
                     grant.principal);
}

Denial Authorizer::authorize(txn::Enlistment& request) const {
  return check_branch(request.xid, request.branch, request.resource, request.session);
}

Denial Authorizer::authorize(txn::Vote& request) const {
  Denial denial = check_branch(request.xid, request.preparation.branch, request.resource, request.session);
  if (!denial || !request.xid.is_registered() || request.vote_kind != txn::VoteKind::refused) return denial;

  // A refusal is how an SDK's service rolls back a registered transaction. It adds no branch, and the service
  // cannot know which of its resources the initiator may use, so the right to roll back suffices.
  if (may_abort(request.xid)) return check_session(request.session);

  state.record_denied_rollback(request.xid, grant.principal);
  return denial;
}

Denial Authorizer::authorize(services::CommitRequest& request) const {
  if (Denial denial = check_owner(state.transaction_owner(request.xid), "transaction")) return denial;
  for (txn::Vote& vote : request.votes) {
    if (Denial denial = authorize(vote)) return denial;
  }
  for (sagas::Definition& saga : request.sagas) {
    if (Denial denial = check_start(saga)) return denial;
  }

  if (!request.step) return {};
  if (const std::string* resource = state.step_resource(request.step->saga, request.step->task.step))
    return check_serves(*resource);
  // The saga has finished, or a record ahead of this decision is about to create the step. Name a step that
  // never exists, so that the transaction is rolled back as obsolete unless it has already committed.
  request.step->task.step = sagas::max_steps;
  return {};
}

Denial Authorizer::authorize(services::RollbackRequest& request) const {
  const services::Owner owner = state.transaction_owner(request.xid);
  if (!request.xid.is_registered()) return check_owner(owner, "transaction");

  // The reason would otherwise appear to come from the initiator.
  if (owner && *owner != grant.principal) {
    const char* const separator = request.reason.empty() ? "" : ": ";
    request.reason = fmt::format("requested by {}{}{}", grant.principal, separator, request.reason);
  }
  return check_registered_rollback(request.xid);
}

bool Authorizer::may_abort(const txn::Xid& xid) const {
  const services::Owner owner = state.transaction_owner(xid);
  return !owner || *owner == grant.principal || grant.serves_any_of(grant_of(*owner));
}

// Any permitted caller may read an outcome, but `involved` can abort the transaction.
Denial Authorizer::authorize(OutcomeQuery& request) const {
  if (request.caller == txn::CallerRole::involved && !may_abort(request.xid))
    request.caller = txn::CallerRole::watcher;
  return {};
}

Denial Authorizer::authorize(services::CheckDatabaseRequest& request) const {
  request.principal = grant.principal;
  return check_serves(request.check.resource);
}

// A scan replaces the findings about its resource, and queries its branches as with `involved`.
Denial Authorizer::authorize(services::ReconcileRequest& request) const {
  if (Denial denial = check_serves(request.scan.resource)) return denial;
  request.principal = grant.principal;

  for (const wire::FoundBranch& branch : request.scan.branches) {
    const auto parsed = txn::parse_prepared_name(branch.name);
    if (!parsed) continue;
    if (!may_abort(parsed->xid)) request.protected_xids.insert(parsed->xid);

    // An initiator can list a branch whose vote was denied under a resource of its own.
    const std::string* const resource = state.committed_resource(parsed->xid, parsed->preparation.branch);
    if (resource == nullptr || *resource != request.scan.resource)
      request.foreign_branches.insert(branch.name);
  }
  return {};
}

// Registered transactions

// A request with the id of an existing branch changes nothing, so that branch's resource needs no check.
Denial Authorizer::authorize(wire::RegisterBranchRequest& request) const {
  // The handler rejects a native xid, and its message has the remedy.
  const txn::Xid xid = to_xid(request.xid);
  if (!xid.is_registered()) return check_serves(request.resource);
  return check_branch(xid, txn::BranchName(), request.resource, txn::SessionNumber());
}

// The handler proposes no change of a branch that is unknown now. The message omits the resource, which may
// be secret.
Denial Authorizer::authorize(wire::UpdateBranchRequest& request) const {
  const std::string* const resource = state.command_resource(
      to_xid(request.xid), services::RegisteredKey{static_cast<std::uint64_t>(request.branch_id)});
  if (resource == nullptr || grant.may_serve(*resource)) return {};
  return fmt::format("branch {} belongs to a resource that {} does not serve", request.branch_id,
                     grant.principal);
}

Denial Authorizer::authorize(wire::QueryRowsRequest& request) const { return check_serves(request.resource); }

// A called service may need to roll back before it has a branch, so the rule depends only on the grants.
Denial Authorizer::check_registered_rollback(const txn::Xid& xid) const {
  if (may_abort(xid)) return {};

  state.record_denied_rollback(xid, grant.principal);
  return fmt::format(
      "{} may not roll back the transaction: it did not begin it, and serves no resource that the initiator "
      "may use (VOW-4044)",
      grant.principal);
}

Denial Authorizer::authorize(wire::ConcludeRequest& request) const {
  if (grant.has(access::Role::operator_role)) return {};

  const txn::Xid xid = to_xid(request.xid);
  if (!request.commit && xid.is_registered()) return check_registered_rollback(xid);
  if (!grant.has(access::Role::initiator))
    return fmt::format("{} may not end the transaction without the role initiator", grant.principal);
  return check_owner(state.transaction_owner(xid), "transaction");
}

// Sagas

Denial Authorizer::check_step(const sagas::Step& step) const {
  for (const bool is_compensation : {false, true}) {
    const std::string call(step.call_of(is_compensation));
    if (call.empty()) continue;
    if (Denial denial = check_call(call)) return denial;
  }
  return {};
}

Denial Authorizer::check_start(sagas::Definition& saga) const {
  if (!grant.may_use(saga.name)) return cannot_use(grant.principal, "saga", saga.name);
  for (const sagas::Step& step : saga.steps) {
    if (Denial denial = check_step(step)) return denial;
  }
  saga.principal = grant.principal;
  return saga.on_end ? check_step(*saga.on_end) : Denial();
}

Denial Authorizer::authorize(services::StartSagaRequest& request) const {
  return check_start(request.definition);
}

// A signal for a saga that is not running has no effect. The message omits the saga's name, because IDs are
// guessable. The starter of a saga as code needs the right too, because the steps that a signal releases use
// another's grant.
Denial Authorizer::authorize(services::SignalRequest& request) const {
  if (request.principal.empty()) request.principal = grant.principal;
  const auto id = request.saga ? request.saga : state.keyed_saga(request.principal, request.key_hash);
  const sagas::Definition* const running = id ? state.saga_definition(*id) : nullptr;
  if (request.saga && running == nullptr) return {};
  if (grant.has(access::Role::operator_role)) return {};

  const auto right = [&](const std::string& saga_name) {
    return fmt::format("signal:{}/{}", saga_name, request.name);
  };
  const bool is_owner = (running != nullptr ? running->principal : request.principal) == grant.principal;
  const std::string& target = running != nullptr ? running->name : request.saga_name;
  const bool is_code = running != nullptr && running->is_code;
  if (is_owner && !is_code) return {};
  if (grant.may_use(right(target))) return {};

  const bool hides_name = request.saga && !is_owner;
  return fmt::format("{} may not send this signal to {}; {}", grant.principal,
                     is_owner ? "a saga as code" : "the saga of another principal",
                     grant_remedy(grant.principal, "--uses", right(hides_name ? "NAME" : target)));
}

// The message omits the saga's name, because IDs are guessable. A request for a finished saga has no effect.
Denial Authorizer::check_defines(const sagas::Definition* saga) const {
  if (saga == nullptr || (saga->is_code && grant.may_serve(services::saga_resource(saga->name)))) return {};
  return fmt::format("{} may not run the function of this saga; {}", grant.principal,
                     grant_remedy(grant.principal, "--serves", services::saga_resource("NAME")));
}

// A new step needs the rights of the caller, not those of the principal that started the saga. The handler
// rejects a step that is invalid or beyond the next position, and only compares one at an earlier position.
Denial Authorizer::authorize(wire::AddStepRequest& request) const {
  const sagas::Definition* const saga = state.saga_definition(*sagas::parse_saga_id(request.saga));
  if (Denial denial = check_defines(saga)) return denial;
  if (saga == nullptr || static_cast<std::size_t>(request.index) != saga->steps.size()) return {};
  const auto step = sagas::parse_step(request.step, *saga, saga->steps.size());
  return step ? check_step(*step) : Denial();
}

Denial Authorizer::authorize(wire::EndSagaRequest& request) const {
  return check_defines(state.saga_definition(*sagas::parse_saga_id(request.saga)));
}

Denial Authorizer::authorize(wire::AwaitSagaRequest& request) const {
  return grant.has(access::Role::viewer) ? Denial() : check_saga(request.saga);
}

// Holds

// A hold pauses the commits of other principals, so the right to use a resource does not suffice.
Denial Authorizer::authorize(wire::AcquireHoldRequest& request) const {
  if (grant.has(access::Role::operator_role)) return {};

  for (const std::string& resource : request.resources) {
    const std::string shown = services::display_resource(resource);
    if (grant.may_use("hold:" + shown)) continue;
    return fmt::format("{} may not pause the commits on {}; {}", grant.principal, vow::quoted(shown),
                       grant_remedy(grant.principal, "--uses", "hold:" + shown));
  }
  return {};
}

Denial Authorizer::authorize(wire::ReleaseHoldRequest& request) const {
  return check_owner(state.hold_owner(request.hold), "hold");
}

// Named locks

Denial Authorizer::authorize(wire::LeaseRequest& request) const {
  return check_owner(state.lease_owner(request.lease), "lease");
}

Denial Authorizer::authorize(wire::AcquireLockRequest& request) const {
  if (Denial denial = check_owner(state.lease_owner(request.lease), "lease")) return denial;
  if (!grant.may_use(request.name)) return cannot_use(grant.principal, "lock", request.name);
  if (request.xid.empty()) return {};
  return check_owner(state.transaction_owner(to_xid(request.xid)), "transaction");
}

Denial Authorizer::authorize(wire::ReleaseLockRequest& request) const {
  return check_owner(state.lease_owner(request.lease), "lease");
}

}  // namespace vow::api

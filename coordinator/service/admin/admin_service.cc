#include "coordinator/service/admin/admin_service.h"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "coordinator/service/context/command_callback.h"
#include "coordinator/service/txn/txn_view.h"

namespace vow::services {
namespace {

// Explains why an admin action has no effect on a saga.
std::string_view rejection_reason(sagas::AdminAction::Kind action) {
  switch (action) {
    case sagas::AdminAction::Kind::pause:
      return "it is already paused";
    case sagas::AdminAction::Kind::resume:
      return "only a paused saga can be resumed";
    case sagas::AdminAction::Kind::abort:
      return "it is already aborted, or its pivot step may have started";
    case sagas::AdminAction::Kind::skip:
      return "only a step that may be running or awaits compensation can be skipped";
    case sagas::AdminAction::Kind::new_key:
      return "only an HTTP step that was rejected after the pivot, and waits for its next attempt, can get a "
             "new key";
    case sagas::AdminAction::Kind::force:
      break;
  }
  return "it has already finished";
}

// Explains why a change of a grant or token had no effect.
Failure<Error> ignored_error(const access::Record& record) {
  if (const auto* removal = std::get_if<access::RemoveGrant>(&record)) {
    return reject(Code::not_found,
                  fmt::format("{} has no grant; see `vow grant list`", quoted(removal->principal)));
  }
  if (std::holds_alternative<access::RevokeToken>(record))
    return reject(Code::not_found, "no token has this ID; see `vow token list`");

  const char* const entries = std::holds_alternative<access::Token>(record) ? "tokens" : "grants";
  return reject(Code::invalid, fmt::format("the cluster already has {} {}; remove unused ones first",
                                           access::AccessTable::max_entries, entries));
}

Failure<Error> saga_changed_error() {
  return reject(Code::invalid,
                "the action had no effect because the saga changed concurrently; check its current state");
}

Failure<Error> saga_not_found(const sagas::SagaId& saga) {
  return reject(Code::not_found,
                fmt::format("saga {} is not running: it has finished or never started", to_string(saga)));
}

// Returns the index of the step with this name, or the reason why there is none.
Result<std::size_t, std::string> find_named_step(const sagas::SagaId& id, const sagas::Saga& saga,
                                                 const std::string& step) {
  const auto& steps = saga.definition().steps;
  const auto it = std::find_if(steps.begin(), steps.end(),
                               [&](const sagas::Step& candidate) { return candidate.name == step; });
  if (it == steps.end()) return Failure{fmt::format("saga {} has no step {}", to_string(id), quoted(step))};
  return static_cast<std::size_t>(it - steps.begin());
}

// Returns the index of the saga's only rejected step, or the number of its steps if none was rejected.
Result<std::size_t, std::string> find_rejected_step(const sagas::SagaId& id, const sagas::Saga& saga,
                                                    const sagas::StepScheduler& scheduler) {
  const std::size_t none = saga.definition().steps.size();
  std::size_t rejected = none;
  for (const auto& progress : scheduler.progress(id)) {
    if (!progress.is_rejected) continue;
    if (rejected != none) {
      return Failure{
          fmt::format("several steps of saga {} were rejected; name one with --step", to_string(id))};
    }
    rejected = progress.task.step;
  }
  return rejected;
}

// Returns the reason why the action cannot skip its step, which is named `step`, or nullopt if there is none.
std::optional<std::string> check_skip_action(const sagas::SagaId& id, const sagas::Saga& saga,
                                             const sagas::AdminAction& action, const std::string& step) {
  if (const auto& transaction = saga.steps()[action.step].transaction) {
    return fmt::format(
        "step {} is a committed transaction with unconfirmed branches; "
        "`vow tx show {}` lists them and their errors, and the step completes when they have committed",
        step, to_string(transaction->xid));
  }

  // The operator states whether the step was executed or compensated, which must fit the saga's direction.
  const bool is_aborted = saga.state() == sagas::State::compensating;
  if (is_aborted && !action.compensation) {
    return fmt::format(
        "saga {} is aborted, so step {} must be compensated; if you have compensated it manually, "
        "skip it with --compensated",
        to_string(id), step);
  }
  if (action.compensation && !is_aborted) {
    return fmt::format("saga {} is not aborted, so step {} cannot be marked as compensated", to_string(id),
                       step);
  }

  if (!action.compensation && !saga.can_receive(action.output.size())) {
    return fmt::format("the outputs and signals of a saga may have {} bytes in total; use a smaller output",
                       sagas::Saga::max_received_bytes);
  }
  return std::nullopt;
}

}  // namespace

Result<void, Error> AdminService::retry(const txn::Xid& xid) {
  if (leader_.delivery.retry(xid, leader_.monotonic_ms())) return {};
  return reject(Code::not_found,
                fmt::format("no branch of {} has an unfinished command", txn::to_string(xid)));
}

Result<void, Error> AdminService::retry(const sagas::SagaId& saga) {
  if (leader_.machine.sagas().find(saga) == nullptr) return saga_not_found(saga);
  if (sagas_.retry(saga)) return {};
  return reject(Code::not_found, fmt::format("no step of saga {} is waiting for a retry", to_string(saga)));
}

void AdminService::manage_saga(const sagas::SagaId& id, sagas::AdminAction action, const std::string& step,
                               Callback<void> done) {
  const sagas::Saga* const saga = leader_.machine.sagas().find(id);
  if (saga == nullptr) return done(saga_not_found(id));

  const auto fail = [&](std::string message) { done(reject(Code::invalid, std::move(message))); };
  action.timestamp_ms = leader_.clock_ms();

  if (action.kind == sagas::AdminAction::Kind::new_key) {
    const auto index =
        step.empty() ? find_rejected_step(id, *saga, sagas_.scheduler()) : find_named_step(id, *saga, step);
    if (!index) return fail(index.error());
    action.step = *index;
    change_key(id, std::move(action), std::move(done));
    return;
  }

  if (action.kind == sagas::AdminAction::Kind::skip) {
    const auto index = find_named_step(id, *saga, step);
    if (!index) return fail(index.error());
    action.step = *index;
    if (const auto error = check_skip_action(id, *saga, action, step)) return fail(*error);
  }

  // Dry run on a copy, so that the caller learns why the action is rejected.
  const bool has_effect = sagas::Saga(*saga).apply_action(action);
  if (!has_effect) {
    fail(fmt::format("saga {} is {}{}, so this action is not allowed: {}", to_string(id), name(saga->state()),
                     saga->is_paused() ? " and paused" : "", rejection_reason(action.kind)));
    return;
  }

  leader_.node.submit(Payload(machine::encode(sagas::AdministerSaga{id, std::move(action)})),
                      to_command_callback(std::move(done), saga_changed_error()));
}

void AdminService::change_key(const sagas::SagaId& id, sagas::AdminAction action, Callback<void> done) {
  const std::size_t step = action.step;
  const auto record = sagas_.scheduler().hold_for_new_key(id, std::move(action));
  if (!record) {
    done(reject(Code::invalid,
                fmt::format("the idempotency key in saga {} cannot change now: {}", to_string(id),
                            rejection_reason(sagas::AdminAction::Kind::new_key))));
    return;
  }

  // The old key may be sent again only if the command certainly did not enter the log.
  auto completed = [this, alive = leader_.lifetime(), id, step,
                    respond = to_command_callback(std::move(done), saga_changed_error())](
                       const node::CommandResult& result) {
    if (result.outcome == node::Outcome::rejected && !alive.expired())
      sagas_.scheduler().release(id, step, leader_.clock_ms());
    respond(result);
  };
  leader_.node.submit(Payload(machine::encode(*record)), std::move(completed));
}

void AdminService::change_access(access::Record record, Callback<void> done) {
  leader_.node.submit(Payload(machine::encode(record)),
                      to_command_callback(std::move(done), ignored_error(record)));
}

void AdminService::set_drained(bool drained, Callback<void> done) {
  const machine::Placement placement{leader_.machine.placement().home_cluster_id, drained};
  leader_.node.submit(Payload(machine::encode(placement)), to_command_callback(std::move(done), NodeId()));
}

void AdminService::finalize(Callback<void> done) {
  leader_.node.raise_version([done = std::move(done)](const node::CommandResult& result) {
    if (result.reject_reason == raft::RejectReason::unchanged) return done({});
    to_command_callback(done, NodeId())(result);
  });
}

void AdminService::set_members(machine::DeclareMembers declared, Callback<void> done) {
  const auto proposed = membership_.declare(std::move(declared), to_command_callback(done, NodeId()));
  if (!proposed) done(reject(Code::invalid, proposed.error()));
}

void AdminService::add_member(NodeId node, const std::string& address, Callback<void> done) {
  // The request of an admin confirms the node's address.
  const JoinRequest request{.node = node, .address = address, .is_verified = true};
  const auto admitted = membership_.admit(request, to_command_callback(done, node));
  if (admitted) return;

  const JoinError& error = admitted.error();
  done(reject(error.is_transient ? Code::not_ready : Code::invalid, error.message));
}

void AdminService::set_addresses(NodeId node, const MemberAddresses& addresses) {
  const auto it = leader_.machine.members().find(node);
  if (it != leader_.machine.members().end() && it->second == addresses) return;
  leader_.propose(machine::Command(machine::UpdateMember{node, addresses}));
}

Result<void, Error> AdminService::transfer_leadership(NodeId target) {
  if (const auto skew_ms = leader_.node.clock_skew_ms(target)) {
    return reject(
        Code::not_ready,
        fmt::format("the clock of node {} is {} most members' clocks; fix its time synchronization first",
                    target.value(), format_skew(*skew_ms)));
  }

  const auto result = leader_.node.transfer_leadership(target);
  if (!result) return Failure{to_error(result.error(), target)};
  return {};
}

}  // namespace vow::services

// Dynamic sagas, whose steps an application adds at run time, and calls that wait for a saga.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/common/base/strings.h"
#include "coordinator/service/saga/saga_service.h"
#include "coordinator/service/saga/saga_view.h"
#include "coordinator/state/saga/definition_parser.h"

namespace vow::services {
namespace {

// Builds the saga's status. Includes the output of `step` if that step has completed.
SagaStatus make_status(const sagas::Saga& saga, std::optional<std::size_t> step) {
  SagaStatus status;
  status.state = name(saga.state());
  status.reason = format_abort_reason(saga);
  if (step && *step < saga.steps().size() && saga.step_state(*step) == sagas::StepState::completed)
    status.__set_output(saga.step_output(*step));
  return status;
}

// Validates a new step and fills in its default compensation. Returns the error, or an empty string.
std::string validate_step(sagas::Step& step, const sagas::Saga& saga) {
  sagas::Definition single_step;
  single_step.name = saga.definition().name;
  single_step.steps.push_back(step);
  if (const auto errors = validate(single_step); !errors.empty()) return errors.front();
  step = std::move(single_step.steps.front());
  const auto& steps = saga.definition().steps;
  const auto has_same_name = [&](const sagas::Step& entry) { return entry.name == step.name; };
  if (std::any_of(steps.begin(), steps.end(), has_same_name))
    return fmt::format("duplicate step name {}", quoted(step.name));
  if (steps.size() == sagas::max_steps)
    return fmt::format("a saga can have at most {} steps", sagas::max_steps);
  if (saga.bytes() + step.input.size() > sagas::max_definition_bytes)
    return fmt::format("this step would make the saga larger than {} bytes; pass large data by reference",
                       sagas::max_definition_bytes);
  return {};
}

}  // namespace

void SagaService::add_step(sagas::AddStep request, std::uint32_t wait_ms, SagaStatusCallback done) {
  if (!is_running(request.saga)) return done(status_of_absent(request.saga, request.index));
  const sagas::Saga& saga = *leader_.machine.sagas().find(request.saga);
  const auto& steps = saga.definition().steps;
  Waiter waiter{.until = Waiter::Until::step_completed,
                .step = request.index,
                .deadline_ms = leader_.monotonic_ms() + wait_ms,
                .done = std::move(done)};
  const sagas::SagaId id = request.saga;
  if (saga.definition().owner == 0)
    return waiter.done(
        reject(Code::invalid, fmt::format("saga {} has a fixed list of steps", to_string(id))));
  if (request.index > steps.size() ||
      (request.index < steps.size() && steps[request.index].name != request.step.name))
    return waiter.done(reject(
        Code::invalid, fmt::format("saga {} has {} steps, and step {} does not match index {}", to_string(id),
                                   steps.size(), quoted(request.step.name), request.index)));
  if (request.index == steps.size() && saga.is_open()) {
    if (std::string error = validate_step(request.step, saga); !error.empty())
      return waiter.done(reject(Code::invalid, std::move(error)));
    if (transactions_.saga_quota().is_full(leader_.machine.sagas(), saga.definition().principal) ||
        transactions_.open().is_exhausted()) {
      leader_.count_rejection("budget.sagas");
      return waiter.done(
          reject(Code::overloaded, "running sagas have reached their size limit (budget.sagas)"));
    }
    propose_once(id, std::move(request));
  } else if (request.index == steps.size() && saga.state() == sagas::State::running) {
    return waiter.done(
        reject(Code::invalid, fmt::format("saga {} is closed and accepts no more steps", to_string(id))));
  }
  wait(id, std::move(waiter));
}

void SagaService::end_saga(const sagas::SagaId& id, std::optional<std::string> abort_reason,
                           SagaStatusCallback done) {
  if (!is_running(id)) return done(status_of_absent(id));
  if (abort_reason) {
    // A saga cannot be aborted once its pivot may have started.
    if (!leader_.machine.sagas().find(id)->can_abort())
      return done(make_status(*leader_.machine.sagas().find(id), {}));
    request_abort(id, *std::move(abort_reason));
  } else if (leader_.machine.sagas().find(id)->is_open()) {
    propose_once(id, sagas::CloseSaga{id});
  }
  wait(id, {.until = Waiter::Until::not_running,
            .deadline_ms = leader_.monotonic_ms() + owner_timeout_ms,
            .done = std::move(done)});
}

void SagaService::request_abort(const sagas::SagaId& id, std::string reason) {
  const sagas::Saga* const saga = leader_.machine.sagas().find(id);
  if (saga != nullptr && saga->is_suspended()) return;
  if (scheduler_.contains(id)) return scheduler_.request_abort(id, std::move(reason));
  // The scheduler does not have the saga yet: it cannot start, or this leader has not resumed it.
  propose_once(id, sagas::AbortSaga{id, {.refused_step = {}, .message = std::move(reason)}, leader_.term});
}

void SagaService::await_saga(const sagas::SagaId& id, std::uint32_t wait_ms, SagaStatusCallback done) {
  if (!is_running(id)) return done(status_of_absent(id));
  wait(id, {.deadline_ms = leader_.monotonic_ms() + wait_ms, .done = std::move(done)});
}

bool SagaService::Waiter::is_satisfied(const sagas::Saga& saga) const {
  if (saga.is_finished()) return true;
  if (until == Until::finished) return false;
  if (saga.state() != sagas::State::running) return true;
  return until == Until::step_completed && step < saga.steps().size() &&
         saga.step_state(step) == sagas::StepState::completed;
}

void SagaService::Waiter::respond(const sagas::Saga& saga) const {
  done(make_status(saga, until == Until::step_completed ? std::optional(step) : std::nullopt));
}

void SagaService::wait(const sagas::SagaId& id, Waiter waiter) {
  const sagas::Saga& saga = *leader_.machine.sagas().find(id);
  if (waiter.deadline_ms <= leader_.monotonic_ms() || waiter.is_satisfied(saga)) return waiter.respond(saga);
  waiters_[id].push_back(std::move(waiter));
}

void SagaService::notify_waiters(const sagas::SagaId& id, const sagas::Saga& saga) {
  const auto it = waiters_.find(id);
  if (it == waiters_.end()) return;
  std::vector<Waiter>& pending = it->second;
  const auto first = std::stable_partition(pending.begin(), pending.end(), [&](const Waiter& entry) {
    return !entry.is_over(leader_.monotonic_ms()) && !entry.is_satisfied(saga);
  });
  std::vector<Waiter> satisfied(std::make_move_iterator(first), std::make_move_iterator(pending.end()));
  pending.erase(first, pending.end());
  if (pending.capacity() > 4 * pending.size()) pending.shrink_to_fit();
  if (pending.empty()) waiters_.erase(it);
  for (const Waiter& entry : satisfied) entry.respond(saga);
}

void SagaService::shutdown() {
  for (const auto& [id, waiters] : std::exchange(waiters_, {})) {
    for (const Waiter& entry : waiters)
      entry.done(reject(Code::not_ready, "leadership was lost; retry the request"));
  }
}

void SagaService::track_owner(const sagas::SagaId& id) {
  const sagas::Saga* const saga = leader_.machine.sagas().find(id);
  const auto& ended = leader_.machine.finished_saga();
  const std::uint64_t owner = saga != nullptr            ? saga->definition().owner
                              : ended && ended->id == id ? ended->saga.definition().owner
                                                         : 0;
  if (owner == 0) return;
  if (saga != nullptr && saga->is_open()) {
    const auto [it, is_new] = owners_.try_emplace(owner);
    if (is_new) it->second.last_seen_ms = leader_.monotonic_ms();
    it->second.sagas.insert(id);
  } else if (const auto it = owners_.find(owner); it != owners_.end()) {
    it->second.sagas.erase(id);
    if (it->second.sagas.empty()) owners_.erase(it);
  }
}

// Aborts the sagas of owners without a session. A new leader restarts each owner's timeout.
void SagaService::expire_owners() {
  for (auto& [number, owner] : owners_) {
    if (leader_.delivery.has_owner(number)) owner.last_seen_ms = leader_.monotonic_ms();
    if (leader_.monotonic_ms() < owner.last_seen_ms + owner_timeout_ms) continue;
    for (const sagas::SagaId& entry : owner.sagas)
      request_abort(entry, "the process that owned the saga disconnected");
  }
}

void SagaService::tick() {
  scheduler_.tick(leader_.clock_ms());
  expire_owners();
  std::vector<sagas::SagaId> expired;
  for (const auto& [id, waiters] : waiters_) {
    if (std::any_of(waiters.begin(), waiters.end(),
                    [&](const Waiter& entry) { return entry.is_over(leader_.monotonic_ms()); }))
      expired.push_back(id);
  }
  for (const sagas::SagaId& id : expired) notify_waiters(id, *leader_.machine.sagas().find(id));
}

Result<SagaStatus, Error> SagaService::status_of_absent(const sagas::SagaId& id,
                                                        std::optional<std::size_t> step) {
  for (const RecentSagas::Finished& ended : leader_.local.recent_sagas.all()) {
    if (ended.id == id) return make_status(ended.saga, step);
  }
  const txn::Verdict verdict = transactions_.peek_outcome(id.xid).verdict;
  const std::string saga = to_string(id);
  if (verdict != txn::Verdict::not_leader && verdict != txn::Verdict::rolled_back &&
      leader_.machine.decisions().is_history_lost(id.xid))
    return reject(Code::unknown,
                  fmt::format("the history of saga {} was lost, so its steps may have run in part; see `vow "
                              "explain VOW-2117`",
                              saga));
  if (verdict == txn::Verdict::committed || verdict == txn::Verdict::forgotten)
    return reject(
        Code::unknown,
        fmt::format(
            "saga {} has finished and its outcome is no longer in memory; `vow saga show {}` searches "
            "the history",
            saga, saga));
  if (verdict != txn::Verdict::rolled_back && verdict != txn::Verdict::wrong_cluster &&
      verdict != txn::Verdict::nothing_to_commit)
    return reject(Code::not_ready,
                  fmt::format("the transaction that starts saga {} is not decided yet; retry later", saga));
  return reject(Code::not_found,
                fmt::format("saga {} never started because its transaction did not commit", saga));
}

}  // namespace vow::services

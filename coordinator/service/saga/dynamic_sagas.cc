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
SagaStands stands(const sagas::Saga& saga, std::optional<std::size_t> step) {
  SagaStands is;
  is.state = name(saga.state());
  is.reason = reason_of(saga);
  if (step && *step < saga.steps().size() && saga.state_of(*step) == sagas::StepState::done)
    is.__set_output(saga.output_of(*step));
  return is;
}

// Validates a new step and fills in its default compensation. Returns the error, or an empty string.
std::string wrong_with(sagas::Step& step, const sagas::Saga& saga) {
  sagas::Definition alone;
  alone.name = saga.definition().name;
  alone.steps.push_back(step);
  if (const auto mistakes = check(alone); !mistakes.empty()) return mistakes.front();
  step = std::move(alone.steps.front());
  const auto& steps = saga.definition().steps;
  const auto is_named_so = [&](const sagas::Step& each) { return each.name == step.name; };
  if (std::any_of(steps.begin(), steps.end(), is_named_so))
    return fmt::format("duplicate step name {}", quoted(step.name));
  if (steps.size() == sagas::steps_max) return fmt::format("a saga can have at most {} steps", sagas::steps_max);
  if (saga.bytes() + step.input.size() > sagas::list_bytes_max)
    return fmt::format("this step would make the saga larger than {} bytes; pass large data by reference",
                       sagas::list_bytes_max);
  return {};
}

}  // namespace

void SagaService::add_step(sagas::AddStep added, std::uint32_t wait_ms, SagaStandsDone done) {
  if (!is_running(added.saga)) return done(status_of_absent(added.saga, added.place));
  const sagas::Saga& saga = *leader_.machine.sagas().find(added.saga);
  const auto& steps = saga.definition().steps;
  Waiter waiter{.until = Waiter::Until::step_is_done,
                .step = added.place,
                .until_ms = leader_.monotonic_ms() + wait_ms,
                .done = std::move(done)};
  const sagas::SagaId id = added.saga;
  if (saga.definition().owner == 0)
    return waiter.done(reject(Code::invalid, fmt::format("saga {} has a fixed list of steps", to_string(id))));
  if (added.place > steps.size() ||
      (added.place < steps.size() && steps[added.place].name != added.step.name))
    return waiter.done(reject(
        Code::invalid, fmt::format("saga {} has {} steps, and step {} does not match index {}", to_string(id),
                                   steps.size(), quoted(added.step.name), added.place)));
  if (added.place == steps.size() && saga.is_open()) {
    if (std::string wrong = wrong_with(added.step, saga); !wrong.empty())
      return waiter.done(reject(Code::invalid, std::move(wrong)));
    if (transactions_.room_for_sagas().is_full(leader_.machine.sagas())) {
      leader_.count_refusal("sagas.bytes_max");
      return waiter.done(
          reject(Code::overloaded, "running sagas have reached their size limit (sagas.bytes_max)"));
    }
    leader_.propose(machine::Command(std::move(added)));
  } else if (added.place == steps.size() && saga.state() == sagas::State::running) {
    return waiter.done(
        reject(Code::invalid, fmt::format("saga {} is closed and accepts no more steps", to_string(id))));
  }
  wait(id, std::move(waiter));
}

void SagaService::end_saga(const sagas::SagaId& id, std::optional<std::string> undo, SagaStandsDone done) {
  if (!is_running(id)) return done(status_of_absent(id));
  if (undo) {
    // A saga cannot be aborted once its pivot may have started.
    if (!leader_.machine.sagas().find(id)->may_turn_back())
      return done(stands(*leader_.machine.sagas().find(id), {}));
    give_up(id, *std::move(undo));
  } else if (leader_.machine.sagas().find(id)->is_open()) {
    leader_.propose(machine::Command(sagas::Complete{id}));
  }
  wait(id, {.until = Waiter::Until::will_not_go_on,
            .until_ms = leader_.monotonic_ms() + ownerless_ms_max,
            .done = std::move(done)});
}

void SagaService::give_up(const sagas::SagaId& id, std::string why) {
  if (attempts_.has(id)) return attempts_.give_up(id, std::move(why));
  // The scheduler does not have the saga yet: it cannot start, or this leader has not resumed it.
  leader_.propose(
      machine::Command(sagas::TurnBack{id, {.refused = {}, .text = std::move(why)}, leader_.term}));
}

void SagaService::await_saga(const sagas::SagaId& id, std::uint32_t wait_ms, SagaStandsDone done) {
  if (!is_running(id)) return done(status_of_absent(id));
  wait(id, {.until_ms = leader_.monotonic_ms() + wait_ms, .done = std::move(done)});
}

void SagaService::wait(const sagas::SagaId& id, Waiter waiter) {
  waiters_[id].push_back(std::move(waiter));
  tell_waiters(id, *leader_.machine.sagas().find(id));
}

void SagaService::tell_waiters(const sagas::SagaId& id, const sagas::Saga& saga) {
  const auto at = waiters_.find(id);
  if (at == waiters_.end()) return;
  const auto is_over = [&](const Waiter& each) {
    if (saga.has_ended() || each.until_ms <= leader_.monotonic_ms()) return true;
    const bool goes_on = saga.state() == sagas::State::running;
    switch (each.until) {
      case Waiter::Until::step_is_done:
        return !goes_on ||
               (each.step < saga.steps().size() && saga.state_of(each.step) == sagas::StepState::done);
      case Waiter::Until::will_not_go_on:
        return !goes_on;
      case Waiter::Until::has_ended:
        break;
    }
    return false;
  };
  std::vector<Waiter>& all = at->second;
  const auto first = std::stable_partition(all.begin(), all.end(), std::not_fn(is_over));
  std::vector<Waiter> told(std::make_move_iterator(first), std::make_move_iterator(all.end()));
  all.erase(first, all.end());
  if (all.empty()) waiters_.erase(at);
  for (const Waiter& each : told)
    each.done(
        stands(saga, each.until == Waiter::Until::step_is_done ? std::optional(each.step) : std::nullopt));
}

void SagaService::end() {
  for (const auto& [id, waiters] : std::exchange(waiters_, {})) {
    for (const Waiter& each : waiters)
      each.done(reject(Code::not_ready, "leadership was lost; retry the request"));
  }
}

void SagaService::look_at_owner(const sagas::SagaId& id) {
  const sagas::Saga* const saga = leader_.machine.sagas().find(id);
  const auto& ended = leader_.machine.ended();
  const std::uint64_t owner = saga != nullptr            ? saga->definition().owner
                              : ended && ended->id == id ? ended->saga.definition().owner
                                                         : 0;
  if (owner == 0) return;
  if (saga != nullptr && saga->is_open()) {
    const auto [at, is_new] = owners_.try_emplace(owner);
    if (is_new) at->second.seen_ms = leader_.monotonic_ms();
    at->second.sagas.insert(id);
  } else if (const auto at = owners_.find(owner); at != owners_.end()) {
    at->second.sagas.erase(id);
    if (at->second.sagas.empty()) owners_.erase(at);
  }
}

// Aborts the sagas of owners without a session. A new leader restarts each owner's timeout.
void SagaService::look_at_owners() {
  for (auto& [number, owner] : owners_) {
    if (leader_.delivery.has_owner(number)) owner.seen_ms = leader_.monotonic_ms();
    if (leader_.monotonic_ms() < owner.seen_ms + ownerless_ms_max) continue;
    for (const sagas::SagaId& each : owner.sagas) give_up(each, "the process that owned the saga disconnected");
  }
}

void SagaService::tick() {
  attempts_.pass(leader_.clock_ms());
  look_at_owners();
  std::vector<sagas::SagaId> late;
  for (const auto& [id, waiters] : waiters_) {
    if (std::any_of(waiters.begin(), waiters.end(),
                    [&](const Waiter& each) { return each.until_ms <= leader_.monotonic_ms(); }))
      late.push_back(id);
  }
  for (const sagas::SagaId& id : late) tell_waiters(id, *leader_.machine.sagas().find(id));
}

Result<SagaStands, Problem> SagaService::status_of_absent(const sagas::SagaId& id,
                                                          std::optional<std::size_t> step) {
  for (const RecentSagas::Ended& ended : leader_.local.recent_sagas.all()) {
    if (ended.id == id) return stands(ended.saga, step);
  }
  const txn::Verdict verdict = transactions_.look(id.xid).verdict;
  const std::string saga = to_string(id);
  if (verdict == txn::Verdict::committed || verdict == txn::Verdict::forgotten)
    return reject(
        Code::unknown,
        fmt::format("saga {} has finished and its outcome is no longer in memory; `vow saga show {}` searches "
                    "the history",
                    saga, saga));
  if (verdict != txn::Verdict::rolled_back && verdict != txn::Verdict::not_ours &&
      verdict != txn::Verdict::nothing_to_commit)
    return reject(Code::not_ready,
                  fmt::format("the transaction that starts saga {} is not decided yet; retry later", saga));
  return reject(Code::not_found,
                fmt::format("saga {} never started because its transaction did not commit", saga));
}

wire::Sagas SagaService::running(const wire::Sagas& among) const {
  wire::Sagas found;
  for (const std::string& each : among.xids) {
    const auto xid = txn::parse_xid(each);
    if (xid && leader_.machine.sagas().has_any_of(*xid)) found.xids.push_back(each);
  }
  return found;
}

}  // namespace vow::services

#include "coordinator/service/saga/saga_service.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/state/saga/inputs.h"

namespace vow::services {
namespace {

// How many sagas a new leader takes up in one turn.
constexpr std::size_t resumed_at_once = 200;

// Reports may answer what an earlier leader has asked. So the nonce says all that was asked: whether to do or to undo, and
// whether there was anything to undo.
constexpr std::uint64_t nonce_of(const sagas::Attempt& attempt) {
  return std::uint64_t{attempt.nth} * 4 + (attempt.was_done ? 2 : 0) + (attempt.task.compensates ? 1 : 0);
}

// Of a command or report about a step.
sagas::Attempt attempt_of(const txn::Xid& xid, const txn::Preparation& preparation, txn::Action action) {
  const sagas::StepName name = sagas::step_named(preparation.branch);
  return {.saga = {xid, name.nth_saga},
          .task = {name.step, action == txn::Action::undo_step},
          .nth = static_cast<std::uint32_t>(preparation.nonce.value() / 4),
          .was_done = (preparation.nonce.value() & 2) != 0};
}

}  // namespace

txn::Preparation preparation_of(const sagas::Attempt& attempt) {
  return {sagas::branch_of({attempt.saga.nth, attempt.task.step}), txn::Nonce(nonce_of(attempt))};
}

void SagaDriver::resume_some() {
  const sagas::Sagas& all = leader_.machine.sagas();
  for (std::size_t n = 0; n < resumed_at_once && is_resuming(); ++n, ++resume_slot_) {
    const auto* const running = all.at(resume_slot_);
    if (running == nullptr) continue;
    look_at_owner(running->id);
    if (may_begin(running->id)) attempts_.take_up(running->id, leader_.clock_ms());
  }
}

bool SagaDriver::may_begin(const sagas::SagaId& saga) {
  if (attempts_.has(saga) || transactions_.look(saga.xid).unfinished == 0) return true;
  early_.insert(saga);
  return false;
}

void SagaDriver::committed(const txn::Xid& xid) {
  for (auto at = early_.lower_bound({xid, 0}); at != early_.end() && at->xid == xid; at = early_.erase(at))
    attempts_.take_up(*at, leader_.clock_ms());
  if (const auto done = by_transaction_.extract(xid)) {
    for (const sagas::Attempt& each : done.mapped()) confirmed(each);
  }
}

void SagaDriver::await_databases(const sagas::Attempt& attempt) {
  if (transactions_.look(*attempt.awaits).unfinished == 0) return confirmed(attempt);
  by_transaction_[*attempt.awaits].push_back(attempt);
}

void SagaDriver::confirmed(const sagas::Attempt& attempt) {
  const sagas::Saga* const saga = leader_.machine.sagas().find(attempt.saga);
  if (saga != nullptr) answered(attempt, {sagas::Answer::Kind::done, saga->output_of(attempt.task.step)});
}

void SagaDriver::applied(const sagas::Record& record) {
  const sagas::SagaId id = std::visit([](const auto& each) { return each.saga; }, record);
  const sagas::Saga* saga = leader_.machine.sagas().find(id);
  const auto& ended = leader_.machine.ended();
  if (saga == nullptr && ended && ended->id == id) saga = &ended->saga;
  if (saga != nullptr && saga->definition().owner != 0) look_at_owner(id);
  if (saga != nullptr) tell_waiters(id, *saga);
  if (!may_begin(id)) return;
  const auto before = attempts_.at_work(id);
  attempts_.applied(record, leader_.clock_ms());
  const auto now = attempts_.at_work(id);
  // What an operator or an earlier leader has settled meanwhile is nobody's work any more.
  for (const auto& each : before) {
    const auto is_it = [&](const auto& other) {
      return other.attempt.task == each.attempt.task && other.attempt.awaits == each.attempt.awaits;
    };
    if (std::none_of(now.begin(), now.end(), is_it)) (void)call_back(each.attempt);
  }
  for (const auto& each : now) {
    if (!each.is_wanted && call_back(each.attempt))
      answered(each.attempt, {sagas::Answer::Kind::not_yet, {}});
  }
}

bool SagaDriver::call_back(const sagas::Attempt& attempt) {
  if (waiting_.erase({attempt.saga, attempt.task}) > 0) return true;
  const txn::Preparation preparation = preparation_of(attempt);
  const auto progress = leader_.delivery.for_branch(attempt.saga.xid, preparation);
  if (!progress || progress->place == Place::in_flight) return false;
  leader_.delivery.forget(attempt.saga.xid, preparation);
  return true;
}

void SagaDriver::answered(const sagas::Attempt& attempt, sagas::Answer answer) {
  const std::uint64_t now_ms = leader_.clock_ms();
  wire::AttemptShown shown;
  shown.came_to = name(answer.kind);
  if (answer.kind != sagas::Answer::Kind::done)
    shown.text = answer.text.substr(0, sagas::Attempts::words_max);
  const auto begun_ms = attempts_.answered(attempt, std::move(answer), now_ms);
  if (!begun_ms) return;
  const sagas::Definition& definition = leader_.machine.sagas().find(attempt.saga)->definition();
  shown.step = definition.steps[attempt.task.step].name;
  shown.undoes = attempt.task.compensates;
  shown.nth = number(std::uint64_t{attempt.nth});
  shown.at_ms = number(now_ms);
  shown.took_ms = number(now_ms - *begun_ms);
  leader_.history.attempted(attempt.saga, definition.name, shown);
}

void SagaDriver::reported(const Report& report) {
  using Kind = sagas::Answer::Kind;
  const Kind kind = report.done ? Kind::done : report.refused ? Kind::refused : Kind::error;
  answered(attempt_of(report.xid, report.preparation, report.action),
           {kind, report.done ? report.output : report.error});
}

// Nothing of a step can have happened whose input cannot be made, since it never changes. So it need not be undone either.
static sagas::Answer without_input(const sagas::Task& task, std::string why) {
  return {task.compensates ? sagas::Answer::Kind::done : sagas::Answer::Kind::refused, std::move(why)};
}

std::optional<std::size_t> SagaDriver::describe(Command& command) {
  const sagas::Attempt attempt = attempt_of(command.xid, command.preparation, command.action);
  const auto at_work = attempts_.at_work(attempt.saga);
  const auto awaited = std::find_if(at_work.begin(), at_work.end(), [&](const auto& each) {
    return each.attempt.task == attempt.task && each.attempt.nth == attempt.nth && !each.attempt.awaits;
  });
  if (awaited == at_work.end()) {
    leader_.delivery.forget(command.xid, command.preparation);
    return std::nullopt;
  }
  const sagas::Saga& saga = *leader_.machine.sagas().find(attempt.saga);
  auto input = sagas::input_of(saga, {attempt.task.step, false});
  if (!input) {
    leader_.delivery.forget(command.xid, command.preparation);
    answered(attempt, without_input(attempt.task, input.error()));
    return std::nullopt;
  }
  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  const std::size_t bytes = saga.bytes() + input->size();
  command.step = StepToDo{.saga = to_string(attempt.saga),
                          .name = step.name,
                          .input = *std::move(input),
                          .may_refuse = !attempt.task.compensates && saga.may_refuse(attempt.task.step),
                          .may_be_undone = !step.compensate.value_or("").empty()};
  if (attempt.task.compensates && awaited->attempt.was_done) {
    command.step->by_hand = saga.steps()[attempt.task.step].by_hand;
    command.step->output = saga.output_of(attempt.task.step);
  }
  return bytes;
}

void SagaDriver::propose(sagas::Record record) {
  std::visit(
      [&](auto& each) {
        // The others are part of a decision.
        if constexpr (std::is_constructible_v<machine::Command, decltype(std::move(each))>)
          leader_.propose(machine::Command(std::move(each)));
      },
      record);
}

void SagaDriver::request_next(const std::string& name) {
  Host& host = hosts_[name];
  while (host.at_work < by_http_.at_once_max && !host.waiting.empty()) {
    const sagas::Attempt next = host.waiting.front();
    host.waiting.pop_front();
    const auto waits = waiting_.find({next.saga, next.task});
    if (waits == waiting_.end() || waits->second != next.nth) continue;  // it was called back
    waiting_.erase(waits);
    request(next, name);
  }
  if (host.at_work == 0) hosts_.erase(name);
}

void SagaDriver::request(const sagas::Attempt& attempt, const std::string& host) {
  const sagas::Saga& saga = *leader_.machine.sagas().find(attempt.saga);
  auto input = sagas::input_of(saga, attempt.task);
  if (!input) return answered(attempt, without_input(attempt.task, input.error()));
  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  const std::string id = to_string(attempt.saga);
  // The same for each repetition. A refusal that may not be ends what the service knows under its key.
  std::string key = fmt::format("{}/{}{}", id, step.name, attempt.task.compensates ? "/undo" : "");
  if (attempt.refusals > 0) key += fmt::format("/{}", attempt.refusals);
  StepRequest request{.call = attempt.task.compensates ? *step.compensate : step.call,
                      .headers = {{"content-type", "application/json"},
                                  {"idempotency-key", std::move(key)},
                                  {"vow-saga", id},
                                  {"vow-step", step.name},
                                  {"vow-attempt", std::to_string(attempt.nth)}},
                      .body = *std::move(input)};
  if (attempt.task.compensates && saga.steps()[attempt.task.step].by_hand)
    request.headers.emplace_back("vow-by-hand", "true");
  ++hosts_[host].at_work;
  by_http_.caller->call(std::move(request),
                        [self = std::weak_ptr(self_), attempt, host](sagas::Answer answer) {
                          const auto driver = self.lock();
                          if (driver == nullptr) return;
                          --(*driver)->hosts_[host].at_work;
                          (*driver)->answered(attempt, std::move(answer));
                          (*driver)->request_next(host);
                        });
}

void SagaDriver::carry_out() {
  auto [attempts, records] = attempts_.take_output();
  for (sagas::Record& each : records) propose(std::move(each));
  // The saga may have gone on since they were planned.
  for (const sagas::Attempt& planned : attempts) {
    for (const auto& each : attempts_.at_work(planned.saga)) {
      if (each.attempt.task != planned.task) continue;
      each.is_wanted ? send(planned) : answered(planned, {sagas::Answer::Kind::not_yet, {}});
    }
  }
}

void SagaDriver::send(const sagas::Attempt& attempt) {
  if (attempt.awaits) return await_databases(attempt);
  const sagas::Saga& saga = *leader_.machine.sagas().find(attempt.saga);
  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  if (sagas::is_by_http(step.call)) {
    if (by_http_.caller == nullptr)
      return answered(attempt, {sagas::Answer::Kind::error, "this coordinator sends no requests by HTTP"});
    const std::string host(sagas::service_of(attempt.task.compensates ? *step.compensate : step.call));
    waiting_[{attempt.saga, attempt.task}] = attempt.nth;
    hosts_[host].waiting.push_back(attempt);
    return request_next(host);
  }
  leader_.delivery.instruct(
      {.action = attempt.task.compensates ? txn::Action::undo_step : txn::Action::do_step,
       .xid = attempt.saga.xid,
       .preparation = preparation_of(attempt),
       .resource = step.call,
       .session = {}},
      leader_.monotonic_ms());
}

}  // namespace vow::services

#include "coordinator/service/saga/saga_service.h"

#include <algorithm>
#include <utility>

namespace vow::services {
namespace {

// Number of sagas that a new leader resumes in one loop iteration.
constexpr std::size_t resumed_at_once = 200;

}  // namespace

SagaService::SagaService(LeaderContext& leader, TxnService& transactions, HttpStepOptions http, Random random)
    : leader_(leader),
      transactions_(transactions),
      attempts_(leader.machine.sagas(), leader.term, random),
      session_executor_(leader, attempts_, std::bind_front(&SagaService::answered, this)),
      http_executor_(leader, http, std::bind_front(&SagaService::answered, this)) {}

void SagaService::resume_some() {
  const sagas::Sagas& all = leader_.machine.sagas();
  for (std::size_t n = 0; n < resumed_at_once && is_resuming(); ++n, ++resume_slot_) {
    const auto* const running = all.at(resume_slot_);
    if (running == nullptr) continue;
    look_at_owner(running->id);
    if (may_begin(running->id)) attempts_.take_up(running->id, leader_.clock_ms());
  }
}

bool SagaService::may_begin(const sagas::SagaId& saga) {
  if (attempts_.has(saga) || transactions_.look(saga.xid).unfinished == 0) return true;
  early_.insert(saga);
  return false;
}

void SagaService::committed(const txn::Xid& xid) {
  for (auto at = early_.lower_bound({xid, 0}); at != early_.end() && at->xid == xid; at = early_.erase(at))
    attempts_.take_up(*at, leader_.clock_ms());
  if (const auto done = by_transaction_.extract(xid)) {
    for (const sagas::Attempt& each : done.mapped()) confirmed(each);
  }
}

void SagaService::await_databases(const sagas::Attempt& attempt) {
  if (transactions_.look(*attempt.awaits).unfinished == 0) return confirmed(attempt);
  by_transaction_[*attempt.awaits].push_back(attempt);
}

void SagaService::confirmed(const sagas::Attempt& attempt) {
  const sagas::Saga* const saga = leader_.machine.sagas().find(attempt.saga);
  if (saga != nullptr) answered(attempt, {sagas::Answer::Kind::done, saga->output_of(attempt.task.step)});
}

void SagaService::applied(const sagas::Record& record) {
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
  // Cancel attempts that an operator or a record of an earlier leader has made obsolete.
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

bool SagaService::call_back(const sagas::Attempt& attempt) {
  // The saga may have finished, so its definition is not available to select the executor.
  return http_executor_.cancel(attempt) || session_executor_.cancel(attempt);
}

void SagaService::answered(const sagas::Attempt& attempt, sagas::Answer answer) {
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

void SagaService::propose(sagas::Record record) {
  std::visit(
      [&](auto& each) {
        // The other record types are embedded in a decision.
        if constexpr (std::is_constructible_v<machine::Command, decltype(std::move(each))>)
          leader_.propose(machine::Command(std::move(each)));
      },
      record);
}

void SagaService::carry_out() {
  auto [attempts, records] = attempts_.take_output();
  for (sagas::Record& each : records) propose(std::move(each));
  // The saga may have changed since these attempts were scheduled.
  for (const sagas::Attempt& planned : attempts) {
    for (const auto& each : attempts_.at_work(planned.saga)) {
      if (each.attempt.task != planned.task) continue;
      each.is_wanted ? send(planned) : answered(planned, {sagas::Answer::Kind::not_yet, {}});
    }
  }
}

void SagaService::send(const sagas::Attempt& attempt) {
  if (attempt.awaits) return await_databases(attempt);
  const sagas::Saga& saga = *leader_.machine.sagas().find(attempt.saga);
  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  executor_for(step).start(attempt, step);
}

StepExecutor& SagaService::executor_for(const sagas::Step& step) {
  if (sagas::is_by_http(step.call)) return http_executor_;
  return session_executor_;
}

}  // namespace vow::services

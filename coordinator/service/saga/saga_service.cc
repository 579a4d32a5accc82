#include "coordinator/service/saga/saga_service.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "coordinator/state/saga/references.h"

namespace vow::services {
namespace {

// Limits on the sagas, and on their steps, that a new leader resumes in one batch.
constexpr std::size_t resume_batch_size = 200;
constexpr std::size_t resume_batch_steps = 4'000;

// Limits for each principal: the estimated work of its records in the log that are not applied yet, and the
// outputs that wait behind them. The saga quota sees an output only once it is applied.
constexpr std::size_t max_unapplied_work = sagas::WorkPacer::max_work_per_tick;
constexpr std::size_t max_queued_output_bytes = std::size_t{8} << 20;

std::size_t record_output_bytes(const sagas::Record& record) {
  const auto* const completed = std::get_if<sagas::CompleteStep>(&record);
  return completed != nullptr ? completed->output.text.size() : 0;
}

// Returns a positive upper estimate of the work of applying the record.
std::size_t estimate_apply_work(const sagas::Saga& saga, const sagas::Record& record) {
  const sagas::Definition& definition = saga.definition();
  const bool may_evaluate =
      !definition.result.empty() || std::ranges::any_of(definition.steps, &sagas::Step::is_evaluated);
  const std::size_t bytes = 1 + saga.bytes() + record_output_bytes(record);
  return may_evaluate ? sagas::scan_limit_for(bytes) : bytes;
}

// Returns whether the history omits this attempt, so that stuck sagas cannot evict all other entries. It
// keeps the first four failures of a task, those up to the 16th whose error has changed, and then attempts
// 16, 64, 256 and so on.
bool is_repeated_failure(const sagas::StepScheduler& scheduler, const sagas::Attempt& attempt,
                         const std::string& error) {
  const bool is_power_of_four =
      std::has_single_bit(attempt.number) && std::countr_zero(attempt.number) % 2 == 0;
  if (attempt.number < 4 || is_power_of_four) return false;
  if (attempt.number > 16 || error.empty()) return true;

  return std::ranges::any_of(scheduler.progress(attempt.saga), [&](const auto& progress) {
    return progress.task == attempt.task && progress.last_error == error;
  });
}

// Returns whether the next output ends the saga without being kept, so that it frees memory.
bool next_output_frees_saga(const sagas::Saga& saga) {
  // The key table and the `on_end` call may keep the output as the saga's result.
  const sagas::Definition& definition = saga.definition();
  const bool keeps_result = !definition.result.empty() && (definition.key || definition.on_end);
  if (keeps_result || saga.state() != sagas::State::running || saga.is_open()) return false;

  const auto is_unfinished = [](const auto& step) {
    return step.state != sagas::StepState::completed && step.state != sagas::StepState::skipped;
  };
  return std::ranges::count_if(saga.steps(), is_unfinished) == 1;
}

// The output of a transactional step is already stored while its branches confirm.
bool has_new_output(const sagas::Attempt& attempt, const sagas::AttemptResult& result) {
  return result.kind == sagas::AttemptResult::Kind::completed && !attempt.task.compensation &&
         !attempt.awaited_xid;
}

// Returns false, and counts a rejection, if the result has a new output for which there is no memory.
bool admit_step_result(LeaderContext& leader, const sagas::Attempt& attempt,
                       const sagas::AttemptResult& result) {
  if (!has_new_output(attempt, result)) return true;

  const sagas::Saga* const saga = leader.machine.sagas().find(attempt.saga);
  if (saga != nullptr && next_output_frees_saga(*saga)) return true;

  const std::optional<Error> error = leader.ledger.admit_output(attempt.saga, result.text.size());
  return !error;
}

// Adds the attempt to the history. `info` must have its result and its error.
void archive_attempt(LeaderContext& leader, const sagas::Attempt& attempt, wire::AttemptInfo& info,
                     std::uint64_t start_time_ms, std::uint64_t now_ms) {
  const sagas::Definition& definition = leader.machine.sagas().find(attempt.saga)->definition();
  info.step = definition.steps[attempt.task.step].name;
  info.compensation = attempt.task.compensation;
  info.attempt = number(std::uint64_t{attempt.number});
  info.at_ms = number(now_ms);
  info.duration_ms = number(now_ms - start_time_ms);
  leader.history.attempted(attempt.saga, definition.name, info);
}

}  // namespace

SagaService::SagaService(LeaderContext& leader, TxnService& transactions, HttpStepOptions http, Random random)
    : leader_(leader),
      transactions_(transactions),
      scheduler_(leader.machine.sagas(), leader.term, random),
      session_executor_(leader, scheduler_, std::bind_front(&SagaService::on_result, this)),
      http_executor_(leader, http, std::bind_front(&SagaService::on_result, this)) {
  leader.ledger.attach_pacer(scheduler_.pacer());
}

void SagaService::resume_batch() {
  const sagas::SagaTable& table = leader_.machine.sagas();
  std::size_t steps = 0;
  for (std::size_t n = 0; n < resume_batch_size && steps < resume_batch_steps && is_resuming();
       ++n, ++resume_slot_) {
    const auto* const running = table.at(resume_slot_);
    if (running == nullptr) continue;
    if (!can_start(running->id)) continue;

    steps += running->saga.steps().size();
    scheduler_.schedule(running->id, leader_.clock_ms());
    runs_.update(running->id);
  }
}

void SagaService::tick() {
  scheduler_.tick(leader_.clock_ms());
  runs_.tick();
  expire_waiters();
}

void SagaService::add_step(const wire::AddStepRequest& request, Callback<wire::AddStepResponse> done) {
  const auto id = find_started(request.saga);
  if (!id) return done(wire::AddStepResponse());
  runs_.add_step(*id, request, std::move(done));
}

Result<void, Error> SagaService::end_saga(const wire::EndSagaRequest& request) {
  const auto id = find_started(request.saga);
  if (!id) return {};
  return runs_.end_saga(*id, request);
}

std::optional<sagas::SagaId> SagaService::find_started(const std::string& saga) {
  const auto id = sagas::parse_saga_id(saga);
  if (!id || !is_running(*id)) return std::nullopt;
  if (!can_start(*id)) return std::nullopt;
  return id;
}

bool SagaService::can_start(const sagas::SagaId& saga) {
  if (scheduler_.contains(saga) || transactions_.peek_outcome(saga.xid).unfinished == 0) return true;
  deferred_.insert(saga);
  return false;
}

void SagaService::on_committed(const txn::Xid& xid) {
  // Start the sagas that the transaction has created.
  auto it = deferred_.lower_bound({xid, 0});
  while (it != deferred_.end() && it->xid == xid) {
    scheduler_.schedule(*it, leader_.clock_ms());
    runs_.update(*it);
    it = deferred_.erase(it);
  }

  // Complete the transactional steps that it has executed.
  if (const auto done = by_transaction_.extract(xid)) {
    for (const sagas::Attempt& entry : done.mapped()) on_step_confirmed(entry);
  }
}

void SagaService::await_branches(const sagas::Attempt& attempt) {
  if (transactions_.peek_outcome(*attempt.awaited_xid).unfinished == 0) {
    on_step_confirmed(attempt);
  } else {
    by_transaction_[*attempt.awaited_xid].push_back(attempt);
  }
}

void SagaService::on_step_confirmed(const sagas::Attempt& attempt) {
  const sagas::Saga* const saga = leader_.machine.sagas().find(attempt.saga);
  if (saga == nullptr) return;
  const sagas::StepOutput& output = saga->step_output(attempt.task.step);
  on_result(attempt, {.text = output.text, .is_unusable = output.is_unusable});
}

void SagaService::on_applied(const sagas::Record& record) {
  const sagas::SagaId id = saga_of(record);
  proposed_.erase({id, record.index()});

  const auto unapplied = unapplied_.lower_bound({id, record.index()});
  if (unapplied != unapplied_.end() && unapplied->first == std::pair(id, record.index())) {
    unapplied->second.queue->second.unapplied_work -= unapplied->second.work;
    unapplied_.erase(unapplied);
  }

  // A record that finishes its saga has already removed it from the table.
  const sagas::Saga* saga = leader_.machine.sagas().find(id);
  const auto& ended = leader_.machine.finished_saga();
  if (saga == nullptr && ended && ended->id == id) saga = &ended->saga;
  if (saga != nullptr) {
    scheduler_.pacer().add_debt(saga->definition().principal, saga->scanned_bytes());
    notify_waiters(id, *saga);
  }

  if (!can_start(id)) return;
  if (saga != nullptr && saga->definition().is_code)
    runs_.update(id, /*was_added=*/std::holds_alternative<sagas::AddStep>(record));

  const auto before = scheduler_.in_flight(id);
  scheduler_.applied(record, leader_.clock_ms());
  const auto after = scheduler_.in_flight(id);

  // Cancel attempts that an operator or a record of an earlier leader has made obsolete.
  for (const auto& entry : before) {
    const auto is_same = [&](const auto& other) {
      return other.attempt.task == entry.attempt.task &&
             other.attempt.awaited_xid == entry.attempt.awaited_xid;
    };
    if (std::none_of(after.begin(), after.end(), is_same)) (void)cancel(entry.attempt);
  }

  // The scheduler still awaits a result for the attempts that it no longer needs. Those that have not been
  // sent end now.
  for (const auto& entry : after) {
    if (entry.is_needed) continue;
    const bool is_withdrawn = cancel(entry.attempt);
    if (is_withdrawn) on_result(entry.attempt, {sagas::AttemptResult::Kind::pending, {}});
  }
}

bool SagaService::cancel(const sagas::Attempt& attempt) {
  // The saga may have finished, so its definition is not available to select the executor.
  return http_executor_.cancel(attempt) || session_executor_.cancel(attempt);
}

void SagaService::on_result(const sagas::Attempt& attempt, sagas::AttemptResult result) {
  if (overflows_queue(attempt, result) || !admit_step_result(leader_, attempt, result)) {
    // The step is idempotent, so a later attempt returns the output again.
    result = {.kind = sagas::AttemptResult::Kind::pending,
              .text = "there is no memory for the output (budget.sagas)",
              .scanned_bytes = result.scanned_bytes};
  }

  // Describe the result first: the scheduler consumes it, and replaces the task's previous error.
  const bool is_completed = result.kind == sagas::AttemptResult::Kind::completed;
  wire::AttemptInfo info;
  info.result = name(result.kind);
  if (!is_completed) info.error = result.text.substr(0, sagas::StepScheduler::max_message_bytes);
  const bool is_repeated = !is_completed && is_repeated_failure(scheduler_, attempt, info.error);

  const std::uint64_t now_ms = leader_.clock_ms();
  const auto start_time_ms = scheduler_.on_result(attempt, std::move(result), now_ms);
  if (!start_time_ms) return;  // the result is obsolete

  if (!is_repeated) archive_attempt(leader_, attempt, info, *start_time_ms, now_ms);
}

void SagaService::propose(sagas::Record record) {
  const sagas::Saga* const saga = leader_.machine.sagas().find(saga_of(record));
  Account* const owner = saga != nullptr ? leader_.ledger.account(saga->definition().principal) : nullptr;

  std::visit(
      [&](auto& entry) {
        if constexpr (requires { entry.timestamp_ms; }) entry.timestamp_ms = leader_.clock_ms();
        // The other record types are embedded in a decision.
        if constexpr (std::is_constructible_v<machine::Command, decltype(std::move(entry))>)
          leader_.propose(machine::Command(std::move(entry)), owner);
      },
      record);
}

void SagaService::propose_once(const sagas::SagaId& saga, sagas::Record record) {
  const bool is_first = proposed_.emplace(saga, record.index()).second;
  if (is_first) propose(std::move(record));
}

bool SagaService::overflows_queue(const sagas::Attempt& attempt, const sagas::AttemptResult& result) const {
  constexpr std::size_t small_bytes = 256;  // less than the quota charges for the step
  if (result.text.size() <= small_bytes || !has_new_output(attempt, result)) return false;

  const sagas::Saga* const saga = leader_.machine.sagas().find(attempt.saga);
  const auto queue = saga != nullptr ? queues_.find(saga->definition().principal) : queues_.end();
  return queue != queues_.end() && queue->second.output_bytes >= max_queued_output_bytes;
}

void SagaService::enqueue(sagas::Record record) {
  const sagas::Saga* const saga = leader_.machine.sagas().find(saga_of(record));
  if (saga == nullptr) return propose(std::move(record));

  RecordQueue& queue = queues_[saga->definition().principal];
  queue.output_bytes += record_output_bytes(record);
  queue.records.push_back(std::move(record));
}

void SagaService::propose_queued() {
  for (auto it = queues_.begin(); it != queues_.end();) {
    RecordQueue& queue = it->second;
    while (!queue.records.empty() && queue.unapplied_work < max_unapplied_work) {
      sagas::Record record = std::move(queue.records.front());
      queue.records.pop_front();
      queue.output_bytes -= record_output_bytes(record);

      const sagas::SagaId id = saga_of(record);
      if (const sagas::Saga* const saga = leader_.machine.sagas().find(id)) {
        const std::size_t work = estimate_apply_work(*saga, record);
        queue.unapplied_work += work;
        unapplied_.emplace(std::pair(id, record.index()), UnappliedWork{it, work});
      }
      propose(std::move(record));
    }
    it = queue.unapplied_work == 0 ? queues_.erase(it) : std::next(it);
  }
}

void SagaService::process_output() {
  auto [attempts, records] = scheduler_.take_output();
  for (sagas::Record& entry : records) enqueue(std::move(entry));
  propose_queued();

  // The saga may have changed since these attempts were scheduled.
  for (const sagas::Attempt& planned : attempts) {
    for (const auto& entry : scheduler_.in_flight(planned.saga)) {
      if (entry.attempt.task != planned.task) continue;
      if (entry.is_needed) {
        send(planned);
      } else {
        on_result(planned, {sagas::AttemptResult::Kind::pending, {}});
      }
    }
  }
}

void SagaService::send(const sagas::Attempt& attempt) {
  if (attempt.awaited_xid) {
    await_branches(attempt);
    return;
  }

  // Fail an attempt with an unresolved reference now. In an executor's queue, many such attempts could
  // accumulate, and then all fail in one iteration.
  const sagas::Saga& saga = *leader_.machine.sagas().find(attempt.saga);
  if (attempt.is_unresolved) {
    if (auto error = sagas::check_attempt(saga, attempt).error) {
      on_result(attempt, {sagas::AttemptResult::Kind::unresolved, *std::move(error)});
      return;
    }
  }

  const sagas::Step& step = saga.definition().steps[attempt.task.step];
  executor_for(step.call_of(attempt.task.compensation)).start(attempt, step);
}

StepExecutor& SagaService::executor_for(std::string_view call) {
  if (sagas::is_http_call(call)) return http_executor_;
  return session_executor_;
}

}  // namespace vow::services

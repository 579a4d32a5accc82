// The assignment of runs to processes.
#include "coordinator/service/saga/saga_runs.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace vow::services {
namespace {

RunKey run_key(const sagas::SagaId& id, std::uint64_t run_number) {
  return {.saga = static_cast<std::uint8_t>(id.index), .number = static_cast<std::uint32_t>(run_number)};
}

}  // namespace

void SagaRuns::update(const sagas::SagaId& id, bool was_added) {
  // A new step shows that the function makes progress.
  const auto run = was_added ? runs_.find(id) : runs_.end();
  if (run != runs_.end()) {
    run->second.idle_since_ms = leader_.monotonic_ms();
    run->second.losses = 0;
    problems_.erase(id);
  }

  // The callbacks run last, because they may make further calls.
  const Responses responses = take_responses(id, was_added);

  // A run ends if no function waits for the unfinished step, and the next one starts when the step is done.
  const sagas::Saga* const saga = find_runnable(id);
  if (saga == nullptr || (!saga->all_steps_done() && !calls_.contains(id))) {
    withdraw(id);
  } else if (saga->all_steps_done() && !runs_.contains(id)) {
    const auto queue = queues_.try_emplace(saga->definition().name).first;
    runs_[id] = {.queue = queue, .number = ++last_number_, .since_ms = leader_.clock_ms()};
    queue->second.runs.emplace_hint(queue->second.runs.end(), last_number_, id);
    dispatch(*queue);
  }

  for (const auto& [done, response] : responses) done(response);
}

const sagas::Saga* SagaRuns::find_runnable(const sagas::SagaId& id) const {
  const sagas::Saga* const saga = leader_.machine.sagas().find(id);
  return saga != nullptr && saga->is_open() && !saga->is_paused() ? saga : nullptr;
}

void SagaRuns::dispatch(Queues::value_type& named) {
  Queue& queue = named.second;
  auto next = queue.runs.upper_bound(queue.last_dispatched);
  if (next == queue.runs.end()) return;

  const std::string resource = saga_resource(named.first);
  const std::size_t limit =
      max_dispatched * std::max<std::size_t>(leader_.delivery.instance_count(resource), 1);
  for (; next != queue.runs.end() && queue.dispatched < limit; ++next) {
    const auto& [run_number, id] = *next;
    leader_.delivery.enqueue(id.xid, run_key(id, run_number), txn::Action::run_saga, resource,
                             leader_.monotonic_ms());

    Run& run = runs_.at(id);
    run.idle_since_ms = leader_.monotonic_ms();
    run.is_counted = true;
    queue.last_dispatched = run_number;
    ++queue.dispatched;
  }
}

void SagaRuns::release_capacity(Run& run) {
  if (!run.is_counted) return;
  run.is_counted = false;
  --run.queue->second.dispatched;
  dispatch(*run.queue);
}

void SagaRuns::withdraw(const sagas::SagaId& id) {
  const auto it = runs_.find(id);
  if (it == runs_.end()) return;

  Run& run = it->second;
  leader_.delivery.cancel(id.xid, run_key(id, run.number));
  run.queue->second.runs.erase(run.number);
  release_capacity(run);

  if (run.queue->second.runs.empty()) queues_.erase(run.queue);
  runs_.erase(it);
  problems_.erase(id);
}

void SagaRuns::fail(const sagas::SagaId& id, Problem::Kind kind, const std::string& message) {
  const auto run = runs_.find(id);
  if (run == runs_.end()) return;  // The caller was left over from an earlier run.

  const auto [it, is_new] = problems_.try_emplace(id);
  if (is_new) it->second.since_ms = leader_.clock_ms();
  it->second.kind = kind;
  it->second.message = message;

  leader_.delivery.fail_run(id.xid, run_key(id, run->second.number), message, leader_.monotonic_ms());
  run->second.idle_since_ms = leader_.monotonic_ms();

  // A hung run stays in its session, so it keeps its capacity.
  if (kind != Problem::Kind::hung) release_capacity(run->second);
}

void SagaRuns::on_lost(const Report& report) {
  const sagas::SagaId id{report.xid, report.key.run().saga};
  const auto run = runs_.find(id);
  if (run == runs_.end()) return;

  run->second.idle_since_ms = leader_.monotonic_ms();
  ++run->second.losses;
  if (run->second.losses >= suspect_losses) fail(id, Problem::Kind::crashing, report.error);
}

void SagaRuns::fail_hung_runs() {
  const std::uint64_t now_ms = leader_.monotonic_ms();
  for (const auto& [saga_name, queue] : queues_) {
    for (const auto& [run_number, id] : queue.runs) {
      if (run_number > queue.last_dispatched) break;

      // The time counts only while a process has the run, and its function does not wait for a step.
      Run& run = runs_.at(id);
      const auto progress = leader_.delivery.find_progress(id.xid, run_key(id, run_number));
      if (!progress || progress->session.is_zero() || calls_.contains(id)) {
        run.idle_since_ms = now_ms;
      } else if (run.idle_since_ms + stall_ms <= now_ms) {
        fail(id, Problem::Kind::hung,
             fmt::format("the function in {} has added no step for {} s",
                         leader_.delivery.process_name(progress->session), stall_ms / 1'000));
      }
    }
  }
}

bool SagaRuns::retry(const sagas::SagaId& id) {
  const auto problem = problems_.find(id);
  if (problem == problems_.end()) return false;

  // A hung run is still in its process, so pass it on first.
  if (problem->second.kind == Problem::Kind::hung)
    fail(id, Problem::Kind::hung, std::string(problem->second.message));
  return leader_.delivery.retry(id.xid, leader_.monotonic_ms());
}

std::size_t SagaRuns::attach_input(const sagas::SagaTable& table, Command& command) {
  const sagas::SagaId id{command.xid, command.key.run().saga};
  const sagas::Saga* const saga = table.find(id);
  if (saga == nullptr) return 0;
  const sagas::Definition& definition = saga->definition();

  wire::RunTask task;
  task.saga = to_string(id);
  task.name = definition.name;
  task.input = definition.input.empty() ? "null" : definition.input;
  task.steps = static_cast<std::int32_t>(definition.steps.size());
  command.run = std::move(task);

  constexpr std::size_t command_bytes = 256;
  return command_bytes + definition.input.size();
}

void SagaRuns::tick() {
  // Respond to the calls whose wait is over. update() changes calls_, so collect the sagas first.
  std::vector<sagas::SagaId> due;
  for (const auto& [id, calls] : calls_) {
    const auto is_over = [&](const StepCall& call) { return call.is_over(leader_.monotonic_ms()); };
    if (std::ranges::any_of(calls, is_over)) due.push_back(id);
  }
  for (const sagas::SagaId& id : due) update(id);

  if (leader_.monotonic_ms() < next_check_ms_) return;
  constexpr std::uint64_t check_interval_ms = 5'000;
  next_check_ms_ = leader_.monotonic_ms() + check_interval_ms;
  fail_hung_runs();
}

void SagaRuns::shutdown() {
  for (const auto& [id, calls] : std::exchange(calls_, {})) {
    for (const StepCall& call : calls) call.done(reject(Code::not_ready, "leadership was lost; end the run"));
  }
}

std::optional<std::string> SagaRuns::process(const sagas::SagaId& id) const {
  const auto run = runs_.find(id);
  if (run == runs_.end()) return std::nullopt;
  const auto progress = leader_.delivery.find_progress(id.xid, run_key(id, run->second.number));
  return progress ? leader_.delivery.process_name(progress->session) : std::string();
}

std::vector<SagaRuns::Backlog> SagaRuns::backlogs() const {
  std::vector<Backlog> result;
  for (const auto& [saga_name, queue] : queues_) {
    const sagas::SagaId& oldest = queue.runs.begin()->second;
    const std::size_t instances = leader_.delivery.instance_count(saga_resource(saga_name));
    const auto next = queue.runs.upper_bound(queue.last_dispatched);
    const bool is_old =
        next != queue.runs.end() && runs_.at(next->second).since_ms + stall_ms <= leader_.clock_ms();

    result.push_back({.name = saga_name,
                      .instances = instances,
                      .sagas = queue.runs.size(),
                      .oldest = oldest,
                      .since_ms = runs_.at(oldest).since_ms,
                      .is_stalled = instances > 0 && is_old});
  }
  return result;
}

}  // namespace vow::services

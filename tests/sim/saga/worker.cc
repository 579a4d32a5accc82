#include "tests/sim/saga/worker.h"

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/json/text.h"
#include "coordinator/service/node_coordinator.h"

namespace vow::sim::coordinator {

void Worker::on_start() {
  keep_session({{.resource = services::saga_resource(planned_saga)},
                {.resource = services::saga_resource(listed_saga)}});
}

void Worker::on_command(const services::Command& command) {
  if (!command.run) return;
  begin_run(*command.run);
  if (!is_settling_ && world_.options.has_fault(Chaos::process_crash) && random_.chance(0.03)) {
    after(random_.below(100 * millisecond), [this] {
      crash();
      world_.clock.after(jitter(random_, second), [this] { start(); });
    });
  }
  Worker& other = *workers_[random_.below(workers_.size())];
  if (is_settling_ || &other == this || !random_.chance(0.6)) return;
  world_.record_event(Rare::replay_overlapped);
  other.receive([&other, task = *command.run] { other.begin_run(task); });
}

void Worker::begin_run(const wire::RunTask& task) {
  Run run{.saga = sagas::parse_saga_id(task.saga).value()};
  if (task.steps > 0) world_.record_event(Rare::replay_resumed);
  if (task.name == listed_saga) {
    const auto input = json::Text::parse(task.input);
    for (const json::Text& step : input->elements()) run.listed.push_back(step.compact());
  } else {
    run.plan = &effects_.plan_of(parse_number(member_text(task.input, "order")).value());
    run.version = effects_.version_of(run.saga);
    if (run.version.empty() || (!is_settling_ && random_.chance(0.3)))
      run.version = std::to_string(random_.between(1, 2));
    json::add_member(run.values, "amount", member_text(task.input, "amount"));
  }
  advance(run);
}

std::string Worker::next_step(const Run& run) {
  if (run.plan == nullptr) return run.listed[run.position];
  std::string content = run.values;
  if (run.plan->changed_step == run.position) json::add_member(content, "version", run.version);
  if (run.plan->steps[run.position].kind == PlanStep::Kind::record)
    content = fmt::format(R"({{"value":{}}})", effects_.next_value());
  return step_json(*run.plan, run.position, content);
}

// After an error or a lost response the run is dropped, and the leader assigns the saga again.
void Worker::advance(const Run& run) {
  using StepReply = Result<wire::AddStepResponse, services::Error>;
  if (!is_settling_ && random_.chance(0.06)) return end_run(run, random_.chance(0.6));
  if (run.position == (run.plan == nullptr ? run.listed.size() : run.plan->steps.size()))
    return end_run(run, false);
  wire::AddStepRequest request;
  request.saga = to_string(run.saga);
  request.index = static_cast<std::int32_t>(run.position);
  request.step = next_step(run);
  request.wait_ms = static_cast<std::int32_t>(random_.below(1'500));
  send_request<StepReply>(
      presumed_leader(), timeouts_.request + 1'500 * millisecond,
      [this, run, request](services::NodeCoordinator& node, const std::function<void(StepReply)>& reply) {
        const auto check = [this, run, reply](const StepReply& response) {
          if (response && run.plan != nullptr)
            effects_.check_replay(*run.plan, run.saga, run.position, run.version, *response);
          reply(response);
        };
        node.sagas().add_step(request, with_context(wait_context(), check));
      },
      [this, run](const std::optional<StepReply>& response) {
        if (!response || !response->ok() || response->value().outcome != wire::StepOutcome::completed) return;
        Run next = run;
        if (run.plan != nullptr && run.plan->steps[run.position].has_value()) {
          json::add_member(next.values, plan_step_name(run.position),
                           member_text(response->value().output, "value"));
        }
        ++next.position;
        advance(next);
      });
}

void Worker::end_run(const Run& run, bool throws) {
  using EndReply = Result<wire::Empty, services::Error>;
  wire::EndSagaRequest request;
  request.saga = to_string(run.saga);
  request.steps = static_cast<std::int32_t>(run.position);
  if (throws) {
    request.__set_error("the function has thrown");
    if (run.plan != nullptr) effects_.record_exception(*run.plan, run.saga, run.position);
  } else {
    std::string result = run.values;
    json::add_member(result, "steps", std::to_string(run.position));
    request.__set_result(result);
  }
  send_request<EndReply>(
      presumed_leader(), timeouts_.request,
      [request](services::NodeCoordinator& node, const std::function<void(EndReply)>& reply) {
        (void)node.sagas().end_saga(request);
        reply(wire::Empty());
      },
      [](const std::optional<EndReply>&) {});
}

}  // namespace vow::sim::coordinator

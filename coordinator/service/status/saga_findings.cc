// Findings about the steps of sagas, and about the functions of sagas as code.
#include <map>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "common/base/units.h"
#include "coordinator/service/status/diagnostics.h"

namespace vow::services {
namespace {

enum class StepFault : std::uint8_t { failing, rejected, blocked, pending };

// The tasks with one fault that share the saga name, the step name and the phase.
struct FaultGroup {
  sagas::SagaId oldest;
  sagas::StepScheduler::Progress progress;  // of `oldest`
  std::int64_t count = 0;
};
using FaultKey = std::tuple<std::string, std::string, bool>;

bool has_fault(const sagas::StepScheduler::Progress& progress, StepFault fault, std::uint64_t now_ms) {
  if (progress.is_blocked) return fault == StepFault::blocked;
  if (progress.is_rejected) return fault == StepFault::rejected;
  if (sagas::StepScheduler::is_long_pending(progress.pending_since_ms, now_ms))
    return fault == StepFault::pending;
  return fault == StepFault::failing && progress.errors >= sagas::StepScheduler::repeated_error_threshold;
}

// Vow keeps retrying a step, so manual work could take effect in addition to an attempt.
std::string manual_step_remedy(const char* verb) {
  return fmt::format(
      "pause the saga and check that no attempt took effect. Then {} the step manually, skip it, and resume "
      "the saga.",
      verb);
}

// `is_truncated` means that `group.count` is a lower bound.
void add_step_finding(StepFault fault, const FaultKey& key, const FaultGroup& group, bool is_truncated,
                      Findings& findings) {
  const auto& [saga, step, is_compensation] = key;
  const std::string subject =
      fmt::format("{} {} of {}", is_compensation ? "Compensation of step" : "Step", step, saga);
  const char* const verb = is_compensation ? "compensate" : "execute";
  const auto others = [&](const char* state) {
    if (group.count == 1) return std::string();
    return fmt::format(", and is also {} in {}{}", state, is_truncated ? "at least " : "",
                       pluralize(group.count - 1, "other saga", "other sagas"));
  };
  const Severity severity = is_compensation ? Severity::critical : Severity::warning;

  switch (fault) {
    case StepFault::failing:
      add_finding(findings, "step_failing", severity,
                  fmt::format("{} has failed {} times in a row{}.", subject, group.progress.errors,
                              others("failing")),
                  fmt::format("Fix the service that {}s the step; Vow retries automatically. If it can never "
                              "succeed, {}",
                              verb, manual_step_remedy(verb)));
      break;
    case StepFault::rejected:
      add_finding(
          findings, "step_rejected", severity,
          fmt::format("{} is rejected after the pivot{}.", subject, others("rejected")),
          "Fix the cause. Vow retries slowly with the same idempotency key. If the service has stored the "
          "rejection for that key, first verify that no earlier attempt took effect, because a new key would "
          "repeat it. Then run `vow saga retry --new-key`. If the step can never succeed, " +
              manual_step_remedy(verb));
      break;
    case StepFault::pending:
      add_finding(
          findings, "step_pending", Severity::warning,
          fmt::format("{} has been pending for more than ten minutes{}.", subject, others("pending")),
          fmt::format("Check why the service keeps responding 202 or 425; Vow keeps asking. If 202 means "
                      "success, list it in \"accept_on\" for new sagas. If you are sure that it will never "
                      "finish, {}",
                      manual_step_remedy(verb)));
      break;
    case StepFault::blocked:
      add_finding(
          findings, "step_blocked", severity,
          fmt::format("{} is blocked by a failed reference{}.", subject, others("blocked")),
          fmt::format(
              "A retry cannot succeed, so {} the step manually and skip it. Correct the definition or the "
              "service's response for new sagas.",
              verb));
      break;
  }

  if (fault != StepFault::pending) findings.back().__set_error(group.progress.last_error);
  findings.back().__set_saga(to_string(group.oldest));
}

void diagnose_steps(const Leader& leader, StepFault fault, const std::vector<sagas::SagaId>& ids,
                    Findings& findings) {
  std::map<FaultKey, FaultGroup> groups;
  for (const sagas::SagaId& id : ids) {
    const sagas::Saga* const saga = leader.context().machine.sagas().find(id);
    if (saga == nullptr || saga->is_paused()) continue;
    for (const auto& entry : leader.sagas().scheduler().progress(id)) {
      if (!has_fault(entry, fault, leader.clock_ms())) continue;

      const FaultKey key(saga->definition().name, saga->definition().steps[entry.task.step].name,
                         entry.task.compensation);
      if (groups.size() > max_findings && !groups.contains(key)) continue;
      FaultGroup& group = groups.try_emplace(key, FaultGroup{id, entry}).first->second;
      ++group.count;
    }
  }

  const bool is_truncated = ids.size() == sagas::StepScheduler::max_listed_sagas;
  for (const auto& [key, group] : groups) add_step_finding(fault, key, group, is_truncated, findings);
}

void diagnose_unassigned(const Leader& leader, Findings& findings) {
  const std::uint64_t now_ms = leader.clock_ms();
  std::size_t added = 0;
  for (const SagaRuns::Backlog& backlog : leader.sagas().runs().backlogs()) {
    if (backlog.instances > 0 || number(now_ms) - number(backlog.since_ms) < stuck_after_ms) continue;
    if (added > max_findings) return;

    ++added;
    add_finding(findings, "saga_unassigned", Severity::warning,
                fmt::format("No process defines the saga {}: {} waited for {}{}.", backlog.name,
                            pluralize(number(backlog.sagas), "saga has", "sagas have"),
                            backlog.sagas == 1 ? "" : "up to ", humanize_duration(now_ms - backlog.since_ms)),
                "Start its service, or check the saga's name and the service's grant. The sagas then resume "
                "automatically. Their deadlines keep running.")
        .__set_saga(to_string(backlog.oldest));
  }
}

void diagnose_backlogs(const Leader& leader, Findings& findings) {
  std::size_t added = 0;
  for (const SagaRuns::Backlog& backlog : leader.sagas().runs().backlogs()) {
    if (!backlog.is_stalled) continue;
    if (added > max_findings) return;

    ++added;
    add_finding(findings, "saga_backlog", Severity::warning,
                fmt::format("The processes that define the saga {} do not keep up: {} sagas need a run.",
                            backlog.name, backlog.sagas),
                "Start more processes, raise their saga_workers, or check whether the function blocks. The "
                "deadlines of the sagas keep running.")
        .__set_saga(to_string(backlog.oldest));
  }
}

void add_function_finding(SagaRuns::Problem::Kind kind, const std::string& saga, const std::string& affected,
                          Findings& findings) {
  using Kind = SagaRuns::Problem::Kind;
  switch (kind) {
    case Kind::code_changed:
      add_finding(findings, "saga_code_changed", Severity::warning,
                  fmt::format("The function of {} differs from the recorded steps of {}.", saga, affected),
                  "The code has changed or is not deterministic. Run a process with the earlier code until "
                  "these sagas have finished, and give changed code a new saga name. Their deadlines keep "
                  "running.");
      break;
    case Kind::function_failed:
      add_finding(
          findings, "saga_function_failing", Severity::warning,
          fmt::format("The function of {} fails in {}.", saga, affected),
          "Fix the cause, or deploy a fix that keeps the recorded steps; Vow retries automatically, and the "
          "deadlines keep running. If the function can never succeed, run `vow saga abort`. After the pivot, "
          "run `vow saga force` instead, which compensates nothing. Then check which steps took effect, and "
          "complete or undo the work manually.");
      break;
    case Kind::hung:
      add_finding(findings, "saga_function_hung", Severity::warning,
                  fmt::format("The function of {} makes no progress in {}.", saga, affected),
                  "The function blocks, or all saga threads of its process are busy. Vow passes the sagas to "
                  "other processes. Restart the process, or start another one.");
      break;
    case Kind::crashing:
      add_finding(
          findings, "saga_function_crashing", Severity::warning,
          fmt::format("Processes keep failing while they run the function of {} in {}.", saga, affected),
          "The function may crash its process. Run `vow saga pause` until you have deployed a fix "
          "that keeps the recorded steps.");
      break;
    case Kind::no_memory:
      add_finding(findings, "saga_out_of_memory", Severity::warning,
                  fmt::format("The function of {} waits for memory in {}.", saga, affected),
                  "Vow retries automatically, and lets a few sagas finish at a time. Finish or abort other "
                  "sagas, or raise budget.sagas.");
      break;
  }
}

void diagnose_functions(const Leader& leader, Findings& findings) {
  using Kind = SagaRuns::Problem::Kind;
  struct Group {
    sagas::SagaId oldest;
    const std::string* error = nullptr;  // of `oldest`
    std::int64_t count = 0;
  };

  std::map<std::pair<std::string, Kind>, Group> groups;  // by saga name
  for (const auto& [id, problem] : leader.sagas().runs().problems()) {
    const sagas::Saga* const saga = leader.context().machine.sagas().find(id);
    if (saga == nullptr || saga->is_paused()) continue;

    const std::pair key(saga->definition().name, problem.kind);
    if (groups.size() > max_findings && !groups.contains(key)) continue;
    Group& group = groups.try_emplace(key, Group{id, &problem.message}).first->second;
    ++group.count;
  }

  for (const auto& [key, group] : groups) {
    add_function_finding(key.second, key.first, pluralize(group.count, "saga", "sagas"), findings);
    findings.back().__set_error(*group.error);
    findings.back().__set_saga(to_string(group.oldest));
  }
}

}  // namespace

void diagnose_sagas(const Leader& leader, Findings& findings) {
  const sagas::StepScheduler::FailureCounts failures =
      leader.sagas().scheduler().failure_counts(leader.clock_ms());
  diagnose_steps(leader, StepFault::blocked, failures.blocked, findings);
  diagnose_steps(leader, StepFault::rejected, failures.rejected, findings);
  diagnose_steps(leader, StepFault::failing, failures.repeatedly_failing, findings);
  diagnose_steps(leader, StepFault::pending, failures.long_pending, findings);

  diagnose_unassigned(leader, findings);
  diagnose_backlogs(leader, findings);
  diagnose_functions(leader, findings);
}

}  // namespace vow::services

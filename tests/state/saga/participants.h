// A model of the services that execute saga steps, which checks the effects of the steps.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "coordinator/state/saga/step_scheduler.h"
#include "tests/state/saga/steps.h"

namespace vow::sagas {

struct Violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// Models the participants' databases. One row per step ensures that only one attempt takes effect.
class Participants {
 public:
  explicit Participants(Random random) : random_(random) {}

  void begin(const SagaId& saga, const Definition& definition) { definitions_.emplace(saga, definition); }
  void set_steps(const SagaId& saga, const std::vector<Step>& steps) { definitions_.at(saga).steps = steps; }
  [[nodiscard]] const std::string& step_call(const Attempt& attempt) const {
    return definitions_.at(attempt.saga).steps[attempt.task.step].call;
  }
  // Handles the attempt that was sent as number `sequence` of all calls. The result may be lost.
  AttemptResult handle(const Attempt& attempt, std::uint64_t sequence, bool faults_stopped) {
    const Step& step = definitions_.at(attempt.saga).steps[attempt.task.step];
    if (!is_called(step)) throw Violation(step.name + " is called although it is skipped or calls nothing");
    if (attempt.task.compensation) return compensate(attempt, faults_stopped);
    return is_http_call(step.call) ? request(attempt, step, sequence, faults_stopped)
                                   : attempt_step(attempt, faults_stopped);
  }
  // Applies a transaction that all of its databases have committed.
  void commit(const TransactionalStep& decided) {
    const auto& steps = definitions_.at(decided.saga).steps;
    const std::size_t step = decided.task.step;
    if (!is_called(steps[step])) throw Violation(steps[step].name + " commits although it is skipped");
    Row& row = rows_[{decided.saga, step}];
    const Row before = decided.task.compensation ? Row::completed : Row::none;
    if (row != before)
      throw Violation(fmt::format("{} is {} twice, or too late", steps[step].name,
                                  decided.task.compensation ? "compensated" : "executed"));
    decided.task.compensation ? check_compensation(decided.saga, step) : check_execution(decided.saga, step);
    row = decided.task.compensation ? Row::compensated : Row::completed;
  }
  // Checks the effects of a finished saga.
  void check_end(const SagaId& saga, State end) const {
    const auto& steps = definitions_.at(saga).steps;
    for (std::size_t i = 0; i < steps.size(); ++i) {
      const bool is_expected = end == State::completed;
      if (has_no_effect_.contains({saga, i}) || !is_called(steps[i])) continue;
      const bool is_present = has_effect(saga, i);
      if (is_present != is_expected)
        throw Violation(fmt::format("the saga is {}, and the effect of {} is {}", name(end), steps[i].name,
                                    is_present ? "present" : "missing"));
    }
  }

 private:
  enum class Row { none, completed, refused, compensated };
  // The additional memory of an HTTP service.
  struct Requests {
    std::uint32_t key_generation = 0;  // of the request that took effect
    std::uint64_t rejected_until = 0;  // a sequence number
  };

  // The input of every saga is {"yes": true, "no": false}.
  static bool is_called(const Step& step) {
    return step.kind == StepKind::call && !(step.when && step.when->reference != "$.input.yes");
  }
  [[nodiscard]] bool has_effect(const SagaId& saga, std::size_t step) const {
    const auto it = rows_.find({saga, step});
    return it != rows_.end() && it->second == Row::completed;
  }
  AttemptResult attempt_step(const Attempt& attempt, bool faults_stopped) {
    Row& row = rows_[{attempt.saga, attempt.task.step}];
    if (row == Row::completed) return {AttemptResult::Kind::completed, "again"};
    if (row != Row::none) return {AttemptResult::Kind::refused, "already refused or compensated"};
    const std::uint64_t roll = faults_stopped ? 9 : random_.below(12);
    if (roll == 0) return {AttemptResult::Kind::pending, ""};
    if (roll <= 2) return {AttemptResult::Kind::error, "the database is down"};
    if (roll <= 4) {
      if (attempt.may_refuse) row = Row::refused;
      return {AttemptResult::Kind::refused, "sold out"};
    }
    check_execution(attempt.saga, attempt.task.step);
    row = Row::completed;
    // The step took effect, but the response may be an error.
    return roll == 5 ? AttemptResult{AttemptResult::Kind::error, "the connection was lost"}
                     : AttemptResult{AttemptResult::Kind::completed, "first"};
  }
  // An HTTP service stores no rejection. Only where Vow must trust a rejection does it cover the earlier requests.
  AttemptResult request(const Attempt& attempt, const Step& step, std::uint64_t sequence,
                        bool faults_stopped) {
    Row& row = rows_[{attempt.saga, attempt.task.step}];
    Requests& requests = requests_[{attempt.saga, attempt.task.step}];
    const bool is_trusted = !step.compensation || step.in_doubt == InDoubt::repeat;
    const std::uint64_t roll = faults_stopped ? 9 : random_.below(10);
    if (sequence < requests.rejected_until) return {AttemptResult::Kind::refused, "obsolete"};
    if (roll == 0) return {AttemptResult::Kind::error, "503"};
    if (roll <= 3 && (row == Row::none || !is_trusted)) {
      if (is_trusted) requests.rejected_until = sequence;
      return {AttemptResult::Kind::refused, "422"};
    }
    if (row == Row::none) {
      check_execution(attempt.saga, attempt.task.step);
      row = Row::completed;
      requests.key_generation = attempt.key_generation;
    }
    if (requests.key_generation != attempt.key_generation) throw Violation(step.name + " is executed twice");
    return roll == 4 || roll == 5 ? AttemptResult{AttemptResult::Kind::error, "the connection was lost"}
                                  : AttemptResult{AttemptResult::Kind::completed, "1"};
  }
  // A step without effect may run late, because nothing waits for it.
  void check_execution(const SagaId& saga, std::size_t index) {
    const auto& steps = definitions_.at(saga).steps;
    if (steps[index].compensation && steps[index].compensation->empty()) {
      has_no_effect_.insert({saga, index});
      return;
    }
    for (std::size_t before = 0; before < index; ++before) {
      if (is_called(steps[before]) && is_before(steps, before, index) && !has_effect(saga, before))
        throw Violation(fmt::format("{} is executed before {}", steps[index].name, steps[before].name));
    }
  }
  AttemptResult compensate(const Attempt& attempt, bool faults_stopped) {
    if (!faults_stopped && random_.chance(0.3)) return {AttemptResult::Kind::error, "the database is down"};
    check_compensation(attempt.saga, attempt.task.step);
    // A service that only deduplicates does not remember a compensation that overtakes its step.
    Row& row = rows_[{attempt.saga, attempt.task.step}];
    const Step& step = definitions_.at(attempt.saga).steps[attempt.task.step];
    if (step.in_doubt == InDoubt::repeat && !attempt.was_completed)
      throw Violation(step.name + " is compensated before it was repeated");
    if (row != Row::none || step.in_doubt != InDoubt::repeat) row = Row::compensated;
    return {AttemptResult::Kind::completed, ""};
  }
  void check_compensation(const SagaId& saga, std::size_t index) const {
    const auto& steps = definitions_.at(saga).steps;
    if (!steps[index].compensation)
      throw Violation(steps[index].name + " is compensated but does not precede the pivot");
    for (std::size_t i = 0; i < steps.size(); ++i) {
      if (is_before(steps, index, i) && has_effect(saga, i) && !steps[i].compensation.value_or("").empty())
        throw Violation(fmt::format("{} is compensated before {}", steps[index].name, steps[i].name));
    }
  }

  Random random_;
  std::map<SagaId, Definition> definitions_;
  std::map<std::pair<SagaId, std::size_t>, Row> rows_;
  std::map<std::pair<SagaId, std::size_t>, Requests> requests_;
  std::set<std::pair<SagaId, std::size_t>> has_no_effect_;
};

}  // namespace vow::sagas

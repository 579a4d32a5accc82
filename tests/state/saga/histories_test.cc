// Runs the saga scripts in histories/*.txt. golden.h describes the file format.
#include <sstream>
#include <string>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "coordinator/state/saga/step_scheduler.h"
#include "tests/state/saga/golden.h"
#include "tests/state/saga/steps.h"

namespace vow::sagas {
namespace {

const SagaId trip{};

class ScriptRunner {
 public:
  // Executes a script line and returns its output.
  std::string execute(const std::string& line) {
    output_.clear();
    std::istringstream words(line);
    std::string first;
    words >> first;
    std::string rest;
    std::getline(words >> std::ws, rest);
    if (first == "saga") {
      begin(rest);
    } else if (first == "time") {
      now_ms_ += std::stoull(rest);
      leader_->tick(now_ms_);
    } else if (line == "new leader") {
      in_doubt_ = std::exchange(proposed_, {});
      term_ = term_.next();
      elect_leader();
    } else if (line == "old proposals arrive") {
      proposed_ = std::exchange(in_doubt_, {});
    } else if (line == "the log stalls") {
      log_stalled_ = true;
    } else if (line == "the log resumes") {
      log_stalled_ = false;
    } else if (first == "ann") {
      run_operator(rest);
    } else if (first == "owner") {
      run_owner(rest);
    } else {
      report_result(first, rest);
    }
    settle();
    return output_;
  }

 private:
  // A nonzero `owner` starts a dynamic saga.
  void begin(const std::string& steps, std::uint64_t owner = 0) {
    sagas_ = {};
    now_ms_ = 0;
    Definition definition{
        .name = "trip", .input = {}, .steps = parse_steps(steps), .timeout_ms = 60'000, .owner = owner};
    for (Step& step : definition.steps) step.retry_policy.max_attempts = 3;
    for (const std::string& error : validate(definition)) print(error);
    (void)sagas_.apply(StartSaga{trip, std::move(definition), 0}, term_);
    in_doubt_.clear();
    elect_leader();
  }
  void elect_leader() {
    leader_.emplace(sagas_, term_, Random(1));
    leader_->schedule(trip, now_ms_);
  }
  // Executes an action of a dynamic saga's owner: "begins", "adds hotel", "adds hotel again", "returns",
  // "throws".
  void run_owner(const std::string& text_line) {
    std::istringstream words(text_line);
    std::string verb;
    std::string name;
    words >> verb >> name;
    if (verb == "begins") begin("", 1);
    if (verb == "returns") proposed_.emplace_back(CloseSaga{trip});
    if (verb == "throws") leader_->request_abort(trip, "no money");
    if (verb != "adds") return;
    Definition single{.name = "trip", .input = {}, .steps = parse_steps(name), .timeout_ms = 1, .owner = 0};
    for (const std::string& error : validate(single)) print(error);
    const std::size_t index = words >> verb ? step_index(steps(), name) : steps().size();
    single.steps[0].retry_policy.max_attempts = 3;
    proposed_.emplace_back(AddStep{trip, index, single.steps[0]});
  }
  // Executes an action of the operator Ann, such as "pauses it" or "skips flight 7".
  void run_operator(const std::string& text_line) {
    using Kind = AdminAction::Kind;
    std::istringstream words(text_line);
    std::string verb;
    std::string step_name;
    AdminAction action{.kind = Kind::skip, .output = {}, .operator_name = "ann", .reason = "a strike"};
    words >> verb >> step_name >> action.output;
    if (verb == "skips") action.step = step_index(steps(), step_name);
    if (verb == "pauses") action.kind = Kind::pause;
    if (verb == "resumes") action.kind = Kind::resume;
    if (verb == "aborts") action.kind = Kind::abort;
    if (verb == "forces") action.kind = Kind::force;
    action.output = action.kind == Kind::skip ? action.output : "";
    const Saga* const seen = sagas_.find(trip);
    action.compensation = seen != nullptr && seen->state() == State::compensating;
    proposed_.emplace_back(AdministerSaga{trip, std::move(action)});
  }
  // Reports a result, such as "hotel completes 7" or "compensate hotel fails down".
  void report_result(std::string name, std::string rest) {
    Attempt attempt{.saga = trip, .task = {}};
    if (name == "compensate") {
      attempt.task.compensation = true;
      std::istringstream words(rest);
      words >> name;
      std::getline(words >> std::ws, rest);
    }
    attempt.task.step = step_index(steps(), name);
    if (const auto sent = attempts_.find(attempt.task); sent != attempts_.end()) attempt = sent->second;
    const auto space = rest.find(' ');
    const std::string verb = rest.substr(0, space);
    const std::string text = space == std::string::npos ? "" : rest.substr(space + 1);
    const auto kind = verb == "completes" ? AttemptResult::Kind::completed
                      : verb == "refuses" ? AttemptResult::Kind::refused
                      : verb == "pending" ? AttemptResult::Kind::pending
                                          : AttemptResult::Kind::error;
    leader_->on_result(attempt, {kind, text}, now_ms_);
    const bool will_retry = kind == AttemptResult::Kind::pending || kind == AttemptResult::Kind::error;
    if (const auto next = leader_->next_ms(); will_retry && next)
      print(fmt::format("next timer in {} ms", *next - now_ms_));
  }

  // Applies commands until the scheduler has no more output.
  void settle() {
    for (;;) {
      auto [attempts, records] = leader_->take_output();
      for (const Attempt& entry : attempts) {
        attempts_.insert_or_assign(entry.task, entry);
        print(fmt::format("{} {}, attempt {}", entry.task.compensation ? "compensate" : "execute",
                          steps()[entry.task.step].name, entry.number));
      }
      proposed_.insert(proposed_.end(), records.begin(), records.end());
      if (proposed_.empty() || log_stalled_) break;
      for (const Record& entry : std::exchange(proposed_, {})) apply(entry);
    }
  }
  void apply(const Record& record) {
    print("record: " + describe(record));
    const Saga* const before = sagas_.find(trip);
    const State old_state = before == nullptr ? State::completed : before->state();
    const SagaTable::Effect effect = sagas_.apply(record, term_);
    if (!effect.changed) print("ignored");
    const State new_state = effect.finished                ? effect.finished->state()
                            : sagas_.find(trip) == nullptr ? old_state
                                                           : sagas_.find(trip)->state();
    if (new_state != old_state) print(fmt::format("the saga is {}", name(new_state)));
    leader_->applied(record, now_ms_);
  }
  [[nodiscard]] std::string describe(const Record& record) const {
    if (const auto* completed = std::get_if<CompleteStep>(&record))
      return fmt::format("{} completed{}{}", steps()[completed->step].name,
                         completed->output.empty() ? "" : ": ", completed->output);
    if (const auto* compensated = std::get_if<CompensateStep>(&record))
      return fmt::format("{} compensated", steps()[compensated->step].name);
    if (const auto* admin = std::get_if<AdministerSaga>(&record))
      return fmt::format("{} by {}: {}", name(admin->action.kind), admin->action.operator_name,
                         admin->action.reason);
    if (const auto* added = std::get_if<AddStep>(&record)) return added->step.name + " added";
    if (std::holds_alternative<CloseSaga>(record)) return "close";
    const auto& reason = std::get<AbortSaga>(record).reason;
    return "abort: " + (reason.refused_step ? steps()[*reason.refused_step].name + " refused: " : "") +
           reason.message;
  }
  [[nodiscard]] const std::vector<Step>& steps() const {
    if (const Saga* const saga = sagas_.find(trip)) last_steps_ = saga->definition().steps;
    return last_steps_;
  }
  void print(const std::string& text_line) { output_ += "  " + text_line + "\n"; }

  SagaTable sagas_;
  std::optional<StepScheduler> leader_;
  std::uint64_t now_ms_ = 0;
  std::map<Task, Attempt> attempts_;  // the latest for each task
  Term term_{1};
  std::vector<Record> proposed_;
  std::vector<Record> in_doubt_;  // proposed by an earlier leader
  bool log_stalled_ = false;
  mutable std::vector<Step> last_steps_;
  std::string output_;
};

TEST(Histories, MatchGoldenFiles) {
  const std::filesystem::path directory = "tests/state/saga/histories";
  int seen = 0;
  for (const auto& file : std::filesystem::directory_iterator(directory)) {
    ScriptRunner runner;
    expect_golden(file.path(), [&](const std::string& line) { return runner.execute(line); });
    ++seen;
  }
  EXPECT_GT(seen, 0);
}

}  // namespace
}  // namespace vow::sagas

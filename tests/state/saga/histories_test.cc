// Runs the saga scripts in histories/*.txt. golden.h describes the file format.
#include <array>
#include <map>
#include <stdexcept>
#include <string>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "common/base/bug_injection.h"
#include "coordinator/state/saga/parser/definition_parser.h"
#include "coordinator/state/saga/step_scheduler.h"
#include "tests/state/saga/golden.h"
#include "tests/state/saga/steps.h"

namespace vow::sagas {
namespace {

const SagaId trip{};

// Splits a line into its first word and the rest.
std::pair<std::string, std::string> split_first_word(const std::string& line) {
  const std::size_t space = line.find(' ');
  return {line.substr(0, space), space == std::string::npos ? "" : line.substr(space + 1)};
}

class ScriptRunner {
 public:
  // Executes a script line and returns its output.
  std::string execute(const std::string& line) {
    output_.clear();
    const auto [first, rest] = split_first_word(line);
    if (first == "saga") {
      begin_listed(rest);
    } else if (first == "time") {
      now_ms_ += std::stoull(rest);
      leader_->tick(now_ms_);
    } else if (line == "new leader" || line == "restore a backup" || line == "reset the time to 0") {
      if (first == "restore") sagas_.suspend_all();
      if (first == "reset") sagas_.reset_time(now_ms_ = 0);
      in_doubt_ = std::exchange(proposed_, {});
      term_ = term_.next();
      elect_leader();
    } else if (line == "old proposals arrive") {
      proposed_ = std::exchange(in_doubt_, {});
    } else if (line == "the log stalls" || line == "the log resumes") {
      log_stalled_ = line.ends_with("stalls");
    } else if (first == "signal") {
      const auto [signal_name, body] = split_first_word(rest);
      proposed_.emplace_back(SignalSaga{trip, signal_name, body, now_ms_});
    } else if (line == "show") {
      show();
    } else if (first == "ann") {
      run_operator(rest);
    } else if (first == "code") {
      run_code(rest);
    } else {
      report_result(line);
    }
    settle();
    return output_;
  }

 private:
  // Starts a saga from JSON, or from the notation of steps.h.
  void begin_listed(const std::string& text) {
    if (text.starts_with('{')) {
      auto parsed = parse_definition(text);
      if (!parsed) throw std::invalid_argument(parsed.error().front());
      return begin(*std::move(parsed));
    }
    Definition definition{.name = "trip", .steps = parse_steps(text)};
    for (Step& step : definition.steps) step.retry_policy.max_attempts = 3;
    for (const std::string& error : validate(definition)) print(error);
    begin(std::move(definition));
  }
  void begin(Definition definition) {
    definition.timeout_ms = 60'000;
    sagas_ = {};
    now_ms_ = 0;
    (void)sagas_.apply(StartSaga{trip, std::move(definition), 0}, term_);
    last_ = *sagas_.find(trip);
    in_doubt_.clear();
    elect_leader();
  }
  void elect_leader() {
    leader_.emplace(sagas_, term_, Random(1));
    leader_->schedule(trip, now_ms_);
  }
  // Executes an action of a saga as code: "begins", "adds hotel", "adds hotel again", "adds {JSON}", "returns", "throws".
  // A number after the last two replaces the number of outputs that the function has seen.
  void run_code(const std::string& line) {
    const auto [verb, rest] = split_first_word(line);
    if (verb == "begins") return begin({.name = "trip", .is_code = true});
    if (verb == "adds") return add_step(rest);
    const std::size_t seen = rest.empty() ? steps().size() : std::stoul(rest);
    if (verb == "returns") proposed_.emplace_back(CloseSaga{trip, seen, "7", now_ms_});
    if (verb == "throws") proposed_.emplace_back(AbortSaga{trip, {{}, "no money"}, term_, seen, now_ms_});
  }
  void add_step(const std::string& text) {
    const Definition& definition = last_->definition();
    if (text.starts_with('{')) {
      const auto parsed = parse_step(text, definition, steps().size());
      if (!parsed) throw std::invalid_argument(parsed.error().front());
      proposed_.emplace_back(AddStep{trip, steps().size(), *parsed, now_ms_});
      return;
    }
    const auto [step_name, again] = split_first_word(text);
    const std::size_t index = again.empty() ? steps().size() : step_index(steps(), step_name);
    Step step = parse_steps(step_name).front();
    step.retry_policy.max_attempts = 3;
    for (const std::string& error : validate_step(step, definition, index)) print(error);
    proposed_.emplace_back(AddStep{trip, index, step, now_ms_});
  }
  // Executes an action of the operator Ann, such as "pauses it" or "skips flight 7".
  void run_operator(const std::string& line) {
    using Kind = AdminAction::Kind;
    static const std::map<std::string, Kind> kinds{{"skips", Kind::skip},     {"pauses", Kind::pause},
                                                   {"resumes", Kind::resume}, {"aborts", Kind::abort},
                                                   {"forces", Kind::force},   {"rekeys", Kind::new_key}};
    const auto [verb, rest] = split_first_word(line);
    const auto [step_name, step_output] = split_first_word(rest);
    if (verb == "retries") return print(leader_->retry(current(), now_ms_) ? "retried" : "nothing to retry");
    const AdminAction action{.kind = kinds.at(verb),
                             .step = step_name == "it" ? 0 : step_index(steps(), step_name),
                             .output = step_output,
                             .compensation = last_->state() == State::compensating,
                             .operator_name = "ann",
                             .reason = "a strike",
                             .timestamp_ms = now_ms_};
    const auto record = action.kind == Kind::new_key ? leader_->hold_for_new_key(current(), action)
                                                     : std::optional(AdministerSaga{current(), action});
    if (!record) return print("not allowed");
    proposed_.emplace_back(*record);
  }
  // Reports a result, such as "hotel completes 7", "hotel throttles 5000" or "compensate hotel fails down".
  void report_result(const std::string& line) {
    using Kind = AttemptResult::Kind;
    static const std::map<std::string, Kind> kinds{
        {"completes", Kind::completed}, {"refuses", Kind::refused}, {"pending", Kind::pending},
        {"fails", Kind::error},         {"throttles", Kind::error}, {"unresolved", Kind::unresolved}};
    const bool is_compensation = line.starts_with("compensate ");
    const auto [step_name, rest] = split_first_word(is_compensation ? split_first_word(line).second : line);
    const auto [verb, text] = split_first_word(rest);
    Attempt attempt{.saga = current(), .task = {step_index(steps(), step_name), is_compensation}};
    if (const auto sent = attempts_.find(attempt.task); sent != attempts_.end()) attempt = sent->second;
    const Kind kind = kinds.at(verb);
    leader_->on_result(attempt, {kind, text, verb == "throttles" ? std::stoull(text) : 0}, now_ms_);
    if (const auto next = leader_->next_ms(); next && (kind == Kind::pending || kind == Kind::error))
      print(fmt::format("next timer in {} ms", *next - now_ms_));
  }
  // Prints the states and outputs of the steps, and the leader's findings.
  void show() {
    constexpr std::array state_names{"waiting", "completed", "in_doubt", "compensated", "skipped", "blocked"};
    for (std::size_t i = 0; i < steps().size(); ++i) {
      const Saga::StepStatus& status = last_->steps()[i];
      const bool has_output = !status.output.text.empty() && status.state != StepState::blocked;
      print(fmt::format("{}: {}{}{}", steps()[i].name, state_names.at(static_cast<std::size_t>(status.state)),
                        has_output ? " " : "", has_output ? status.output.text : ""));
    }
    if (!last_->result().text.empty()) print("result: " + last_->result().text);
    const StepScheduler::FailureCounts counts = leader_->failure_counts(now_ms_);
    if (!counts.rejected.empty()) print("finding: rejected");
    if (!counts.blocked.empty()) print("finding: blocked");
    if (!leader_->next_ms()) print("no timer");
  }

  // Applies commands until the scheduler has no more output.
  void settle() {
    for (;;) {
      auto [attempts, records] = leader_->take_output();
      for (const Attempt& entry : attempts) {
        attempts_.insert_or_assign(entry.task, entry);
        const Step& step = steps()[entry.task.step];
        const std::string key = idempotency_key(entry, step, entry.task.compensation);
        const bool is_http = is_http_call(step.call_of(entry.task.compensation));
        print(fmt::format("{} {}, attempt {}{}", entry.task.compensation ? "compensate" : "execute",
                          step.name, entry.number,
                          is_http ? ", key ID" + key.substr(to_string(trip).size()) : ""));
      }
      proposed_.insert(proposed_.end(), records.begin(), records.end());
      if (proposed_.empty() || log_stalled_) break;
      for (const Record& entry : std::exchange(proposed_, {})) apply(entry);
    }
  }
  void apply(const Record& record) {
    print("record: " + describe(record));
    const State old_state = last_->state();
    const SagaTable::Effect effect = sagas_.apply(record, term_);
    if (std::holds_alternative<SignalSaga>(record)) {
      print(std::string(name(effect.signal)));
    } else if (!effect.changed) {
      print("ignored");
    }
    if (const Saga* const saga = effect.finished ? &*effect.finished : sagas_.find(effect.saga))
      last_ = *saga;
    if (last_->state() != old_state)
      print(fmt::format("the {} is {}", effect.saga.is_follow_up() ? "follow-up" : "saga",
                        name(last_->state())));
    if (const Saga* const follow_up = sagas_.find(trip.follow_up())) last_ = *follow_up;
    leader_->applied(record, now_ms_);
  }
  [[nodiscard]] std::string describe(const Record& record) const {
    if (const auto* completed = std::get_if<CompleteStep>(&record))
      return fmt::format("{} completed{}{}", steps()[completed->step].name,
                         completed->output.text.empty() ? "" : ": ", completed->output.text);
    if (const auto* compensated = std::get_if<CompensateStep>(&record))
      return fmt::format("{} compensated", steps()[compensated->step].name);
    if (const auto* admin = std::get_if<AdministerSaga>(&record))
      return fmt::format("{} by {}: {}", name(admin->action.kind), admin->action.operator_name,
                         admin->action.reason);
    if (const auto* added = std::get_if<AddStep>(&record)) return added->step.name + " added";
    if (const auto* fired = std::get_if<FireTimer>(&record)) return "timer of " + steps()[fired->step].name;
    if (const auto* sent = std::get_if<SignalSaga>(&record)) return "signal " + sent->name;
    if (std::holds_alternative<CloseSaga>(record)) return "close";
    const auto& reason = std::get<AbortSaga>(record).reason;
    return "abort: " + (reason.refused_step ? steps()[*reason.refused_step].name + " refused: " : "") +
           reason.message;
  }
  [[nodiscard]] SagaId current() const { return sagas_.find(trip.follow_up()) ? trip.follow_up() : trip; }
  [[nodiscard]] const std::vector<Step>& steps() const { return last_->definition().steps; }
  void print(const std::string& text_line) { output_ += "  " + text_line + "\n"; }

  SagaTable sagas_;
  std::optional<Saga> last_;  // a copy of the saga, or of its follow-up, that remains when it finishes
  std::optional<StepScheduler> leader_;
  std::uint64_t now_ms_ = 0;
  std::map<Task, Attempt> attempts_;  // the latest for each task
  Term term_{1};
  std::vector<Record> proposed_;
  std::vector<Record> in_doubt_;  // proposed by an earlier leader
  bool log_stalled_ = false;
  std::string output_;
};

constexpr const char* script_directory = "tests/state/saga/histories";

TEST(Histories, MatchGoldenFiles) {
  int seen = 0;
  for (const auto& file : std::filesystem::directory_iterator(script_directory)) {
    ScriptRunner runner;
    expect_golden(file.path(), [&](const std::string& line) { return runner.execute(line); });
    ++seen;
  }
  EXPECT_GT(seen, 0);
}

// Returns whether the injected bug changes the output of the script.
bool changes_script(const char* bug, const std::string& script) {
  std::ifstream file(fmt::format("{}/{}.txt", script_directory, script));
  ScriptRunner correct;
  ScriptRunner faulty;
  for (std::string line; std::getline(file, line);) {
    if (line.empty() || line.starts_with("  ") || line.starts_with('#')) continue;
    const std::string expected = correct.execute(line);
    bugs::active = bug;
    const std::string actual = faulty.execute(line);
    bugs::active = nullptr;
    if (actual != expected) return true;
  }
  return false;
}

TEST(Histories, DetectInjectedBugs) {
  const std::pair<const char*, const char*> cases[] = {
      {"saga_trusts_late_rejection", "http_rejection"},
      {"saga_trusts_inherited_rejection", "http_rejection"},
      {"saga_ignores_retry_after", "http_rejection"},
      {"saga_in_doubt_not_repeated", "http_repeat"},
      {"saga_key_changes_on_rejection", "http_keys"},
      {"saga_new_key_without_rejection", "http_keys"},
      {"saga_old_key_not_held", "http_keys"},
      {"saga_unresolved_compensation_succeeds", "failed_references"},
      {"saga_when_ignored", "when"},
      {"saga_skipped_step_compensated", "when"},
      {"saga_result_dropped", "when"},
      {"saga_sleep_ends_early", "sleep"},
      {"saga_reset_keeps_timers", "sleep"},
      {"saga_timeout_overrides_signal", "signals"},
      {"saga_last_signal_wins", "signals"},
      {"saga_drops_early_signal", "signals"},
      {"saga_on_end_dropped", "on_end"},
      {"saga_on_end_refusable", "on_end"},
      {"saga_closes_unseen_steps", "code_ends_only_after_all_outputs"},
      {"saga_aborts_unseen_steps", "code_ends_only_after_all_outputs"},
      {"saga_pivot_closes", "code_continues_after_pivot"}};
  for (const auto& [bug, script] : cases) EXPECT_TRUE(changes_script(bug, script)) << bug;
}

}  // namespace
}  // namespace vow::sagas

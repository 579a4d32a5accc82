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

class Story {
 public:
  // Executes a script line and returns its output.
  std::string tell(const std::string& line) {
    told_.clear();
    std::istringstream words(line);
    std::string first;
    words >> first;
    std::string rest;
    std::getline(words >> std::ws, rest);
    if (first == "saga") {
      begin(rest);
    } else if (first == "time") {
      now_ms_ += std::stoull(rest);
      leader_->pass(now_ms_);
    } else if (line == "new leader") {
      in_doubt_ = std::exchange(waiting_, {});
      term_ = term_.next();
      take_over();
    } else if (line == "old proposals arrive") {
      waiting_ = std::exchange(in_doubt_, {});
    } else if (line == "the log stalls") {
      log_stands_still_ = true;
    } else if (line == "the log resumes") {
      log_stands_still_ = false;
    } else if (first == "ann") {
      act(rest);
    } else if (first == "owner") {
      run(rest);
    } else {
      answer(first, rest);
    }
    settle();
    return told_;
  }

 private:
  // A nonzero `owner` starts a dynamic saga.
  void begin(const std::string& steps, std::uint64_t owner = 0) {
    sagas_ = {};
    now_ms_ = 0;
    Definition definition{
        .name = "trip", .input = {}, .steps = steps_of(steps), .timeout_ms = 60'000, .owner = owner};
    for (Step& step : definition.steps) step.retry.attempts = 3;
    for (const std::string& mistake : check(definition)) say(mistake);
    (void)sagas_.apply(Begin{trip, std::move(definition), 0}, term_);
    in_doubt_.clear();
    take_over();
  }
  void take_over() {
    leader_.emplace(sagas_, term_, Random(1));
    leader_->take_up(trip, now_ms_);
  }
  // Executes an action of a dynamic saga's owner: "begins", "adds hotel", "adds hotel again", "returns",
  // "throws".
  void run(const std::string& what) {
    std::istringstream words(what);
    std::string verb;
    std::string name;
    words >> verb >> name;
    if (verb == "begins") begin("", 1);
    if (verb == "returns") waiting_.push_back(Complete{trip});
    if (verb == "throws") leader_->give_up(trip, "no money");
    if (verb != "adds") return;
    Definition alone{.name = "trip", .input = {}, .steps = steps_of(name), .timeout_ms = 1, .owner = 0};
    for (const std::string& mistake : check(alone)) say(mistake);
    const std::size_t place = words >> verb ? place_of(steps(), name) : steps().size();
    alone.steps[0].retry.attempts = 3;
    waiting_.push_back(AddStep{trip, place, alone.steps[0]});
  }
  // Executes an action of the operator Ann, such as "pauses it" or "skips flight 7".
  void act(const std::string& what) {
    using Kind = Act::Kind;
    std::istringstream words(what);
    std::string verb;
    std::string of;
    Act act{.kind = Kind::skip, .output = {}, .who = "ann", .why = "a strike"};
    words >> verb >> of >> act.output;
    if (verb == "skips") act.step = place_of(steps(), of);
    if (verb == "pauses") act.kind = Kind::pause;
    if (verb == "resumes") act.kind = Kind::resume;
    if (verb == "aborts") act.kind = Kind::turn_back;
    if (verb == "forces") act.kind = Kind::force;
    act.output = act.kind == Kind::skip ? act.output : "";
    const Saga* const seen = sagas_.find(trip);
    act.undoes = seen != nullptr && seen->state() == State::compensating;
    waiting_.push_back(Acted{trip, std::move(act)});
  }
  // Reports a result, such as "hotel completes 7" or "compensate hotel fails down".
  void answer(std::string name, std::string rest) {
    Attempt attempt{.saga = trip, .task = {}};
    if (name == "compensate") {
      attempt.task.compensates = true;
      std::istringstream words(rest);
      words >> name;
      std::getline(words >> std::ws, rest);
    }
    attempt.task.step = place_of(steps(), name);
    if (const auto sent = attempts_.find(attempt.task); sent != attempts_.end()) attempt = sent->second;
    const auto space = rest.find(' ');
    const std::string what = rest.substr(0, space);
    const std::string text = space == std::string::npos ? "" : rest.substr(space + 1);
    const auto kind = what == "completes" ? Answer::Kind::done
                      : what == "refuses" ? Answer::Kind::refused
                      : what == "pending" ? Answer::Kind::not_yet
                                          : Answer::Kind::error;
    leader_->answered(attempt, {kind, text}, now_ms_);
    const bool goes_on = kind == Answer::Kind::not_yet || kind == Answer::Kind::error;
    if (const auto next = leader_->next_ms(); goes_on && next)
      say(fmt::format("next timer in {} ms", *next - now_ms_));
  }

  // Applies commands until the scheduler has no more output.
  void settle() {
    for (;;) {
      auto [attempts, records] = leader_->take_output();
      for (const Attempt& each : attempts) {
        attempts_.insert_or_assign(each.task, each);
        say(fmt::format("{} {}, attempt {}", each.task.compensates ? "compensate" : "execute",
                        steps()[each.task.step].name, each.nth));
      }
      waiting_.insert(waiting_.end(), records.begin(), records.end());
      if (waiting_.empty() || log_stands_still_) break;
      for (const Record& each : std::exchange(waiting_, {})) apply(each);
    }
  }
  void apply(const Record& record) {
    say("record: " + text_of(record));
    const Saga* const before = sagas_.find(trip);
    const State was = before == nullptr ? State::done : before->state();
    const Sagas::Effect effect = sagas_.apply(record, term_);
    if (!effect.changed) say("ignored");
    const State is = effect.ended                   ? effect.ended->state()
                     : sagas_.find(trip) == nullptr ? was
                                                    : sagas_.find(trip)->state();
    if (is != was) say(fmt::format("the saga is {}", name(is)));
    leader_->applied(record, now_ms_);
  }
  [[nodiscard]] std::string text_of(const Record& record) const {
    if (const auto* done = std::get_if<StepDone>(&record))
      return fmt::format("{} completed{}{}", steps()[done->step].name, done->output.empty() ? "" : ": ",
                         done->output);
    if (const auto* undone = std::get_if<StepUndone>(&record))
      return fmt::format("{} compensated", steps()[undone->step].name);
    if (const auto* acted = std::get_if<Acted>(&record))
      return fmt::format("{} by {}: {}", name(acted->act.kind), acted->act.who, acted->act.why);
    if (const auto* added = std::get_if<AddStep>(&record)) return added->step.name + " added";
    if (std::holds_alternative<Complete>(record)) return "close";
    const auto& why = std::get<TurnBack>(record).why;
    return "abort: " + (why.refused ? steps()[*why.refused].name + " refused: " : "") + why.text;
  }
  [[nodiscard]] const std::vector<Step>& steps() const {
    if (const Saga* const saga = sagas_.find(trip)) last_ = saga->definition().steps;
    return last_;
  }
  void say(const std::string& what) { told_ += "  " + what + "\n"; }

  Sagas sagas_;
  std::optional<Attempts> leader_;
  std::uint64_t now_ms_ = 0;
  std::map<Task, Attempt> attempts_;  // the latest for each task
  Term term_{1};
  std::vector<Record> waiting_;
  std::vector<Record> in_doubt_;  // proposed by an earlier leader
  bool log_stands_still_ = false;
  mutable std::vector<Step> last_;
  std::string told_;
};

TEST(Histories, MatchGoldenFiles) {
  const std::filesystem::path folder = "tests/state/saga/histories";
  int seen = 0;
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    Story story;
    expect_as_written(file.path(), [&](const std::string& line) { return story.tell(line); });
    ++seen;
  }
  EXPECT_GT(seen, 0);
}

}  // namespace
}  // namespace vow::sagas

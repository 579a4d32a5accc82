// Randomized test of the saga guarantees. Participants lose results, refuse steps and receive duplicates, and
// leaders fail between a step's result and its replication. Each injected bug must violate a guarantee.
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/state/saga/step_scheduler.h"
#include "tests/state/saga/steps.h"

namespace vow::sagas {
namespace {

struct Violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// Models the participants' databases. One row per step ensures that only one attempt takes effect.
class Participants {
 public:
  explicit Participants(Random random) : random_(random) {}

  void begin(const SagaId& saga, const Definition& definition) { definitions_.emplace(saga, definition); }
  void begin_anew(const SagaId& saga, const std::vector<Step>& steps) { definitions_.at(saga).steps = steps; }
  [[nodiscard]] const std::string& calls(const Attempt& attempt) const {
    return definitions_.at(attempt.saga).steps[attempt.task.step].call;
  }
  // Handles an attempt. The result may be lost.
  Answer act(const Attempt& attempt, bool is_calm) {
    return attempt.task.compensates ? undo(attempt, is_calm) : attempt_step(attempt, is_calm);
  }
  // Applies a transaction that all of its databases have committed.
  void carry_out(const StepDecided& decided) {
    const auto& steps = definitions_.at(decided.saga).steps;
    const std::size_t step = decided.task.step;
    Row& row = rows_[{decided.saga, step}];
    const Row before = decided.task.compensates ? Row::done : Row::none;
    if (row != before)
      throw Violation(fmt::format("{} is {} twice, or too late", steps[step].name,
                                  decided.task.compensates ? "compensated" : "executed"));
    decided.task.compensates ? check_undoing(decided.saga, step) : check_doing(decided.saga, step);
    row = decided.task.compensates ? Row::undone : Row::done;
  }
  // Checks the effects of a finished saga.
  void check_end(const SagaId& saga, State end) const {
    const auto& steps = definitions_.at(saga).steps;
    for (std::size_t i = 0; i < steps.size(); ++i) {
      const bool is_wanted = end == State::done;
      if (has_no_effect_.contains({saga, i})) continue;
      const bool is_there = has_effect(saga, i);
      if (is_there != is_wanted)
        throw Violation(fmt::format("the saga is {}, and the effect of {} is {}", name(end), steps[i].name,
                                    is_there ? "present" : "missing"));
    }
  }

 private:
  enum class Row { none, done, refused, undone };

  [[nodiscard]] bool has_effect(const SagaId& saga, std::size_t step) const {
    const auto at = rows_.find({saga, step});
    return at != rows_.end() && at->second == Row::done;
  }
  Answer attempt_step(const Attempt& attempt, bool is_calm) {
    Row& row = rows_[{attempt.saga, attempt.task.step}];
    if (row == Row::done) return {Answer::Kind::done, "again"};
    if (row != Row::none) return {Answer::Kind::refused, "already refused or compensated"};
    const std::uint64_t what = is_calm ? 9 : random_.below(12);
    if (what == 0) return {Answer::Kind::not_yet, ""};
    if (what <= 2) return {Answer::Kind::error, "the database is down"};
    if (what <= 4) {
      if (attempt.may_refuse) row = Row::refused;
      return {Answer::Kind::refused, "sold out"};
    }
    check_doing(attempt.saga, attempt.task.step);
    row = Row::done;
    // The step took effect, but the response may be an error.
    return what == 5 ? Answer{Answer::Kind::error, "the connection was lost"}
                     : Answer{Answer::Kind::done, "first"};
  }
  // A step without effect may run late, because nothing waits for it.
  void check_doing(const SagaId& saga, std::size_t nth) {
    const auto& steps = definitions_.at(saga).steps;
    if (steps[nth].compensate && steps[nth].compensate->empty()) {
      has_no_effect_.insert({saga, nth});
      return;
    }
    for (const std::size_t before : steps[nth].after) {
      if (!has_effect(saga, before))
        throw Violation(fmt::format("{} is executed before {}", steps[nth].name, steps[before].name));
    }
  }
  Answer undo(const Attempt& attempt, bool is_calm) {
    if (!is_calm && random_.chance(0.3)) return {Answer::Kind::error, "the database is down"};
    check_undoing(attempt.saga, attempt.task.step);
    rows_[{attempt.saga, attempt.task.step}] = Row::undone;
    return {Answer::Kind::done, ""};
  }
  void check_undoing(const SagaId& saga, std::size_t nth) const {
    const auto& steps = definitions_.at(saga).steps;
    if (!steps[nth].compensate)
      throw Violation(steps[nth].name + " is compensated but does not precede the pivot");
    for (std::size_t i = 0; i < steps.size(); ++i) {
      if (is_before(steps, nth, i) && has_effect(saga, i) && !steps[i].compensate.value_or("").empty())
        throw Violation(fmt::format("{} is compensated before {}", steps[nth].name, steps[i].name));
    }
  }

  Random random_;
  std::map<SagaId, Definition> definitions_;
  std::map<std::pair<SagaId, std::size_t>, Row> rows_;
  std::set<std::pair<SagaId, std::size_t>> has_no_effect_;
};

class World {
  struct Call {
    Attempt attempt;
    Term term;  // of the leader
    bool is_transaction = false;
  };

 public:
  explicit World(std::uint64_t seed) : random_(seed), participants_(random_.fork()) {
    for (std::uint32_t i = 0; i < 3; ++i) begin({.xid = {}, .nth = i});
    take_over();
  }
  void run() {
    for (std::uint64_t left = random_.below(300); left > 0 && sagas_.size() > 0; --left) step();
    // Every saga must finish once the faults stop.
    is_calm_ = true;
    for (int i = 0; i < 3'000 && sagas_.size() > 0; ++i) step();
    if (sagas_.size() > 0) throw Violation("a saga did not finish");
    // Late calls must have no effect.
    for (const Call& each : calls_) {
      if (!is_transaction(each.attempt)) (void)participants_.act(each.attempt, true);
    }
    while (!committed_.empty()) confirm(committed_.begin()->first);
    for (const auto& [saga, state] : ends_) participants_.check_end(saga, state);
  }

 private:
  static constexpr const char* transaction = "any/transaction";
  [[nodiscard]] bool is_transaction(const Attempt& attempt) const {
    return participants_.calls(attempt) == transaction;
  }
  void begin(const SagaId& id) {
    Definition definition{.name = "random", .input = {}, .steps = {}};
    const std::size_t count = random_.between(1, 5);
    const std::size_t pivot = random_.below(count + 2);  // there may be none
    for (std::size_t i = 0; i < count; ++i) {
      Step step;
      step.name = fmt::format("s{}", i);
      step.call = random_.chance(0.3) ? transaction : "any/step";
      step.is_pivot = i == pivot;
      if (i < pivot || pivot >= count) step.compensate = random_.chance(0.1) ? "" : step.call;
      step.retry = {.attempts = 3, .first_pause_ms = 10, .longest_pause_ms = 100};
      if (i == pivot) {
        for (std::size_t k = 0; k < i; ++k) step.after.push_back(k);
      } else {
        const std::size_t first = pivot < i ? pivot : 0;
        for (std::size_t k = first; k < i; ++k) {
          if (random_.chance(0.5) || (k == pivot && pivot < i)) step.after.push_back(k);
        }
      }
      definition.steps.push_back(std::move(step));
    }
    const auto mistakes = check(definition);
    if (!mistakes.empty()) throw std::logic_error(mistakes[0]);
    participants_.begin(id, definition);
    definition.timeout_ms = random_.between(50, 2'000);
    // A dynamic saga, whose owner adds the steps sequentially.
    if (random_.chance(0.3)) {
      definition.owner = 1;
      std::vector<Step>& steps = programs_[id] = std::exchange(definition.steps, {});
      const auto last =
          std::find_if(steps.begin(), steps.end(), [](const Step& each) { return each.is_pivot; });
      if (last != steps.end()) steps.erase(last + 1, steps.end());
      for (std::size_t i = 0; i < steps.size(); ++i)
        steps[i].after = i == 0 ? std::vector<std::size_t>() : std::vector<std::size_t>{i - 1};
      participants_.begin_anew(id, steps);
    }
    (void)sagas_.apply(Begin{id, std::move(definition), 0}, term_);
  }
  void take_over() {
    term_ = term_.next();
    leader_.emplace(sagas_, term_, random_.fork());
    for (std::size_t slot = 0; slot < sagas_.slots(); ++slot) {
      if (const auto* const running = sagas_.at(slot)) leader_->take_up(running->id, now_ms_);
    }
  }

  void step() {
    auto [attempts, records] = leader_->take_output();
    for (const Attempt& each : attempts) calls_.push_back({each, term_, is_transaction(each)});
    log_.insert(log_.end(), records.begin(), records.end());
    go_on_with_program();
    switch (random_.below(is_calm_ ? 6 : 8)) {
      case 0:
      case 1:
        return deliver_call();
      case 2:
      case 3:
        return deliver_answer();
      case 4:
        return apply_next();
      case 5:
        now_ms_ += random_.below(100);
        return leader_->pass(now_ms_);
      case 6:
        if (random_.chance(0.7)) return;
        // Some of the leader's proposals survive it. A command may also be duplicated much later.
        while (!log_.empty() && random_.chance(0.5)) apply_next();
        old_.insert(old_.end(), log_.begin(), log_.end());
        log_.clear();
        if (!old_.empty() && random_.chance(0.5)) log_.push_back(old_[random_.below(old_.size())]);
        return take_over();
      default:
        // The call is lost, and times out.
        if (calls_.empty() || calls_.front().attempt.awaits) return;
        answers_.push_back(
            {{calls_.front().attempt, {Answer::Kind::error, "timed out"}}, calls_.front().term});
        calls_.erase(calls_.begin());
    }
  }
  // An owner adds its next step, repeats the last one, closes the saga or fails.
  void go_on_with_program() {
    if (programs_.empty() || !random_.chance(0.08)) return;
    auto at = programs_.begin();
    std::advance(at, random_.below(programs_.size()));
    const auto& [id, steps] = *at;
    const Saga* const saga = sagas_.find(id);
    if (saga == nullptr) return;
    const std::size_t place = saga->steps().size();
    if (!is_calm_ && random_.chance(0.05)) return leader_->give_up(id, "the owner threw an exception");
    if (place > 0 && random_.chance(0.2)) log_.push_back(AddStep{id, place - 1, steps.at(place - 1)});
    log_.push_back(place < steps.size() ? Record(AddStep{id, place, steps[place]}) : Record(Complete{id}));
  }
  template <class Each>
  Each take_any(std::vector<Each>& from) {
    const auto at = from.begin() + static_cast<std::ptrdiff_t>(random_.below(from.size()));
    Each one = *at;
    const bool comes_again = !is_calm_ && random_.chance(0.1);
    if (!comes_again) from.erase(at);
    return one;
  }
  void deliver_call() {
    if (calls_.empty()) return;
    const Call call = take_any(calls_);
    answers_.push_back(
        {{call.attempt, call.is_transaction ? transact(call) : participants_.act(call.attempt, is_calm_)},
         call.term});
  }
  // The participant runs the step as a transaction. Only the log determines whether it commits.
  Answer transact(const Call& call) {
    if (call.attempt.awaits) {
      confirm(*call.attempt.awaits);
      return {Answer::Kind::done, "committed"};
    }
    if (call.attempt.task.compensates && !call.attempt.was_done) return {Answer::Kind::done, ""};
    const std::uint64_t what = is_calm_ ? 9 : random_.below(10);
    if (what == 0) return {Answer::Kind::error, "the database is down"};
    if (what == 1) return {Answer::Kind::refused, "sold out"};
    const txn::Xid by{.term = static_cast<std::uint32_t>(term_.value()), .sequence = ++last_transaction_};
    log_.push_back(StepDecided{call.attempt.saga, call.attempt.task, "committed", by});
    return {Answer::Kind::error, "timed out"};
  }
  void confirm(const txn::Xid& xid) {
    const auto done = committed_.extract(xid);
    if (!done.empty()) participants_.carry_out(done.mapped());
  }
  // Mirrors the state machine: only a transaction's first decision applies, and only in its own term.
  [[nodiscard]] bool is_first(const StepDecided& decided) {
    return decided.by.term == term_.value() && decided_.insert(decided.by).second;
  }
  // Every call gets a result, if only a timeout.
  void deliver_answer() {
    if (answers_.empty()) return;
    auto [answer, term] = take_any(answers_);
    // A later leader may receive the result of an earlier leader's call.
    if (term != term_ && (answer.first.awaits || answer.second.kind != Answer::Kind::done)) return;
    if (!is_calm_ && !answer.first.awaits && random_.chance(0.1))
      answer.second = {Answer::Kind::error, "timed out"};
    leader_->answered(answer.first, answer.second, now_ms_);
  }
  void apply_next() {
    if (log_.empty()) return;
    const Record record = log_.front();
    log_.pop_front();
    old_.push_back(record);
    const auto* const decided = std::get_if<StepDecided>(&record);
    if (decided != nullptr && !is_first(*decided)) return;
    const Sagas::Effect effect = sagas_.apply(record, term_);
    if (decided != nullptr && (effect.changed || VOW_INJECTED_BUG(commits_a_step_twice)))
      committed_.emplace(decided->by, *decided);
    if (const auto program = programs_.find(effect.saga); program != programs_.end()) {
      const Saga* const saga = sagas_.find(effect.saga);
      if (saga != nullptr && saga->steps().size() > program->second.size())
        throw Violation("a step was added twice");
    }
    const auto* const turn = std::get_if<TurnBack>(&record);
    if (effect.changed && turn != nullptr && turn->judged_in && turn->judged_in != term_)
      throw Violation("an abort from an earlier term took effect");
    if (effect.ended) ends_.emplace_back(effect.saga, effect.ended->state());
    if (effect.ended) participants_.check_end(effect.saga, effect.ended->state());
    leader_->applied(record, now_ms_);
  }

  Random random_;
  Participants participants_;
  Sagas sagas_;
  std::optional<Attempts> leader_;
  std::map<SagaId, std::vector<Step>> programs_;  // the steps that each owner will add
  Term term_{0};
  std::uint64_t now_ms_ = 0;
  bool is_calm_ = false;
  std::vector<Call> calls_;
  std::vector<std::pair<std::pair<Attempt, Answer>, Term>> answers_;  // with the leader's term
  std::map<txn::Xid, StepDecided> committed_;  // transactions whose databases have not confirmed
  std::set<txn::Xid> decided_;
  std::uint32_t last_transaction_ = 0;
  std::deque<Record> log_;  // proposed
  std::vector<std::pair<SagaId, State>> ends_;
  std::vector<Record> old_;  // applied, or lost with their leader
};

// Returns the violation that the seed produces, or an empty string.
std::string violation_of(std::uint64_t seed) {
  try {
    World(seed).run();
    return {};
  } catch (const Violation& found) {
    return found.what();
  }
}

TEST(RandomSagas, PreserveGuarantees) {
  for (std::uint64_t seed = 1; seed <= 1'500; ++seed) ASSERT_EQ(violation_of(seed), "") << "seed " << seed;
}

class PlantedInSagas : public ::testing::TestWithParam<const char*> {};

TEST_P(PlantedInSagas, IsDetected) {
  bugs::active = GetParam();
  std::string found;
  for (std::uint64_t seed = 1; seed <= 1'500 && found.empty(); ++seed) found = violation_of(seed);
  bugs::active = nullptr;
  EXPECT_NE(found, "");
}

INSTANTIATE_TEST_SUITE_P(Bugs, PlantedInSagas,
                         ::testing::Values("commits_a_step_twice", "saga_adds_a_step_twice",
                                           "saga_does_not_wait_for_steps", "saga_believes_an_earlier_leader",
                                           "saga_ends_in_doubt", "saga_forgets_steps_at_work",
                                           "saga_gives_up_undoing", "saga_never_asks_again",
                                           "saga_takes_an_error_for_a_refusal", "saga_turns_back_after_pivot",
                                           "saga_undoes_in_any_order",
                                           "saga_waits_for_ever_after_a_late_deadline"),
                         [](const auto& bug) { return std::string(bug.param); });

}  // namespace
}  // namespace vow::sagas

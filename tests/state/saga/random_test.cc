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
  void set_steps(const SagaId& saga, const std::vector<Step>& steps) { definitions_.at(saga).steps = steps; }
  [[nodiscard]] const std::string& step_call(const Attempt& attempt) const {
    return definitions_.at(attempt.saga).steps[attempt.task.step].call;
  }
  // Handles an attempt. The result may be lost.
  AttemptResult handle(const Attempt& attempt, bool faults_stopped) {
    return attempt.task.compensation ? compensate(attempt, faults_stopped)
                                     : attempt_step(attempt, faults_stopped);
  }
  // Applies a transaction that all of its databases have committed.
  void commit(const TransactionalStep& decided) {
    const auto& steps = definitions_.at(decided.saga).steps;
    const std::size_t step = decided.task.step;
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
      if (has_no_effect_.contains({saga, i})) continue;
      const bool is_present = has_effect(saga, i);
      if (is_present != is_expected)
        throw Violation(fmt::format("the saga is {}, and the effect of {} is {}", name(end), steps[i].name,
                                    is_present ? "present" : "missing"));
    }
  }

 private:
  enum class Row { none, completed, refused, compensated };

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
  // A step without effect may run late, because nothing waits for it.
  void check_execution(const SagaId& saga, std::size_t index) {
    const auto& steps = definitions_.at(saga).steps;
    if (steps[index].compensation && steps[index].compensation->empty()) {
      has_no_effect_.insert({saga, index});
      return;
    }
    for (const std::size_t before : steps[index].dependencies) {
      if (!has_effect(saga, before))
        throw Violation(fmt::format("{} is executed before {}", steps[index].name, steps[before].name));
    }
  }
  AttemptResult compensate(const Attempt& attempt, bool faults_stopped) {
    if (!faults_stopped && random_.chance(0.3)) return {AttemptResult::Kind::error, "the database is down"};
    check_compensation(attempt.saga, attempt.task.step);
    rows_[{attempt.saga, attempt.task.step}] = Row::compensated;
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
    for (std::uint32_t i = 0; i < 3; ++i) begin({.xid = {}, .index = i});
    elect_leader();
  }
  void run() {
    for (std::uint64_t remaining = random_.below(300); remaining > 0 && sagas_.size() > 0; --remaining)
      step();
    // Every saga must finish once the faults stop.
    faults_stopped_ = true;
    for (int i = 0; i < 3'000 && sagas_.size() > 0; ++i) step();
    if (sagas_.size() > 0) throw Violation("a saga did not finish");
    // Late calls must have no effect.
    for (const Call& entry : calls_) {
      if (!is_transaction(entry.attempt)) (void)participants_.handle(entry.attempt, true);
    }
    while (!committed_.empty()) confirm(committed_.begin()->first);
    for (const auto& [saga, state] : final_states_) participants_.check_end(saga, state);
  }

 private:
  static constexpr const char* transaction = "any/transaction";
  [[nodiscard]] bool is_transaction(const Attempt& attempt) const {
    return participants_.step_call(attempt) == transaction;
  }
  void begin(const SagaId& id) {
    Definition definition{.name = "random", .input = {}, .steps = {}};
    const std::size_t count = random_.between(1, 5);
    const std::size_t pivot = random_.below(count + 2);  // there may be none
    for (std::size_t i = 0; i < count; ++i) {
      Step step;
      step.name = fmt::format("s{}", i);
      step.call = random_.chance(0.3) ? transaction : "any/step";
      step.pivot = i == pivot;
      if (i < pivot || pivot >= count) step.compensation = random_.chance(0.1) ? "" : step.call;
      step.retry_policy = {.max_attempts = 3, .initial_backoff_ms = 10, .max_backoff_ms = 100};
      if (i == pivot) {
        for (std::size_t k = 0; k < i; ++k) step.dependencies.push_back(k);
      } else {
        const std::size_t first = pivot < i ? pivot : 0;
        for (std::size_t k = first; k < i; ++k) {
          if (random_.chance(0.5) || (k == pivot && pivot < i)) step.dependencies.push_back(k);
        }
      }
      definition.steps.push_back(std::move(step));
    }
    const auto errors = validate(definition);
    if (!errors.empty()) throw std::logic_error(errors[0]);
    participants_.begin(id, definition);
    definition.timeout_ms = random_.between(50, 2'000);
    // A dynamic saga, whose owner adds the steps sequentially.
    if (random_.chance(0.3)) {
      definition.owner = 1;
      std::vector<Step>& steps = owners_[id] = std::exchange(definition.steps, {});
      const auto last =
          std::find_if(steps.begin(), steps.end(), [](const Step& entry) { return entry.pivot; });
      if (last != steps.end()) steps.erase(last + 1, steps.end());
      for (std::size_t i = 0; i < steps.size(); ++i)
        steps[i].dependencies = i == 0 ? std::vector<std::size_t>() : std::vector<std::size_t>{i - 1};
      participants_.set_steps(id, steps);
    }
    (void)sagas_.apply(StartSaga{id, std::move(definition), 0}, term_);
  }
  void elect_leader() {
    term_ = term_.next();
    leader_.emplace(sagas_, term_, random_.fork());
    for (std::size_t slot = 0; slot < sagas_.slots(); ++slot) {
      if (const auto* const running = sagas_.at(slot)) leader_->schedule(running->id, now_ms_);
    }
  }

  void step() {
    auto [attempts, records] = leader_->take_output();
    for (const Attempt& entry : attempts) calls_.push_back({entry, term_, is_transaction(entry)});
    log_.insert(log_.end(), records.begin(), records.end());
    step_owner();
    switch (random_.below(faults_stopped_ ? 6 : 8)) {
      case 0:
      case 1:
        return deliver_call();
      case 2:
      case 3:
        return deliver_result();
      case 4:
        return apply_next();
      case 5:
        now_ms_ += random_.below(100);
        return leader_->tick(now_ms_);
      case 6:
        if (random_.chance(0.7)) return;
        // Some of the leader's proposals survive it. A command may also be duplicated much later.
        while (!log_.empty() && random_.chance(0.5)) apply_next();
        old_.insert(old_.end(), log_.begin(), log_.end());
        log_.clear();
        if (!old_.empty() && random_.chance(0.5)) log_.push_back(old_[random_.below(old_.size())]);
        return elect_leader();
      default:
        // The call is lost, and times out.
        if (calls_.empty() || calls_.front().attempt.awaited_xid) return;
        results_.push_back(
            {{calls_.front().attempt, {AttemptResult::Kind::error, "timed out"}}, calls_.front().term});
        calls_.erase(calls_.begin());
    }
  }
  // An owner adds its next step, repeats the last one, closes the saga or fails.
  void step_owner() {
    if (owners_.empty() || !random_.chance(0.08)) return;
    auto it = owners_.begin();
    std::advance(it, random_.below(owners_.size()));
    const auto& [id, steps] = *it;
    const Saga* const saga = sagas_.find(id);
    if (saga == nullptr) return;
    const std::size_t index = saga->steps().size();
    if (!faults_stopped_ && random_.chance(0.05))
      return leader_->request_abort(id, "the owner threw an exception");
    if (index > 0 && random_.chance(0.2)) log_.emplace_back(AddStep{id, index - 1, steps.at(index - 1)});
    log_.push_back(index < steps.size() ? Record(AddStep{id, index, steps[index]}) : Record(CloseSaga{id}));
  }
  template <class T>
  T take_any(std::vector<T>& from) {
    const auto it = from.begin() + static_cast<std::ptrdiff_t>(random_.below(from.size()));
    T item = *it;
    const bool duplicate = !faults_stopped_ && random_.chance(0.1);
    if (!duplicate) from.erase(it);
    return item;
  }
  void deliver_call() {
    if (calls_.empty()) return;
    const Call call = take_any(calls_);
    results_.push_back(
        {{call.attempt,
          call.is_transaction ? transact(call) : participants_.handle(call.attempt, faults_stopped_)},
         call.term});
  }
  // The participant runs the step as a transaction. Only the log determines whether it commits.
  AttemptResult transact(const Call& call) {
    if (call.attempt.awaited_xid) {
      confirm(*call.attempt.awaited_xid);
      return {AttemptResult::Kind::completed, "committed"};
    }
    if (call.attempt.task.compensation && !call.attempt.was_completed)
      return {AttemptResult::Kind::completed, ""};
    const std::uint64_t roll = faults_stopped_ ? 9 : random_.below(10);
    if (roll == 0) return {AttemptResult::Kind::error, "the database is down"};
    if (roll == 1) return {AttemptResult::Kind::refused, "sold out"};
    const txn::Xid xid{.term = static_cast<std::uint32_t>(term_.value()), .sequence = ++last_transaction_};
    log_.emplace_back(TransactionalStep{call.attempt.saga, call.attempt.task, "committed", xid});
    return {AttemptResult::Kind::error, "timed out"};
  }
  void confirm(const txn::Xid& xid) {
    const auto done = committed_.extract(xid);
    if (!done.empty()) participants_.commit(done.mapped());
  }
  // Mirrors the state machine: only a transaction's first decision applies, and only in its own term.
  [[nodiscard]] bool is_first(const TransactionalStep& decided) {
    return decided.xid.term == term_.value() && decided_.insert(decided.xid).second;
  }
  // Every call gets a result, if only a timeout.
  void deliver_result() {
    if (results_.empty()) return;
    auto [result, term] = take_any(results_);
    // A later leader may receive the result of an earlier leader's call.
    if (term != term_ && (result.first.awaited_xid || result.second.kind != AttemptResult::Kind::completed))
      return;
    if (!faults_stopped_ && !result.first.awaited_xid && random_.chance(0.1))
      result.second = {AttemptResult::Kind::error, "timed out"};
    leader_->on_result(result.first, result.second, now_ms_);
  }
  void apply_next() {
    if (log_.empty()) return;
    const Record record = log_.front();
    log_.pop_front();
    old_.push_back(record);
    const auto* const decided = std::get_if<TransactionalStep>(&record);
    if (decided != nullptr && !is_first(*decided)) return;
    const SagaTable::Effect effect = sagas_.apply(record, term_);
    if (decided != nullptr && (effect.changed || VOW_INJECTED_BUG(saga_step_committed_twice)))
      committed_.emplace(decided->xid, *decided);
    if (const auto owner = owners_.find(effect.saga); owner != owners_.end()) {
      const Saga* const saga = sagas_.find(effect.saga);
      if (saga != nullptr && saga->steps().size() > owner->second.size())
        throw Violation("a step was added twice");
    }
    const auto* const abort_command = std::get_if<AbortSaga>(&record);
    if (effect.changed && abort_command != nullptr && abort_command->leader_term &&
        abort_command->leader_term != term_)
      throw Violation("an abort from an earlier term took effect");
    if (effect.finished) final_states_.emplace_back(effect.saga, effect.finished->state());
    if (effect.finished) participants_.check_end(effect.saga, effect.finished->state());
    leader_->applied(record, now_ms_);
  }

  Random random_;
  Participants participants_;
  SagaTable sagas_;
  std::optional<StepScheduler> leader_;
  std::map<SagaId, std::vector<Step>> owners_;  // the steps that each owner will add
  Term term_{0};
  std::uint64_t now_ms_ = 0;
  bool faults_stopped_ = false;
  std::vector<Call> calls_;
  std::vector<std::pair<std::pair<Attempt, AttemptResult>, Term>> results_;  // with the leader's term
  std::map<txn::Xid, TransactionalStep> committed_;  // transactions whose databases have not confirmed
  std::set<txn::Xid> decided_;
  std::uint32_t last_transaction_ = 0;
  std::deque<Record> log_;  // proposed
  std::vector<std::pair<SagaId, State>> final_states_;
  std::vector<Record> old_;  // applied, or lost with their leader
};

// Returns the violation that the seed produces, or an empty string.
std::string find_violation(std::uint64_t seed) {
  try {
    World(seed).run();
    return {};
  } catch (const Violation& found) {
    return found.what();
  }
}

TEST(RandomSagas, PreserveGuarantees) {
  for (std::uint64_t seed = 1; seed <= 1'500; ++seed) ASSERT_EQ(find_violation(seed), "") << "seed " << seed;
}

class SagaInjectedBugs : public ::testing::TestWithParam<const char*> {};

TEST_P(SagaInjectedBugs, IsDetected) {
  bugs::active = GetParam();
  std::string found;
  for (std::uint64_t seed = 1; seed <= 1'500 && found.empty(); ++seed) found = find_violation(seed);
  bugs::active = nullptr;
  EXPECT_NE(found, "");
}

INSTANTIATE_TEST_SUITE_P(Bugs, SagaInjectedBugs,
                         ::testing::Values("saga_step_committed_twice", "saga_step_added_twice",
                                           "saga_ignores_dependencies", "saga_accepts_stale_abort",
                                           "saga_ends_in_doubt", "saga_skips_running_steps",
                                           "saga_abandons_compensation", "saga_never_retries_pending",
                                           "saga_treats_error_as_refusal", "saga_aborts_after_pivot",
                                           "saga_compensates_out_of_order",
                                           "saga_stalls_after_late_deadline"),
                         [](const auto& bug) { return std::string(bug.param); });

}  // namespace
}  // namespace vow::sagas

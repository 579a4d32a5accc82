// Randomized test of the saga guarantees. Participants lose results, refuse steps and receive duplicates, and
// leaders fail between a step's result and its replication. Each injected bug must violate a guarantee.
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "common/base/bug_injection.h"
#include "coordinator/state/saga/step_scheduler.h"
#include "tests/state/saga/participants.h"

namespace vow::sagas {
namespace {

class World {
  struct Call {
    Attempt attempt;
    Term term;  // of the leader
    bool is_transaction = false;
    std::uint64_t sequence = 0;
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
    for (const SagaId& id : paused_)
      log_.emplace_back(AdministerSaga{id, {.kind = AdminAction::Kind::resume, .timestamp_ms = now_ms_}});
    for (int i = 0; i < 6'000 && sagas_.size() > 0; ++i) step();
    if (sagas_.size() > 0) throw Violation("a saga did not finish");
    // Late calls must have no effect.
    for (const Call& entry : calls_) {
      if (!is_transaction(entry.attempt)) (void)participants_.handle(entry.attempt, entry.sequence, true);
    }
    while (!committed_.empty()) confirm(committed_.begin()->first);
    for (const auto& [saga, state] : final_states_) participants_.check_end(saga, state);
  }

 private:
  static constexpr const char* transaction = "any/transaction";
  static constexpr RetryPolicy fast_retries{
      .max_attempts = 3, .initial_backoff_ms = 10, .max_backoff_ms = 100};
  [[nodiscard]] bool is_transaction(const Attempt& attempt) const {
    return participants_.step_call(attempt) == transaction;
  }
  Step make_step(std::string step_name, bool is_pivot, bool precedes_pivot) {
    Step step{.name = std::move(step_name), .pivot = is_pivot};
    if (!is_pivot && random_.chance(0.15))
      step.when =
          Condition{.reference = random_.chance(0.5) ? "$.input.yes" : "$.input.no", .literal = "true"};
    if (step.when && precedes_pivot && random_.chance(0.25)) step.when->reference = "$.input.missing";
    if (!is_pivot && random_.chance(0.2)) {
      step.kind = random_.chance(0.4) ? StepKind::sleep : StepKind::wait_for;
      step.duration_ms = random_.between(10, 300);
      if (step.kind == StepKind::wait_for) step.signal = step.name;
      if (step.kind == StepKind::wait_for && (!precedes_pivot || random_.chance(0.7))) step.input = "0";
      return step;
    }
    const bool is_http = random_.chance(0.4);
    step.call = is_http ? "POST http://any/step" : random_.chance(0.4) ? transaction : "any/step";
    step.retry_policy = fast_retries;
    if (precedes_pivot) step.compensation = random_.chance(0.1) ? "" : step.call;
    if (is_http && step.compensation == step.call && random_.chance(0.4)) step.in_doubt = InDoubt::repeat;
    return step;
  }
  void begin(const SagaId& id) {
    Definition definition{.name = "random", .input = R"({"yes":true,"no":false})"};
    const std::size_t count = random_.between(1, 5);
    const std::size_t pivot = random_.below(count + 2);  // there may be none
    for (std::size_t i = 0; i < count; ++i) {
      Step step = make_step(fmt::format("s{}", i), i == pivot, i < pivot);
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
    if (random_.chance(0.2))
      definition.on_end =
          Step{.name = "on_end", .call = "POST http://any/end", .pivot = true, .retry_policy = fast_retries};
    // A saga as code adds the steps sequentially.
    if (random_.chance(0.3)) {
      definition.is_code = true;
      std::vector<Step>& steps = code_steps_[id] = std::exchange(definition.steps, {});
      for (Step& step : steps) step.when.reset();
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
    for (const Attempt& entry : attempts)
      calls_.push_back({entry, term_, is_transaction(entry), ++last_call_});
    log_.insert(log_.end(), records.begin(), records.end());
    step_code();
    if (!faults_stopped_) interfere();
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
  // A saga as code adds its next step, returns or fails. A second process may lag behind by one step.
  void step_code() {
    if (code_steps_.empty() || !random_.chance(0.08)) return;
    auto it = code_steps_.begin();
    std::advance(it, random_.below(code_steps_.size()));
    const auto& [id, steps] = *it;
    const Saga* const saga = sagas_.find(id);
    if (saga == nullptr) return;
    const std::size_t index = saga->steps().size();
    if (!faults_stopped_ && random_.chance(0.1)) {
      log_.emplace_back(AbortSaga{id, {{}, "the function threw an exception"}, term_, index, now_ms_});
      return;
    }
    if (index > 0 && random_.chance(0.2))
      log_.push_back(random_.chance(0.7) ? Record(AddStep{id, index - 1, steps.at(index - 1), now_ms_})
                                         : Record(CloseSaga{id, index - 1, "", now_ms_}));
    log_.push_back(index < steps.size() ? Record(AddStep{id, index, steps[index], now_ms_})
                                        : Record(CloseSaga{id, index, "", now_ms_}));
  }
  // Sends a signal, or lets an operator pause a saga, resume it or change a key.
  void interfere() {
    using Kind = AdminAction::Kind;
    const SagaTable::Entry* const entry = sagas_.at(random_.below(sagas_.slots()));
    if (entry == nullptr || entry->saga.steps().empty()) return;
    const std::size_t index = random_.below(entry->saga.steps().size());
    const std::string& signal_name = entry->saga.definition().steps[index].signal;
    if (!signal_name.empty() && random_.chance(0.15))
      log_.emplace_back(SignalSaga{entry->id, signal_name, std::to_string(now_ms_ + 1), now_ms_});
    const bool is_paused = entry->saga.is_paused();
    if (random_.chance(is_paused ? 0.1 : 0.004)) {
      paused_.insert(entry->id);
      log_.emplace_back(AdministerSaga{
          entry->id, {.kind = is_paused ? Kind::resume : Kind::pause, .timestamp_ms = now_ms_}});
    }
    if (!random_.chance(0.3)) return;
    if (auto record = leader_->hold_for_new_key(entry->id, {.kind = Kind::new_key, .step = index}))
      log_.emplace_back(*std::move(record));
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
    // The network does not duplicate an HTTP request.
    if (is_http_call(participants_.step_call(call.attempt)))
      std::erase_if(calls_, [&](const Call& other) { return other.sequence == call.sequence; });
    results_.push_back({{call.attempt, call.is_transaction ? transact(call)
                                                           : participants_.handle(call.attempt, call.sequence,
                                                                                  faults_stopped_)},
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
    check_timer(record);
    const SagaTable::Effect effect = sagas_.apply(record, term_);
    if (decided != nullptr && (effect.changed || VOW_INJECTED_BUG(saga_step_committed_twice)))
      committed_.emplace(decided->xid, *decided);
    if (const auto code = code_steps_.find(effect.saga); code != code_steps_.end()) {
      const Saga* const saga = sagas_.find(effect.saga);
      if (saga != nullptr && saga->steps().size() > code->second.size())
        throw Violation("a step was added twice");
    }
    const auto* const abort_command = std::get_if<AbortSaga>(&record);
    if (effect.changed && abort_command != nullptr && abort_command->leader_term &&
        abort_command->leader_term != term_)
      throw Violation("an abort from an earlier term took effect");
    if (const auto* sent = std::get_if<SignalSaga>(&record);
        sent && effect.signal == SignalResult::accepted) {
      if (!signals_.emplace(std::pair(sent->saga, sent->name), sent->body).second)
        throw Violation("two signals of one name were accepted");
    }
    if (effect.finished) on_finished(effect.saga, *effect.finished);
    leader_->applied(record, now_ms_);
  }
  // Checks that the leader proposes no timer early.
  void check_timer(const Record& record) const {
    const auto* const fired = std::get_if<FireTimer>(&record);
    const Saga* const saga = sagas_.find(saga_of(record));
    if (fired == nullptr || saga == nullptr) return;
    const std::uint64_t ready_ms = saga->steps()[fired->step].ready->time_ms;
    if (fired->timestamp_ms < ready_ms + saga->definition().steps[fired->step].duration_ms)
      throw Violation("a timer fired early");
  }
  void on_finished(const SagaId& id, const Saga& saga) {
    final_states_.emplace_back(id, saga.state());
    participants_.check_end(id, saga.state());
    for (std::size_t i = 0; i < saga.steps().size(); ++i) {
      const auto accepted = signals_.find({id, saga.definition().steps[i].signal});
      if (accepted == signals_.end()) continue;
      if (saga.steps()[i].timed_out ||
          (saga.step_state(i) == StepState::completed && saga.step_output(i) != accepted->second))
        throw Violation("an accepted signal did not complete its step");
    }
    if (id.is_follow_up() && saga.state() != State::completed) throw Violation("on_end was abandoned");
    if (!saga.definition().on_end) return;
    const Saga* const follow_up = sagas_.find(id.follow_up());
    if (follow_up == nullptr) throw Violation("on_end was dropped");
    participants_.begin(id.follow_up(), follow_up->definition());
  }

  Random random_;
  Participants participants_;
  SagaTable sagas_;
  std::optional<StepScheduler> leader_;
  std::map<SagaId, std::vector<Step>> code_steps_;  // the steps that each saga as code will add
  std::map<std::pair<SagaId, std::string>, std::string> signals_;  // the accepted bodies
  std::set<SagaId> paused_;                                        // at any time
  std::uint64_t last_call_ = 0;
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

INSTANTIATE_TEST_SUITE_P(
    Bugs, SagaInjectedBugs,
    ::testing::Values("saga_step_committed_twice", "saga_step_added_twice", "saga_ignores_dependencies",
                      "saga_accepts_stale_abort", "saga_ends_in_doubt", "saga_skips_running_steps",
                      "saga_abandons_compensation", "saga_never_retries_pending",
                      "saga_treats_error_as_refusal", "saga_aborts_after_pivot",
                      "saga_compensates_out_of_order", "saga_stalls_after_late_deadline",
                      "saga_trusts_late_rejection", "saga_trusts_inherited_rejection",
                      "saga_in_doubt_not_repeated", "saga_new_key_without_rejection", "saga_when_ignored",
                      "saga_skipped_step_compensated", "saga_sleep_ends_early", "saga_last_signal_wins",
                      "saga_drops_early_signal", "saga_on_end_dropped", "saga_on_end_refusable",
                      "saga_closes_unseen_steps", "saga_pivot_closes"),
    [](const auto& bug) { return std::string(bug.param); });

}  // namespace
}  // namespace vow::sagas

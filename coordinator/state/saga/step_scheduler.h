// Schedules runnable saga steps on the leader, retries failures with backoff, fires timers, and proposes the
// results to the log. The caller supplies time, randomness and results, and collects the work from
// take_output().
//
//                  due              result: completed, refused
//    (scheduled) ──────▶ running ───────────────────────────────▶ proposed ──▶ (removed once applied)
//      │  ▲  ▲              │ │ result: unresolved, if the saga cannot abort
//      │  │  └──────────────┘ └─────────────────────────────────▶ blocked
//      ▼  │    result: error, pending; after a backoff
//      held, while a new idempotency key is being replicated
//
// A timer goes from scheduled to proposed. This state is not replicated. A new leader starts again with the
// first attempt, so a participant may receive a step that it has already executed, and must return the same
// result.
//
// If a saga aborts while a step is running, the compensation waits for the result, because it may need the
// output.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/random.h"
#include "common/types/named_enum.h"
#include "coordinator/state/saga/inputs.h"
#include "coordinator/state/saga/saga_table.h"
#include "coordinator/state/saga/work_pacer.h"

namespace vow::sagas {

// One call to a participant.
struct Attempt {
  SagaId saga;
  Task task;
  std::uint32_t number = 1;  // counted by this leader
  // Whether the participant may refuse, which promises that the step will never take effect.
  bool may_refuse = false;
  std::uint32_t key_generation = 0;  // see idempotency_key()
  // The committed transaction that executes the task. No call is sent: the result arrives when all of its
  // branches have confirmed.
  std::optional<txn::Xid> awaited_xid{};
  bool was_completed = false;  // for a compensation: the step is recorded as completed
  bool is_unresolved = false;  // check_attempt() fails, so the attempt need not be queued
};

// Returns the idempotency key of the attempt's step, or of its compensation. Only an operator can change a
// key.
[[nodiscard]] std::string idempotency_key(const Attempt& attempt, const Step& step, bool of_compensation);

// Applies check_request() to the attempt.
[[nodiscard]] RequestCheck check_attempt(const Saga& saga, const Attempt& attempt);

VOW_NAMED_ENUM(
    AttemptResultKind,
    completed,  // `text` is the output, or the reason if `is_unusable`
    // `text` is the reason. From an SDK step: no attempt has taken or will take effect. From an HTTP service:
    // this attempt had no effect.
    refused,
    pending,    // still in progress; retry later
    error,      // the step may have taken effect; `text` is the error
    unresolved  // a reference failed, so no leader can send this task; `text` is the error
);

struct AttemptResult {
  using Kind = AttemptResultKind;
  Kind kind = Kind::completed;
  std::string text;
  std::uint64_t retry_after_ms = 0;  // the minimum delay that the service requested
  bool is_unusable = false;
  std::size_t scanned_bytes = 0;  // the work of interpreting the response
};

class StepScheduler {
 public:
  static constexpr std::size_t max_message_bytes = 500;  // longer messages are truncated
  static constexpr std::uint64_t max_retry_after_ms = 24ull * 3'600 * 1'000;

  struct Output {
    std::vector<Attempt> attempts;  // to be sent
    std::vector<Record> records;    // to be proposed
  };

  // `table` is the table to which the commands are applied.
  StepScheduler(const SagaTable& table, Term own_term, Random random)
      : sagas_(table), own_term_(own_term), random_(random) {}

  // Starts or updates the scheduling of a saga, or of its follow-up saga once it has finished. A new leader
  // calls it for every saga, in batches if there are many.
  void schedule(const SagaId& id, std::uint64_t now_ms);
  // Must be called after each applied command.
  void applied(const Record& record, std::uint64_t now_ms);
  [[nodiscard]] bool contains(const SagaId& saga) const { return running_.contains(saga); }
  // Starts the calls that are in backoff immediately. Returns false if there are none.
  bool retry(const SagaId& id, std::uint64_t now_ms);
  // Returns the command for a new_key action, and sends the old key no more, because both keys could take
  // effect. Returns nullopt unless the step's last attempt was rejected and its next one has not started.
  [[nodiscard]] std::optional<AdministerSaga> hold_for_new_key(const SagaId& id, AdminAction action);
  // Resumes a step whose new_key command certainly did not enter the log.
  void release(const SagaId& id, std::size_t step, std::uint64_t now_ms);
  // Reports the result of an attempt. Every attempt needs one eventually, even if only a timeout. Returns the
  // attempt's start time, or nullopt if the result is obsolete.
  std::optional<std::uint64_t> on_result(const Attempt& attempt, AttemptResult result, std::uint64_t now_ms);
  // Processes the deadlines, timers and attempts that are due. Sagas that are not due cost no time.
  void tick(std::uint64_t now_ms);
  // Returns the time at which tick() next has work, if any.
  [[nodiscard]] std::optional<std::uint64_t> next_ms() const {
    if (pacer_.has_deferred()) return 0;
    return due_.empty() ? std::nullopt : std::optional(due_.begin()->first);
  }
  [[nodiscard]] WorkPacer& pacer() { return pacer_; }
  [[nodiscard]] Output take_output() { return std::exchange(output_, {}); }
  [[nodiscard]] bool has_output() const { return !output_.attempts.empty() || !output_.records.empty(); }
  // An attempt that awaits its result. If the saga has aborted or is paused, the attempt is no longer needed:
  // the caller may report `pending` instead of sending it.
  struct InFlight {
    Attempt attempt;
    bool is_needed = true;
  };
  [[nodiscard]] std::vector<InFlight> in_flight(const SagaId& id) const;

  // The progress of a call or of a blocked step. For timers, see Saga::timer_ms().
  struct Progress {
    Task task;
    std::uint32_t attempts = 0;  // by this leader
    std::uint32_t errors = 0;
    std::string last_error;
    std::optional<std::uint64_t> next_ms;  // unset unless the task waits for its next attempt
    std::uint64_t start_time_ms = 0;       // start of the current attempt, if next_ms is unset
    bool was_completed = false;            // as in the current attempt
    bool is_rejected = false;              // the last result was an HTTP rejection after the pivot
    bool is_blocked = false;               // a reference failed; only an operator can skip the task
    std::optional<std::uint64_t> pending_since_ms{};  // the first of the latest consecutive `pending` results
  };
  [[nodiscard]] std::vector<Progress> progress(const SagaId& id) const;
  static constexpr std::uint32_t repeated_error_threshold = 3;
  // Returns whether a task that has been pending since this time needs an operator's attention.
  [[nodiscard]] static bool is_long_pending(std::optional<std::uint64_t> since_ms, std::uint64_t now_ms) {
    return since_ms && now_ms >= *since_ms + 600'000;
  }
  static constexpr std::size_t max_listed_sagas = 1'000;
  // Counts of the tasks whose last attempt failed or is pending, and the oldest of their sagas. Only those
  // sagas are scanned.
  struct FailureCounts {
    std::size_t steps = 0;
    std::size_t compensations = 0;
    std::size_t rejected_tasks = 0;  // these two are included in the counts above
    std::size_t blocked_tasks = 0;
    std::size_t long_pending_tasks = 0;
    std::vector<SagaId> repeatedly_failing{};  // a task failed several times in a row, other than as below
    std::vector<SagaId> rejected{};
    std::vector<SagaId> blocked{};
    std::vector<SagaId> long_pending{};
  };
  [[nodiscard]] FailureCounts failure_counts(std::uint64_t now_ms) const;

 private:
  enum class Phase : std::uint8_t { scheduled, running, proposed, held, blocked };
  struct TaskState {
    Phase phase = Phase::scheduled;
    bool is_timer = false;
    bool was_completed = false;        // as in the current attempt
    std::uint32_t key_generation = 0;  // as in the current attempt
    std::uint64_t due_ms = 0;          // once the attempt has started: its start time
    std::uint32_t attempt_number = 0;
    std::uint32_t backoffs = 0;    // determines the backoff
    std::uint32_t errors = 0;      // a `pending` result neither counts nor resets it
    std::uint32_t rejections = 0;  // consecutive, after the pivot
    std::string last_error;
    std::optional<std::uint64_t> pending_since_ms;

    void schedule(std::uint64_t at_ms);
    void block(std::string error);
  };
  struct SagaState {
    std::map<Task, TaskState> task_states;
    // A task may become runnable again while an earlier result is in flight, so attempt numbers are not
    // reused.
    std::map<Task, std::uint32_t> last_attempt;
    bool abort_proposed = false;
    bool close_proposed = false;
    bool is_deferred = false;               // the saga is in the queue of pacer_
    bool is_failing = false;                // the saga is in failing_
    std::optional<std::uint64_t> due_ms{};  // its key in due_
  };

  [[nodiscard]] TaskState* find_task(const SagaId& id, const Task& task);
  void update_tasks(const Saga& saga, SagaState& running, std::uint64_t now_ms);
  // Starts the work that is due, and indexes the saga by the time of its remaining work.
  void run_due(const SagaId& id, const Saga& saga, SagaState& running, std::uint64_t now_ms);
  // Fires the timer or starts the attempt, and returns the work that this causes.
  std::size_t start_task(const SagaId& id, const Saga& saga, const Task& task, TaskState& state,
                         std::uint64_t now_ms);
  // Returns the next saga that tick() must serve.
  [[nodiscard]] std::optional<SagaId> take_due(std::uint64_t now_ms);
  void reindex(const SagaId& id, SagaState& running, std::optional<std::uint64_t> due_ms);
  void start_attempt(const SagaId& id, const Saga& saga, const Task& task, TaskState& state);
  void abort(const SagaId& id, std::string reason, std::uint64_t now_ms);

  // These are in step_results.cc.
  void on_failure(const Saga& saga, const Attempt& attempt, TaskState& state, AttemptResult result,
                  std::uint64_t now_ms);
  void on_error(const Saga& saga, const Attempt& attempt, TaskState& state, const AttemptResult& result,
                std::uint64_t now_ms);
  [[nodiscard]] bool covers_all_attempts(const Saga& saga, const Attempt& attempt) const;
  void propose_completion(const Attempt& attempt, TaskState& state, StepOutput output, std::uint64_t now_ms);
  void back_off(const Step& step, TaskState& state, std::uint64_t retry_after_ms, std::uint64_t now_ms);

  const SagaTable& sagas_;
  const Term own_term_;
  Random random_;
  std::map<SagaId, SagaState> running_;
  std::set<std::pair<std::uint64_t, SagaId>> due_;  // at most one entry per saga
  std::set<SagaId> failing_;                        // sagas with a task that has errors or is pending
  WorkPacer pacer_;
  Output output_;
};

}  // namespace vow::sagas

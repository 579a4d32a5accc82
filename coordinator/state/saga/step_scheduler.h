// Schedules runnable saga steps on the leader, retries failures with backoff, and proposes the results to the
// log. The caller supplies time, randomness and results, and collects the work from take_output().
//
//                  due              result: completed, refused
//    (scheduled) ──────▶ running ───────────────────────────────▶ proposed ──▶ (removed once applied)
//         ▲                 │ result: error, pending
//         └─────────────────┘ after a backoff
//
// This state is not replicated. A new leader starts again with the first attempt, so a participant may
// receive a step that it has already executed, and must return the same result.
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

#include "coordinator/common/base/random.h"
#include "coordinator/state/saga/saga_table.h"

namespace vow::sagas {

// One call to a participant.
struct Attempt {
  SagaId saga;
  Task task;
  std::uint32_t number = 1;  // counted by this leader
  // Whether the participant may refuse, which promises that the step will never take effect.
  bool may_refuse = false;
  // The number of refusals that were not allowed. A refusal is final for its idempotency key, so each one
  // requires a new key.
  std::uint32_t refusals = 0;
  // The committed transaction that executes the task. No call is sent: the result arrives when all of its
  // branches have confirmed.
  std::optional<txn::Xid> awaited_xid{};
  bool was_completed = false;  // for a compensation: the step is recorded as completed
};

struct AttemptResult {
  enum class Kind : std::uint8_t {
    completed,  // `text` is the output
    refused,    // no attempt at the step has taken or will take effect; `text` is the reason
    pending,    // still in progress; retry later
    error,      // the step may have taken effect; `text` is the error
  };
  Kind kind = Kind::completed;
  std::string text;
};

[[nodiscard]] std::string_view name(AttemptResult::Kind kind);

class StepScheduler {
 public:
  // Longer messages are truncated. A longer output is dropped, because the step has completed regardless.
  static constexpr std::size_t max_message_bytes = 500;
  static constexpr std::size_t max_output_bytes = std::size_t{64} * 1024;

  struct Output {
    std::vector<Attempt> attempts;  // to be sent
    std::vector<Record> records;    // to be proposed
  };

  // `table` is the table to which the commands are applied.
  StepScheduler(const SagaTable& table, Term own_term, Random random)
      : sagas_(table), own_term_(own_term), random_(random) {}

  // Starts or updates the scheduling of a saga. A new leader calls it for every saga, in batches if there are
  // many.
  void schedule(const SagaId& id, std::uint64_t now_ms);
  // Must be called after each applied command.
  void applied(const Record& record, std::uint64_t now_ms);
  [[nodiscard]] bool contains(const SagaId& saga) const { return running_.contains(saga); }
  // Proposes to abort the saga, which takes effect only if it still can.
  void request_abort(const SagaId& saga, std::string reason) { abort(saga, std::move(reason)); }
  // Starts the tasks that are in backoff immediately. Returns false if there are none.
  bool retry(const SagaId& saga, std::uint64_t now_ms);
  // Reports the result of an attempt. Every attempt needs one eventually, even if only a timeout. Returns the
  // attempt's start time, or nullopt if the result is obsolete.
  std::optional<std::uint64_t> on_result(const Attempt& attempt, AttemptResult result, std::uint64_t now_ms);
  // Processes the deadlines and attempts that are due.
  void tick(std::uint64_t now_ms);
  // Returns the time at which tick() next has work, if any.
  [[nodiscard]] std::optional<std::uint64_t> next_ms() const;
  [[nodiscard]] Output take_output() { return std::exchange(output_, {}); }
  [[nodiscard]] bool has_output() const { return !output_.attempts.empty() || !output_.records.empty(); }
  // An attempt that awaits its result. If the saga has aborted or is paused, the attempt is no longer needed:
  // the caller may report `pending` instead of sending it.
  struct InFlight {
    Attempt attempt;
    bool is_needed = true;
  };
  [[nodiscard]] std::vector<InFlight> in_flight(const SagaId& id) const;

  // The progress of a runnable task.
  struct Progress {
    Task task;
    std::uint32_t attempts = 0;  // by this leader
    std::uint32_t errors = 0;
    std::string last_error;
    std::optional<std::uint64_t> next_ms;  // unset if the task is running or its result is proposed
    std::uint64_t start_time_ms = 0;       // start of the current attempt, if next_ms is unset
    bool was_completed = false;            // as in the current attempt
  };
  [[nodiscard]] std::vector<Progress> progress(const SagaId& saga) const;
  static constexpr std::uint32_t repeated_error_threshold = 3;
  static constexpr std::size_t max_listed_sagas = 1'000;
  // Counts of the tasks whose last attempt failed. Computing them scans all sagas.
  struct FailureCounts {
    std::size_t steps = 0;
    std::size_t compensations = 0;
    std::vector<SagaId>
        repeatedly_failing;  // the oldest sagas with a task that failed several times in a row
  };
  [[nodiscard]] FailureCounts failure_counts() const;

 private:
  enum class Phase : std::uint8_t { scheduled, running, proposed };
  struct TaskState {
    Phase phase = Phase::scheduled;
    std::uint64_t due_ms = 0;  // once the attempt has started: its start time
    std::uint32_t attempt_number = 0;
    std::uint32_t backoffs = 0;  // determines the backoff
    std::uint32_t errors = 0;    // since the last `pending` result
    std::uint32_t refusals = 0;
    bool was_completed = false;  // as in the current attempt
    std::string last_error;
  };
  struct SagaState {
    std::map<Task, TaskState> task_states;
    // A task may become runnable again while an earlier result is in flight, so attempt numbers are not
    // reused.
    std::map<Task, std::uint32_t> last_attempt;
    bool abort_proposed = false;  // an abort was proposed
    std::uint64_t deadline_ms = 0;
  };
  using Due = std::pair<std::uint64_t, SagaId>;

  void schedule_task(const SagaId& saga, TaskState& state, std::uint64_t due_ms);
  void back_off(const Saga& saga, const Attempt& attempt, TaskState& state, std::uint64_t now_ms);
  void on_error(const Saga& saga, const Attempt& attempt, TaskState& state, const std::string& reason,
                std::uint64_t now_ms);
  void abort(const SagaId& saga, std::string reason);
  void start_attempt(const SagaId& id, const Saga& saga, const Task& task, TaskState& state);

  const SagaTable& sagas_;
  const Term own_term_;
  Random random_;
  std::map<SagaId, SagaState> running_;
  std::set<Due> due_;        // when each saga's scheduled tasks are due
  std::set<Due> deadlines_;  // only sagas that can still abort
  Output output_;
};

}  // namespace vow::sagas

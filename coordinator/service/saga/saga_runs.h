// Assigns sagas as code to the processes that define them, and handles the requests of their functions.
//
// A run is one execution of a saga's function from its start. An open saga needs a run unless it is paused,
// or its last step is unfinished and no function waits for it:
//
//                  started, resumed, or last step completed             its name has capacity
//    (no entry) ─────────────────────────────────────────────▶ ready ────────────────────────▶ dispatched
//        ▲                                                                                         │
//        └───────────────── closed, aborted, paused, or the function stopped waiting ──────────────┘
//
// A dispatched run is a run_saga command. Delivery resends it every few seconds, and passes it to the next
// process, with backoff, if its process is lost or the run fails. A process may therefore drop a run at any
// time. A run also fails if it has added no step for a minute.
//
// Assignment is not replicated, and safety does not depend on it. Any number of runs may overlap, because a
// caller receives an output only if its step equals the applied step at that position (docs/protocol.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/txn/txn_service.h"

namespace vow::services {

class SagaRuns {
 public:
  // The dispatched runs of a name, for each process that defines it. The limit leaves the capacity of a
  // session to steps and branches when many sagas wake together. Runs that have failed do not count, so they
  // cannot block other sagas. Hung runs still count, because they stay in their sessions.
  static constexpr std::size_t max_dispatched = 1'000;
  // The time without a new step after which a run is hung, and the wait for capacity that indicates a
  // backlog.
  static constexpr std::uint64_t stall_ms = 60'000;
  // The number of lost processes, without a new step in between, that makes a function suspect.
  static constexpr std::uint32_t suspect_losses = 3;

  // `propose` must ignore a record while one of the same type is pending for the saga.
  using Propose = std::function<void(const sagas::SagaId&, sagas::Record)>;
  SagaRuns(LeaderContext& leader, Propose propose) : leader_(leader), propose_(std::move(propose)) {}

  // See SagaApi. The saga must be unfinished.
  void add_step(const sagas::SagaId& id, const wire::AddStepRequest& request,
                Callback<wire::AddStepResponse> done);
  [[nodiscard]] Result<void, Error> end_saga(const sagas::SagaId& id, const wire::EndSagaRequest& request);

  // Responds to the saga's functions, and starts or withdraws its run. Must be called whenever a saga that
  // may start has changed. `was_added` means that its pending AddStep record was applied, with or without
  // effect.
  void update(const sagas::SagaId& id, bool was_added = false);
  // Handles Delivery's report that the process of a run was lost. Delivery passes the run on.
  void on_lost(const Report& report);
  // Ends the backoff of the saga's run, or passes a hung run on. Returns false if no run has failed.
  bool retry(const sagas::SagaId& id);
  // Adds the saga's input to a run_saga command, unless the saga has finished. Returns the approximate size.
  [[nodiscard]] static std::size_t attach_input(const sagas::SagaTable& table, Command& command);
  void tick();
  // Ends all waiting calls when leadership is lost.
  void shutdown();

  // The cause of a saga's last failed run. It is kept until the saga gains a step or needs no run.
  struct Problem {
    enum class Kind : std::uint8_t { code_changed, function_failed, hung, crashing, no_memory };
    Kind kind = Kind::code_changed;
    std::string message;
    std::uint64_t since_ms = 0;  // the first failure, on the term clock
  };
  [[nodiscard]] const std::map<sagas::SagaId, Problem>& problems() const { return problems_; }
  // Returns nullopt if the saga needs no run, and an empty name if no process has the run.
  [[nodiscard]] std::optional<std::string> process(const sagas::SagaId& id) const;
  // Returns whether a session defines the saga with this name.
  [[nodiscard]] bool is_defined(const std::string& saga_name) const {
    return leader_.delivery.instance_count(saga_resource(saga_name)) > 0;
  }
  // The sagas of one name that need a run.
  struct Backlog {
    std::string name;
    std::size_t instances = 0;  // the sessions that define the name
    std::size_t sagas = 0;
    sagas::SagaId oldest;
    std::uint64_t since_ms = 0;  // when `oldest` began to need its run, on the term clock
    bool is_stalled = false;     // processes exist, but a run has waited `stall_ms` for capacity
  };
  [[nodiscard]] std::vector<Backlog> backlogs() const;

 private:
  // The runs of one name, by number. Numbers increase, and runs are dispatched in their order.
  struct Queue {
    std::map<std::uint64_t, sagas::SagaId> runs;
    std::uint64_t last_dispatched = 0;
    std::size_t dispatched = 0;
  };
  using Queues = std::map<std::string, Queue>;
  struct Run {
    Queues::iterator queue;
    std::uint64_t number = 0;
    std::uint64_t since_ms = 0;
    std::uint64_t idle_since_ms = 0;  // since when processes have had it without progress; monotonic
    std::uint32_t losses = 0;         // of processes, since the last new step
    bool is_counted = false;          // in Queue::dispatched
  };
  // An add_step call that waits.
  struct StepCall {
    std::size_t position = 0;
    Boxed<sagas::Step> step;  // reset once it is known to equal the applied step
    std::uint64_t deadline_ms = 0;
    Callback<wire::AddStepResponse> done;

    [[nodiscard]] bool is_over(std::uint64_t now_ms) const {
      return deadline_ms <= now_ms || done.is_cancelled();
    }
  };
  using Responses = std::vector<std::pair<Callback<wire::AddStepResponse>, wire::AddStepResponse>>;

  // Requests of functions (saga_replay.cc).
  [[nodiscard]] std::optional<Error> check_new_step(const sagas::SagaId& id, const sagas::Step& step);
  // Fails the run and returns an error if the budget has no capacity for the saga to grow by `bytes`.
  [[nodiscard]] std::optional<Error> charge(const sagas::SagaId& id, std::size_t bytes);
  // Returns the response to the call, or nullopt if the call keeps waiting.
  [[nodiscard]] std::optional<wire::AddStepResponse> resolve(const sagas::SagaId& id, StepCall& call,
                                                             bool was_added);
  // Removes the saga's calls that have a response.
  [[nodiscard]] Responses take_responses(const sagas::SagaId& id, bool was_added);

  // Assignment (saga_runs.cc).
  // Returns null unless the saga is open and not paused.
  [[nodiscard]] const sagas::Saga* find_runnable(const sagas::SagaId& id) const;
  void dispatch(Queues::value_type& named);
  void release_capacity(Run& run);
  void withdraw(const sagas::SagaId& id);
  void fail_hung_runs();
  // Records the problem, and passes the run to the next process.
  void fail(const sagas::SagaId& id, Problem::Kind kind, const std::string& message);

  LeaderContext& leader_;
  const Propose propose_;
  std::uint64_t last_number_ = 0;
  std::uint64_t next_check_ms_ = 0;  // for hung runs
  Queues queues_;
  std::map<sagas::SagaId, Run> runs_;
  std::map<sagas::SagaId, std::vector<StepCall>> calls_;
  std::map<sagas::SagaId, Problem> problems_;
};

}  // namespace vow::services

// Runs sagas on the leader. The pure scheduler (state/saga/step_scheduler.h) decides which steps to attempt;
// this service passes the attempts to an executor and proposes their results to the log.
//
//   applied record ──▶ scheduler ──▶ StepExecutor (participant session or HTTP) ──▶ scheduler ──▶ new record
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/saga/http_step_executor.h"
#include "coordinator/service/saga/saga_runs.h"
#include "coordinator/service/saga/session_step_executor.h"
#include "coordinator/service/txn/txn_service.h"
#include "coordinator/state/saga/step_scheduler.h"

namespace vow::services {

class SagaService final : public SagaApi {
 public:
  // `leader` and `transactions` must outlive this object.
  SagaService(LeaderContext& leader, TxnService& transactions, HttpStepOptions http, Random random);
  SagaService(const SagaService&) = delete;
  SagaService& operator=(const SagaService&) = delete;

  void add_step(const wire::AddStepRequest& request, Callback<wire::AddStepResponse> done) override;
  [[nodiscard]] Result<void, Error> end_saga(const wire::EndSagaRequest& request) override;
  void await_saga(const sagas::SagaId& id, std::uint32_t wait_ms, SagaStatusCallback done) override;

  // Returns an error unless the saga has finished, for example because it never started. The saga must not be
  // running.
  [[nodiscard]] std::optional<Error> check_has_finished(const sagas::SagaId& id);

  // Must be called for every applied saga record, even if it had no effect.
  void on_applied(const sagas::Record& record);
  // Handles a transaction that all participants have committed.
  void on_committed(const txn::Xid& xid);
  [[nodiscard]] SessionStepExecutor& session_executor() { return session_executor_; }
  // Handles the result of an attempt at a step, or the loss of a run.
  void on_report(const Report& report) {
    if (report.action == txn::Action::run_saga)
      runs_.on_lost(report);
    else
      session_executor_.on_report(report);
  }

  void tick();
  // Resumes a batch of the sagas from earlier terms.
  void resume_batch();
  [[nodiscard]] bool is_resuming() const { return resume_slot_ < leader_.machine.sagas().slots(); }
  void process_output();
  [[nodiscard]] bool has_output() const { return scheduler_.has_output(); }

  // Completes all waiting calls when leadership is lost.
  void shutdown();

  [[nodiscard]] bool retry(const sagas::SagaId& saga) {
    return scheduler_.retry(saga, leader_.clock_ms()) || runs_.retry(saga);
  }

  [[nodiscard]] const sagas::StepScheduler& scheduler() const { return scheduler_; }
  [[nodiscard]] sagas::StepScheduler& scheduler() { return scheduler_; }
  [[nodiscard]] const SagaRuns& runs() const { return runs_; }
  [[nodiscard]] const LeaderContext& context() const { return leader_; }
  [[nodiscard]] const TxnService& transactions() const { return transactions_; }

 private:
  // Returns true once all branches of the saga's transaction have committed, because its steps may read that
  // transaction's writes.
  [[nodiscard]] bool can_start(const sagas::SagaId& saga);
  // Returns the id if the saga is unfinished and can start.
  [[nodiscard]] std::optional<sagas::SagaId> find_started(const std::string& saga);
  void propose(sagas::Record record);
  // Proposes a record for a client, unless one of its type is pending for the saga, so that retries cost
  // nothing.
  void propose_once(const sagas::SagaId& saga, sagas::Record record);
  // Appends a record of the scheduler to the queue of its principal.
  void enqueue(sagas::Record record);
  // Proposes the queued records of each principal, in order, while its unapplied work is below the limit.
  void propose_queued();
  // Returns whether the queue of the saga's principal has no capacity for the output of this result.
  [[nodiscard]] bool overflows_queue(const sagas::Attempt& attempt, const sagas::AttemptResult& result) const;
  void on_result(const sagas::Attempt& attempt, sagas::AttemptResult result);
  // Withdraws the attempt. Returns false if it has already been sent.
  [[nodiscard]] bool cancel(const sagas::Attempt& attempt);
  void send(const sagas::Attempt& attempt);
  // Completes a transactional step once all branches of its committed transaction have finished.
  void await_branches(const sagas::Attempt& attempt);
  void on_step_confirmed(const sagas::Attempt& attempt);
  [[nodiscard]] StepExecutor& executor_for(std::string_view call);

  // A call that waits for a saga.
  struct Waiter {
    std::uint64_t deadline_ms = 0;
    SagaStatusCallback done;

    [[nodiscard]] bool is_over(std::uint64_t now_ms) const {
      return deadline_ms <= now_ms || done.is_cancelled();
    }
  };
  [[nodiscard]] bool is_running(const sagas::SagaId& saga) const {
    return leader_.machine.sagas().find(saga) != nullptr;
  }
  void notify_waiters(const sagas::SagaId& id, const sagas::Saga& saga);
  void expire_waiters();

  // The scheduler's records of one principal. The log is applied in order, so all clients wait for the work
  // that it contains, and a participant can return the results of many paced steps at once.
  struct RecordQueue {
    std::deque<sagas::Record> records;  // not proposed yet
    std::size_t output_bytes = 0;       // in `records`
    std::size_t unapplied_work = 0;     // of the proposed records
  };
  using RecordQueues = std::map<std::string, RecordQueue>;
  struct UnappliedWork {
    RecordQueues::iterator queue;  // stays valid, because `work` is positive
    std::size_t work = 0;
  };

  LeaderContext& leader_;
  TxnService& transactions_;
  sagas::StepScheduler scheduler_;
  SessionStepExecutor session_executor_;
  HttpStepExecutor http_executor_;
  std::size_t resume_slot_ = 0;
  std::set<sagas::SagaId> deferred_;  // sagas that wait for their transaction to finish
  std::map<txn::Xid, std::vector<sagas::Attempt>>
      by_transaction_;  // transactional steps with unfinished branches
  std::map<sagas::SagaId, std::vector<Waiter>> waiters_;
  std::set<std::pair<sagas::SagaId, std::size_t>> proposed_;  // by propose_once(), with the index of the type
  RecordQueues queues_;                                       // by principal
  std::multimap<std::pair<sagas::SagaId, std::size_t>, UnappliedWork> unapplied_;  // keyed like proposed_
  SagaRuns runs_{leader_, std::bind_front(&SagaService::propose_once, this)};
};

}  // namespace vow::services

// The state of a transaction in one process, either its initiator or a participant.
//
//             commit(): prepare, vote, request               decision
//    active ────────────────────────────────────▶ committing ──────────▶ finished
//      │ rollback(), or a prepare fails               │ timeout
//      └──▶ finished                                  └──▶ in doubt
//
// In doubt, the branches stay prepared until a command or recovery finishes them. Invariants:
// - A branch that has voted is rolled back only on the coordinator's decision.
// - PhaseTwo holds every prepared branch until it is finished.
//
// Several threads may use the transaction until it is closed, which is the first step of its commit, vote or
// rollback. close() waits for their running operations, and afterwards one thread owns all state.
//
// The commit of a registered transaction lists no branches. It covers every branch whose vote was accepted,
// even if its request then failed, and also the branches of Seata's clients, which this process never sees.
#pragma once

#include <atomic>
#include <compare>
#include <condition_variable>
#include <exception>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

#include "common/types/xid.h"
#include "participant-sdk/cpp/core/client_core.h"
#include "participant-sdk/cpp/support/trace_span.h"
#include "participant-sdk/cpp/support/work_scope.h"
#include "participant-sdk/cpp/transaction/completion_callbacks.h"

#include "vow/resource.h"
#include "vow/service.h"

namespace vow::sdk {

// A row on which an earlier attempt had a version conflict.
struct ConflictRow {
  std::string resource;
  std::string table;
  row_key key;
  row_request::kind lock;  // the lock mode that the attempt needed
  auto operator<=>(const ConflictRow&) const = default;
};

// The state carried from one attempt to the next.
struct RetryState {
  std::uint64_t start_time_ms = 0;      // start of the first attempt, or 0
  std::optional<txn::Xid> first_xid{};  // the xid of the first attempt that had a coordinator
  // Rows with conflicts. The next attempt locks them as soon as it enlists their database, so it queues
  // instead of conflicting again.
  std::set<ConflictRow> conflicts;
  // Rows that action callbacks accessed. They are never locked in advance, because the callbacks' own local
  // transactions would block.
  std::set<std::tuple<std::string, std::string, row_key>> action_rows;
  // The winner of the deadlock that aborted the last attempt, or empty.
  std::string deadlock_winner;
  bool is_last_attempt = false;
  bool needs_home = false;                      // an attempt on another cluster needed the home
  std::optional<std::uint32_t> saga_cluster{};  // set for a saga step, which commits with its saga's record
  TraceSpan span{};                             // covers all attempts
};

// Thrown before any prepare if a transaction without a coordinator needs one, or if a transaction on another
// cluster needs the home. The body is then run again.
struct NeedsCoordinator : std::exception {
  [[nodiscard]] const char* what() const noexcept override {
    return "this transaction needs a coordinator, but none is reachable";
  }
};

// Leaves a body whose result has requested a rollback. The application never sees it.
struct RollbackRequested : std::exception {
  [[nodiscard]] const char* what() const noexcept override {
    return "the function's result requested a rollback";
  }
};

class Transaction {
 public:
  // Begins a new transaction on `target`, or a registered one on the home. Waits for a session. Throws
  // unavailable, or misuse.
  Transaction(ClientCore& core, std::string name, const run_options& options, const Target& target);
  // Begins a transaction without a coordinator. It can commit on a single database, and throws
  // NeedsCoordinator for anything more.
  struct WithoutCoordinator {};
  Transaction(ClientCore& core, std::string name, const run_options& options, WithoutCoordinator);
  // Joins another process's transaction as a participant. Waits for a session. Throws unavailable or misuse.
  Transaction(ClientCore& core, std::string name, const run_options& options, const Context& context);
  // Rolls back if the transaction is still active.
  ~Transaction();
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;

  // Returns whether NeedsCoordinator was thrown, even if the application caught it.
  [[nodiscard]] bool needed_coordinator() const { return needed_coordinator_; }
  [[nodiscard]] std::string xid() const;
  [[nodiscard]] bool has_coordinator() const { return has_coordinator_; }
  [[nodiscard]] bool is_registered() const { return is_registered_; }
  // Returns the xid to the application. It may query the outcome later, so the coordinator must decide the
  // transaction.
  [[nodiscard]] const std::string& expose_xid();
  // Returns the deadline by the system's monotonic clock.
  [[nodiscard]] Instant deadline() const;

  // Returns the resource's XA branch, which the first call begins. After an exception, the transaction cannot
  // commit.
  [[nodiscard]] branch& enlist(resource& target, access_mode mode = access_mode::read_write);
  [[nodiscard]] bool has_read_only_branch(const std::string& resource) const;
  // A factory for a branch. enlist_barrier() adds a branch that uses a barrier row instead of a prepared
  // transaction. After an exception, the transaction cannot commit.
  using MakeBranch = std::function<std::unique_ptr<branch>(const preparation& id)>;
  void enlist_barrier(resource& target, const MakeBranch& make);
  // Returns the index and request headers of a new outgoing call. This function and the next four implement
  // vow::call.
  [[nodiscard]] std::pair<std::uint32_t, headers> next_call(std::string_view host, access_mode mode);
  [[nodiscard]] std::pair<std::uint32_t, headers> next_seata_call(std::string_view target);
  void complete_call(std::uint32_t call_index, const headers& response_headers);
  [[nodiscard]] bool complete_expected_call(std::uint32_t call_index, const headers& response_headers);
  void fail_call(std::uint32_t call_index, std::exception_ptr cause);

  // Executes a row operation. Returns false if the row is missing or has another version. After an exception,
  // the transaction cannot commit.
  [[nodiscard]] bool access_row(resource& target, const row_request& request);
  // Records a version conflict for the next attempt and throws conflict.
  [[noreturn]] void throw_conflict(const std::string& resource, const row_request& request);
  // Records that an action's callback accesses the row.
  void note_action_row(const std::string& resource, const row_request& request);
  // Marks the transaction as rollback-only. The commit throws the first cause.
  void set_rollback_only(std::exception_ptr cause);
  // Marks the calling thread as running the application's work in this transaction.
  [[nodiscard]] WorkScope enter_work();
  // Throws RollbackRequested, or else the retryable error that the body has caught and turned into its result.
  [[noreturn]] void roll_back_for_result();
  // Returns whether the transaction is from client::begin(), so that the application commits it.
  [[nodiscard]] bool is_explicit() const { return is_initiator() && !retry_state_; }
  // Starts the transaction's span, if the client has a tracer. The commit, the vote or the rollback finishes
  // it.
  void start_span(std::string_view span_name, std::string_view parent);
  [[nodiscard]] TraceSpan& trace() { return span_; }
  // Attaches the state shared with earlier and later attempts, and starts the attempt's span.
  void set_retry_state(std::shared_ptr<RetryState> retry_state);

  // Implements tx::lock().
  std::uint64_t take_lock(std::string_view name, lock_options options);
  // Adds a saga to the commit and returns its id.
  std::string start_saga(wire::NewSaga saga, bool on_home);
  // Makes the transaction execute or compensate a saga step. It commits only if the saga still needs that.
  void set_saga_step(wire::SagaStepResult step) { step_ = std::move(step); }
  // Adds a callback that runs, in registration order, when the commit begins.
  void before_prepare(std::function<void()> work);
  void add_callback(bool if_committed, std::function<void()> callback);

  // Prepares a participant's branches and votes for them. Returns them together with the branches of the
  // services it called.
  [[nodiscard]] std::vector<preparation> vote();
  // Commits and waits a limited time for all branches to finish. Throws unless the transaction committed.
  void commit();
  // Sleeps. Returns false if a stop was requested.
  [[nodiscard]] bool sleep_for(std::chrono::milliseconds time) const;
  // Rolls back after the application threw. Returns the exception for the caller: the original, or a
  // retryable rolled_back if the cause is transient, or the error of throw_if_work_escaped().
  [[nodiscard]] std::exception_ptr rollback_after(std::exception_ptr thrown);
  // Same as rollback_after(), for a served request. Lets the caller continue after an expected error, and
  // prefers an error that the handler has caught to the handler's own (docs/internals/participant-protocol.md).
  [[nodiscard]] std::exception_ptr fail_request(std::exception_ptr thrown);
  // Rolls back without throwing for failed branches, which are rolled back when their connection closes or
  // their deadline passes.
  void rollback();
  // Throws misuse if rollback() has found that the application committed a part of a branch by itself.
  void throw_if_work_escaped() const;
  // Waits a limited time for all branches to confirm the rollback that an initiator has requested for a
  // registered transaction, if any. Throws if another client has committed it, or if `will_retry` and the
  // rollback has not finished.
  void await_rollback(bool will_retry);
  // Records the path of a served request in a registered transaction. Throws if it is a duplicate.
  void claim_path();

 private:
  enum class State : std::uint8_t { active, committing, finished };
  struct Enlisted {
    std::string resource{};  // a copy, because the resource may be destroyed first
    preparation id;
    std::unique_ptr<vow::branch> work{};
    std::shared_ptr<HeldBranch> held{};      // set once prepared
    std::unique_ptr<SharedBranch> shared{};  // replaces `work` for a shared branch
    access_mode mode = access_mode::read_write;
    [[nodiscard]] vow::branch* active_branch() const { return shared ? shared->work.get() : work.get(); }
  };

  // The scope of a function that may block, and therefore does not hold `mutex_`. The operations of different
  // threads on one subject, such as a resource, run in turn.
  class Operation {
   public:
    // Waits for this thread's turn. Throws if the transaction is closed.
    Operation(Transaction& owner, std::string subject_name);
    ~Operation();
    Operation(const Operation&) = delete;
    Operation& operator=(const Operation&) = delete;

    const std::string subject;
    const std::thread::id thread = std::this_thread::get_id();

   private:
    Transaction& owner_;
  };

  // Locks `mutex_`. Throws if the transaction is closed, with `subject` in the message.
  [[nodiscard]] std::unique_lock<std::mutex> lock_open(std::string_view subject) const;
  // Rejects further work, and waits for the operations of other threads. Any such operation prevents the commit.
  void close() { close(std::unique_lock(mutex_)); }
  void close(std::unique_lock<std::mutex> lock);
  // Removes and returns the next before_prepare callback. Closes the transaction if none is left, or if it
  // cannot commit.
  [[nodiscard]] std::optional<std::function<void()>> take_callback_or_close();
  // Returns the cause that makes the transaction rollback-only, or null.
  [[nodiscard]] std::exception_ptr rollback_cause() const;

  // Throws if the coordinator has rolled back because the lease of a named lock ended.
  void throw_if_lease_ended(const wire::TransactionResponse& response) const;

  struct OwnLock {
    std::uint64_t token = 0;
    bool is_shared = false;
    std::int64_t lease = 0;
  };

  // A request to another service.
  struct Call {
    Path path = root_path;
    std::string host{};     // set if the call may write
    bool is_seata = false;  // The response has no `vow-branches`.
    bool completed = false;
    bool has_succeeded = false;           // as opposed to an expected error
    std::vector<preparation> branches{};  // from the response
    std::exception_ptr failure{};         // why the call is incomplete, if that is known
  };

  [[nodiscard]] bool is_initiator() const { return path_ == root_path; }
  // Both set the session and the xid of a new transaction.
  void begin_native(const Target& target);
  void begin_registered();
  [[nodiscard]] txn::Xid request_registered_xid(const wire::BeginRegisteredRequest& request);
  // Throws misuse unless this process has begun the transaction.
  void require_initiator(std::string_view feature) const;

  [[nodiscard]] bool is_seata_call(std::uint32_t call_index) const;
  // Throws, and prevents the commit, if the call has already been completed by a successful response.
  void note_success(std::uint32_t call_index);
  void mark_completed(std::uint32_t call_index, std::vector<preparation> branches);
  // Returns whether an earlier call has left a prepared branch, with its writes, at the host.
  [[nodiscard]] bool has_prepared_branch_at(std::string_view host) const;
  // Returns the error of the first call that has failed, or null.
  [[nodiscard]] std::exception_ptr call_failure() const;

  // Returns the XA branch with this name, or null.
  [[nodiscard]] branch* find_branch(const resource& target, const std::string& name) const;
  [[nodiscard]] branch& begin_branch(resource& target, const std::string& name, access_mode mode);
  branch& add_branch(Enlisted enlisted);
  // Continues the shared branch in this request.
  [[nodiscard]] branch& enlist_shared(resource& target, const std::string& name, const MakeBranch& make);
  // Takes the shared branch from earlier calls, or creates it.
  [[nodiscard]] std::unique_ptr<SharedBranch> take_shared(resource& target, const std::string& name,
                                                          const MakeBranch& make);
  // Enlists a new shared branch or a receipt with the coordinator, which requests its vote at commit time.
  void send_enlistment(const std::string& resource, const std::string& name, std::uint64_t number);
  // Ends this request's savepoint in each shared branch.
  void end_shared_calls(bool keep);
  // Releases the shared branches to later calls, and returns them and their receipts for `vow-branches`.
  [[nodiscard]] std::vector<preparation> hand_over_shared();
  // Returns the error that prevents this request's success whatever its handler does, or null.
  [[nodiscard]] std::exception_ptr recorded_error();
  // Returns `caught`, which the handler has replaced with its own error, if it is retryable. Otherwise null.
  [[nodiscard]] std::exception_ptr retryable_cause(const std::exception_ptr& caught) const;
  // Implements fail_request() for a handler that has chosen a status. Throws the error that replaces it, if any.
  void fail_with_status(service::http_error& response);
  [[nodiscard]] bool may_continue_after(int status) const;

  [[nodiscard]] bool is_transient(const std::exception& thrown) const;
  // Enables deadlock detection if the transaction spans resources or processes. Requires `mutex_`.
  void track_if_distributed();
  // Disables deadlock interruption. Throws if the transaction was already chosen as a victim.
  void stop_deadlock_tracking();
  void check_deadline(const resource& target) const;
  // Votes for one of the `prepared` branches. Unless the vote is accepted, ends the transaction and throws.
  void vote_for(const Enlisted* enlisted, const std::vector<Enlisted*>& prepared);
  // Ends the branches after the vote for `failed` was not accepted.
  void end_branches_after_vote(const Enlisted* failed, bool is_rolled_back,
                               const std::vector<Enlisted*>& prepared);
  branch& enlist_as(resource& target, std::string name, access_mode mode, const MakeBranch& make);
  // Waits for a connection to the transaction's cluster. Throws unavailable during an outage. Must precede the
  // first vote and the commit request, after which this process may no longer roll back on its own.
  void await_session() const;
  // Returns whether the commit or the vote may prepare a branch of this process.
  [[nodiscard]] bool may_prepare() const;
  [[noreturn]] void throw_unavailable(const Target& target) const;
  // Sets a participant's session, and returns its connection. Throws if the cluster is unconfigured or
  // unavailable.
  [[nodiscard]] std::shared_ptr<Connection> connect_to_cluster(std::uint32_t cluster_id);
  void require_coordinator();
  // Throws unless the transaction runs on the home: NeedsCoordinator if run() can move it there, otherwise
  // misuse. Requires `mutex_`.
  void require_home(std::string_view feature);
  [[nodiscard]] std::vector<preparation> remote_branches() const;
  void begin_commit();
  void run_commit();
  // Runs the callbacks for this outcome, at most once.
  void run_completion_callbacks(bool is_committed);
  // Defers the callbacks until the branches learn the outcome.
  void defer_callbacks();
  [[nodiscard]] bool access_row(branch& local, const std::string& resource, const row_request& request);
  void lock_conflict_rows(branch& local, const std::string& resource);
  // Returns whether a saga is involved, which requires a coordinator decision even without branches.
  [[nodiscard]] bool involves_saga() const { return !sagas_.empty() || step_; }
  // Returns whether the transaction commits in one phase, and if so, changes its xid.
  [[nodiscard]] bool choose_one_phase();
  void commit_one_phase();
  void for_each(const std::function<void(Enlisted&)>& task);
  [[nodiscard]] std::vector<Enlisted*> prepare();
  [[nodiscard]] std::optional<wire::TransactionResponse> decide(wire::CommitRequest& commit,
                                                                const std::vector<Enlisted*>& prepared);
  // Returns whether the transaction committed, given the result of decide(). If the outcome is unknown,
  // leaves the branches in doubt and throws.
  [[nodiscard]] bool resolve_outcome(const std::optional<wire::TransactionResponse>& response,
                                     const std::vector<Enlisted*>& prepared);
  void wait_for_remote_branches(const wire::CommitRequest& decided);
  // Returns the application's labels and, for a retry, the label that names the first attempt.
  [[nodiscard]] std::vector<std::string> labels() const;
  [[nodiscard]] wire::CommitRequest commit_request(const std::vector<Enlisted*>& prepared) const;
  [[nodiscard]] wire::RollbackRequest rollback_request() const;
  [[nodiscard]] wire::Vote vote_request(const Enlisted& enlisted, const Connection& connection) const;
  // Returns `wait_finished_ms` for a request that waits until `until`.
  [[nodiscard]] std::chrono::milliseconds wait_time(Instant until) const;
  // Requests a rollback, and sets `rollback_response_`. Returns whether the coordinator confirmed it.
  [[nodiscard]] bool request_rollback();
  // Repeats the rollback request until its result is final, and updates `rollback_response_`.
  void poll_rollback(Instant until);
  // Rolls back a registered transaction with a refused vote, because a failed request may have left branches
  // in it.
  void refuse();
  void finish_branch(Enlisted& enlisted, bool committed);
  void roll_back_branch(Enlisted& enlisted);
  void roll_back_unprepared(branch& work);
  void finish(bool committed);
  void leave_in_doubt(const std::vector<Enlisted*>& prepared);

  ClientCore& core_;
  const std::string name_;
  const run_options options_;
  CoordinatorSession* session_ = nullptr;  // leads to the xid's cluster; null without a coordinator
  std::string xid_;
  txn::Xid issued_xid_{};  // `xid_`, if this process began the transaction with a coordinator
  Instant deadline_;
  State state_ = State::active;
  bool has_coordinator_ = true;
  bool is_registered_ = false;
  // Set while a failure must roll back the whole registered transaction: in the initiator unless its commit
  // request may have won, and in a called service once it has voted or made a call.
  std::atomic<bool> aborts_on_failure_{false};
  bool is_rolling_back_ = false;  // The initiator has requested that rollback, and has not awaited it.
  std::atomic<bool> needed_coordinator_{false};
  Path path_ = root_path;
  std::optional<wire::SagaStepResult> step_;
  std::uint64_t start_time_ms_ = 0;            // first attempt's start, by the coordinator's clock
  std::vector<std::string> remote_resources_;  // a participant's view of the callers' resources
  std::optional<wire::TransactionResponse> rollback_response_;
  std::exception_ptr escaped_work_;  // guarded by `mutex_` during rollback(), whose branches run in parallel
  TraceSpan span_;

  // Guards the members below until the transaction is closed. It is never held during a wait or a callback. A
  // thread that outlives the body can still reach the first group, and `xid_`, so those stay guarded.
  mutable std::mutex mutex_;
  bool is_closed_ = false;
  bool xid_exposed_ = false;
  std::exception_ptr failure_;  // set if the transaction is rollback-only

  // The application's exception from a TCC try. It prevents the commit too, but a called service can still
  // respond with an expected error, because the try has left no work.
  std::exception_ptr try_failure_;
  std::vector<const Operation*> operations_;  // running or waiting, in order of arrival
  std::condition_variable operation_ended_;
  std::vector<Enlisted> branches_;
  std::uint32_t xa_branches_ = 0;       // XA branches begun, including failed ones
  std::uint32_t barrier_branches_ = 0;  // the same for barrier branches
  std::vector<Call> calls_;
  std::shared_ptr<WaitTracker> tracker_;  // null until the first enlistment
  bool is_tracked_ = false;
  std::list<std::function<void()>> before_prepare_;
  std::vector<wire::NewSaga> sagas_;  // started by the commit
  std::map<std::string, OwnLock, std::less<>> locks_;
  // If set, the coordinator must decide the transaction, because only it knows whether the locks are still
  // held.
  bool lock_requested_ = false;
  std::shared_ptr<RetryState> retry_state_;         // null if there are no retries
  std::string rollback_reason_;                     // for the coordinator's history
  std::shared_ptr<CompletionCallbacks> callbacks_;  // null if there are none or they were deferred
};

// client::run(): runs `body` in new transactions until one is committed, or the last attempt has failed.
void run_until_committed(ClientCore& core, std::string_view name, const run_options& options,
                         const std::function<void(tx&)>& body,
                         std::optional<std::uint32_t> saga_cluster = {});
// Implements ClientCore::RunSagaStep.
void run_saga_step(ClientCore& core, const wire::Command& command, std::stop_token stop,
                   const SagaStepBody& body);

}  // namespace vow::sdk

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
#pragma once

#include <atomic>
#include <compare>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "participant-sdk/core/client_core.h"
#include "participant-sdk/transaction/completion_callbacks.h"

#include "vow/resource.h"

namespace vow::sdk {

// A row on which an earlier attempt had a version conflict.
struct LostRow {
  std::string resource;
  std::string table;
  row_key key;
  row_request::kind lock;  // the lock mode that the attempt needed
  auto operator<=>(const LostRow&) const = default;
};

// The state carried from one attempt to the next.
struct EarlierAttempts {
  std::uint64_t begun_ms = 0;  // start of the first attempt, or 0
  // Rows with conflicts. The next attempt locks them as soon as it enlists their database, so it queues
  // instead of conflicting again.
  std::set<LostRow> lost;
  // Rows that action callbacks accessed. They are never locked in advance, because the callbacks' own local
  // transactions would block.
  std::set<std::tuple<std::string, std::string, row_key>> in_steps;
  // The winner of the deadlock that aborted the last attempt, or empty.
  std::string gave_way_to;
};

// Thrown before any prepare if a transaction without a coordinator needs one. The body is then run again.
struct NeedsCoordinator : std::exception {
  [[nodiscard]] const char* what() const noexcept override {
    return "this transaction needs a coordinator, but none is reachable";
  }
};

class transaction {
 public:
  // Begins a new transaction. Waits for a session. Throws unavailable, or misuse.
  transaction(client_core& core, std::string name, const run_options& options);
  // Begins a transaction without a coordinator. It can commit on a single database, and throws
  // NeedsCoordinator for anything more.
  struct WithoutCoordinator {};
  transaction(client_core& core, std::string name, const run_options& options, WithoutCoordinator);
  // Joins another process's transaction as a participant. Waits for a session. Throws unavailable or misuse.
  transaction(client_core& core, std::string name, const run_options& options, const Context& of);
  // Rolls back if the transaction is still active.
  ~transaction();
  transaction(const transaction&) = delete;
  transaction& operator=(const transaction&) = delete;

  // Returns whether NeedsCoordinator was thrown, even if the application caught it.
  [[nodiscard]] bool has_missed_coordinator() const { return has_missed_coordinator_; }
  [[nodiscard]] const std::string& xid() const { return xid_; }
  // Returns the xid to the application. It may query the outcome later, so the coordinator must decide the
  // transaction.
  [[nodiscard]] const std::string& tell_xid() {
    is_told_ = true;
    return xid_;
  }
  [[nodiscard]] const std::string& name() const { return name_; }
  // Returns the deadline by the system's monotonic clock.
  [[nodiscard]] Instant deadline() const;

  [[nodiscard]] branch& enlist(resource& on);
  // A factory for a branch. enlist_recorded() adds a branch that uses a barrier row instead of a prepared
  // transaction.
  using MakeBranch = std::function<std::unique_ptr<branch>(const preparation& as)>;
  void enlist_recorded(resource& on, const MakeBranch& make);
  // Returns the index and context header of a new outgoing call. This function and complete_call() are
  // thread-safe.
  [[nodiscard]] std::pair<std::uint32_t, std::string> next_call();
  void answered(std::uint32_t nth_call, const headers& with);

  // Executes a row operation. Returns false if the row is missing or has another version. After an exception,
  // the transaction cannot commit.
  [[nodiscard]] bool ask(resource& on, const row_request& about);
  // Records a version conflict for the next attempt and throws conflict.
  [[noreturn]] void has_lost(const std::string& resource, const row_request& about);
  // Records that an action's callback accesses the row.
  void leave_to_steps(const std::string& resource, const row_request& about) {
    if (attempts_) attempts_->in_steps.insert({resource, about.table, about.key});
  }
  // Marks the transaction as rollback-only.
  void has_failed(std::exception_ptr why) { failed_ = std::move(why); }
  // Attaches the state shared with earlier and later attempts.
  void continues(std::shared_ptr<EarlierAttempts> earlier);

  // Implements tx::lock().
  std::uint64_t take_lock(std::string_view name, lock_options options);
  // Adds a saga to the commit and returns its id. For `owner`, see wire::NewSaga; 0 means none.
  std::string then(std::string saga, std::string input, std::int64_t owner = 0);
  // Makes the transaction execute or compensate a saga step. It commits only if the saga still needs that.
  void is_step(wire::StepOfSaga step) { step_ = std::move(step); }
  // Adds a callback that runs, in registration order, when the commit begins.
  void before_prepare(std::function<void()> work);
  void afterwards(bool if_committed, std::function<void()> work);

  // Prepares a participant's branches and votes for them. Returns them together with the branches of the
  // services it called.
  [[nodiscard]] std::vector<preparation> vote();
  // Commits and waits a limited time for all branches to finish. Throws unless the transaction committed.
  void commit();
  // Sleeps. Returns false if a stop was requested.
  [[nodiscard]] bool pause(std::chrono::milliseconds time) const;
  // Rolls back after the application threw. Returns the exception for the caller: the original, or a
  // retryable rolled_back if the cause is transient.
  [[nodiscard]] std::exception_ptr undo(std::exception_ptr thrown);
  // Rolls back without throwing for failed branches, which are rolled back when their connection closes or
  // their deadline passes.
  void rollback();

 private:
  enum class State : std::uint8_t { working, committing, ended };
  struct Enlisted {
    std::string resource{};  // a copy, because the resource may be destroyed first
    preparation as;
    std::unique_ptr<vow::branch> work{};
    std::shared_ptr<HeldBranch> held{};      // set once prepared
    std::unique_ptr<SharedBranch> shared{};  // replaces `work` for a shared branch
    [[nodiscard]] vow::branch* at_work() const { return shared ? shared->work.get() : work.get(); }
  };

  struct OwnLock {
    std::uint64_t token = 0;
    bool is_shared = false;
  };

  // A request to another service.
  struct Call {
    Path path = root_path;
    bool answered = false;
    std::vector<preparation> branches;  // from the response
  };

  [[nodiscard]] branch& enlist_shared(resource& on, const MakeBranch& make);
  [[nodiscard]] bool is_transient(const std::exception& what) const;
  // Enables deadlock detection if the transaction spans resources or processes. Requires `calls_mutex_`.
  void watch_if_spread();
  // Disables deadlock interruption. Throws if the transaction was already chosen as a victim.
  void stay();
  void check_may_enlist(const resource& on) const;
  // Enlists the shared branches with the coordinator, which requests their votes at commit time.
  [[nodiscard]] std::vector<preparation> leave_to_others();
  branch& enlist_as(resource& on, std::string name, const MakeBranch& make);
  [[noreturn]] void fail_without_line() const;
  void need_coordinator();
  [[nodiscard]] std::vector<preparation> called() const;
  void check_calls();
  void commit_here();
  // Runs the callbacks for this outcome, at most once.
  void has_ended(bool is_committed);
  // Defers the callbacks until the branches learn the outcome.
  void leave_afterwards_to_branches();
  [[nodiscard]] bool ask(branch& in, const std::string& resource, const row_request& about);
  void lock_lost(branch& in, const std::string& resource);
  // Returns whether a saga is involved, which requires a coordinator decision even without branches.
  [[nodiscard]] bool is_of_saga() const { return !sagas_.empty() || step_; }
  void work_before_prepare();
  void commit_alone();
  void for_each(const std::function<void(Enlisted&)>& task);
  [[nodiscard]] std::vector<Enlisted*> prepare();
  [[nodiscard]] std::optional<wire::Answer> decide(const std::vector<Enlisted*>& prepared);
  void wait_for_others(const wire::Commit& decided);
  [[nodiscard]] wire::Commit commit_of(const std::vector<Enlisted*>& prepared) const;
  [[nodiscard]] wire::Rollback rollback_of_all() const;
  [[nodiscard]] wire::Vote vote_of(const Enlisted& one, const Connection& on) const;
  // Requests a rollback. Returns whether the coordinator confirmed it.
  [[nodiscard]] bool undo_at_coordinator();
  void end(Enlisted& one, bool committed);
  void finish(bool committed);
  void leave_in_doubt(const std::vector<Enlisted*>& prepared);
  [[noreturn]] void fail(const wire::Answer& answer) const;

  client_core& core_;
  const std::string name_;
  const run_options options_;
  std::string xid_;
  Instant deadline_;
  State state_ = State::working;
  bool has_coordinator_ = true;
  std::atomic<bool> is_told_{false};
  std::atomic<bool> has_missed_coordinator_{false};
  Path path_ = root_path;
  std::vector<Enlisted> branches_;
  std::uint32_t recorded_ = 0;  // recorded branches begun, including failed ones
  mutable std::mutex calls_mutex_;
  // Guarded by calls_mutex_ while the body runs. Afterwards only one thread uses them.
  std::vector<Call> calls_;
  std::shared_ptr<WatchedWork> work_;  // same guard; null until the first enlistment
  bool is_watched_ = false;            // same guard
  std::vector<std::function<void()>> before_prepare_;
  std::vector<wire::NewSaga> sagas_;  // started by the commit
  std::optional<wire::StepOfSaga> step_;
  std::map<std::string, OwnLock, std::less<>> locks_;
  // If set, the coordinator must decide the transaction, because only it knows whether the locks are still
  // held.
  bool has_asked_for_lock_ = false;
  std::shared_ptr<EarlierAttempts> attempts_;  // null if there are no retries
  std::uint64_t begun_ms_ = 0;                 // first attempt's start, by the coordinator's clock
  std::vector<std::string> elsewhere_;         // a participant's view of the callers' resources
  std::string why_undone_;                     // for the coordinator's history
  std::exception_ptr failed_;                  // set if the transaction is rollback-only
  std::shared_ptr<Afterwards> afterwards_;  // null if there are none or they were deferred
};

// client::run(): runs `body` in new transactions until one is committed, or the last attempt has failed.
void run_until_committed(client_core& core, std::string_view name, const run_options& options,
                         const std::function<void(tx&)>& body);
// Implements client_core::RunSagaStep.
void run_saga_step(client_core& core, const wire::Command& command, std::stop_token stop,
                   const SagaStepBody& body);

}  // namespace vow::sdk

// A transaction in one process, as the application's code sees it. A derived class adds the process's role: it is an
// Initiator, or a CalledService.
//
//               commit(), vote()               a vote or the commit              the decision
//    active ─────────────────────▶ preparing ─────────────────────────▶ in_doubt ─────────────▶ committed
//       │                             │         request may be sent        │
//       │ rollback()                  │ a prepare fails                    │ the decision
//       └─────────────────────────────┴──────────▶ rolled_back ◀───────────┘
//
// Until it is in doubt, the transaction cannot have committed anywhere, so this process may roll back on its own.
// Afterwards it must not: if a commit request has arrived and only its response is lost, a local rollback would
// undo one half of a committed transaction. A transaction whose decision does not arrive stays in doubt, and so does
// a called service after its votes. Its branches stay prepared until a command or recovery finishes them.
// A one-phase commit is in doubt while its database commits. A commit that prepares nothing and needs no decision
// skips that state.
//
// A failed operation prevents the commit, even if the application catches its error.
//
// Several threads may use the transaction while it is active; see parts/gate.h.
#pragma once

#include <exception>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "participant-sdk/cpp/support/work_scope.h"
#include "participant-sdk/cpp/transaction/parts/callbacks.h"
#include "participant-sdk/cpp/transaction/parts/calls.h"
#include "participant-sdk/cpp/transaction/parts/requests.h"
#include "participant-sdk/cpp/transaction/parts/row_locks.h"

#include "vow/resource.h"

namespace vow::sdk {

// Leaves a body whose result has requested a rollback. The application never sees it.
struct RollbackRequested : std::exception {
  [[nodiscard]] const char* what() const noexcept override {
    return "the function's result requested a rollback";
  }
};

// Returns whether a caller would retry after this exception, which may be null.
[[nodiscard]] bool makes_caller_retry(const std::exception_ptr& thrown);

class Transaction {
 public:
  virtual ~Transaction() = default;
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;

  [[nodiscard]] std::string xid() const;
  // Returns the xid to the application. It may query the outcome later, so the coordinator must decide the
  // transaction.
  [[nodiscard]] const std::string& expose_xid();
  [[nodiscard]] bool has_coordinator() const { return context_.session != nullptr; }
  [[nodiscard]] bool is_registered() const { return context_.is_registered; }
  // Returns the deadline by the system's monotonic clock.
  [[nodiscard]] Instant deadline() const { return context_.core.clock().to_steady(context_.deadline); }
  [[nodiscard]] bool is_visible() const { return context_.is_visible; }
  // Sleeps. Returns false if a stop was requested.
  [[nodiscard]] bool sleep_for(std::chrono::milliseconds time) const;

  // Starts the transaction's span, if the client has a tracer. The commit, the vote or the rollback finishes it.
  void start_span(std::string_view span_name, std::string_view parent);
  [[nodiscard]] TraceSpan& trace() { return context_.span; }
  // Marks the calling thread as running the application's work in this transaction.
  [[nodiscard]] WorkScope enter_work();

  // After an exception from one of the next three functions, the transaction cannot commit.

  // Returns the resource's XA branch, which the first call begins.
  [[nodiscard]] branch& enlist(resource& target, access_mode mode = access_mode::read_write);
  // Adds a branch that uses a barrier row instead of a prepared transaction.
  void enlist_barrier(resource& target, const Branches::Make& make);
  // Executes a row operation. Returns false if the row is missing or has another version.
  [[nodiscard]] bool access_row(resource& target, const row_request& request);

  struct NewCall {
    std::uint32_t index = 0;
    call_mode mode = call_mode::single;
    headers request{};
  };
  // These record an outgoing call. After an exception, the transaction cannot commit.
  [[nodiscard]] NewCall begin_call(std::string_view target, std::optional<call_mode> mode);
  [[nodiscard]] NewCall begin_seata_call(std::string_view target);

  // These implement tx::lock() and tx::start_saga(). They throw misuse unless the role supports them.
  virtual std::uint64_t take_lock(std::string_view name, const lock_options& options);
  virtual std::string start_saga(wire::NewSaga saga, bool on_home);

  [[nodiscard]] const Branches& branches() const { return branches_; }
  [[nodiscard]] Calls& calls() { return calls_; }
  [[nodiscard]] RowLocks& rows() { return rows_; }
  [[nodiscard]] Callbacks& callbacks() { return callbacks_; }
  // Marks the transaction as rollback-only. The commit throws the first cause.
  void set_rollback_only(std::exception_ptr cause) { gate_.set_rollback_only(std::move(cause)); }

  // Throws RollbackRequested, or else the retryable error that the body has caught and turned into its result.
  [[noreturn]] void roll_back_for_result();
  // Rolls back after the application threw. Returns the exception for the caller: the original, or a
  // retryable rolled_back if the cause is transient, or the error of throw_if_work_escaped().
  [[nodiscard]] std::exception_ptr rollback_after(std::exception_ptr thrown);
  // Rolls back whatever has not committed and is not in doubt. Does not throw for branches that fail.
  void rollback();
  // Throws misuse if rollback() has found that the application committed a part of a branch by itself.
  void throw_if_work_escaped() const;

 protected:
  enum class State : std::uint8_t { active, preparing, in_doubt, committed, rolled_back };
  // An XA branch that is about to be opened.
  struct BranchPlan {
    std::string resource;
    std::string name;
    access_mode mode = access_mode::read_write;
    bool is_shared = false;
  };
  // Begins a branch in a database.
  using BeginBranch = std::function<std::unique_ptr<branch>(const preparation& id)>;

  Transaction(ClientCore& core, std::string name, run_options options);

  // The role implements the next six functions.

  // Called before the transaction gains a second branch, a barrier branch or a call.
  virtual void before_distribution(const Gate::Lock&) {}
  // Called before a request to another service.
  virtual void before_call(const Gate::Lock&) {}
  // Returns whether another process may already know the xid, which rules out a commit in one phase.
  [[nodiscard]] virtual bool is_known_elsewhere(const Gate::Lock&) const { return true; }
  // Returns whether the work on a resource runs in the shared branch, instead of a branch of its own.
  [[nodiscard]] virtual bool shares_branch(const Gate::Lock&, const std::string& /*resource*/,
                                           access_mode) const {
    return false;
  }
  // Adds the branch to branches_.
  [[nodiscard]] virtual branch& open_branch(const BranchPlan& plan, const BeginBranch& begin);
  // Calls roll_back_here(), and sees to the branches in other processes. `was_open` is false if an earlier call or the
  // commit protocol has already ended the transaction.
  virtual void roll_back(bool was_open) = 0;

  // Runs the before_prepare callbacks, closes the gate, and checks that the transaction may commit.
  void begin_commit();
  // Prepares the branches, and returns those that need a decision. If one fails, rolls back all of them.
  [[nodiscard]] std::vector<Enlisted*> prepare();
  // Ends the prepared branches after the vote for `failed` was not accepted.
  void end_branches_after_vote(const Enlisted& failed, const LeaderResponse& response);
  // Leaves the prepared branches to the coordinator's commands.
  void leave_in_doubt();
  void roll_back_here();
  // For the destructor of each role, since this class's own can no longer call roll_back().
  void roll_back_if_active() noexcept;
  // Returns the error that prevents the success of the application's work whatever that does, or null.
  [[nodiscard]] std::exception_ptr recorded_error();

  TransactionContext context_;
  State state_ = State::active;
  Gate gate_{context_};
  bool is_xid_exposed_ = false;  // guarded by the gate's mutex
  LockWaits waits_{context_};
  Branches branches_{context_, gate_};
  ResourceUses uses_{context_};
  Calls calls_{context_, gate_, uses_};
  RowLocks rows_{context_, gate_, waits_};
  Callbacks callbacks_{context_, gate_};
  Requests requests_{context_};

 private:
  [[nodiscard]] branch& begin_branch(Gate::Lock lock, resource& target, access_mode mode);
  // Waits for the turn of a shared call. Throws if the call must not be sent.
  void admit_shared_call(std::uint32_t index, std::string_view target);
  // Chooses the branch for a resource, and records its use. Throws if the transaction has written the resource elsewhere.
  [[nodiscard]] BranchPlan plan_branch(const Gate::Lock& lock, const std::string& resource, access_mode mode);
};

}  // namespace vow::sdk

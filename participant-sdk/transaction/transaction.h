// A transaction in the process that began it.
//
//                 commit(): prepares, votes, asks                 the answer
//   working ──────────────────────────────────────▶ committing ──────────────▶ ended
//      │                                                 │
//      │ rollback(), or a branch cannot prepare          │ no answer in time
//      └──────────────▶ ended                            └──────────────▶ in doubt
//
//   in doubt   its branches stay prepared. What the coordinator says later, or recovery finds, ends them
//
// What holds:
//   - A prepared branch is rolled back only when the coordinator says that its transaction is.
//   - Each branch that was prepared is held by PhaseTwo until it has ended.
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

// A row that others have changed under an earlier attempt at the same work.
struct LostRow {
  std::string resource;
  std::string table;
  row_key key;
  row_request::kind lock;  // as strong as the attempt needed it
  auto operator<=>(const LostRow&) const = default;
};

// What earlier attempts at the same work leave to the next.
struct EarlierAttempts {
  std::uint64_t begun_ms = 0;  // when the first began; 0: none has
  // Rows on which they lost. The next one locks them as soon as it has a branch in their database, and so waits for its
  // turn there.
  std::set<LostRow> lost;
  // Those that steps of actions have asked for, by resource and table. These have local transactions of their own, which
  // would wait for this one.
  std::set<std::tuple<std::string, std::string, row_key>> in_steps;
  // The transaction to which the last one gave way; empty: none.
  std::string gave_way_to;
};

// Nothing is prepared: the transaction can be run again, with a coordinator.
struct NeedsCoordinator : std::exception {
  [[nodiscard]] const char* what() const noexcept override {
    return "no coordinator answers, and this transaction needs one";
  }
};

class transaction {
 public:
  // Begins a new transaction. Waits for a session. Throws unavailable, or misuse.
  transaction(client_core& core, std::string name, const run_options& options);
  // Begins one although no coordinator answers. It can commit if one database does all of its work, and throws
  // NeedsCoordinator as soon as more is asked of it.
  struct WithoutCoordinator {};
  transaction(client_core& core, std::string name, const run_options& options, WithoutCoordinator);
  // The part of another process's transaction that is done here. Likewise.
  transaction(client_core& core, std::string name, const run_options& options, const Context& of);
  // If the transaction is still working, its work is lost.
  ~transaction();
  transaction(const transaction&) = delete;
  transaction& operator=(const transaction&) = delete;

  // NeedsCoordinator was thrown, whatever the program has made of it.
  [[nodiscard]] bool has_missed_coordinator() const { return has_missed_coordinator_; }
  [[nodiscard]] const std::string& xid() const { return xid_; }
  // To the program, which may ask the coordinator for its outcome later. So the coordinator has to know that.
  [[nodiscard]] const std::string& tell_xid() {
    is_told_ = true;
    return xid_;
  }
  [[nodiscard]] const std::string& name() const { return name_; }
  // By the machine's monotonic clock.
  [[nodiscard]] Instant deadline() const;

  [[nodiscard]] branch& enlist(resource& on);
  // Enlists one more branch, which is recorded rather than prepared.
  using MakeBranch = std::function<std::unique_ptr<branch>(const preparation& as)>;
  void enlist_recorded(resource& on, const MakeBranch& make);
  // The next call to another service: its number and its context. Thread-safe, as answered() is.
  [[nodiscard]] std::pair<std::uint32_t, std::string> next_call();
  void answered(std::uint32_t nth_call, const headers& with);

  // --- rows. Once one of these has thrown, the transaction cannot commit.
  // False: there is no such row, or it has another version.
  [[nodiscard]] bool ask(resource& on, const row_request& about);
  // The row is not as `about` relies on it. Throws conflict, and notes the row for the next attempt.
  [[noreturn]] void has_lost(const std::string& resource, const row_request& about);
  // A step of an action asks for it.
  void leave_to_steps(const std::string& resource, const row_request& about) {
    if (attempts_) attempts_->in_steps.insert({resource, about.table, about.key});
  }
  // From now on it can only be rolled back.
  void has_failed(std::exception_ptr why) { failed_ = std::move(why); }
  // It is the next of these attempts, and notes there what concerns the one after it.
  void continues(std::shared_ptr<EarlierAttempts> earlier);

  // tx::lock().
  std::uint64_t take_lock(std::string_view name, lock_options options);
  // `owner`: see wire::NewSaga; 0: there is none. Returns the saga's id.
  std::string then(std::string saga, std::string input, std::int64_t owner = 0);
  // It does this step, or undoes it, and is committed only if the saga still wants that.
  void is_step(wire::StepOfSaga step) { step_ = std::move(step); }
  // Work that is done when the commit begins, in the order in which it was added.
  void before_prepare(std::function<void()> work);
  void afterwards(bool if_committed, std::function<void()> work);

  // For a part: prepares its branches and votes for them. Returns these branches, and those that the called
  // services prepared.
  [[nodiscard]] std::vector<preparation> vote();
  // Returns once it is committed and, as far as it can wait for that, ended everywhere. Throws otherwise.
  void commit();
  // False: it was asked to stop.
  [[nodiscard]] bool pause(std::chrono::milliseconds time) const;
  // Rolls back after the program's work threw this. Returns what its caller is to be told: the same, or a rolled_back
  // that is retryable if the same work may succeed in a new transaction.
  [[nodiscard]] std::exception_ptr undo(std::exception_ptr thrown);
  // Rolls back the work. A branch that cannot be rolled back now is rolled back when its connection or
  // deadline ends; nothing is thrown for it.
  void rollback();

 private:
  enum class State : std::uint8_t { working, committing, ended };
  struct Enlisted {
    std::string resource{};  // its name; the resource itself may be gone before
    preparation as;
    std::unique_ptr<vow::branch> work{};
    std::shared_ptr<HeldBranch> held{};      // once it is prepared
    std::unique_ptr<SharedBranch> shared{};  // in the place of `work`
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
    std::vector<preparation> branches;  // of the answer
  };

  [[nodiscard]] branch& enlist_shared(resource& on, const MakeBranch& make);
  [[nodiscard]] bool is_transient(const std::exception& what) const;
  // Deadlocks are looked for from now on, if it has work in more than one place. `calls_mutex_` is held.
  void watch_if_spread();
  // From now on it does not give way to others. Throws if it has.
  void stay();
  void check_may_enlist(const resource& on) const;
  // Enlists the shared branches at the coordinator, which is to ask for their votes.
  [[nodiscard]] std::vector<preparation> leave_to_others();
  branch& enlist_as(resource& on, std::string name, const MakeBranch& make);
  [[noreturn]] void fail_without_line() const;
  void need_coordinator();
  [[nodiscard]] std::vector<preparation> called() const;
  void check_calls();
  void commit_here();
  // Runs what is wanted for this end, unless that was done.
  void has_ended(bool is_committed);
  // The outcome is not known yet: its branches will be told.
  void leave_afterwards_to_branches();
  [[nodiscard]] bool ask(branch& in, const std::string& resource, const row_request& about);
  void lock_lost(branch& in, const std::string& resource);
  // So the coordinator has to decide it, also without any branch.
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
  // Returns whether it is certain now that the transaction can never commit.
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
  std::uint32_t recorded_ = 0;  // begun, whatever became of them
  mutable std::mutex calls_mutex_;
  std::vector<Call>
      calls_;  // guarded by it while the program works; later one thread alone ends the transaction
  std::shared_ptr<WatchedWork> work_;  // likewise: a thread that calls reads it. Null: it has none yet
  bool is_watched_ = false;            // likewise
  std::vector<std::function<void()>> before_prepare_;
  std::vector<wire::NewSaga> sagas_;  // that begin with the commit
  std::optional<wire::StepOfSaga> step_;
  std::map<std::string, OwnLock, std::less<>> locks_;
  // Then the coordinator must hear of its end, and only the coordinator knows whether it still has its locks.
  bool has_asked_for_lock_ = false;
  std::shared_ptr<EarlierAttempts> attempts_;  // null: nobody will try again
  std::uint64_t begun_ms_ = 0;                 // by the coordinator's clock, when the first attempt was begun
  std::vector<std::string> elsewhere_;         // for a part: resources where the transaction had work before
  std::string why_undone_;                     // for the coordinator's history
  std::exception_ptr failed_;                  // why it can only be rolled back
  std::shared_ptr<Afterwards> afterwards_;  // null: nothing is wanted, or the branches will tell how it ends
};

// client::run(): runs `body` in new transactions until one is committed, or the last attempt has failed.
void run_until_committed(client_core& core, std::string_view name, const run_options& options,
                         const std::function<void(tx&)>& body);
// Implements client_core::RunSagaStep.
void run_saga_step(client_core& core, const wire::Command& command, std::stop_token stop,
                   const SagaStepBody& body);

}  // namespace vow::sdk

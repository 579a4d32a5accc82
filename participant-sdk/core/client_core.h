// The inside of a client: its link to the coordinator, the resources of this process, the prepared branches
// that it holds, and the threads that end branches when the coordinator asks for it.
#pragma once

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "coordinator/common/base/backoff.h"
#include "participant-sdk/branch/recent_branches.h"
#include "participant-sdk/branch/shared_branches.h"
#include "participant-sdk/deadlock/deadlock_reporter.h"
#include "participant-sdk/lock/lease_keeper.h"
#include "participant-sdk/propagation/dedup_cache.h"
#include "participant-sdk/session/coordinator_session.h"
#include "participant-sdk/support/thread_pool.h"
#include "participant-sdk/transaction/completion_callbacks.h"

#include "vow/client.h"
#include "vow/resource.h"

namespace vow::sdk {

// How many branches' outcomes one call may ask for.
inline constexpr std::size_t questions_max = 1'000;

inline BackoffOptions backoff_options(const retry& policy) {
  const auto ms = [](auto time) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(time.count(), 0));
  };
  return {ms(policy.first_wait), ms(policy.longest_wait)};
}

// A prepared branch of this process that has not ended. `busy` is set while a thread works on its end.
struct HeldBranch {
  std::string resource;
  preparation as;
  std::unique_ptr<vow::branch> work;
  bool busy = true;                       // guarded by the core's mutex
  std::optional<wire::Command> missed{};  // likewise: a command that came while it was busy
  std::uint64_t enlistment = 0;           // of a branch that was shared; else 0
};

class client_core final : private Probed {
 public:
  explicit client_core(client_options options);
  ~client_core();
  client_core(const client_core&) = delete;
  client_core& operator=(const client_core&) = delete;

  [[nodiscard]] const client_options& options() const { return options_; }
  [[nodiscard]] Link& link() { return link_; }
  [[nodiscard]] LeaseKeeper& leases() { return leases_; }
  [[nodiscard]] const Clock& clock() const { return clock_; }
  void log(log_level level, const std::string& message) const;
  [[nodiscard]] bool is_of_this_process() const;
  // Throws misuse if this is another process than the one that made it.
  void check_process() const;

  // --- for tests (test_hooks.h)
  // An exception thrown here ends the client. It must reach the code that called the client.
  void before(step at, const std::string& resource = {}) {
    if (probe_) reached(at, Edge::before, resource);
  }
  void after(step at, const std::string& resource = {}) {
    if (probe_) reached(at, Edge::after, resource);
  }
  [[nodiscard]] bool is_dead() const override { return dead_; }

  [[nodiscard]] std::uint64_t draw_nonce();
  [[nodiscard]] std::uint64_t draw(std::uint64_t below);
  [[nodiscard]] std::chrono::milliseconds backoff(const retry& policy, std::uint32_t failures);

  // Returns early if a stop is requested.
  void pause(std::chrono::milliseconds time, const std::stop_token& stop);

  [[nodiscard]] ServedCalls& served_calls() { return served_calls_; }
  [[nodiscard]] SharedBranches& shared() { return shared_; }
  [[nodiscard]] Tasks& tasks() { return tasks_; }
  // Whole transactions of run_async(). They wait for databases, and what ends them must not wait for them.
  [[nodiscard]] Tasks& runs() { return runs_; }
  // Tests decide themselves what happens at which moment, so there nobody looks for deadlocks.
  void watch(const std::shared_ptr<WatchedWork>& work) {
    if (!probe_) deadlocks_.add(work);
  }
  // Runs all of them at the same time (parallel.h); in tests one by one, so that each run is the same.
  void side_by_side(std::vector<std::function<void()>> all);

  // --- resources
  void add(resource& one);
  // The resource now has this step of sagas.
  void add_step(const resource& of, const std::string& step);
  // Waits until nobody uses the resource any more. Its held branches stay prepared, but are no longer held.
  void remove(resource& one);

  // --- held branches
  // Prepares a branch and holds it. Null if it is read-only. If this throws, `work` is still the caller's.
  [[nodiscard]] std::shared_ptr<HeldBranch> prepare(const std::string& resource, const preparation& as,
                                                    std::unique_ptr<vow::branch>& work);
  // From now on, others may end the branch.
  void let_go(const std::shared_ptr<HeldBranch>& branch);
  // Call it when the branch has ended. Tells the coordinator.
  void ended(const std::shared_ptr<HeldBranch>& branch, wire::Action::type action);
  // Logs what they throw.
  void run_afterwards(const Afterwards& of, bool is_committed) const;

  // The branch was to commit without the coordinator, and the database has not said whether it did.
  void is_in_doubt_alone(const preparation& as, const std::string& resource);
  // Waits, but not for long, until a transaction is over to which another one gave way. If that began again at once, it
  // would soon stand in the way again, and with the youngest giving way each time, older ones could wait for ever.
  void follow(const std::string& xid, const std::stop_token& stop);
  [[nodiscard]] vow::outcome wait(const std::string& xid, Instant until, const std::stop_token& stop);

 private:
  // Each resource has threads of its own, so that one database which is slow or cannot be reached delays no other.
  struct Served {
    Served(resource& of, std::uint32_t workers)
        : one(&of), ends(workers), records(workers), saga_steps(workers) {}
    resource* one;
    std::uint32_t in_use = 0;
    bool is_leaving = false;
    std::stop_source leaves{};
    std::vector<std::string> steps{};  // of sagas: "hotels/book"
    Tasks ends;                        // of branches that the database has prepared
    Tasks records;                     // of recorded ones, which may wait for the others
    Tasks saga_steps;                  // may take long
    std::thread recovery;
  };
  struct Alone {
    preparation as;
    std::string resource;
  };
  // While a Use exists, its resource is not removed.
  class Use {
   public:
    Use(client_core& core, const std::string& name);
    ~Use();
    Use(const Use&) = delete;
    Use& operator=(const Use&) = delete;
    // Null if this process does not serve it.
    [[nodiscard]] resource* one() const { return served_ == nullptr ? nullptr : served_->one; }
    // Its object is being destroyed, so nothing new begins there.
    [[nodiscard]] bool is_leaving() const { return is_leaving_; }
    [[nodiscard]] std::stop_token leaves() const { return served_->leaves.get_token(); }
    [[nodiscard]] Tasks* threads(const preparation& of) const {
      if (served_ == nullptr) return nullptr;
      if (of.is_saga_step()) return &served_->saga_steps;
      return of.is_recorded() ? &served_->records : &served_->ends;
    }

   private:
    client_core& core_;
    Served* served_ = nullptr;
    bool is_leaving_ = false;
  };

  void time_jumped() override;
  [[nodiscard]] std::vector<std::string> held() const override;
  std::size_t recover_all() override;
  void reached(step at, Edge edge, const std::string& resource);
  void die();
  void report(wire::Report report, const std::string& resource);
  // The outcome on record in the databases of this process. Only they know of branches that committed without
  // the coordinator. Unknown: they cannot say, or not now. None: they do not know the transaction.
  [[nodiscard]] std::optional<vow::outcome> outcome_on_record(const std::string& xid);
  [[nodiscard]] vow::outcome settle(const Alone& one);
  // False if all commands are done already, or are being done.
  bool take(std::vector<wire::Command> commands);
  // Gives the command to a thread of its resource.
  void pass_on(wire::Command command);
  void carry_out(const wire::Command& command);
  void carry_out_step(const wire::Command& command);
  // Prepares a shared branch and then votes for it.
  void prepare_shared(const wire::Command& command);
  [[nodiscard]] std::shared_ptr<HeldBranch> prepared_before(const wire::Command& command);
  void undo_shared(const std::string& xid, const std::string& branch);
  void drop_late_shared();
  void ask_about_shared();
  void drop_shared(const SharedBranches::Waiting& which, const char* why);
  // True if the branch has ended, now or before. Throws if it could not be ended.
  [[nodiscard]] bool end(const std::string& resource, const preparation& which, wire::Action::type action);
  [[nodiscard]] bool end(const wire::Command& command, const preparation& which);
  void report_done(const preparation& which, wire::Action::type action, const std::string& resource);
  void end_by_name(resource& on, const preparation& which, wire::Action::type action);
  void end_recorded(resource& on, const preparation& which, bool commits);
  void end_held(const std::shared_ptr<HeldBranch>& branch, wire::Action::type action);
  // It has ended in the database.
  void forget(const HeldBranch& branch, wire::Action::type action);
  void look_after_shared();
  void look_after(Served& served);
  struct Search {
    std::size_t found =
        1;  // of this cell, of any age; 1 if another process searches now, or the search failed
    std::chrono::milliseconds young_for =
        std::chrono::milliseconds::max();  // until one that is too young is old enough
  };
  [[nodiscard]] Search recover(resource& one);
  [[nodiscard]] Search recover_alone(resource& one);
  void ask_about_held(resource& one);
  void ask_and_end(resource& one, const std::shared_ptr<Connection>& connection,
                   const std::vector<preparation>& left);
  [[nodiscard]] std::vector<database::found> all_prepared(resource& in,
                                                          const std::shared_ptr<Connection>& connection);
  [[nodiscard]] std::vector<std::string> served() const;
  void announce();  // what this process serves
  void keep_steps_of_running_sagas(const std::string& resource, record::book& in,
                                   const std::shared_ptr<Connection>& connection);

  const client_options options_;
  const int process_;
  const std::shared_ptr<Probe> probe_;  // null in production
  const Clock clock_;
  std::atomic<bool> dead_{false};
  ServedCalls served_calls_;
  SharedBranches shared_;

  std::mutex random_mutex_;
  Random random_;  // guarded by it

  mutable std::mutex mutex_;  // guards what follows
  std::condition_variable_any changed_;
  bool stopping_ = false;
  std::uint64_t connections_ = 0;  // how many there were: the last one may lead to another coordinator
  std::map<std::string, Served> resources_;
  std::map<std::string, std::shared_ptr<HeldBranch>> held_;  // by name
  std::multiset<std::string> preparing_;                     // xid and branch
  // Of sagas. The command is a later one for the same work, to be answered as well.
  std::map<std::string, std::optional<wire::Command>> steps_at_work_;
  std::map<std::string, std::string>
      sagas_asked_about_;  // by resource: the last one, since there may be many
  EndedBranches ended_;
  std::map<std::string, Alone> alone_in_doubt_;  // by xid

  std::mutex announcing_;  // so that the last announcement is the newest
  Link link_;
  LeaseKeeper leases_{link_, clock_, options_};
  DeadlockWatch deadlocks_{link_,
                           [this](const std::string& resource, const std::function<void(database&)>& use) {
                             const Use served(*this, resource);
                             if (served.one() != nullptr) use(*served.one()->database_);
                           },
                           [this](const std::string& what) { log(log_level::info, what); }};
  std::atomic<std::size_t> commands_{0};  // that wait for a thread
  std::thread shared_recovery_;
  std::atomic<std::uint32_t> at_once_{0};  // in side_by_side()
  Tasks helpers_;
  Tasks runs_{64};
  Tasks tasks_;  // last: its tasks use all the rest
};

}  // namespace vow::sdk

// Detects deadlocks that span databases, which no single database can see:
//
//  1. A transaction is tracked once it uses a second resource or process.
//  2. If it is still running 50 ms later, its databases are queried for lock waits.
//  3. The waits are reported to the home cluster, which chooses the victims.
//  4. A victim's statement is interrupted, and client::run() rolls back and retries.
//
// A transaction that spans calls can also wait for its own prepared branch. The database is queried for that
// case during long waits only. The statement is interrupted too, but a retry would block again.
//
// A transaction that has begun to commit is never a victim. Detection is only an optimization: without it,
// lock timeouts break the deadlock.
#pragma once

#include <chrono>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "participant-sdk/cpp/branch/phase_two.h"
#include "participant-sdk/cpp/branch/resource_registry.h"
#include "participant-sdk/cpp/deadlock/wait_tracker.h"
#include "participant-sdk/cpp/session/clusters.h"

namespace vow::sdk {

class DeadlockReporter {
 public:
  DeadlockReporter(Runtime& runtime, Clusters& clusters, ResourceRegistry& resources, PhaseTwo& phase_two)
      : runtime_(runtime), clusters_(clusters), resources_(resources), phase_two_(phase_two) {}
  ~DeadlockReporter() { stop(); }
  DeadlockReporter(const DeadlockReporter&) = delete;
  DeadlockReporter& operator=(const DeadlockReporter&) = delete;

  // Tracks a transaction until it finishes or is destroyed. The first call starts the thread.
  void add(const std::shared_ptr<WaitTracker>& tracker);
  void stop();

 private:
  using Instant = WaitTracker::Instant;
  using Trackers = std::vector<std::shared_ptr<WaitTracker>>;
  struct Wait {
    std::shared_ptr<WaitTracker> tracker;
    std::vector<std::string> held_resources;  // at the time of the wait
  };
  // Keyed by xid and resource.
  using Waits = std::map<std::pair<std::string, std::string>, Wait>;
  // A database session at the time of the query. The extra fields keep a late response from applying to
  // another transaction that reuses the session, or to one that has moved on to another resource.
  struct QueriedSession {
    std::int64_t id = 0;
    std::string xid;
    std::size_t resources = 0;  // the number of enlisted resources
    auto operator<=>(const QueriedSession&) const = default;
  };
  using Sessions = std::set<QueriedSession>;
  struct QueryResult {
    Sessions blocked;
    Instant valid_until;
    Instant next_query_at;  // Instant::max() while a query is in flight
  };

  void run();
  // Returns the delay before the next poll, given the last delay and the waits of the last two polls.
  [[nodiscard]] std::chrono::milliseconds next_delay(std::chrono::milliseconds delay, const Waits& previous,
                                                     const Waits& waits) const;
  // Sleeps for `delay` and returns the transactions that are old enough to check. If `may_wait`, blocks until
  // there is one. Returns nullopt on shutdown.
  [[nodiscard]] std::optional<Trackers> next(std::chrono::milliseconds delay, bool may_wait);
  [[nodiscard]] Waits collect_waits(const Trackers& trackers);
  [[nodiscard]] QueryResult query_blocked(const std::string& resource, Sessions sessions);
  // Starts a check for each waiting transaction whose check is due.
  void start_self_checks(const Waits& waits);
  // Interrupts the transaction if it waits for one of its own prepared branches in the resource.
  void check_self_deadlock(WaitTracker& tracker, const std::string& resource);
  // Reports the waits and interrupts the victims. Returns false if the request fails.
  [[nodiscard]] bool report(const Waits& waits);
  // Aborts the transaction in favor of `winner`, and interrupts its statements in the resource.
  void interrupt_victim(WaitTracker& tracker, const std::string& winner, const std::string& resource);

  Runtime& runtime_;
  Clusters& clusters_;
  ResourceRegistry& resources_;
  PhaseTwo& phase_two_;
  Instant poll_quickly_until_;  // used only by thread_
  std::mutex mutex_;            // guards the members below
  std::condition_variable changed_;
  bool stopping_ = false;
  std::vector<std::weak_ptr<WaitTracker>> trackers_;
  std::map<std::string, QueryResult> results_;  // by resource
  std::thread thread_;
  ThreadPool tasks_{16};  // Last, because its tasks use the other members.
};

}  // namespace vow::sdk

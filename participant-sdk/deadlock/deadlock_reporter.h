// Finds transactions that wait for each other in different databases, of which no database knows.
//
//   a transaction has work in a second resource, or in a second process ──▶ it is watched
//   it still works some milliseconds later ──▶ its databases are asked which of its sessions wait for a lock
//   one waits ──▶ the coordinator is told, and names who must give way
//   ──▶ its statement is interrupted; the transaction is rolled back, and run() runs it again
//
// A transaction that has begun to commit never gives way. Nothing else relies on this: where it does not work, locks end
// by their time limits.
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

#include "participant-sdk/branch/resource_registry.h"
#include "participant-sdk/deadlock/wait_tracker.h"
#include "participant-sdk/session/coordinator_session.h"

namespace vow::sdk {

class DeadlockWatch {
 public:
  DeadlockWatch(Runtime& runtime, Link& link, ResourceRegistry& resources)
      : runtime_(runtime), link_(link), resources_(resources) {}
  ~DeadlockWatch() { stop(); }
  DeadlockWatch(const DeadlockWatch&) = delete;
  DeadlockWatch& operator=(const DeadlockWatch&) = delete;

  // Until its last other owner drops it. The thread starts with the first one.
  void add(const std::shared_ptr<WatchedWork>& work);
  void stop();

 private:
  using Instant = WatchedWork::Instant;
  using Works = std::vector<std::shared_ptr<WatchedWork>>;
  struct Wait {
    std::shared_ptr<WatchedWork> work;
    std::vector<std::string> works_in;  // while it waited
  };
  // By transaction and resource.
  using Waits = std::map<std::pair<std::string, std::string>, Wait>;
  // A session as it was when its database was asked. A late answer does not count for another transaction that has the
  // session by then, nor for one that has gone on to another resource.
  struct AskedSession {
    std::int64_t number = 0;
    std::string xid;
    std::size_t resources = 0;  // in which the transaction had work
    auto operator<=>(const AskedSession&) const = default;
  };
  using Sessions = std::set<AskedSession>;
  struct LastAnswer {
    Sessions waiting;
    Instant valid_until;
    Instant ask_again_at;  // never, while it is being asked
  };

  void run();
  // After a pause, those that have worked for a while. Waits until there are some, if `may_wait`. None: it is to stop.
  [[nodiscard]] std::optional<Works> next(std::chrono::milliseconds pause, bool may_wait);
  [[nodiscard]] Waits waiting(const Works& among);
  [[nodiscard]] LastAnswer ask(const std::string& resource, Sessions sessions);
  // False: the coordinator cannot tell.
  [[nodiscard]] bool tell(const Waits& all);

  Runtime& runtime_;
  Link& link_;
  ResourceRegistry& resources_;
  std::mutex mutex_;  // guards what follows
  std::condition_variable changed_;
  bool stopping_ = false;
  std::vector<std::weak_ptr<WatchedWork>> works_;
  std::map<std::string, LastAnswer> answers_;  // by resource
  std::thread thread_;
  Tasks tasks_{16};  // last: they use the rest
};

}  // namespace vow::sdk

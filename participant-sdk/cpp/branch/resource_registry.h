// The resources that this process serves, with their worker threads.
#pragma once

#include <algorithm>
#include <map>

#include "participant-sdk/cpp/branch/resource_role.h"
#include "participant-sdk/cpp/session/clusters.h"
#include "participant-sdk/cpp/support/runtime.h"
#include "participant-sdk/cpp/support/thread_pool.h"
#include "participant-sdk/cpp/tcc/actions.h"

#include "vow/database.h"

namespace vow::sdk {

// The parts of a vow::resource that background threads use.
struct ResourceRef {
  const std::string& name;
  database& db;
  Actions& actions;
  const std::atomic<bool>& has_actions;
  ResourceRole& role;
};

// Thread-safe.
class ResourceRegistry {
 public:
  struct Pools {
    Pools(std::uint32_t workers, const database& db)
        : xa(std::max(workers, db.phase_two_concurrency())), tcc(workers), saga(workers) {}
    ThreadPool xa;
    ThreadPool tcc;   // Barrier branches may wait for XA branches.
    ThreadPool saga;  // Saga steps may take long.
  };
  // Each resource has its own threads for each cluster, so that an unreachable database or cluster delays no
  // other.
  struct Entry : ResourceRef {
    Entry(const ResourceRef& resource, Clusters& clusters, std::uint32_t workers) : ResourceRef(resource) {
      for (const CoordinatorSession& session : clusters.sessions()) pools.try_emplace(&session, workers, db);
    }
    const Instant added_at = std::chrono::steady_clock::now();
    std::uint32_t pins = 0;                       // guarded by the client mutex
    bool is_removing = false;                     // guarded by the client mutex
    std::vector<std::string> steps;               // same guard; saga steps, such as "hotels/book"
    std::optional<std::string> outbox_conflict;   // same guard; absent unless this process runs a relay
    std::atomic<bool> has_accepted_vote = false;  // the latest vote of a called service was accepted
    std::stop_source removal;                     // signaled when is_removing is set
    std::map<const CoordinatorSession*, Pools> pools;
    std::thread recovery;
  };
  struct Unpin {
    Runtime& runtime;
    void operator()(Entry* entry) const;
  };
  // Blocks the removal of a resource while it exists.
  using Pin = std::unique_ptr<Entry, Unpin>;
  using Entries = std::map<std::string, Entry>;

  ResourceRegistry(Runtime& runtime, Clusters& clusters) : runtime_(runtime), clusters_(clusters) {}

  // Registers a resource and runs `recover` on a new thread. Throws misuse if the name is taken.
  void add(const ResourceRef& resource, std::function<void(const Entry&)> recover);
  void add_step(const std::string& resource, const std::string& step);
  // Sets ReconcileRequest::outbox_conflict for later scans. Has no effect if this process does not serve the resource.
  void set_outbox_conflict(const std::string& resource, std::string conflict);
  // Joins the recovery thread, waits for all pins, then removes the entry and calls `on_removed` in one
  // critical section. Destroying the result joins the worker threads.
  [[nodiscard]] Entries::node_type remove(const std::string& name,
                                          const std::function<void(const Runtime::Lock&)>& on_removed);

  // Returns null if this process does not serve the resource.
  [[nodiscard]] Pin pin(const std::string& name);
  [[nodiscard]] std::vector<std::string> names() const;
  // Sends the current resources and saga steps to every cluster for which they have changed.
  void announce();

 private:
  Runtime& runtime_;
  Clusters& clusters_;
  Entries entries_;            // guarded by the client mutex
  std::mutex announce_mutex_;  // Ensures that the last announcement is the newest.
};

}  // namespace vow::sdk

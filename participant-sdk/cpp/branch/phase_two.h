// Holds the branches that this process has prepared, and commits or rolls them back.
#pragma once

#include <set>

#include "participant-sdk/cpp/branch/recent_branches.h"
#include "participant-sdk/cpp/branch/resource_registry.h"
#include "participant-sdk/cpp/branch/shared_branches.h"

namespace vow::sdk {

// A prepared branch of this process. Only the thread that has claimed it by setting `busy` may use `work`.
struct HeldBranch {
  std::string resource;
  preparation id;
  std::unique_ptr<vow::branch> work;
  std::uint64_t enlistment = 0;             // 0 unless the branch was shared
  std::int64_t session = 0;                 // work->session_id() after the prepare
  bool busy = true;                         // guarded by the client mutex
  std::optional<wire::Command> deferred{};  // same guard; a command received while busy
};

// Thread-safe.
class PhaseTwo {
 public:
  using Lock = Runtime::Lock;
  using Action = wire::Action::type;

  // `redispatch` receives a deferred command when its branch is released.
  PhaseTwo(Runtime& runtime, Clusters& clusters, ResourceRegistry& resources, SharedBranches& shared,
           std::function<void(wire::Command)> redispatch)
      : runtime_(runtime),
        clusters_(clusters),
        resources_(resources),
        shared_(shared),
        redispatch_(std::move(redispatch)) {}

  // Prepares a branch and returns it claimed, or null if it is read-only. After an exception the caller still
  // owns `work`.
  [[nodiscard]] std::shared_ptr<HeldBranch> prepare(const std::string& resource, const preparation& id,
                                                    std::unique_ptr<vow::branch>& work,
                                                    std::uint64_t enlistment = 0);
  // Claims a shared branch that is already prepared. Returns null if there is none or it is busy.
  [[nodiscard]] std::shared_ptr<HeldBranch> claim_shared(const std::string& xid, const std::string& branch);
  // Releases the claim, so that commands and recovery may finish the branch.
  void release(HeldBranch& branch);

  // A command names the branch's resource, whereas a database may also list the branches of other resources.
  enum class Source : std::uint8_t { command, listing };
  // Commits or rolls back any branch, held or not. Returns false if another thread has claimed it, or if the
  // outcome of a listed branch is unproven. Throws on failure.
  [[nodiscard]] bool finish(const std::string& resource, const preparation& id, Action action,
                            Source source = Source::command);
  // Commits or rolls back a claimed branch. On failure, releases it and throws.
  void finish_claimed(HeldBranch& branch, Action action);
  // Records that the caller has finished a claimed branch in its database.
  void mark_finished(const HeldBranch& branch, Action action);
  // Reports a finished branch to the coordinator.
  void acknowledge(const preparation& id, Action action, const std::string& resource);
  // A report is urgent if a caller waits for it.
  void report(wire::Report report, const std::string& resource, bool is_urgent = false);

  [[nodiscard]] RecentBranches& finished(const Lock&) { return finished_; }
  // If the branch is claimed, keeps the command until release() and returns true.
  [[nodiscard]] bool defer_if_busy(const Lock&, const std::string& name, const wire::Command& command);
  // Returns whether a thread is preparing the branch or has claimed it.
  [[nodiscard]] bool is_busy(const preparation& id) const;
  // Returns the unclaimed branches of the resource.
  [[nodiscard]] std::vector<preparation> unclaimed(const std::string& resource) const;
  // Calls branch::detach() on the unclaimed branches of the resource that belong to the cluster.
  void detach_unclaimed(const std::string& resource, const CoordinatorSession& cluster);
  // Returns the database sessions of the transaction's branches on the resource.
  [[nodiscard]] std::vector<std::int64_t> sessions(const std::string& xid, const std::string& resource) const;
  [[nodiscard]] std::vector<std::string> names() const;
  // Removes the branches of one resource, or of all. They stay prepared in the database.
  [[nodiscard]] std::vector<std::shared_ptr<HeldBranch>> take_all(const Lock&,
                                                                  const std::optional<std::string>& resource);

 private:
  void finish_by_name(const ResourceRegistry::Entry& resource, const preparation& id, Action action);

  Runtime& runtime_;
  Clusters& clusters_;
  ResourceRegistry& resources_;
  SharedBranches& shared_;
  const std::function<void(wire::Command)> redispatch_;

  // Guarded by the client mutex.
  std::map<std::string, std::shared_ptr<HeldBranch>> held_;  // by name
  std::multiset<std::string> preparing_;                     // xid and branch
  RecentBranches finished_;
};

}  // namespace vow::sdk

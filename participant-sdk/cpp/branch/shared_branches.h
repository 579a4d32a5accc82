// Keeps a branch open between the calls that one transaction makes to this process.
//
// A call normally prepares its own branch. A second call would then not see the first one's writes, and would wait for
// its row locks until the deadline. So shared calls continue one local transaction, and the coordinator requests the
// prepare at commit time. This class is the table of those branches, and gives each to one thread at a time.
//
//            first call              call served            prepare, rollback or cleanup
//    (none) ────────────▶ in use ─────────────────▶ idle ────────────────────────────────▶ (none)
//                          │  ▲       next call       │
//                          │  └───────────────────────┘
//                          └──▶ (none), if the call fails and a savepoint cannot undo it
//
// An unprepared branch is not replicated. After a leader change or a lost session, nobody sends its rollback, and it
// would keep its locks. A cleanup thread therefore asks the leader for the outcomes of the idle branches, and rolls back
// those whose transaction has finished or has passed its deadline.
//
// Dropping such a branch is always safe. A later branch with the same name has a different enlistment id, from which the
// coordinator detects the lost work. transaction/called_service.cc has the calls' savepoints, and their receipts, by
// which the coordinator detects a lost response.
#pragma once

#include <map>
#include <set>

#include "participant-sdk/cpp/propagation/context.h"
#include "participant-sdk/cpp/session/clusters.h"
#include "participant-sdk/cpp/support/runtime.h"

#include "vow/branch.h"

namespace vow::sdk {

inline constexpr std::uint64_t receipt_enlistment = 1;
inline constexpr std::uint64_t receipt_nonce = 1;

struct SharedBranch {
  std::string resource;
  preparation id;
  std::uint64_t enlistment = 0;  // random; new for each instance of the branch
  Instant deadline;
  std::unique_ptr<vow::branch> work;
  std::set<Path> served_paths{};
};

// Thread-safe.
class SharedBranches {
 public:
  SharedBranches(Runtime& runtime, Clusters& clusters) : runtime_(runtime), clusters_(clusters) {}

  enum class Found : std::uint8_t { taken, none, in_use };
  struct Taken {
    Found found = Found::none;
    std::unique_ptr<SharedBranch> branch{};
  };
  // Takes the branch, waiting until it is not in use. If it does not exist, returns `none` and reserves its
  // slot until put() or drop().
  [[nodiscard]] Taken take(const std::string& xid, const std::string& branch, Instant until,
                           bool reserve = true);
  // Same as take(), but waits for at most the call timeout and does not reserve a slot.
  [[nodiscard]] Taken take_existing(const std::string& xid, const std::string& branch);
  void put(std::unique_ptr<SharedBranch> branch);
  // Releases the branch's slot.
  void drop(const std::string& xid, const std::string& branch);
  // Removes and returns the idle branches of a resource.
  [[nodiscard]] std::vector<std::unique_ptr<SharedBranch>> take_all(const std::string& resource);
  // Rolls back the branch if it exists. Throws if it remains in use.
  void rollback(const std::string& xid, const std::string& branch);
  // Periodically rolls back branches whose transactions have expired or finished. Returns on
  // shutdown.
  void run_cleanup();

 private:
  using Key = std::pair<std::string, std::string>;
  // Returns the branches that are not taken, with their deadlines.
  [[nodiscard]] std::vector<std::pair<Key, Instant>> idle_branches() const;
  void query_outcomes(CoordinatorSession& session);
  void discard(const Key& key, const char* reason);

  Runtime& runtime_;
  Clusters& clusters_;
  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::map<Key, std::unique_ptr<SharedBranch>> branches_;  // null while in use
};

}  // namespace vow::sdk

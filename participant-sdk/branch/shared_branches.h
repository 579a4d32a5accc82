// Branches that several calls of one transaction share: each call goes on where the one before it stopped, in
// the same local transaction. They prepare when the commit asks them to.
//
//            the first call's work             the call is served                 told to prepare, or to end
//   (none) ────────────────────────▶ at work ──────────────────────▶ waiting ────────────────────────▶ (none)
//                                    ▲   │                             │ │
//                                    │   │ its work threw              │ │ its transaction is over
//                                    │   └──────────▶ (none)           │ └──────────▶ (none)
//                                    └─────────────────────────────────┘ the next call
//
// What holds: whoever has taken a branch is its only user. Once a branch is gone without being prepared, it
// never comes back: a later one of the same name has another enlistment, by which the coordinator notices
// that work is missing.
#pragma once

#include <map>

#include "participant-sdk/session/coordinator_session.h"
#include "participant-sdk/support/runtime.h"

#include "vow/branch.h"

namespace vow::sdk {

struct SharedBranch {
  std::string resource;
  preparation as;
  std::uint64_t enlistment = 0;  // drawn anew each time the branch is made
  Instant deadline;
  std::unique_ptr<vow::branch> work;
};

// Thread-safe.
class SharedBranches {
 public:
  SharedBranches(Runtime& runtime, Link& link) : runtime_(runtime), link_(link) {}

  enum class Found : std::uint8_t { taken, none, in_use };
  struct Taken {
    Found found = Found::none;
    std::unique_ptr<SharedBranch> branch{};
  };
  // Waits until nobody else has the branch. None: there is no such branch, and its place is kept for put() or
  // drop().
  [[nodiscard]] Taken take(const std::string& xid, const std::string& branch, Instant until,
                           bool keep_place = true);
  // As take(), but waits for the call timeout, and keeps no place if there is no such branch.
  [[nodiscard]] Taken take_existing(const std::string& xid, const std::string& branch);
  void put(std::unique_ptr<SharedBranch> branch);
  // Gives up the place of the branch.
  void drop(const std::string& xid, const std::string& branch);
  // Takes all branches of one resource that nobody has taken.
  [[nodiscard]] std::vector<std::unique_ptr<SharedBranch>> take_all(const std::string& resource);
  // Rolls back the branch if it exists. Throws if it remains in use.
  void rollback(const std::string& xid, const std::string& branch);
  // Periodically rolls back branches whose transactions have expired or were rolled back. Returns on shutdown.
  void run_cleanup();

 private:
  using Key = std::pair<std::string, std::string>;
  // Returns the branches that are not taken, with their deadlines.
  [[nodiscard]] std::vector<std::pair<Key, Instant>> waiting() const;
  void query_outcomes();
  void discard(const Key& key, const char* reason);

  Runtime& runtime_;
  Link& link_;
  mutable std::mutex mutex_;  // guards what follows
  std::condition_variable changed_;
  std::map<Key, std::unique_ptr<SharedBranch>> branches_;  // null: somebody has it
};

}  // namespace vow::sdk

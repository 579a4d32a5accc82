// Enters a transaction into the detection of deadlocks across databases, and reports if it was chosen as a victim.
//
// A database detects the deadlocks within itself. Only a transaction that works in more than one place can block
// others in one and wait in another, so only such a transaction is watched.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "participant-sdk/cpp/transaction/parts/gate.h"

namespace vow::sdk {

class LockWaits {
 public:
  explicit LockWaits(const TransactionContext& context) : context_(context) {}

  // Records that the transaction serves a request, whose callers use these resources.
  void join(std::vector<std::string> remote_resources);
  // Records that an XA branch begins. Returns the tracker, to which the branch reports its waits.
  WaitTracker& add_branch(const Gate::Lock&);
  void add_call(const Gate::Lock&);
  // Requires an earlier add_branch().
  [[nodiscard]] WaitTracker& tracker() const { return *tracker_; }
  // Returns the resources that the transaction uses in any process.
  [[nodiscard]] std::vector<std::string> held_resources(const Gate::Lock&) const;

  // Disables interruption.
  void finish();
  // Same as finish(), but throws if the transaction was already chosen as a victim.
  void throw_if_victim();

 private:
  void watch_if_distributed();

  const TransactionContext& context_;
  std::vector<std::string> remote_resources_;
  std::shared_ptr<WaitTracker> tracker_;  // null until the first branch
  std::uint32_t branches_ = 0;            // including those that failed to begin
  bool spans_calls_ = false;
  bool is_watched_ = false;
};

}  // namespace vow::sdk

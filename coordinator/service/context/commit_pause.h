// The resources of a hold, and the queue of the commits that the hold has paused (docs/protocol.md#holds).
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/payload.h"
#include "coordinator/service/context/registered_index.h"
#include "coordinator/service/quota/ledger.h"
#include "coordinator/state/machine/command.h"

namespace vow::services {

// The resources that a hold names. It *covers* their `xa` branches, and the transactions that have one.
class HeldResources {
 public:
  explicit HeldResources(const std::vector<std::string>& names);

  // These two are parallel, and have no duplicate names.
  [[nodiscard]] const std::vector<std::string>& names() const { return names_; }
  [[nodiscard]] const std::vector<RegisteredIndex::Key>& keys() const { return keys_; }

  [[nodiscard]] bool covers(const txn::BranchName& branch, const std::string& resource) const;
  [[nodiscard]] bool covers(const registered::Branch& branch) const;
  [[nodiscard]] bool covers(const txn::Decide& decide) const;
  [[nodiscard]] bool covers(const registered::Transaction& entry) const;

  // Returns the names in the request that refer to the resource of a Seata branch.
  [[nodiscard]] std::vector<std::string> names_of(const registered::Branch& branch) const;

 private:
  std::vector<std::string> names_;  // sorted
  std::vector<RegisteredIndex::Key> keys_;
  std::multimap<std::string, std::string> by_seata_database_;
};

class CommitPause {
 public:
  // The value of TransactionInfo::blocked_on for a queued commit.
  static constexpr std::string_view blocked_on =
      "the end of a hold, which pauses commits while a snapshot of the databases is opened";

  CommitPause(Ledger& ledger, const RegisteredIndex& index) : ledger_(ledger), index_(index) {}

  // `resources` must stay valid until end().
  void start(const HeldResources& resources) { resources_ = &resources; }
  // Returns the queued commands, which the caller must propose.
  [[nodiscard]] std::vector<std::pair<txn::Xid, Payload>> end();
  [[nodiscard]] bool is_active() const { return resources_ != nullptr; }

  // These return true if the commit must be queued.
  [[nodiscard]] bool applies_to(const txn::Decide& decide) const {
    return resources_ != nullptr && resources_->covers(decide);
  }
  [[nodiscard]] bool applies_to(const registered::Transaction& entry) const;
  void enqueue(const txn::Xid& xid, const machine::Command& command);
  [[nodiscard]] bool is_queued(const txn::Xid& xid) const { return queue_.contains(xid); }

 private:
  struct QueuedCommit {
    Payload command;
    Charge charge;
  };

  Ledger& ledger_;
  const RegisteredIndex& index_;
  const HeldResources* resources_ = nullptr;
  std::map<txn::Xid, QueuedCommit> queue_;
};

}  // namespace vow::services

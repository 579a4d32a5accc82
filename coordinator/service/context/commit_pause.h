// The resources of a hold, and the queue of the commits that the hold has paused (docs/protocol.md#holds).
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/payload.h"
#include "coordinator/service/quota/ledger.h"
#include "coordinator/state/machine/command.h"

namespace vow::services {

// Returns the part of a Seata resource id that holds compare. Users see an id only without its password, and
// clients drop most parameters of their JDBC URL from it.
[[nodiscard]] std::string seata_database(std::string_view resource);

// The resources that a hold names. It *covers* their `xa` branches, and the transactions that have one.
class HeldResources {
 public:
  explicit HeldResources(const std::vector<std::string>& names);

  [[nodiscard]] bool covers(const txn::BranchName& branch, const std::string& resource) const;
  [[nodiscard]] bool covers(const registered::Branch& branch) const;
  [[nodiscard]] bool covers(const txn::Decide& decide) const;
  [[nodiscard]] bool covers(const registered::Transaction& entry) const;

  // Returns the names in the request that refer to the resource of a Seata branch.
  [[nodiscard]] std::vector<std::string> names_of(const registered::Branch& branch) const;

 private:
  std::set<std::string> names_;
  std::multimap<std::string, std::string> by_seata_database_;
};

class CommitPause {
 public:
  // The value of TransactionInfo::blocked_on for a queued commit.
  static constexpr std::string_view blocked_on =
      "the end of a hold, which pauses commits while a snapshot of the databases is opened";

  explicit CommitPause(Ledger& ledger) : ledger_(ledger) {}

  // `resources` must stay valid until end().
  void start(const HeldResources& resources) { resources_ = &resources; }
  // Returns the queued commands, which the caller must propose.
  [[nodiscard]] std::vector<Payload> end();
  [[nodiscard]] bool is_active() const { return resources_ != nullptr; }

  // Returns true if the commit of a txn::Decide or a registered::Transaction must be queued.
  [[nodiscard]] bool applies_to(const auto& transaction) const {
    return resources_ != nullptr && resources_->covers(transaction);
  }
  void enqueue(const txn::Xid& xid, const machine::Command& command);
  [[nodiscard]] bool is_queued(const txn::Xid& xid) const { return queue_.contains(xid); }

 private:
  struct QueuedCommit {
    Payload command;
    Charge charge;
  };

  Ledger& ledger_;
  const HeldResources* resources_ = nullptr;
  std::map<txn::Xid, QueuedCommit> queue_;
};

}  // namespace vow::services

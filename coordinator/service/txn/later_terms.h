// Determines whether an xid of a later term than the leader's means that the leader is deposed or that
// history was lost.
//
// If a majority confirms the leadership after the xid has arrived, no leader of a later term existed when the
// xid was created. The xid therefore comes from a history that this cluster does not have. The conclusion
// holds only for that epoch, because this cluster may still reach the term.
#pragma once

#include <map>
#include <utility>

#include "coordinator/service/context/leader_context.h"

namespace vow::services {

class LaterTerms {
 public:
  explicit LaterTerms(LeaderContext& leader) : leader_(leader) {}

  // Returns `not_leader` until the loss is confirmed.
  [[nodiscard]] txn::Response respond(const txn::Xid& xid) {
    const Key key(xid.term, xid.epoch);
    if (epochs_.size() >= max_epochs && !epochs_.contains(key))
      std::erase_if(epochs_, [](const auto& entry) { return entry.second; });
    if (epochs_.size() < max_epochs && epochs_.try_emplace(key, false).second) {
      leader_.node.read([this, key, alive = leader_.lifetime()](std::optional<raft::RejectReason> rejection) {
        if (alive.expired()) return;
        rejection ? void(epochs_.erase(key)) : void(epochs_[key] = true);
      });
    }
    const auto it = epochs_.find(key);
    if (it == epochs_.end() || !it->second) return {txn::Verdict::not_leader};
    return {txn::Verdict::forgotten, txn::Reason::history_lost};
  }

 private:
  using Key = std::pair<std::uint32_t, std::uint32_t>;  // term and epoch
  static constexpr std::size_t max_epochs = 1'024;

  LeaderContext& leader_;
  std::map<Key, bool> epochs_;  // true once the loss is confirmed
};

}  // namespace vow::services

// A cache of the branches that this process finished recently. The coordinator sends a command for every
// branch as soon as it decides, usually while the transaction is finishing its own branches. A cache hit
// avoids a database query.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <unordered_map>
#include <utility>

#include "thrift/gen/client/client_types.h"

namespace vow::sdk {

// Not thread-safe.
class EndedBranches {
 public:
  // Far more than can finish while a command is in flight. Evicted branches are checked in the database.
  static constexpr std::size_t kept_max = 20'000;

  // Records a branch whose commit or rollback is durable.
  void add(const std::string& name, wire::Action::type by) {
    if (!ended_.insert_or_assign(name, by).second) return;
    order_.push_back(name);
    if (order_.size() <= kept_max) return;
    ended_.erase(order_.front());
    order_.pop_front();
  }
  [[nodiscard]] bool has(const std::string& name, wire::Action::type by) const {
    const auto at = ended_.find(name);
    return at != ended_.end() && at->second == by;
  }

 private:
  std::unordered_map<std::string, wire::Action::type> ended_;
  std::deque<std::string> order_;  // oldest first
};

}  // namespace vow::sdk

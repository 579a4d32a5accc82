// A cache of the branches that this process finished recently. The coordinator sends a command for every
// branch as soon as it decides, usually while the transaction is finishing its own branches. A cache hit
// avoids a database query.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <unordered_map>

#include "thrift/gen/client/client_types.h"

namespace vow::sdk {

// Not thread-safe.
class RecentBranches {
 public:
  // Far more than can finish while a command is in flight. Evicted branches are checked in the database.
  static constexpr std::size_t capacity = 20'000;

  // Records a branch whose commit or rollback is durable.
  void add(const std::string& name, wire::Action::type action) {
    const bool is_new = actions_.insert_or_assign(name, Entry{action, added_}).second;
    ++added_;
    if (!is_new) return;

    order_.push_back(name);
    if (order_.size() <= capacity) return;
    actions_.erase(order_.front());
    order_.pop_front();
  }
  [[nodiscard]] bool contains(const std::string& name, wire::Action::type action) const {
    const auto it = actions_.find(name);
    return it != actions_.end() && it->second.action == action;
  }
  // Returns the number of add() calls so far.
  [[nodiscard]] std::uint64_t added() const { return added_; }
  // Removes the branch if it was among the first `count` that were added.
  void remove_if_before(const std::string& name, std::uint64_t count) {
    const auto it = actions_.find(name);
    if (it != actions_.end() && it->second.number < count) actions_.erase(it);
  }

 private:
  struct Entry {
    wire::Action::type action;
    std::uint64_t number;
  };

  std::uint64_t added_ = 0;
  std::unordered_map<std::string, Entry> actions_;
  std::deque<std::string> order_;  // oldest first
};

}  // namespace vow::sdk

// The `xa` branches of native commits that have yet to confirm, by resource and in the order of their
// decisions. A hold finds the commits on its resources here, whatever the size of the table.
//
// Every commit passes through the index, so each operation costs only one lookup of the resource's name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <string>

#include "common/types/branch.h"
#include "common/types/xid.h"

namespace vow::txn {

class CommitIndex {
 public:
  struct Entry {
    Xid xid;
    std::uint64_t position = 0;  // among all entries of the term
  };
  using Handle = std::list<Entry>::const_iterator;

  // The name of a `tcc` or `hooks` branch starts with "-". Its callback can wait for a row of a paused
  // transaction, so a hold must not wait for it.
  [[nodiscard]] static bool includes(const BranchName& branch) { return !branch.view().starts_with('-'); }

  [[nodiscard]] Handle add(const std::string& resource, const Xid& xid) {
    std::list<Entry>& entries = by_resource_[resource];
    return entries.insert(entries.end(), Entry{xid, next_position_++});
  }
  void remove(const std::string& resource, Handle handle) {
    const auto entries = by_resource_.find(resource);
    entries->second.erase(handle);
    if (entries->second.empty()) by_resource_.erase(entries);
  }

  // Returns null if the resource has no entry.
  [[nodiscard]] const Entry* oldest(const std::string& resource) const {
    const auto entries = by_resource_.find(resource);
    return entries == by_resource_.end() ? nullptr : &entries->second.front();
  }
  [[nodiscard]] std::uint64_t next_position() const { return next_position_; }
  // Takes time in proportion to the number of resources.
  [[nodiscard]] std::size_t count_entries() const {
    std::size_t count = 0;
    for (const auto& [resource, entries] : by_resource_) count += entries.size();
    return count;
  }

 private:
  std::map<std::string, std::list<Entry>> by_resource_;
  std::uint64_t next_position_ = 0;
};

}  // namespace vow::txn

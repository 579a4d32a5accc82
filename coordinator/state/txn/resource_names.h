// Interns resource names, so that branches store a number instead of a string.
//
// Names are reference-counted and their numbers are reused. Numbers are local to a replica: one that was
// restored from a snapshot may assign them differently.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/types/branch.h"

namespace vow::txn {

class ResourceNames {
 public:
  // Adds a reference to the name and returns its number.
  ResourceNumber acquire(const std::string& name) {
    const auto [it, is_new] = numbers_.try_emplace(name, ResourceNumber());
    if (is_new) it->second = allocate(name);
    ++entry(it->second).references;
    return it->second;
  }
  // Removes a reference.
  void release(ResourceNumber number) {
    Entry& resource = entry(number);
    VOW_CHECK(resource.references > 0, "resource {} has no references", static_cast<std::size_t>(number));
    if (--resource.references > 0) return;
    numbers_.erase(resource.name);
    resource.name.clear();
    free_.push_back(number);
  }
  [[nodiscard]] const std::string& name(ResourceNumber number) const {
    const auto index = static_cast<std::size_t>(number);
    VOW_CHECK(index < names_.size() && names_[index].references > 0, "unknown resource number {}", index);
    return names_[index].name;
  }
  [[nodiscard]] bool contains(const std::string& name) const { return numbers_.contains(name); }
  [[nodiscard]] std::size_t size() const { return numbers_.size(); }
  // Returns the names indexed by number. Unused numbers have an empty name.
  [[nodiscard]] std::vector<std::string> all() const {
    std::vector<std::string> names;
    names.reserve(names_.size());
    for (const Entry& resource : names_) names.push_back(resource.name);
    return names;
  }

 private:
  struct Entry {
    std::string name;
    std::uint64_t references = 0;
  };

  [[nodiscard]] Entry& entry(ResourceNumber number) { return names_[static_cast<std::size_t>(number)]; }
  [[nodiscard]] ResourceNumber allocate(const std::string& name) {
    if (free_.empty()) {
      names_.emplace_back();
      free_.push_back(static_cast<ResourceNumber>(names_.size() - 1));
    }
    const ResourceNumber number = free_.back();
    free_.pop_back();
    entry(number).name = name;
    return number;
  }

  std::vector<Entry> names_;
  std::vector<ResourceNumber> free_;
  std::map<std::string, ResourceNumber> numbers_;
};

}  // namespace vow::txn

// The entries of a simulated directory, with power-loss semantics.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "tests/support/file_image.h"

namespace vow::testing {

class NameTable {
 public:
  using Names = std::map<std::string, std::shared_ptr<FileImage>>;

  NameTable() = default;
  // Makes a deep copy.
  NameTable(const NameTable& other);
  NameTable& operator=(const NameTable& other);

  [[nodiscard]] const Names& names() const { return visible_; }
  // Returns null if there is no such file.
  [[nodiscard]] std::shared_ptr<FileImage> find(const std::string& name) const;

  std::shared_ptr<FileImage> create(const std::string& name);
  void rename(const std::string& from, const std::string& to);
  void remove(const std::string& name);
  void sync();
  // Records a failed sync: pending changes stay visible but are abandoned.
  void abandon_pending();
  // Keeps each non-durable change independently with probability `survival`.
  void lose_power(Random& random, double survival);

 private:
  struct Change {
    std::string removed_name;  // empty if none
    std::string added_name;    // empty if none
    std::shared_ptr<FileImage> file;
    SyncState state = SyncState::pending;
  };

  void change(Change change);
  static void apply(const Change& change, Names& names);

  Names visible_;
  Names durable_;
  std::vector<Change> changes_;  // from durable_ to visible_, oldest first
};

}  // namespace vow::testing

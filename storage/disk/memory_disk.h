// An in-memory Disk that never fails and persists nothing. Not thread-safe.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "storage/disk/disk.h"

namespace vow::storage {

class MemoryDisk final : public Disk {
 public:
  // An open file remains usable after it is renamed or removed.
  [[nodiscard]] Result<std::unique_ptr<File>> open(const std::string& name, OpenMode mode) override;
  [[nodiscard]] Result<bool> exists(const std::string& name) override;
  [[nodiscard]] Result<void> rename(const std::string& from, const std::string& to) override;
  [[nodiscard]] Result<void> remove(const std::string& name) override;
  [[nodiscard]] Result<void> sync_directory() override { return {}; }
  [[nodiscard]] Result<std::vector<std::string>> list() override;

 private:
  std::map<std::string, std::shared_ptr<std::string>> files_;
};

}  // namespace vow::storage

// A Disk backed by a real directory. The directory is locked for the object's lifetime to exclude other
// processes.
//
// Interrupted calls are retried, and short reads and writes are completed. A full disk yields
// Fault::no_space, except from a sync, because any failed sync leaves the disk in an unknown state.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "storage/disk/disk.h"

namespace vow::storage {

class PosixDisk final : public Disk {
 public:
  // The lock file, which list() omits.
  static constexpr const char* lock_name = "lock";

  // The directory must exist.
  [[nodiscard]] static Result<std::unique_ptr<PosixDisk>> open_directory(const std::string& path);
  ~PosixDisk() override;
  PosixDisk(const PosixDisk&) = delete;
  PosixDisk& operator=(const PosixDisk&) = delete;

  [[nodiscard]] Result<std::unique_ptr<File>> open(const std::string& name, OpenMode mode) override;
  [[nodiscard]] Result<bool> exists(const std::string& name) override;
  [[nodiscard]] Result<void> rename(const std::string& from, const std::string& to) override;
  [[nodiscard]] Result<void> remove(const std::string& name) override;
  [[nodiscard]] Result<void> sync_directory() override;
  [[nodiscard]] Result<std::vector<std::string>> list() override;

 private:
  PosixDisk(std::string path, int directory, int lock)
      : path_(std::move(path)), directory_(directory), lock_(lock) {}
  [[nodiscard]] std::string path_of(const std::string& name) const { return path_ + "/" + name; }

  std::string path_;
  int directory_;
  int lock_;
};

}  // namespace vow::storage

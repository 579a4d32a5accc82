// A temporary directory that is removed recursively on destruction.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <string>

#include "common/base/check.h"

namespace vow::testing {

class TemporaryDirectory {
 public:
  // `memory` uses /dev/shm if it has enough space. It suits tests that do not test disks, because a sync can
  // take half a minute on a busy machine.
  enum class Location : std::uint8_t { memory, temporary_files };

  explicit TemporaryDirectory(Location location = Location::temporary_files) {
    constexpr std::uintmax_t min_free_bytes = 1u << 30;
    std::error_code error;
    const std::filesystem::path memory = "/dev/shm";
    const std::filesystem::space_info space = std::filesystem::space(memory, error);
    const bool is_in_memory = location == Location::memory && !error && space.available >= min_free_bytes;
    const auto parent = is_in_memory ? memory : std::filesystem::temp_directory_path();
    path_ = (parent / "vow-test-XXXXXX").string();
    VOW_CHECK(::mkdtemp(path_.data()) != nullptr, "cannot create directory {}", path_);
  }
  ~TemporaryDirectory() {
    std::error_code ignored;  // leftovers do not affect other tests
    std::filesystem::remove_all(path_, ignored);
  }
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace vow::testing

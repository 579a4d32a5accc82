// A directory of its own for a test, removed with all it holds.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <string>

#include "coordinator/common/base/check.h"

namespace vow::testing {

class TemporaryDirectory {
 public:
  // In memory, where the machine has such a place with room: for tests that are not about disks. On a busy
  // machine a sync may take half a minute.
  enum class In : std::uint8_t { memory, temporary_files };

  explicit TemporaryDirectory(In where = In::temporary_files) {
    constexpr std::uintmax_t room_bytes = 1u << 30;
    std::error_code not_there;
    const std::filesystem::path memory = "/dev/shm";
    const std::filesystem::space_info space = std::filesystem::space(memory, not_there);
    const bool is_in_memory = where == In::memory && !not_there && space.available >= room_bytes;
    const auto parent = is_in_memory ? memory : std::filesystem::temp_directory_path();
    path_ = (parent / "vow-test-XXXXXX").string();
    VOW_CHECK(::mkdtemp(path_.data()) != nullptr, "no directory could be made for {}", path_);
  }
  ~TemporaryDirectory() {
    std::error_code ignored;  // what is left in the temporary directory harms no test
    std::filesystem::remove_all(path_, ignored);
  }
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace vow::testing

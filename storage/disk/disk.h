// The file system interface of storage. It lets the same stores run on a real disk and on a test disk that
// simulates power loss, torn pages, lack of space and bit flips.
//
// The interface guarantees only the minimum durability of POSIX. Written data survives power loss only after
// File::sync(), and a create, rename or remove only after sync_directory(). Until then, each 512-byte sector
// and each directory change may or may not persist.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "storage/error.h"

namespace vow::storage {

class File {
 public:
  virtual ~File() = default;
  // Reads `bytes` bytes, or fewer at the end of the file.
  [[nodiscard]] virtual Result<std::string> read(std::uint64_t offset, std::size_t bytes) = 0;
  // A failed write, including one with Fault::no_space, may be partial.
  [[nodiscard]] virtual Result<void> write(std::uint64_t offset, std::string_view bytes) = 0;
  [[nodiscard]] virtual Result<void> truncate(std::uint64_t size) = 0;
  [[nodiscard]] virtual Result<std::uint64_t> size() = 0;
  // After a failed sync it is unknown which writes are durable, even if a second sync succeeds. Never returns
  // Fault::no_space.
  [[nodiscard]] virtual Result<void> sync() = 0;
};

// A directory and its files. Names must not contain slashes.
class Disk {
 public:
  virtual ~Disk() = default;
  enum class OpenMode : std::uint8_t { existing, create };
  [[nodiscard]] virtual Result<std::unique_ptr<File>> open(const std::string& name, OpenMode mode) = 0;
  [[nodiscard]] virtual Result<bool> exists(const std::string& name) = 0;
  [[nodiscard]] virtual Result<void> rename(const std::string& from, const std::string& to) = 0;
  [[nodiscard]] virtual Result<void> remove(const std::string& name) = 0;
  [[nodiscard]] virtual Result<void> sync_directory() = 0;
  // Returns the file names in sorted order.
  [[nodiscard]] virtual Result<std::vector<std::string>> list() = 0;
};

}  // namespace vow::storage

// An open file of a PosixDisk.
#pragma once

#include <cerrno>
#include <string>
#include <string_view>

#include "storage/disk/disk.h"

namespace vow::storage {

// Converts an errno to an error. ENOSPC, EDQUOT, EMFILE and ENFILE map to Fault::no_space, and ENOENT to
// Fault::not_found.
[[nodiscard]] Failure<Error> posix_failure(std::string_view operation, const std::string& path,
                                           int error_number);

// Retries a system call while it fails with EINTR.
template <class Call>
auto retry_on_eintr(Call call) {
  auto result = call();
  while (result == -1 && errno == EINTR) result = call();
  return result;
}

class PosixFile final : public File {
 public:
  // Takes ownership of the descriptor. The path is used only in error messages.
  PosixFile(int descriptor, std::string path) : descriptor_(descriptor), path_(std::move(path)) {}
  ~PosixFile() override;
  PosixFile(const PosixFile&) = delete;
  PosixFile& operator=(const PosixFile&) = delete;

  [[nodiscard]] Result<std::string> read(std::uint64_t offset, std::size_t bytes) override;
  [[nodiscard]] Result<void> write(std::uint64_t offset, std::string_view bytes) override;
  [[nodiscard]] Result<void> truncate(std::uint64_t size) override;
  [[nodiscard]] Result<std::uint64_t> size() override;
  [[nodiscard]] Result<void> sync() override;

 private:
  int descriptor_;
  std::string path_;
};

}  // namespace vow::storage

// An open file of a FaultyDisk. The disk must outlive it.
#pragma once

#include <memory>
#include <string>

#include "tests/support/faulty_disk.h"

namespace vow::testing {

class FaultyFile final : public storage::File {
 public:
  FaultyFile(FaultyDisk& disk, std::string name, std::shared_ptr<FileImage> image);

  [[nodiscard]] storage::Result<std::string> read(std::uint64_t offset, std::size_t bytes) override;
  [[nodiscard]] storage::Result<void> write(std::uint64_t offset, std::string_view bytes) override;
  [[nodiscard]] storage::Result<void> truncate(std::uint64_t size) override;
  [[nodiscard]] storage::Result<std::uint64_t> size() override;
  [[nodiscard]] storage::Result<void> sync() override;

 private:
  // Like FaultyDisk::check_fault(), but also fails if the file was opened before the last crash.
  std::optional<storage::Error> check_fault(FaultyDisk::Kind kind, const char* call,
                                            std::optional<DiskFault> fault);
  [[nodiscard]] bool is_alive() const;
  // Writes a random prefix of `bytes`.
  void write_prefix(std::uint64_t offset, std::string_view bytes);

  FaultyDisk& disk_;
  std::string name_;
  std::shared_ptr<FileImage> image_;
  std::uint64_t epoch_;
};

}  // namespace vow::testing

// Disk helpers for tests.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "storage/disk/disk.h"

namespace vow::testing {

inline std::unique_ptr<storage::File> create(storage::Disk& disk, const std::string& name) {
  auto file = disk.open(name, storage::Disk::OpenMode::create);
  VOW_CHECK(file.ok(), "{}", file.error().message);
  return std::move(file).value();
}

// Returns up to 1 MiB of the file, or "no file" if it does not exist.
inline std::string content(storage::Disk& disk, const std::string& name) {
  auto file = disk.open(name, storage::Disk::OpenMode::existing);
  return file.ok() ? (*file)->read(0, 1 << 20).value() : "no file";
}

template <class T>
storage::Fault fault_of(const storage::Result<T>& result) {
  return result.error().fault;
}

}  // namespace vow::testing

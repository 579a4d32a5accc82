#include "tests/support/faulty_file.h"

#include <algorithm>

namespace vow::testing {

using storage::Error;
using storage::failure;
using storage::Fault;
using storage::Result;

FaultyFile::FaultyFile(FaultyDisk& disk, std::string name, std::shared_ptr<FileImage> image)
    : disk_(disk), name_(std::move(name)), image_(std::move(image)), epoch_(disk.epoch_) {}

Result<std::string> FaultyFile::read(std::uint64_t offset, std::size_t bytes) {
  if (auto error = check_fault(FaultyDisk::Kind::read, "read", DiskFault::read_error)) return Failure{*error};
  ++disk_.counters_.reads;
  std::string content = image_->read(offset, bytes);
  if (!content.empty() && disk_.should_inject(DiskFault::short_read))
    content.resize(disk_.random_.below(content.size()));
  return content;
}

Result<void> FaultyFile::write(std::uint64_t offset, std::string_view bytes) {
  const bool alive = is_alive();
  if (auto error = check_fault(FaultyDisk::Kind::write, "write", DiskFault::write_error)) {
    // The write during which the process halts may be partial; later writes have no effect.
    if (alive) write_prefix(offset, bytes);
    return Failure{*error};
  }
  const std::uint64_t fitting_bytes = disk_.bytes_that_fit(*image_, offset, bytes.size());
  if (fitting_bytes < bytes.size()) {
    ++disk_.counters_.faults;
    write_prefix(offset, bytes.substr(0, fitting_bytes));
    return failure(Fault::no_space, "cannot write " + name_ + ": the simulated disk is full");
  }
  ++disk_.counters_.writes;
  disk_.counters_.bytes_written += bytes.size();
  if (!bytes.empty()) image_->write(offset, bytes);
  return {};
}

Result<void> FaultyFile::truncate(std::uint64_t size) {
  if (auto error = check_fault(FaultyDisk::Kind::write, "truncate", DiskFault::truncate_error))
    return Failure{*error};
  if (size > image_->size() &&
      disk_.bytes_that_fit(*image_, image_->size(), size - image_->size()) < size - image_->size()) {
    ++disk_.counters_.faults;
    return failure(Fault::no_space, "cannot extend " + name_ + ": the simulated disk is full");
  }
  image_->truncate(size);
  return {};
}

Result<std::uint64_t> FaultyFile::size() {
  if (auto error = check_fault(FaultyDisk::Kind::read, "get the size of", std::nullopt))
    return Failure{*error};
  return image_->size();
}

Result<void> FaultyFile::sync() {
  const bool alive = is_alive();
  if (auto error = check_fault(FaultyDisk::Kind::write, "sync", DiskFault::sync_error)) {
    if (alive && !disk_.halted_) {
      if (disk_.random_.chance(0.5)) image_->lose_power(disk_.random_, 0.5);
      image_->abandon_pending();
    }
    return Failure{*error};
  }
  ++disk_.counters_.syncs;
  image_->sync();
  if (disk_.sync_observer_) disk_.sync_observer_(name_);
  return {};
}

std::optional<Error> FaultyFile::check_fault(FaultyDisk::Kind kind, const char* call,
                                             std::optional<DiskFault> fault) {
  if (epoch_ != disk_.epoch_)
    return Error{Fault::failed,
                 std::string("cannot ") + call + " " + name_ + ": the file was opened before a crash"};
  return disk_.check_fault(kind, call, name_, fault);
}

bool FaultyFile::is_alive() const { return epoch_ == disk_.epoch_ && !disk_.halted_; }

void FaultyFile::write_prefix(std::uint64_t offset, std::string_view bytes) {
  const std::string_view part = bytes.substr(0, disk_.random_.between(0, bytes.size()));
  if (!part.empty()) image_->write(offset, part);
}

}  // namespace vow::testing

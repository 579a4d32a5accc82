#include "tests/support/faulty_disk.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "tests/support/faulty_file.h"

namespace vow::testing {

using storage::Error;
using storage::failure;
using storage::Fault;
using storage::Result;

Result<std::unique_ptr<storage::File>> FaultyDisk::open(const std::string& name, OpenMode mode) {
  std::shared_ptr<FileImage> file = names_.find(name);
  const bool creates = file == nullptr && mode == OpenMode::create;
  if (auto error = creates ? check_fault(Kind::write, "create", name, DiskFault::create_error)
                           : check_fault(Kind::read, "open", name, std::nullopt))
    return Failure{*error};
  if (auto error = check_fd_limit(name)) return Failure{*error};
  if (creates) {
    if (full_ || bytes_used() >= capacity_) {
      ++counters_.faults;
      return failure(Fault::no_space, "cannot create " + name + ": the simulated disk is full");
    }
    file = names_.create(name);
  }
  if (file == nullptr) return failure(Fault::not_found, "cannot open " + name + ": no such file");
  return std::unique_ptr<storage::File>(std::make_unique<FaultyFile>(*this, name, std::move(file)));
}

Result<bool> FaultyDisk::exists(const std::string& name) {
  if (auto error = check_fault(Kind::read, "look up", name, std::nullopt)) return Failure{*error};
  return names_.find(name) != nullptr;
}

Result<void> FaultyDisk::rename(const std::string& from, const std::string& to) {
  if (auto error = check_fault(Kind::write, "rename", from, DiskFault::rename_error)) return Failure{*error};
  if (names_.find(from) == nullptr)
    return failure(Fault::not_found, "cannot rename " + from + ": no such file");
  names_.rename(from, to);
  return {};
}

Result<void> FaultyDisk::remove(const std::string& name) {
  if (auto error = check_fault(Kind::write, "remove", name, DiskFault::remove_error)) return Failure{*error};
  if (names_.find(name) == nullptr)
    return failure(Fault::not_found, "cannot remove " + name + ": no such file");
  names_.remove(name);
  return {};
}

Result<void> FaultyDisk::sync_directory() {
  if (auto error = check_fault(Kind::write, "sync the directory", "", DiskFault::directory_sync_error)) {
    if (!halted_) names_.abandon_pending();  // a halted process never issued the sync
    return Failure{*error};
  }
  ++counters_.directory_syncs;
  names_.sync();
  if (sync_observer_) sync_observer_("");
  return {};
}

Result<std::vector<std::string>> FaultyDisk::list() {
  if (auto error = check_fault(Kind::read, "list the directory", "", std::nullopt)) return Failure{*error};
  if (auto error = check_fd_limit("the directory")) return Failure{*error};
  return names();
}

void FaultyDisk::crash_process() { restart(); }

void FaultyDisk::lose_power(PowerLoss mode) {
  restart();
  const auto survival = [&] {
    static constexpr std::array odds = {0.0, 0.1, 0.5, 0.9, 1.0};
    if (mode == PowerLoss::random) return odds[random_.below(odds.size())];
    return mode == PowerLoss::keep_all ? 1.0 : 0.0;
  };
  names_.lose_power(random_, survival());
  for (const auto& [name, file] : names_.names()) file->lose_power(random_, survival());
}

void FaultyDisk::heal() {
  plans_ = {};
  full_ = false;
  fds_exhausted_ = false;
  capacity_ = std::numeric_limits<std::uint64_t>::max();
}

void FaultyDisk::flip_bit(const std::string& name, std::uint64_t bit) {
  const auto file = names_.find(name);
  VOW_CHECK(file != nullptr, "cannot flip a bit of {}: no such file", name);
  file->flip_bit(bit);
}

void FaultyDisk::copy_from(const FaultyDisk& other) {
  restart();
  names_ = other.names_;
}

std::optional<std::string_view> FaultyDisk::peek(const std::string& name) const {
  const auto file = names_.find(name);
  if (file == nullptr) return std::nullopt;
  return file->bytes();
}

std::vector<std::string> FaultyDisk::names() const {
  std::vector<std::string> all;
  for (const auto& [name, file] : names_.names()) all.push_back(name);
  return all;
}

std::uint64_t FaultyDisk::bytes_used() const {
  std::uint64_t sum = 0;
  for (const auto& [name, file] : names_.names()) sum += file->size();
  return sum;
}

std::optional<Error> FaultyDisk::check_fault(Kind kind, const char* call, const std::string& name,
                                             std::optional<DiskFault> fault) {
  const auto make_error = [&](const char* reason) {
    return Error{Fault::failed,
                 std::string("cannot ") + call + (name.empty() ? "" : " ") + name + ": " + reason};
  };
  if (halted_) return make_error("the simulated process is dead");
  if (kind == Kind::write) {
    if (steps_left_ == 0u) {
      halted_ = true;
      return make_error("the simulated process dies here");
    }
    if (steps_left_) --*steps_left_;
    ++counters_.steps;
  }
  if (fault && should_inject(*fault)) return make_error("injected fault");
  return std::nullopt;
}

std::optional<Error> FaultyDisk::check_fd_limit(const std::string& name) {
  if (!fds_exhausted_) return std::nullopt;
  ++counters_.faults;
  return Error{Fault::no_space, "cannot open " + name + ": too many open files"};
}

bool FaultyDisk::should_inject(DiskFault fault) {
  Plan& plan = plans_[index(fault)];
  bool triggered = plan.rate > 0 && random_.chance(plan.rate);
  if (plan.skip) {
    if (*plan.skip == 0) {
      plan.skip.reset();
      triggered = true;
    } else {
      --*plan.skip;
    }
  }
  counters_.faults += triggered ? 1 : 0;
  return triggered;
}

std::uint64_t FaultyDisk::bytes_that_fit(const FileImage& file, std::uint64_t offset,
                                         std::uint64_t bytes) const {
  const bool bounded = full_ || capacity_ != std::numeric_limits<std::uint64_t>::max();
  if (!bounded || offset + bytes <= file.size()) return bytes;
  const std::uint64_t used = bytes_used();
  const std::uint64_t free_bytes = full_ || used >= capacity_ ? 0 : capacity_ - used;
  const std::uint64_t end = file.size() + free_bytes;
  return end <= offset ? 0 : std::min(bytes, end - offset);
}

void FaultyDisk::restart() {
  ++epoch_;
  halted_ = false;
  steps_left_.reset();
}

}  // namespace vow::testing

// An in-memory disk with deterministic, seeded fault injection. Not thread-safe.
//
// - crash_process(): kill -9. The page cache survives; open files become invalid.
// - lose_power(): each unsynced sector and directory entry survives at random (file_image.h, name_table.h).
// - halt_after(n): the process dies after n mutating calls, for tests that crash at every step.
// - inject(), set_rate(): errors, short reads and torn writes, once or at random.
// - set_full(), set_capacity(): out of space. The failing write may be partial.
// - set_fds_exhausted(): no more files can be opened; open files keep working.
// - flip_bit(): bit rot. copy_from(): a restored or cloned disk.
//
// As on Linux, a failed sync leaves its writes visible and marked clean: a second sync succeeds, but a power
// loss may still lose them. With probability 1/2, the unwritten data disappears immediately instead.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "storage/disk/disk.h"
#include "tests/support/name_table.h"

namespace vow::testing {

// Faults that can be injected into a single call.
enum class DiskFault : std::uint8_t {
  read_error,
  short_read,   // returns fewer bytes than available, without an error
  write_error,  // after a partial write
  truncate_error,
  sync_error,
  create_error,
  rename_error,
  remove_error,
  directory_sync_error,
};
inline constexpr std::size_t disk_fault_count = 9;

struct DiskCounters {
  std::uint64_t steps = 0;  // calls that may change the disk
  std::uint64_t reads = 0;
  std::uint64_t writes = 0;
  std::uint64_t bytes_written = 0;
  std::uint64_t syncs = 0;
  std::uint64_t directory_syncs = 0;
  std::uint64_t faults = 0;  // injected faults and resource exhaustion
};

class FaultyDisk final : public storage::Disk {
 public:
  explicit FaultyDisk(Random random) : random_(random) {}

  [[nodiscard]] storage::Result<std::unique_ptr<storage::File>> open(const std::string& name,
                                                                     OpenMode mode) override;
  [[nodiscard]] storage::Result<bool> exists(const std::string& name) override;
  [[nodiscard]] storage::Result<void> rename(const std::string& from, const std::string& to) override;
  [[nodiscard]] storage::Result<void> remove(const std::string& name) override;
  [[nodiscard]] storage::Result<void> sync_directory() override;
  [[nodiscard]] storage::Result<std::vector<std::string>> list() override;

  enum class PowerLoss : std::uint8_t {
    drop_all,  // nothing unsynced survives
    random,    // with a random survival rate for each file and for the directory
    keep_all,
  };
  void crash_process();
  void lose_power(PowerLoss mode = PowerLoss::random);
  // Kills the process after `steps` more mutating calls. The next one is interrupted (a write may be torn),
  // and all calls fail until crash_process() or lose_power().
  void halt_after(std::uint64_t steps) { steps_left_ = steps; }
  [[nodiscard]] bool halted() const { return halted_; }

  // Injects the fault once, after skipping `skip` calls.
  void inject(DiskFault fault, std::uint64_t skip = 0) { plans_[index(fault)].skip = skip; }
  void set_rate(DiskFault fault, double probability) { plans_[index(fault)].rate = probability; }
  // Removes all injected faults and resource limits.
  void heal();
  void set_full(bool full) { full_ = full; }
  void set_fds_exhausted(bool exhausted) { fds_exhausted_ = exhausted; }
  // Limits the total size of all files.
  void set_capacity(std::uint64_t bytes) { capacity_ = bytes; }
  void flip_bit(const std::string& name, std::uint64_t bit);

  // Copies the other disk's synced and unsynced state. Open files of this disk become invalid.
  void copy_from(const FaultyDisk& other);
  // Returns the visible contents of a file, or nullopt if it does not exist.
  [[nodiscard]] std::optional<std::string_view> peek(const std::string& name) const;
  [[nodiscard]] std::vector<std::string> names() const;
  [[nodiscard]] std::uint64_t bytes_used() const;
  [[nodiscard]] const DiskCounters& counters() const { return counters_; }
  // Sets a callback for each successful sync. It receives the name used to open the file, or "" for the
  // directory.
  void on_sync(std::function<void(const std::string& name)> observer) {
    sync_observer_ = std::move(observer);
  }

 private:
  friend class FaultyFile;
  struct Plan {
    std::optional<std::uint64_t> skip;
    double rate = 0;
  };
  enum class Kind : std::uint8_t { read, write };

  static std::size_t index(DiskFault fault) { return static_cast<std::size_t>(fault); }
  // Counts the call and returns an error if it must fail.
  std::optional<storage::Error> check_fault(Kind kind, const char* call, const std::string& name,
                                            std::optional<DiskFault> fault);
  bool should_inject(DiskFault fault);
  std::optional<storage::Error> check_fd_limit(const std::string& name);
  // Returns how many bytes of the write fit on the disk.
  [[nodiscard]] std::uint64_t bytes_that_fit(const FileImage& file, std::uint64_t offset,
                                             std::uint64_t bytes) const;
  void restart();

  Random random_;
  NameTable names_;
  std::uint64_t epoch_ = 0;  // incremented at each restart, which invalidates open files
  std::array<Plan, disk_fault_count> plans_;
  bool full_ = false;
  bool fds_exhausted_ = false;
  std::uint64_t capacity_ = std::numeric_limits<std::uint64_t>::max();
  std::optional<std::uint64_t> steps_left_;
  bool halted_ = false;
  DiskCounters counters_;
  std::function<void(const std::string&)> sync_observer_;
};

}  // namespace vow::testing

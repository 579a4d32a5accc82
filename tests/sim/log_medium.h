// The storage under a node's log, with fault injection. Implemented by the in-memory reference store and by
// SQLite on a faulty disk.
#pragma once

#include <memory>

#include "common/base/random.h"
#include "storage/log/log_store.h"
#include "tests/support/faulty_disk.h"

namespace vow::sim {

enum class Crash : std::uint8_t { process, power };

class LogMedium {
 public:
  virtual ~LogMedium() = default;

  [[nodiscard]] virtual storage::Result<void> format(storage::Identity identity) = 0;
  // Opens the store, which stays valid until the next crash.
  [[nodiscard]] virtual storage::Result<storage::LogStore*> open(storage::Identity identity) = 0;
  virtual void crash(Crash kind) = 0;

  // Interrupts the next write as a crash would, so that it may or may not persist.
  virtual void tear_next_write(Random& random) = 0;
  virtual void fail_next_write(Random& random) = 0;
  virtual void fail_next_sync(Random& random) = 0;
  // Makes reads randomly fail or return short until heal().
  virtual void fail_reads() = 0;
  virtual void set_full(bool full) = 0;
  virtual void heal() = 0;
  // Flips a random bit. Returns false if the medium has no files.
  virtual bool flip_bit(Random& random) = 0;
  [[nodiscard]] virtual std::uint64_t faults() const = 0;
};

[[nodiscard]] std::unique_ptr<LogMedium> memory_medium();
[[nodiscard]] std::unique_ptr<LogMedium> sqlite_medium(Random random);

// Flips a random bit in one of the disk's files. Returns false if all files are empty.
bool flip_any_bit(testing::FaultyDisk& disk, Random& random);

}  // namespace vow::sim

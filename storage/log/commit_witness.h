// A small file next to the log that records the number of acknowledged commits.
//
// SQLite cannot distinguish a corrupt last transaction from an unfinished one, and silently discards both.
// The witness distinguishes them. It has two sectors, which are overwritten alternately after each commit,
// without a sync:
//
//   after kill -9      the witness is exact, because the page cache outlives the process;
//   after power loss   it may lag behind the last acknowledged commit but is never ahead of it,
//                      because it is written only after the commit is durable.
//
// A log with fewer commits than its witness has therefore lost acknowledged commits. If a write of the
// witness is torn, the other sector still holds the previous commit.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "storage/disk/disk.h"
#include "storage/entry.h"
#include "storage/log/log_record.h"

namespace vow::storage {

// File layout parameters, fixed when the store is created.
struct LogGeometry {
  std::uint32_t page_bytes = 4096;
  // Preallocated and minimum size of the WAL file. A checkpoint runs before the WAL would outgrow it.
  std::uint64_t wal_bytes = 8u << 20;
  bool operator==(const LogGeometry&) const = default;
};

struct WitnessRecord {
  LogGeometry geometry;
  Identity identity;
  std::uint64_t commits = 0;
  LogPosition last;
  std::uint64_t chain = 0;
  bool operator==(const WitnessRecord&) const = default;
};

class CommitWitness {
 public:
  // Creates or overwrites the file and syncs it. Does not sync the directory.
  [[nodiscard]] static Result<CommitWitness> create(Disk& disk, const std::string& name,
                                                    const LogGeometry& geometry, const LogState& state);
  // Returns Fault::not_found if the file is missing and Fault::corrupt if neither sector is valid.
  [[nodiscard]] static Result<CommitWitness> open(Disk& disk, const std::string& name);

  [[nodiscard]] const WitnessRecord& last() const { return last_; }
  // Records a commit, which must already be durable.
  [[nodiscard]] Result<void> record(const LogState& state);
  [[nodiscard]] Result<void> sync() { return file_->sync(); }

 private:
  CommitWitness(std::unique_ptr<File> file, const WitnessRecord& last, unsigned sector)
      : file_(std::move(file)), last_(last), sector_(sector) {}

  std::unique_ptr<File> file_;
  WitnessRecord last_;
  unsigned sector_;  // the sector that holds last_; the next record goes to the other
};

// Verifies that the recovered state and a WAL of this size contain every acknowledged commit.
[[nodiscard]] Result<void> check_against_witness(const WitnessRecord& witness, const LogState& recovered,
                                                 std::uint64_t wal_bytes);

}  // namespace vow::storage

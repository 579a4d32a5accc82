// A small file beside the log that says how many commits were acknowledged.
//
// To SQLite a damaged last transaction looks just like one that was never finished: it opens cleanly without
// it. The witness tells the two apart. It has two sectors. After each commit one of them, in turn, is
// rewritten in place, without a sync:
//
//   after kill -9      it is exact: the page cache outlives the process;
//   after power loss   it may be older than the last acknowledged commit, but never newer:
//                      it is written only once the commit is durable.
//
// So a log with fewer commits than its witness counts has lost acknowledged ones. If a write of the witness
// is cut short, the other sector still holds the commit before.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "storage/disk/disk.h"
#include "storage/entry.h"
#include "storage/log/log_record.h"

namespace vow::storage {

// How the files were laid out when the store was created. This never changes.
struct LogGeometry {
  std::uint32_t page_bytes = 4096;
  // The write-ahead log's file is never shorter. It is checkpointed before it would outgrow this.
  std::uint64_t wal_bytes = 8u << 20;
  bool operator==(const LogGeometry&) const = default;
};

struct Witnessed {
  LogGeometry geometry;
  Identity identity;
  std::uint64_t commits = 0;
  LogPosition last;
  std::uint64_t chain = 0;
  bool operator==(const Witnessed&) const = default;
};

class CommitWitness {
 public:
  // Creates or overwrites the file and syncs it, but not its name.
  [[nodiscard]] static Result<CommitWitness> create(Disk& disk, const std::string& name,
                                                    const LogGeometry& geometry, const LogState& state);
  // Fault::absent if there is none, Fault::damaged if it is not what was written.
  [[nodiscard]] static Result<CommitWitness> open(Disk& disk, const std::string& name);

  [[nodiscard]] const Witnessed& last() const { return last_; }
  // To be called only after the commit is durable.
  [[nodiscard]] Result<void> note(const LogState& state);
  [[nodiscard]] Result<void> sync() { return file_->sync(); }

 private:
  CommitWitness(std::unique_ptr<File> file, const Witnessed& last, unsigned sector)
      : file_(std::move(file)), last_(last), sector_(sector) {}

  std::unique_ptr<File> file_;
  Witnessed last_;
  unsigned sector_;  // which of the two holds last_; the next note goes to the other
};

// Do this recovered state and a write-ahead log of this size hold everything that was acknowledged?
[[nodiscard]] Result<void> check_witnessed(const Witnessed& witnessed, const LogState& recovered,
                                           std::uint64_t wal_bytes);

}  // namespace vow::storage

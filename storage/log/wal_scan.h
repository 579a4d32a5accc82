// Distinguishes corruption in SQLite's write-ahead log (WAL) from a tail torn by a crash.
//
// SQLite treats the first frame with a bad checksum as the end of the WAL. After a single bit flip it opens
// without error and loses every later transaction. This log syncs each commit before the next transaction
// starts (synchronous=FULL), so at most one transaction can be unfinished. Therefore:
//
//   - At most one commit frame of the current generation beyond the end is an unacknowledged torn tail.
//   - Two or more are corruption, because the first was acknowledged. A frame whose sectors may come from two
//     generations is not counted.
//   - A zeroed header followed by data is corruption, because SQLite syncs the header before the first frame.
//   - Any other invalid header makes SQLite treat the WAL as empty. A crash at the start of a new generation
//     can tear the header, but by then a checkpoint has copied all frames to the database. It is therefore
//     corruption unless the database has the latest version of every page in the frames.
//
// A generation consists of the frames written after one write of the header; they carry the header's two
// salts. After a checkpoint SQLite restarts at the front of the file, and frames of older generations remain
// behind.
//
// Corruption of the last transaction is detected by commit_witness.h instead. The format is described in
// https://www.sqlite.org/fileformat2.html#the_write_ahead_log.
#pragma once

#include <cstdint>
#include <vector>

#include "storage/disk/disk.h"

namespace vow::storage {

// The latest version of a page in the WAL.
struct WalPage {
  std::uint32_t number = 0;  // starts at 1
  std::uint64_t offset = 0;  // offset of the page's content in the WAL
};

struct WalScan {
  std::uint64_t frames = 0;    // valid frames up to and including the last commit, which SQLite recovers
  std::uint64_t commits = 0;   // commit frames among them
  std::uint64_t end = 0;       // offset after the last valid commit, or 0 without a valid header
  std::uint64_t size = 0;      // file size
  bool has_torn_tail = false;  // whether frames of this generation exist beyond `end`
  bool has_torn_header = false;
  // With a torn header, the pages that the database must contain for no acknowledged entry to be lost.
  std::vector<WalPage> checkpointed_pages;
};

// Scans the WAL in one pass. Returns Fault::corrupt if acknowledged commits would be lost.
[[nodiscard]] Result<WalScan> scan_wal(File& wal, std::uint32_t page_bytes);

// Overwrites torn data with zeros and makes the recovered frames durable.
//
// A torn tail must be cleared before the next append. Otherwise the commit frames of two successive torn
// tails would look like corruption. The recovered frames may exist only in the page cache, if the process
// died before its sync or the sync failed, so they are rewritten and synced before they are used.
[[nodiscard]] Result<void> repair_wal(File& wal, const WalScan& scan);

}  // namespace vow::storage

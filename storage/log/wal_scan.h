// Tells damage in SQLite's write-ahead log from a tail that a crash tore.
//
// SQLite reads the file up to the first frame that fails its checksum and takes that for the end. So after
// one flipped bit it opens cleanly, but every later transaction is gone. We know more than SQLite does: each
// commit is synced before the next transaction begins (synchronous=FULL), so at most one transaction can be
// unfinished. Hence
//
//   - no commit frame, or one, of the same generation beyond the end: a torn tail, never acknowledged;
//   - two or more: the first of them was acknowledged, so this is damage. (A frame is not counted if its
//     sectors may come from two generations.)
//   - a header of zeros with anything behind it: damage, for SQLite syncs the header before the first frame.
//   - a header that is neither valid nor zero: SQLite takes the file for empty. The header may be torn, if
//     the crash came while a new generation was begun. Then a checkpoint has copied all frames to the
//     database. So if the database does not hold the last version of every page in the frames, it is damage.
//
// A generation is all frames that follow one writing of the header; they have the header's two salts. After a
// checkpoint SQLite starts over at the front, and frames of older generations remain behind.
//
// This cannot find damage in the very last transaction; commit_witness.h does that.
// The format is SQLite's, https://www.sqlite.org/fileformat2.html#the_write_ahead_log.
#pragma once

#include <cstdint>
#include <vector>

#include "storage/disk/disk.h"

namespace vow::storage {

// The last version of a page in the write-ahead log.
struct WalPage {
  std::uint32_t number = 0;  // from 1
  std::uint64_t offset = 0;  // of its content in the write-ahead log
};

struct WalScan {
  std::uint64_t frames = 0;    // valid, up to and with the last commit; what SQLite recovers
  std::uint64_t commits = 0;   // among them
  std::uint64_t end = 0;       // the byte after the last valid commit; 0 if there is no valid header
  std::uint64_t size = 0;      // of the file
  bool has_torn_tail = false;  // frames of this generation beyond `end`
  bool has_torn_header = false;
  std::vector<WalPage>
      copied;  // with a torn header: what the database must hold, or acknowledged entries are lost
};

// Reads the file once. Fault::damaged if it holds less than was acknowledged.
[[nodiscard]] Result<WalScan> scan_wal(File& wal, std::uint32_t page_bytes);

// Overwrites what is torn with zeros and makes what was recovered durable.
//
// A torn tail must be removed before anything is appended. Otherwise a commit frame left from one torn tail
// and one from the next would look like two. What was recovered may have come from the page cache alone: the
// process may have died before its sync, or the sync may have failed and the kernel dropped the pages. So it
// is written once more and synced before anyone relies on it.
[[nodiscard]] Result<void> settle_wal(File& wal, const WalScan& scan);

}  // namespace vow::storage

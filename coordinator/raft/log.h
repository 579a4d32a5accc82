// The in-memory log: all entries after `base`. Compaction bounds its size.
//
//      base            stable          last
//   ----|  1 2 3 4 5 6 7 | 8 9 10 11 12 |
//        durable          being written, or not yet submitted
//
// Invariants: base <= stable <= last; indices are contiguous; terms never decrease.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "coordinator/raft/message.h"
#include "coordinator/raft/output.h"

namespace vow::raft {

class Log {
 public:
  // Creates a log from entries that were read from disk and are therefore durable.
  Log(LogPosition base, std::vector<Entry> entries);

  [[nodiscard]] LogPosition base() const { return base_; }
  [[nodiscard]] LogPosition last() const { return entries_.empty() ? base_ : entries_.back().position(); }
  // Returns the highest index up to which the disk matches this log.
  [[nodiscard]] Index stable() const { return stable_; }

  // Returns the term of the entry at `index`, or nullopt if it is compacted or beyond the end.
  [[nodiscard]] std::optional<Term> term_at(Index index) const;
  [[nodiscard]] bool contains(LogPosition position) const { return term_at(position.index) == position.term; }
  [[nodiscard]] const Entry& at(Index index) const;
  // Returns the entries in [first, last] that fit the limits. The first entry may exceed `max_bytes`.
  [[nodiscard]] std::vector<Entry> slice(Index first, Index last, std::size_t max_bytes,
                                         std::size_t max_entries) const;
  // Returns true if a log that ends at `other` is at least as up to date as this one (section 5.4.1).
  [[nodiscard]] bool is_up_to_date(LogPosition other) const;
  // Returns the last position whose index and term do not exceed those of `other`. A log that contains
  // `other` can match this one up to that position at most.
  [[nodiscard]] LogPosition find_possible_match(LogPosition other) const;

  // Returns the index up to which the log may be compacted, given a snapshot at `snapshot`. At most
  // `keep_entries` entries and `keep_bytes` bytes that the snapshot covers are retained for slow followers.
  [[nodiscard]] Index compaction_point(Index snapshot, std::uint64_t keep_entries,
                                       std::size_t keep_bytes) const;

  void append(Entry entry);
  // Removes `index` and all later entries.
  void truncate_from(Index index);
  // Removes `to` and all earlier entries. `to` must be durable.
  void compact(LogPosition to);
  // Removes all entries because a snapshot replaced them.
  void restart_at(LogPosition position);

  // Returns the changes since the last call, which the caller must persist as write `seq`.
  [[nodiscard]] storage::LogWrite take_unwritten(PersistSeq seq);
  [[nodiscard]] bool has_unwritten() const;
  // Marks all writes up to `seq` as durable.
  void persisted(PersistSeq seq);
  [[nodiscard]] bool has_pending_writes() const { return !pending_writes_.empty(); }
  // Returns true if the backlog of unpersisted writes is too large to accept more entries, or if the log has
  // reached the size from set_max_bytes().
  [[nodiscard]] bool is_backlogged() const;
  void set_max_bytes(std::size_t bytes) { max_bytes_ = bytes; }
  [[nodiscard]] std::size_t unpersisted_bytes() const { return unpersisted_bytes_; }

  void check_invariants() const;

 private:
  struct PendingWrite {
    PersistSeq seq;
    Index last;  // last index that the write makes durable; lowered by a later truncation
    std::size_t bytes;
  };

  [[nodiscard]] std::size_t offset(Index index) const { return index - base_.index - 1; }

  LogPosition base_;
  std::deque<Entry> entries_;
  Index stable_;
  Index written_;  // last index submitted to the disk; >= stable_
  std::optional<LogPosition> unwritten_restart_;
  std::optional<Index> unwritten_truncation_;
  std::optional<LogPosition> unwritten_compaction_;
  std::deque<PendingWrite> pending_writes_;
  std::size_t payload_bytes_ = 0;  // of all entries
  std::size_t max_bytes_ = ~std::size_t{0};
  std::size_t unwritten_bytes_ = 0;
  std::size_t unpersisted_bytes_ = 0;
};

}  // namespace vow::raft

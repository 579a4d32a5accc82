// The database table that stores runs (log_record.h). All changes are part of the caller's transaction.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "storage/log/log_record.h"
#include "storage/log/sqlite_connection.h"

namespace vow::storage {

// The last position in the table and its chain checksum.
struct RunEnd {
  LogPosition last;
  std::uint64_t chain = 0;
};

// Returns the corruption error for a missing entry.
[[nodiscard]] Failure<Error> missing_entry(Index entry);

class RunTable {
 public:
  [[nodiscard]] static Result<RunTable> open(Connection& connection);

  // Appends the entries as runs chained to `previous`.
  [[nodiscard]] Result<RunEnd> append(std::span<const Entry> entries, std::uint64_t previous);
  [[nodiscard]] Result<Term> term_at(Index index);
  // Removes the entries after `last`, which must exist.
  [[nodiscard]] Result<RunEnd> truncate_after(Index last);
  // Removes the runs that end at or after `first`.
  [[nodiscard]] Result<void> remove_from(Index first);
  // Removes runs that end at or before `base`, oldest first: at least one and up to about `max_bytes`.
  // Returns true if more such runs remain.
  [[nodiscard]] Result<bool> reclaim(Index base, std::uint64_t max_bytes);

  // Starts reading at the run that contains `first`.
  void seek(Index first);
  // Returns the next run with its own checksum verified, or nullopt at the end. Valid until the next call.
  [[nodiscard]] Result<std::optional<StoredRun>> next();
  // Ends the read early.
  void stop() { select_.reset(); }

 private:
  RunTable(Statement insert, Statement remove_from, Statement remove_range, Statement select, Statement sizes)
      : insert_(std::move(insert)),
        remove_from_(std::move(remove_from)),
        remove_range_(std::move(remove_range)),
        select_(std::move(select)),
        sizes_(std::move(sizes)) {}
  [[nodiscard]] Result<void> insert(std::uint64_t key, std::string_view record);
  // Returns the run that contains `index`. The caller must then call stop().
  [[nodiscard]] Result<StoredRun> find(Index index);

  Statement insert_;
  Statement remove_from_;
  Statement remove_range_;
  Statement select_;
  Statement sizes_;
};

}  // namespace vow::storage

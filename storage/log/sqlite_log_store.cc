#include "storage/log/sqlite_log_store.h"

#include <algorithm>

#include "storage/log/wal_scan.h"

namespace vow::storage {

namespace {

// Garbage is removed in batches of this size. Smaller batches would rewrite the same pages repeatedly, and
// larger ones would delay writes.
constexpr std::uint64_t reclaim_batch_bytes = 256u << 10;
constexpr std::uint64_t wal_frame_header_bytes = 24;

std::uint64_t checkpoint_threshold(const LogGeometry& geometry) {
  const std::uint64_t frames = geometry.wal_bytes / (geometry.page_bytes + wal_frame_header_bytes);
  // Reserve a quarter of the WAL for the transaction that crosses the limit.
  return std::max<std::uint64_t>(1, frames * 3 / 4);
}

int record_frame_count(void* frames, sqlite3*, const char*, int count) {
  *static_cast<std::uint64_t*>(frames) = static_cast<std::uint64_t>(count);
  return SQLITE_OK;
}

}  // namespace

SqliteLogStore::SqliteLogStore(const LogLocation& location, std::unique_ptr<Connection> connection,
                               Statements statements, CommitWitness witness, const LogState& state)
    : location_(location),
      connection_(std::move(connection)),
      statements_(std::move(statements)),
      witness_(std::move(witness)),
      state_(state),
      max_wal_frames_(checkpoint_threshold(witness_.last().geometry)) {
  sqlite3_wal_hook(connection_->handle(), record_frame_count, &wal_frames_);
}

Result<void> SqliteLogStore::write(std::span<const LogWrite> batch) {
  if (broken_) return Failure{*broken_};
  Result<void> status = try_write(batch);
  if (!status && status.error().fault != Fault::no_space) broken_ = status.error();
  return status;
}

Result<void> SqliteLogStore::try_write(std::span<const LogWrite> batch) {
  if (auto status = clear_torn_tail(); !status) return status;
  if (auto status = maybe_checkpoint(); !status) return status;

  // Let the transaction change a copy of the state, so that a failure leaves the original intact.
  LogState next = state_;
  if (auto status = run_transaction(batch, next); !status) {
    if (auto rolled_back = roll_back(); !rolled_back) return rolled_back;
    // The transaction may have left frames in the WAL, and the rollback restored any garbage that it removed.
    has_torn_tail_ = true;
    has_garbage_ = true;
    return status;
  }
  state_ = next;
  ++stats_.commits;

  // The witness file never grows, so a failure to write it must not be reported as a full disk.
  if (auto status = witness_.record(state_); !status) return failure(Fault::failed, status.error().message);
  return {};
}

Result<void> SqliteLogStore::run_transaction(std::span<const LogWrite> batch, LogState& next) {
  if (auto status = statements_.begin.run(); !status) return status;

  for (const LogWrite& write : batch) {
    if (auto status = apply(write, next); !status) return status;
  }
  if (auto status = reclaim(next); !status) return status;

  ++next.commits;
  if (auto status = save(next); !status) return status;
  return statements_.commit.run();
}

Result<void> SqliteLogStore::apply(const LogWrite& write, LogState& next) {
  if (write.hard_state) next.hard_state = *write.hard_state;
  next.committed = std::max(next.committed, write.committed);

  if (write.restart_at) {
    if (auto status = statements_.runs.remove_from(Index(0)); !status) return status;
    next.base = *write.restart_at;
    next.last = *write.restart_at;
  }
  if (write.truncate_from) {
    if (auto status = truncate(*write.truncate_from, next); !status) return status;
  }
  if (!write.entries.empty()) {
    if (auto status = append(write.entries, next); !status) return status;
  }
  if (write.compact_to) return compact(*write.compact_to, next);
  return {};
}

Result<void> SqliteLogStore::truncate(Index from, LogState& next) {
  VOW_CHECK(from > next.base.index && from <= next.last.index.next(),
            "cannot truncate from {}: the log is ({}, {}]", from.value(), next.base.index.value(),
            next.last.index.value());
  if (from > next.last.index) return {};

  if (from == next.base.index.next()) {
    // The chain continues from the removed entries, which helps to distinguish stale rows from new ones.
    next.last = next.base;
    return statements_.runs.remove_from(from);
  }

  const Result<RunEnd> end = statements_.runs.truncate_after(from.prev());
  if (!end) return Failure{end.error()};
  next.last = end->last;
  next.chain = end->chain;
  return {};
}

Result<void> SqliteLogStore::append(std::span<const Entry> entries, LogState& next) {
  Index expected = next.last.index.next();
  for (const Entry& entry : entries) {
    VOW_CHECK(entry.index == expected, "cannot append entry {}: expected {}", entry.index.value(),
              expected.value());
    expected = expected.next();
    reclaim_budget_bytes_ += 2 * (entry.payload.size() + sizeof(Entry));
  }

  const Result<RunEnd> end = statements_.runs.append(entries, next.chain);
  if (!end) return Failure{end.error()};
  next.last = end->last;
  next.chain = end->chain;
  return {};
}

Result<void> SqliteLogStore::compact(const LogPosition& to, LogState& next) {
  VOW_CHECK(next.base.index <= to.index && to.index <= next.last.index,
            "cannot compact to {}: the log is ({}, {}]", to.index.value(), next.base.index.value(),
            next.last.index.value());
  if (to.index == next.base.index) return {};

  const Result<Term> term = statements_.runs.term_at(to.index);
  if (!term) return Failure{term.error()};
  VOW_CHECK(*term == to.term, "cannot compact to term {} at {}, which has term {}", to.term.value(),
            to.index.value(), term->value());

  // Only the base moves here. reclaim() removes the rows later, in batches.
  next.base = to;
  has_garbage_ = true;
  reclaim_budget_bytes_ += reclaim_batch_bytes;
  return {};
}

// Removes two bytes of garbage for each appended byte, so that garbage cannot accumulate and no single write
// has much to remove.
Result<void> SqliteLogStore::reclaim(const LogState& next) {
  if (!has_garbage_ || reclaim_budget_bytes_ < reclaim_batch_bytes) return {};

  const Result<bool> has_more = statements_.runs.reclaim(next.base.index, reclaim_budget_bytes_);
  if (!has_more) return Failure{has_more.error()};
  has_garbage_ = *has_more;
  reclaim_budget_bytes_ = 0;
  return {};
}

Result<void> SqliteLogStore::save(const LogState& next) {
  const std::string record = encode_state(next);
  statements_.save_state.bind(1, record);
  return statements_.save_state.run();
}

// SQLite rolls back automatically after some failures, but does not specify which.
Result<void> SqliteLogStore::roll_back() {
  if (sqlite3_get_autocommit(connection_->handle()) != 0) return {};
  return connection_->run("ROLLBACK");
}

Result<void> SqliteLogStore::maybe_checkpoint() {
  if (wal_frames_ < max_wal_frames_) return {};

  const int code =
      sqlite3_wal_checkpoint_v2(connection_->handle(), "main", SQLITE_CHECKPOINT_PASSIVE, nullptr, nullptr);
  if (code == SQLITE_OK) {
    ++stats_.checkpoints;
    wal_frames_ = 0;
    return {};
  }

  // On a full disk, the write may still fit into the rest of the preallocated WAL.
  if (fault_of_sqlite(code) != Fault::no_space) {
    return sqlite_failure(connection_->handle(), code, "checkpoint");
  }
  ++stats_.skipped_checkpoints;
  return {};
}

// Clears the frames of a transaction that hit a full disk. See repair_wal() for why they must be removed.
Result<void> SqliteLogStore::clear_torn_tail() {
  if (!has_torn_tail_) return {};

  auto wal = location_.disk.open(log_wal_name, Disk::OpenMode::existing);
  if (!wal) return Failure{wal.error()};
  const Result<WalScan> scan = scan_wal(**wal, witness_.last().geometry.page_bytes);
  if (!scan) return Failure{scan.error()};
  if (auto status = repair_wal(**wal, *scan); !status) return status;

  has_torn_tail_ = false;
  return {};
}

Result<std::vector<Entry>> SqliteLogStore::read(Index first, std::size_t max_bytes) {
  if (broken_) return Failure{*broken_};
  VOW_CHECK(first > state_.base.index, "cannot read entry {}: the log starts after {}", first.value(),
            state_.base.index.value());

  Result<std::vector<Entry>> entries = try_read(first, max_bytes);
  statements_.runs.stop();
  if (!entries) broken_ = entries.error();
  return entries;
}

Result<std::vector<Entry>> SqliteLogStore::try_read(Index first, std::size_t max_bytes) {
  std::vector<Entry> entries;
  if (first > state_.last.index) return entries;

  std::size_t bytes = 0;
  std::optional<std::uint64_t> previous;
  Index expected = first;
  statements_.runs.seek(first);
  while (expected <= state_.last.index) {
    const Result<std::optional<StoredRun>> next = statements_.runs.next();
    if (!next) return Failure{next.error()};
    if (!*next) return missing_entry(expected);
    const StoredRun& run = **next;
    const bool is_chained = !previous || run.previous == *previous;
    if (run.first > expected || !is_chained) return missing_entry(expected);

    // The first run may start before `first`. At least one entry is returned, whatever its size.
    for (Entry& entry : decode_entries(run)) {
      if (entry.index < first) continue;
      bytes += entry.payload.size();
      if (bytes > max_bytes && !entries.empty()) return entries;
      entries.push_back(std::move(entry));
    }

    previous = run.chain;
    expected = run.last.next();
  }
  return entries;
}

}  // namespace vow::storage

// An implementation of LogStore on one SQLite database with one connection.
//
// Each write() is one transaction and needs one sync of the write-ahead log (WAL). Its steps are kept
// separate so that each failure can be classified correctly:
//
//   checkpoint    if the WAL is nearly full; skipped if the disk is full
//   transaction   writes the runs and the state record; rolled back if the disk is full
//   witness       updated once the commit is durable (commit_witness.h)
//
// Any other failure in these steps breaks the store.
//
// Before it writes anything, open() verifies the WAL (wal_scan.h), the database structure, the identity, the
// commit count (commit_witness.h) and the whole checksum chain, in that order. Closing writes nothing.
//
// See docs/internals/formats/log.md for the layout and its rationale.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "storage/log/commit_witness.h"
#include "storage/log/log_database.h"
#include "storage/log/log_store.h"
#include "storage/log/run_table.h"

namespace vow::storage {

struct SqliteLogStats {
  std::uint64_t commits = 0;
  std::uint64_t checkpoints = 0;
  std::uint64_t skipped_checkpoints = 0;
};

class SqliteLogStore final : public LogStore {
 public:
  // Creates a store without opening it. Fails if one already exists.
  [[nodiscard]] static Result<void> create(const LogLocation& location, const Identity& identity,
                                           const LogGeometry& geometry = {});
  // Returns Fault::not_found if no store exists, and Fault::wrong_identity if it belongs to another node.
  [[nodiscard]] static Result<std::unique_ptr<SqliteLogStore>> open(const LogLocation& location,
                                                                    const Identity& identity);

  [[nodiscard]] Result<void> write(std::span<const LogWrite> batch) override;
  [[nodiscard]] Result<std::vector<Entry>> read(Index first, std::size_t max_bytes) override;

  [[nodiscard]] LogPosition base() const override { return state_.base; }
  [[nodiscard]] LogPosition last() const override { return state_.last; }
  [[nodiscard]] HardState hard_state() const override { return state_.hard_state; }
  [[nodiscard]] Index committed() const override { return state_.committed; }
  [[nodiscard]] Identity identity() const override { return state_.identity; }

  [[nodiscard]] const SqliteLogStats& stats() const { return stats_; }

 private:
  // Statements must be destroyed before the connection.
  struct Statements {
    RunTable runs;
    Statement begin;
    Statement commit;
    Statement save_state;
  };

  SqliteLogStore(const LogLocation& location, std::unique_ptr<Connection> connection, Statements statements,
                 CommitWitness witness, const LogState& state);

  [[nodiscard]] static Result<Statements> prepare(Connection& connection);
  [[nodiscard]] static Result<void> check_chain(RunTable& runs, const LogState& state);

  [[nodiscard]] Result<void> try_write(std::span<const LogWrite> batch);
  [[nodiscard]] Result<void> run_transaction(std::span<const LogWrite> batch, LogState& next);
  [[nodiscard]] Result<void> apply(const LogWrite& write, LogState& next);
  [[nodiscard]] Result<void> truncate(Index from, LogState& next);
  [[nodiscard]] Result<void> compact(const LogPosition& to, LogState& next);
  [[nodiscard]] Result<void> append(std::span<const Entry> entries, LogState& next);
  [[nodiscard]] Result<void> reclaim(const LogState& next);
  [[nodiscard]] Result<void> save(const LogState& next);
  [[nodiscard]] Result<void> roll_back();
  [[nodiscard]] Result<void> maybe_checkpoint();
  [[nodiscard]] Result<void> clear_torn_tail();
  [[nodiscard]] Result<std::vector<Entry>> try_read(Index first, std::size_t max_bytes);

  LogLocation location_;
  std::unique_ptr<Connection> connection_;
  Statements statements_;
  CommitWitness witness_;
  LogState state_;
  SqliteLogStats stats_;
  std::optional<Error> broken_;

  std::uint64_t wal_frames_ = 0;  // upper bound on the frames that the next checkpoint copies
  std::uint64_t max_wal_frames_;
  bool has_torn_tail_ = false;  // a transaction hit a full disk and left frames in the WAL
  bool has_garbage_ = true;     // runs that end at or before the base may exist
  std::uint64_t reclaim_budget_bytes_ = 0;
};

}  // namespace vow::storage

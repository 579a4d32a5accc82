// Creation, opening and startup verification of SqliteLogStore.
#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "storage/log/sqlite_log_store.h"
#include "storage/log/wal_scan.h"

namespace vow::storage {

namespace {

Result<void> check_identity(const Identity& found, const Identity& expected) {
  if (found == expected) return {};
  return failure(Fault::wrong_identity,
                 fmt::format("the log belongs to node {} of cluster {}, not to node {} of cluster {}; "
                             "give each node its own data directory",
                             found.node.value(), found.cluster.value(), expected.node.value(),
                             expected.cluster.value()));
}

}  // namespace

Result<void> SqliteLogStore::create(const LogLocation& location, const Identity& identity,
                                    const LogGeometry& geometry) {
  const Result<bool> exists = log_files_exist(location.disk);
  if (!exists) return Failure{exists.error()};
  if (*exists) {
    return failure(Fault::failed,
                   fmt::format("a log already exists in {}; open it, or choose an empty directory",
                               location.sqlite_path_prefix));
  }

  LogState state;
  state.identity = identity;
  state.commits = 1;
  return create_log_files(location, geometry, state);
}

Result<std::unique_ptr<SqliteLogStore>> SqliteLogStore::open(const LogLocation& location,
                                                             const Identity& identity) {
  const Result<bool> exists = log_files_exist(location.disk);
  if (!exists) return Failure{exists.error()};
  if (!*exists) {
    return failure(Fault::not_found,
                   fmt::format("no log found in {}; create one", location.sqlite_path_prefix));
  }

  auto connection = connect_to_log(location);
  if (!connection) return Failure{connection.error()};
  Result<CommitWitness> witness = CommitWitness::open(location.disk, log_witness_name);
  if (!witness) return Failure{witness.error()};
  const LogGeometry& geometry = witness->last().geometry;
  auto wal = location.disk.open(log_wal_name, Disk::OpenMode::existing);
  if (!wal) return Failure{wal.error()};

  // Verify everything before the first write, so that a corrupt store is left as it was found.
  const Result<WalScan> scan = scan_wal(**wal, geometry.page_bytes);
  if (!scan) return Failure{scan.error()};
  if (auto status = check_checkpointed(**connection, **wal, *scan, geometry.page_bytes); !status) {
    return Failure{status.error()};
  }
  if (auto status = check_structure(**connection); !status) return Failure{status.error()};

  const Result<LogState> state = load_state(**connection);
  if (!state) return Failure{state.error()};
  if (auto status = check_identity(state->identity, identity); !status) return Failure{status.error()};

  const Result<void> witnessed = check_against_witness(witness->last(), *state, scan->size);
  if (!witnessed && !VOW_INJECTED_BUG(missing_commits_ignored)) return Failure{witnessed.error()};
  Result<Statements> statements = prepare(**connection);
  if (!statements) return Failure{statements.error()};
  if (auto status = check_chain(statements->runs, *state); !status) return Failure{status.error()};

  // Make the recovered commits durable before the witness records them. After a crash, the witness could
  // otherwise be ahead of the log, which would look like lost data.
  if (auto status = repair_wal(**wal, *scan); !status) return Failure{status.error()};
  if (auto status = witness->record(*state); !status) return Failure{status.error()};
  if (auto status = witness->sync(); !status) return Failure{status.error()};

  const std::string limit = fmt::format("PRAGMA journal_size_limit={}", geometry.wal_bytes);
  if (auto status = (*connection)->run(limit.c_str()); !status) return Failure{status.error()};

  std::unique_ptr<SqliteLogStore> store(new SqliteLogStore(
      location, std::move(*connection), std::move(*statements), std::move(*witness), *state));
  store->wal_frames_ = scan->frames;
  return store;
}

Result<SqliteLogStore::Statements> SqliteLogStore::prepare(Connection& connection) {
  Result<RunTable> runs = RunTable::open(connection);
  if (!runs) return Failure{runs.error()};

  Result<Statement> begin = connection.prepare("BEGIN IMMEDIATE");
  if (!begin) return Failure{begin.error()};
  Result<Statement> commit = connection.prepare("COMMIT");
  if (!commit) return Failure{commit.error()};
  Result<Statement> save_state = connection.prepare("UPDATE state SET record = ?1 WHERE id = 1");
  if (!save_state) return Failure{save_state.error()};

  return Statements{std::move(*runs), std::move(*begin), std::move(*commit), std::move(*save_state)};
}

Result<void> SqliteLogStore::check_chain(RunTable& runs, const LogState& state) {
  Index expected = state.base.index.next();
  std::optional<std::uint64_t> previous;

  runs.seek(expected);
  for (;;) {
    const Result<std::optional<StoredRun>> next = runs.next();
    if (!next) return Failure{next.error()};
    if (!*next) break;
    const StoredRun& run = **next;

    // Only the first run may start before `expected`, because compaction removes only whole runs.
    const bool follows =
        previous ? run.first == expected && run.previous == *previous : run.first <= expected;
    if (!follows || run.last > state.last.index) return missing_entry(expected);
    previous = run.chain;
    expected = run.last.next();
  }

  const bool reaches_last_entry = expected == state.last.index.next();
  const bool chain_matches = !previous || *previous == state.chain;
  if (!reaches_last_entry || !chain_matches) return missing_entry(expected);
  return {};
}

}  // namespace vow::storage

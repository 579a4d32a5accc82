#include "database-tools/participant_database.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "common/errors/codes.h"
#include "common/types/xid.h"
#include "database-tools/seata_branches.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/session.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow {
namespace {

// Returns the committed xa branches, newest first. A row with the nonce 0 is only the trace of a probe.
std::vector<FinishedBranch> committed_markers(ParticipantDatabase& database, const FinishedQuery& query) {
  const sql::query_result found = database.query(fmt::format(
      "select xid, branch, nonce from vow_xa where nonce <> 0 and {} order by deadline desc limit {}",
      sql::xid_condition(query), query.limit));

  std::vector<FinishedBranch> branches;
  for (const auto& row : found.rows) {
    const auto nonce = static_cast<std::uint64_t>(sql::number(row.at(2)));
    branches.push_back({{sql::text(row.at(0)), sql::text(row.at(1)), nonce}, BranchMode::xa, true});
  }
  return branches;
}

// A PostgreSQL or MySQL database, accessed through the SDK's adapter.
class ServerDatabase final : public ParticipantDatabase {
 public:
  ServerDatabase(const DatabaseUrl& url, ServerAccess server)
      : ParticipantDatabase(url), adapter_(std::move(server.adapter)), connect_(std::move(server.connect)) {}

  std::vector<finding> examine() override { return adapter_->diagnose(); }

  void create_table(const sql::TableSchema& schema) override { store().create(schema); }

  std::vector<PreparedBranch> prepared() override {
    const bool reports_age = kind() != DatabaseUrl::Kind::mysql;
    std::vector<PreparedBranch> branches;
    for (auto& row : adapter_->list_prepared()) {
      const auto age = reports_age ? std::optional(row.age) : std::nullopt;
      branches.push_back({.id = std::move(row.id), .mode = BranchMode::xa, .age = age, .is_record = false});
    }

    std::vector<record::store::row_summary> rows;
    if (has_branch_table()) rows = adapter_->records()->list(max_listed_branches, std::nullopt);
    if (rows.size() >= max_listed_branches) truncated_tables_.emplace("vow_branch");
    for (auto& row : rows) {
      branches.push_back({.id = std::move(row.id),
                          .mode = parse_branch_mode(row.kind),
                          .age = row.age,
                          .is_record = true,
                          .is_attempting = row.state == record::state::attempting});
    }

    for (auto& branch : prepared_seata_branches(connection(), kind(), truncated_tables_)) {
      branches.push_back(std::move(branch));
    }
    return branches;
  }

  bool roll_back(const preparation& id) override { return adapter_->finish_listed(id, /*is_commit=*/false); }

  const sql::Dialect* server_syntax() override { return &store().syntax(); }

  std::vector<FinishedBranch> finished(const FinishedQuery& query) override {
    std::vector<FinishedBranch> branches;
    const sql::RunFunction run = [&](const std::string& sql) { return connection().run(sql); };
    if (has_branch_table()) branches = to_finished(store().list_finished(run, query));
    if (query.saga_steps) return branches;

    for (auto& row : committed_markers(*this, query)) branches.push_back(std::move(row));
    for (auto& row : finished_seata_branches(connection(), kind(), query)) branches.push_back(std::move(row));
    return branches;
  }

  sql::query_result query(const std::string& statement) override {
    try {
      return connection().run(statement);
    } catch (const sql::failure& cause) {
      const bool is_missing = cause.info().sqlstate == "42P01" || cause.info().sqlstate == "42S02";
      if (!is_missing) throw;
      return {};
    }
  }

  std::uint64_t execute(const std::string& statement) override {
    return connection().run(statement).affected_rows;
  }

  void execute_replicated(const std::vector<std::string>& statements,
                          std::chrono::milliseconds timeout) override {
    const bool is_postgres = kind() == DatabaseUrl::Kind::postgres;

    sql::connection& conn = connection();
    session_->set_deadline(std::chrono::steady_clock::now() + timeout);
    std::string notices;
    try {
      conn.run(is_postgres
                   ? "begin; set local synchronous_commit = on; set local client_min_messages = warning"
                   : "BEGIN");
      for (const std::string& statement : statements) conn.run(statement);
      if (is_postgres) {
        conn.run_with_notices("commit", notices);
      } else {
        conn.run("COMMIT");
      }
    } catch (const sql::failure& cause) {
      const bool has_timed_out = session_->has_timed_out();
      session_.reset();  // ends the transaction
      throw std::runtime_error(has_timed_out ? "the commit did not return" : sql::trimmed(cause.what()));
    }
    session_->clear_deadline();

    // PostgreSQL reports success with a warning if the wait is cancelled.
    if (notices.find("SyncRepWaitForLSN") != std::string::npos) {
      throw std::runtime_error("the wait for a synchronous standby was cancelled");
    }
  }

  // Locks cannot leak here: they are released with their session or prepared transaction.
  std::vector<std::string> leaked_locks() override { return {}; }

  void confirm_primary(std::chrono::milliseconds timeout) override {
    // MySQL's administrators can write even to a read-only replica.
    const char* const is_replica =
        kind() == DatabaseUrl::Kind::postgres ? "select pg_is_in_recovery()" : "SELECT @@global.read_only";
    if (sql::is_true(query(is_replica).rows.at(0).at(0))) throw std::runtime_error("it is read-only");

    // A database of Seata's clients has neither table. Missing rows prove nothing there anyway.
    for (const char* const table : {"vow_xa", "vow_branch"}) {
      if (has_table(table)) return write_temporary_row(table, timeout);
    }
  }

 private:
  // Inserts and deletes a row in one transaction, whose commit waits for the synchronous standbys. The row
  // belongs to no transaction, so unlike a probe it cannot affect a branch.
  void write_temporary_row(std::string_view table, std::chrono::milliseconds timeout) {
    const std::string xid = txn::to_string(txn::Xid());
    const bool is_marker = table == "vow_xa";
    const std::string row =
        is_marker
            ? fmt::format("(scope, deadline, xid, branch, nonce, probes) values (0, 0, '{}', 'write', 0, 0)",
                          xid)
            : fmt::format(
                  "(xid, branch, nonce, kind, action, state, created_at, deadline) "
                  "values ('{}', 'write', 0, 'id', '', 'permanent', 0, 0)",
                  xid);
    const char* const marker_key = is_marker ? "scope = 0 and deadline = 0 and " : "";

    const std::string insert = fmt::format("insert into {} {}", table, row);
    const std::string remove =
        fmt::format("delete from {} where {}xid = '{}' and branch = 'write'", table, marker_key, xid);
    execute_replicated({insert, remove}, timeout);
  }

  // Returns a connection that works for the next minute. Listings can take longer than the adapter's timeout.
  [[nodiscard]] sql::connection& connection() {
    if (session_) session_->clear_deadline();
    if (!session_ || !session_->is_reusable()) {
      session_.emplace(watchdog_.connect(connect_), watchdog_, sql::Role::control,
                       std::chrono::milliseconds(0));
      // Otherwise all queries would read from the snapshot of the first.
      if (kind() == DatabaseUrl::Kind::mysql) session_->run("SET SESSION autocommit = 1");
    }
    session_->set_deadline(std::chrono::steady_clock::now() + std::chrono::minutes(1));
    return session_->driver();
  }
  [[nodiscard]] sql::Store& store() { return dynamic_cast<sql::Store&>(*adapter_->records()); }
  [[nodiscard]] bool has_branch_table() {
    adapter_->records()->detect_table();
    return adapter_->records()->table_exists();
  }

  const std::unique_ptr<database> adapter_;
  const sql::connect_function connect_;
  sql::Watchdog watchdog_;
  std::optional<sql::Session> session_;
};

}  // namespace

std::vector<FinishedBranch> to_finished(std::vector<record::store::row_summary> rows) {
  std::vector<FinishedBranch> branches;
  for (auto& row : rows) {
    branches.push_back(
        {std::move(row.id), parse_branch_mode(row.kind), row.state == record::state::committed});
  }
  return branches;
}

std::vector<FinishedBranch> look_up_finished(ParticipantDatabase& database,
                                             const std::vector<std::string>& xids) {
  constexpr std::ptrdiff_t xids_per_query = 500;
  std::vector<FinishedBranch> branches;
  for (auto next = xids.begin(); next != xids.end();) {
    const auto last = next + std::min(xids_per_query, xids.end() - next);
    FinishedQuery query{.limit = max_listed_branches};
    query.xids.assign(next, last);
    next = last;

    for (FinishedBranch& row : database.finished(query)) branches.push_back(std::move(row));
  }
  return branches;
}

ServerReply query_server(const sql::connect_function& connect, const std::string& statement,
                         std::optional<std::chrono::milliseconds> timeout) {
  sql::Watchdog watchdog;
  sql::Session session(watchdog.connect(connect), watchdog, sql::Role::control, std::chrono::milliseconds(0));
  if (timeout) session.set_deadline(std::chrono::steady_clock::now() + *timeout);
  return {session.run(statement), session.driver().session_id()};
}

misuse writable_replica() {
  return misuse({.code = codes::database_read_only,
                 .message = "the database is a replica, although it accepts writes",
                 .remedy = "correct the url, or remove the replication from a promoted server; for the "
                           "active server of a circular replication, set allow_replica = true",
                 .xid = {}});
}

sql::connect_function rejecting_replicas(sql::connect_function open, ReplicaTest is_replica) {
  return [open = std::move(open), is_replica] {
    std::unique_ptr<sql::connection> conn = open();
    if (is_replica([&](const std::string& query) { return conn->run(query); })) throw writable_replica();
    return conn;
  };
}

std::unique_ptr<ParticipantDatabase> participant_database(const DatabaseUrl& url) {
  if (url.kind == DatabaseUrl::Kind::sqlite) return sqlite_database(url);
  const bool is_postgres = url.kind == DatabaseUrl::Kind::postgres;
  return std::make_unique<ServerDatabase>(url, is_postgres ? postgres_database(url) : mysql_database(url));
}

}  // namespace vow

// SQLite files are inspected through read-only connections, which neither create files nor change the journal
// mode.
#include "vow/sqlite.h"

#include <memory>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/errors/codes.h"
#include "database-tools/participant_database.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/databases/sqlite/adapter/check.h"
#include "participant-sdk/cpp/databases/sqlite/branch_table.h"
#include "participant-sdk/cpp/databases/sqlite/xa/guard_triggers.h"
#include "participant-sdk/cpp/databases/sqlite/xa/phase_two.h"

namespace vow {
namespace {

class Connection {
 public:
  Connection(const std::string& path, int flags) : handle_(open(path, flags)), engine_(handle_.get()) {}
  [[nodiscard]] sqlite::Engine& get() { return engine_; }

 private:
  using Handle = std::unique_ptr<sqlite3, int (*)(sqlite3*)>;

  static Handle open(const std::string& path, int flags) {
    sqlite3* opened = nullptr;
    const int result = sqlite3_open_v2(path.c_str(), &opened, flags, nullptr);
    Handle handle(opened, sqlite3_close);
    if (result != SQLITE_OK) {
      throw error(
          {.code = codes::sqlite_cannot_open_file,
           .message = "SQLite cannot open " + path + ": " + sqlite3_errmsg(opened),
           .remedy = "check the path, and that this user can read and write the file and its directory",
           .xid = {}});
    }

    sqlite3_busy_timeout(opened, 2'000);
    return handle;
  }

  const Handle handle_;
  sqlite::Engine engine_;  // Last, because it must finalize its statements before the connection closes.
};

class SqliteDatabase final : public ParticipantDatabase {
 public:
  explicit SqliteDatabase(const DatabaseUrl& url) : ParticipantDatabase(url), path_(url.path) {}

  std::vector<finding> examine() override { return sqlite::check(open_read_only().get()); }

  void create_table(const sql::TableSchema& schema) override {
    Connection connection(path_, SQLITE_OPEN_READWRITE);
    sqlite::Transaction transaction(connection.get());
    sqlite::run_script(connection.get(), std::string(schema.sqlite));
    transaction.commit();
  }

  std::vector<PreparedBranch> prepared() override {
    std::vector<PreparedBranch> branches;
    for (auto& row : sqlite::records::list(open_read_only().get(), /*finished=*/false, max_listed_branches)) {
      const BranchMode mode = parse_branch_mode(row.kind);
      branches.push_back(
          {std::move(row.id), mode, row.age, mode != BranchMode::xa, row.state == record::state::attempting});
    }
    if (branches.size() >= max_listed_branches) truncated_tables_.emplace("vow_branch");
    return branches;
  }

  std::vector<FinishedBranch> finished(const FinishedQuery& query) override {
    const std::string condition =
        sql::xid_condition(query) + (query.saga_steps ? " and kind = 'step'" : " and kind <> 'step'");
    return to_finished(
        sqlite::records::list(open_read_only().get(), /*finished=*/true, query.limit, condition));
  }

  sql::query_result query(const std::string& statement) override {
    try {
      return sqlite::query_all(open_read_only().get(), statement);
    } catch (const sqlite::EngineError& cause) {
      if (std::string_view(cause.what()).find("no such table") == std::string_view::npos) throw;
      return {};
    }
  }

  // Two writing processes can corrupt the database. The exclusive lock fails while another one has it open.
  std::uint64_t execute(const std::string& statement) override {
    Connection connection(path_, SQLITE_OPEN_READWRITE);
    try {
      sqlite::run_script(connection.get(), "PRAGMA locking_mode = EXCLUSIVE; " + statement);
    } catch (const sqlite::EngineError& cause) {
      if (!cause.is_busy()) throw;
      throw error({.code = codes::outbox_in_sqlite,
                   .message = "another process has the SQLite database open",
                   .remedy = "stop the service, repeat this command, and start the service again",
                   .xid = {}});
    }
    return static_cast<std::uint64_t>(
        sql::number(sqlite::query_all(connection.get(), "SELECT changes()").rows.at(0).at(0)));
  }

  void execute_replicated(const std::vector<std::string>& statements,
                          std::chrono::milliseconds /*timeout*/) override {
    execute(fmt::format("BEGIN IMMEDIATE; {}; COMMIT", fmt::join(statements, "; ")));
  }

  // Reports guard triggers that block all writes because their table was dropped.
  std::vector<std::string> leaked_locks() override {
    Connection connection = open_read_only();
    sqlite::run_script(connection.get(), "BEGIN");  // so that both reads see the same state
    const std::int64_t guards = sqlite::guards::count(connection.get());
    if (guards == 0 || sqlite::records::table_exists(connection.get())) return {};
    return {std::to_string(guards) +
            " guard triggers (vow_guard_...) block all writes because table vow_branch is missing"};
  }

  // A file has no replicas, and only its service may write to it.
  void confirm_primary(std::chrono::milliseconds /*timeout*/) override {}

 private:
  [[nodiscard]] Connection open_read_only() const { return Connection(path_, SQLITE_OPEN_READONLY); }

  const std::string path_;
};

}  // namespace

void discard_prepared_branches(sqlite3* copy) {
  sqlite::Engine engine(copy);
  if (!sqlite::records::table_exists(engine)) return;

  // The rows are deleted like a server's prepared branches, because a `cancelled` one would contradict a later
  // commit in `vow audit`.
  sqlite::run_script(copy, "DELETE FROM main.vow_branch WHERE kind = 'xa' AND state = 'prepared'");
}

std::unique_ptr<ParticipantDatabase> sqlite_database(const DatabaseUrl& url) {
  sqlite::bind_library(sqlite::linked);
  return std::make_unique<SqliteDatabase>(url);
}

}  // namespace vow

#include "bench/xa/accounts_sqlite.h"

#include <mutex>
#include <optional>

#include <fmt/format.h>
#include <sqlite3.h>

#include "bench/options.h"
#include "bench/xa/sync_counter.h"
#include "tests/support/temporary_directory.h"

#include "vow/sqlite.h"

namespace vow::bench {
namespace {

// The floor's single connection, with prepared statements.
class BareConnection {
 public:
  BareConnection(const std::string& path, const char* vfs) {
    check(sqlite3_open_v2(path.c_str(), &connection_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, vfs));
    run("PRAGMA journal_mode = WAL");
    run("PRAGMA synchronous = FULL");
    run("CREATE TABLE IF NOT EXISTS account (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL)");
    run(
        fmt::format("WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < {}) "
                    "INSERT OR IGNORE INTO account SELECT i, 0 FROM n",
                    max_accounts - 1));
    begin_ = compile("BEGIN IMMEDIATE");
    move_ = compile("UPDATE account SET balance = balance + ?1 WHERE id = ?2");
    commit_ = compile("COMMIT");
  }
  ~BareConnection() {
    for (sqlite3_stmt* statement : {begin_, move_, commit_}) sqlite3_finalize(statement);
    sqlite3_close(connection_);
  }
  BareConnection(const BareConnection&) = delete;
  BareConnection& operator=(const BareConnection&) = delete;

  void transfer(std::size_t account, int amount) {
    const std::lock_guard lock(mutex_);
    step(begin_);
    sqlite3_bind_int(move_, 1, amount);
    sqlite3_bind_int64(move_, 2, static_cast<sqlite3_int64>(account));
    step(move_);
    step(commit_);
  }
  [[nodiscard]] std::int64_t query(const std::string& sql) {
    const std::lock_guard lock(mutex_);
    sqlite3_stmt* const statement = compile(sql);
    check(sqlite3_step(statement) == SQLITE_ROW ? SQLITE_OK : SQLITE_ERROR);
    const std::int64_t value = sqlite3_column_int64(statement, 0);
    sqlite3_finalize(statement);
    return value;
  }

 private:
  void check(int result) const {
    if (result != SQLITE_OK) fatal(fmt::format("SQLite: {}", sqlite3_errmsg(connection_)));
  }
  void run(const std::string& sql) {
    check(sqlite3_exec(connection_, sql.c_str(), nullptr, nullptr, nullptr));
  }
  [[nodiscard]] sqlite3_stmt* compile(const std::string& sql) {
    sqlite3_stmt* statement = nullptr;
    check(sqlite3_prepare_v2(connection_, sql.c_str(), -1, &statement, nullptr));
    return statement;
  }
  void step(sqlite3_stmt* statement) {
    check(sqlite3_step(statement) == SQLITE_DONE ? SQLITE_OK : SQLITE_ERROR);
    sqlite3_reset(statement);
  }

  sqlite3* connection_ = nullptr;
  std::mutex mutex_;  // guards the connection
  sqlite3_stmt* begin_ = nullptr;
  sqlite3_stmt* move_ = nullptr;
  sqlite3_stmt* commit_ = nullptr;
};

// Commits in work(), because SQLite cannot prepare.
class BareOnSqlite : public BareBranch {
 public:
  explicit BareOnSqlite(BareConnection& connection) : connection_(connection) {}
  void commit_alone(const Work& updates) override { work(updates); }
  void work(const Work& updates) override { connection_.transfer(updates.account, updates.amount); }
  void send_prepare() override {}
  void send_commit() override {}
  void wait() override {}

 private:
  BareConnection& connection_;
};

class SqliteAccounts : public Accounts {
 public:
  SqliteAccounts() { (void)query_vow_file("SELECT 1"); }

  bool is_embedded() const override { return true; }
  std::unique_ptr<BareBranch> connect() override { return std::make_unique<BareOnSqlite>(bare_); }
  void serve(client& sdk_client, const std::string& name) override {
    sqlite::options options;
    options.vfs = counter_.vfs();
    options.lock_timeout = std::chrono::seconds(20);  // may queue behind all other threads
    resource_.emplace(sdk_client, name, vow_file_, options);
  }
  void leave() override { resource_.reset(); }
  void work(tx& txn, const Work& updates) override {
    sqlite::run(resource_->enlist(txn), fmt::format("UPDATE account SET balance = balance + {} WHERE id = {}",
                                                    updates.amount, updates.account));
  }

  DatabaseUsage usage() override { return {0, counter_.syncs()}; }
  std::int64_t sum() override {
    constexpr auto sum = "SELECT sum(balance) FROM account";
    return bare_.query(sum) + query_vow_file(sum);
  }
  std::size_t prepared() override {
    return static_cast<std::size_t>(
        query_vow_file("SELECT count(*) FROM vow_branch WHERE state = 'prepared'"));
  }

 private:
  // Call only while this process has no other connection to the file.
  [[nodiscard]] std::int64_t query_vow_file(const std::string& sql) {
    return BareConnection(vow_file_, counter_.vfs()).query(sql);
  }

  const testing::TemporaryDirectory dir_;
  // Each side has its own file, because two connections from one process to one file are unsafe.
  const std::string vow_file_ = dir_.path() + "/vow";
  SyncCounter counter_;
  BareConnection bare_{dir_.path() + "/bare", counter_.vfs()};
  std::optional<sqlite::resource> resource_;
};

}  // namespace

std::unique_ptr<Accounts> accounts_in_sqlite() { return std::make_unique<SqliteAccounts>(); }

}  // namespace vow::bench

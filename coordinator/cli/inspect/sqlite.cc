// SQLite files are inspected through read-only connections, which neither create files nor change the journal
// mode.
#include "vow/sqlite.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/cli/inspect/participant_database.h"
#include "participant-sdk/databases/sqlite/adapter/check.h"
#include "participant-sdk/databases/sqlite/branch_table.h"
#include "participant-sdk/databases/sqlite/xa/guard_triggers.h"
#include "participant-sdk/databases/sqlite/xa/phase_two.h"

namespace vow::cli {
namespace {

class Connection {
 public:
  Connection(const std::string& path, int flags) {
    const int result = sqlite3_open_v2(path.c_str(), &is_, flags, nullptr);
    if (result == SQLITE_OK) {
      sqlite3_busy_timeout(is_, 2'000);
      on_.emplace(is_);
      return;
    }
    const std::string why = sqlite3_errmsg(is_);
    sqlite3_close(is_);
    throw error({.code = "VOW-5151",
                 .what = "SQLite cannot open " + path + ": " + why,
                 .hint = "check the path, and that this user can read and write the file and its directory",
                 .xid = {}});
  }
  ~Connection() {
    on_.reset();
    sqlite3_close(is_);
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  [[nodiscard]] sqlite::engine& get() { return *on_; }

 private:
  sqlite3* is_ = nullptr;
  std::optional<sqlite::engine> on_;
};

class SqliteDatabase final : public ParticipantDatabase {
 public:
  explicit SqliteDatabase(const DatabaseUrl& url) : ParticipantDatabase(url), path_(url.path) {}

  std::vector<finding> examine() override { return sqlite::check(reading().get()); }

  bool make_records() override {
    Connection on(path_, SQLITE_OPEN_READWRITE);
    if (sqlite::records::exist(on.get())) return false;
    sqlite::transaction all(on.get());
    sqlite::records::make(on.get());
    all.commit();
    return true;
  }

  std::vector<PreparedBranch> prepared() override {
    std::vector<PreparedBranch> all;
    for (auto& each : sqlite::records::list(reading().get(), false, listed_max))
      all.push_back({std::move(each.which), each.kind, each.age, each.kind != "xa"});
    return all;
  }

  std::vector<EndedBranch> ended(std::size_t at_most) override {
    std::vector<EndedBranch> all;
    for (auto& each : sqlite::records::list(reading().get(), true, at_most))
      all.push_back({std::move(each.which), std::move(each.kind), each.state == record::state::committed});
    return all;
  }

  // Reports guard triggers that block all writes because their table was dropped.
  std::vector<std::string> leaked_locks() override {
    Connection on = reading();
    sqlite::execute(on.get(), "BEGIN");  // so that both reads see the same state
    const std::int64_t guards = sqlite::guards::count(on.get());
    if (guards == 0 || sqlite::records::exist(on.get())) return {};
    return {std::to_string(guards) +
            " guard triggers (vow_guard_...) block all writes because table vow_branch is missing"};
  }

  void roll_back(const preparation& which) override {
    (void)reading();  // throws if the file is missing; the next line would create it
    sqlite::database in(path_);
    sqlite::rollback_prepared(in, which);
  }

 private:
  [[nodiscard]] Connection reading() const { return Connection(path_, SQLITE_OPEN_READONLY); }

  const std::string path_;
};

}  // namespace

std::unique_ptr<ParticipantDatabase> sqlite_database(const DatabaseUrl& url) {
  sqlite::use(sqlite::linked);
  return std::make_unique<SqliteDatabase>(url);
}

}  // namespace vow::cli

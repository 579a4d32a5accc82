// Fixture and helpers for the SQLite adapter's tests.
#pragma once

#include <atomic>
#include <chrono>
#include <string>

#include <gtest/gtest.h>

#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/sqlite/adapter/barrier_store.h"
#include "participant-sdk/cpp/databases/sqlite/encoding.h"
#include "participant-sdk/cpp/databases/sqlite/xa/phase_two.h"
#include "participant-sdk/cpp/databases/sqlite/xa/xa_branch.h"
#include "tests/support/new_xid.h"
#include "tests/support/temporary_directory.h"

#include "vow/sqlite.h"

namespace vow::sqlite {

// Binds SQLite as an application would.
inline const bool is_linked = [] {
  bind_library(linked);
  return true;
}();

inline preparation new_preparation(std::chrono::milliseconds begun_ago = {}, std::uint32_t timeout_s = 60) {
  txn::Xid xid = new_xid(/*cluster_id=*/7, begun_ago);
  xid.timeout_s = timeout_s;
  return {to_string(xid), "b1", xid.sequence + std::uint64_t{1000}};
}

inline Database::Clock::time_point from_now(std::chrono::milliseconds time) {
  return Database::Clock::now() + time;
}
inline Database::Clock::time_point soon() { return from_now(std::chrono::seconds(10)); }

// A connection of an application that does not use Vow.
class plain {
 public:
  explicit plain(const std::string& path) {
    EXPECT_EQ(sqlite3_open(path.c_str(), &conn_), SQLITE_OK);
    sqlite3_busy_timeout(conn_, 5'000);
    run("PRAGMA foreign_keys = ON");
  }
  ~plain() { sqlite3_close(conn_); }
  plain(const plain&) = delete;
  plain& operator=(const plain&) = delete;

  // Returns SQLite's error message, or an empty string on success.
  std::string run(const std::string& sql) {
    return sqlite3_exec(conn_, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK ? ""
                                                                                    : sqlite3_errmsg(conn_);
  }
  [[nodiscard]] std::string text(const std::string& query) { return query_text(conn_, query); }
  [[nodiscard]] sqlite3* connection() { return conn_; }

 private:
  sqlite3* conn_ = nullptr;
};

inline std::string format_value(const Value& cell) {
  Encoder bytes;
  bytes.add(cell);
  std::string text;
  if (cell.type == SQLITE_INTEGER) return std::to_string(cell.integer);
  if (cell.type == SQLITE_NULL) return "NULL";
  for (const char c : bytes.take()) {  // escape unprintable bytes
    constexpr const char* digits = "0123456789abcdef";
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= ' ' && byte < 127) {
      text += c;
    } else {
      text += {'\\', digits[byte >> 4], digits[byte & 15]};
    }
  }
  return text;
}

// Returns an exact dump of the application's schema and data, with the result of an integrity check.
inline std::string content(const std::string& path) {
  plain from(path);
  std::string all = "integrity: " + from.text("PRAGMA integrity_check") + "\n";
  Statement objects(from.connection(),
                    "SELECT l.name, l.wr, l.type, coalesce(s.sql, '') FROM pragma_table_list l LEFT JOIN "
                    "sqlite_schema s ON "
                    "s.name = l.name WHERE l.schema = 'main' AND l.name NOT LIKE 'vow\\_%' ESCAPE '\\' AND "
                    "l.name <> 'sqlite_schema' ORDER BY l.name");
  while (objects.step()) {
    const std::string name = objects.text(0);
    all += "-- " + name + " " + objects.text(3) + "\n";
    const bool has_rowid = objects.integer(1) == 0 && objects.text(2) == "table";
    Statement rows(from.connection(), std::string("SELECT ") + (has_rowid ? "_rowid_, " : "") + "* FROM " +
                                          sql_quote(name) + (has_rowid ? " ORDER BY _rowid_" : ""));
    while (rows.step()) {
      for (const Value& item : rows.current_row()) all += format_value(item) + " | ";
      all += "\n";
    }
  }
  Statement others(from.connection(),
                   "SELECT name, sql FROM sqlite_schema WHERE type IN ('trigger', 'index') AND name NOT LIKE "
                   "'vow\\_%' ESCAPE '\\' AND sql IS NOT NULL ORDER BY name");
  while (others.step()) all += others.text(0) + ": " + others.text(1) + "\n";
  return all;
}

// Runs `work` in a branch and prepares it.
inline preparation prepare(Database& db, const std::string& work) {
  preparation id = new_preparation();
  XaBranch branch(db, id, soon());
  run(branch.connection(), work);
  EXPECT_EQ(branch.prepare(), prepare_result::prepared);
  return id;
}

// Returns options that enable foreign keys.
inline options with_foreign_keys() {
  return {.on_open = [](sqlite3* db) { run_script(db, "PRAGMA foreign_keys = ON"); }};
}

class OnSqlite : public ::testing::Test {
 protected:
  void make(const std::string& schema) { EXPECT_EQ(plain(path_).run(schema), ""); }

  const vow::testing::TemporaryDirectory directory_{vow::testing::TemporaryDirectory::Location::memory};
  const std::string path_ = directory_.path() + "/user.db";
};

// Returns the code of the error that `work` throws, or an empty string.
template <class Work>
std::string code_of(Work&& work) {
  try {
    work();
  } catch (const vow::error& cause) {
    EXPECT_NE(cause.remedy(), "");
    return cause.code();
  }
  return {};
}

}  // namespace vow::sqlite

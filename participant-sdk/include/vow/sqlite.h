/// @file
/// Adapter for SQLite. Requires SQLite 3.37 or later compiled with SQLITE_ENABLE_PREUPDATE_HOOK, such as
/// Debian's.
///
/// @code
/// vow::sqlite::resource accounts{client, "accounts", "/var/lib/shop/accounts.db"};
/// client.run("pay", [&](vow::tx& tx) {
///   vow::sqlite::run(accounts.enlist(tx), "UPDATE account SET balance = balance - 10 WHERE id = 1");
/// });
/// @endcode
///
/// A branch may read anything and write rows of ordinary tables in the main database. All other statements
/// are rejected: schema changes, writes to other databases or virtual tables, transaction control, and
/// pragmas that change settings.
///
/// From enlist() until its transaction finishes, a branch blocks all other writers of the database. Readers
/// see the old rows until the commit.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "vow/resource.h"
#include "vow/sqlite/functions.h"
#include "vow/sqlite/options.h"

namespace vow::sqlite {

/// A SQLite database file. A process may have only one resource per file. Thread-safe. Do not close the
/// connection that enlist() returns.
class resource final : public resource_of<sqlite3*> {
 public:
  /// Opens the database file at `path`.
  resource(client& of, std::string name, std::string path, options how = {})
      : resource_of(of, std::move(name), open(linked, std::move(path), std::move(how))) {}
  /// Uses an existing connection, such as that of a SQLiteCpp database. While the resource exists, the
  /// application may use the connection only after enlist(). The connection must have no preupdate or commit
  /// hook, and any authorizer on it is replaced.
  resource(client& of, std::string name, std::shared_ptr<sqlite3> on, options how = {})
      : resource(of, std::move(name), path_of(on.get()), with(on, std::move(how))) {}

 private:
  [[nodiscard]] static std::string path_of(sqlite3* on) {
    const char* const path = sqlite3_db_filename(on, "main");
    return path == nullptr ? "" : path;
  }
  [[nodiscard]] static options with(const std::shared_ptr<sqlite3>& on, options how) {
    how.connection = on;
    return how;
  }
};

/// Runs statements like sqlite3_exec(). Throws vow::error, with the reason for any rejection.
inline void run(sqlite3* on, const std::string& sql) {
  const int result = sqlite3_exec(on, sql.c_str(), nullptr, nullptr, nullptr);
  if (result == SQLITE_OK) return;
  const char* const path = sqlite3_db_filename(on, "main");
  throw_failed(on, result & 0xff, sqlite3_errmsg(on), path == nullptr ? "" : path);
}

}  // namespace vow::sqlite

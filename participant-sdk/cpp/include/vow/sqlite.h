/// @file
/// Adapter for SQLite. Requires SQLite 3.37 or later compiled with SQLITE_ENABLE_PREUPDATE_HOOK, such as
/// Debian's.
///
/// @code
/// vow::sqlite::resource accounts{client, "accounts", "/var/lib/shop/accounts.db"};
/// client.run("pay", [&](vow::tx& tx) {
///   sqlite3* db = accounts.enlist(tx);
///   vow::sqlite::execute(db, "UPDATE account SET balance = balance - ? WHERE id = ?", cents, id);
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
#include "vow/sqlite/execute.h"
#include "vow/sqlite/functions.h"
#include "vow/sqlite/options.h"

namespace vow::sqlite {

/// A SQLite database file. A process may have only one resource per file. Thread-safe. Do not close the
/// connection that enlist() returns.
class resource final : public basic_resource<sqlite3*> {
 public:
  /// Opens the database file at `path`.
  resource(client& owner, std::string name, std::string path, options opts = {})
      : basic_resource(owner, std::move(name), open(linked, std::move(path), std::move(opts))) {}
  /// Uses an existing connection, such as that of a SQLiteCpp database. While the resource exists, the
  /// application may use the connection only after enlist(). The connection must have no preupdate or commit
  /// hook, and any authorizer on it is replaced.
  ///
  /// @code
  /// sqlite3* opened = nullptr;
  /// const int status = sqlite3_open("/var/lib/shop/stock.db", &opened);
  /// const std::shared_ptr<sqlite3> conn(opened, sqlite3_close);
  /// if (status != SQLITE_OK) throw std::runtime_error(sqlite3_errstr(status));
  /// vow::sqlite::resource stock{client, "stock", conn};
  /// @endcode
  resource(client& owner, std::string name, const std::shared_ptr<sqlite3>& conn, options opts = {})
      : resource(owner, std::move(name), path_of(conn.get()), with_connection(conn, std::move(opts))) {}

 private:
  [[nodiscard]] static std::string path_of(sqlite3* conn) {
    const char* const path = sqlite3_db_filename(conn, "main");
    return path == nullptr ? "" : path;
  }
  [[nodiscard]] static options with_connection(const std::shared_ptr<sqlite3>& conn, options opts) {
    opts.connection = conn;
    return opts;
  }
};

/// A SQLite database file that client::snapshot() reads. Thread-safe. Each snapshot opens its own read-only
/// connection, so this or another process may have a resource on the same file. Do not close the connection
/// that read() returns.
///
/// @code
/// const vow::sqlite::reader inventory{"stock", "/var/lib/shop/stock.db"};
/// @endcode
class reader final : public basic_reader<sqlite3*> {
 public:
  /// Constructs a reader of the file at `path`. Only `on_open` and `vfs` of `opts` apply.
  reader(resource_names resources, std::string path, options opts = {})
      : basic_reader(std::move(resources), open_reader(linked, std::move(path), std::move(opts))) {}
};

}  // namespace vow::sqlite

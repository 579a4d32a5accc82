/// @file
/// SQLite databases as participants. Needs SQLite 3.37 or later, compiled with SQLITE_ENABLE_PREUPDATE_HOOK,
/// as Debian's is.
///
/// @code
/// vow::sqlite::resource accounts{client, "accounts", "/var/lib/shop/accounts.db"};
/// client.run("pay", [&](vow::tx& tx) {
///   vow::sqlite::run(accounts.enlist(tx), "UPDATE account SET balance = balance - 10 WHERE id = 1");
/// });
/// @endcode
///
/// Statements may read everything, and write rows of ordinary tables in the main database. All else is refused:
/// changes of the schema, other databases, virtual tables, the transaction itself, and settings that are written to
/// the file.
///
/// From enlist() until the end of its transaction, a branch locks out all other writers of the database. Readers see the old rows until then.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "vow/resource.h"
#include "vow/sqlite/functions.h"
#include "vow/sqlite/options.h"

namespace vow::sqlite {

/// One database file. A process needs one resource for each file. Thread-safe. Do not close what enlist() returns.
class resource final : public resource_of<sqlite3*> {
 public:
  /// Opens the database file at `path`.
  resource(client& of, std::string name, std::string path, options how = {})
      : resource_of(of, std::move(name), open(linked, std::move(path), std::move(how))) {}
  /// On a connection that the program has already, such as that of a SQLiteCpp database. Until the resource is gone, it is
  /// for branches alone: after enlist(), the program works with it as ever. It may have no authorizer, which would be
  /// replaced.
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

/// Like sqlite3_exec(), but throws, and says why a statement was refused.
inline void run(sqlite3* on, const std::string& sql) {
  const int result = sqlite3_exec(on, sql.c_str(), nullptr, nullptr, nullptr);
  if (result == SQLITE_OK) return;
  const char* const path = sqlite3_db_filename(on, "main");
  throw_failed(on, result & 0xff, sqlite3_errmsg(on), path == nullptr ? "" : path);
}

}  // namespace vow::sqlite

/// @file
/// Options of the SQLite adapter.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "vow/database.h"
#include "vow/error.h"
#include "vow/export.h"
#include "vow/snapshot.h"

struct sqlite3;

namespace vow::sqlite {

struct functions;

/// Options of a sqlite::resource. All have defaults.
struct options {
  /// Callback that initializes the connection: it registers the functions and collations that the schema
  /// uses, and sets pragmas such as foreign_keys, which cannot change later. It must not create temporary
  /// tables, views or triggers.
  std::function<void(sqlite3*)> on_open = {};
  /// Maximum wait for the connection and the database's write lock, capped at the transaction's deadline.
  std::chrono::milliseconds lock_timeout{2'000};
  /// Allows PRAGMA synchronous below FULL, with which a power failure can lose data.
  bool allow_non_durable = false;
  /// Time for which rows of finished branches are kept after their deadline, to detect duplicates.
  std::chrono::milliseconds retention{24 * 3'600 * 1'000};
  /// Column used by resource::expect_version() and resource::advance_version().
  std::string version_column = "version";
  /// Existing connection to use instead of opening one. Set by the corresponding constructor of `resource`.
  std::shared_ptr<sqlite3> connection = {};
  /// Name of the SQLite VFS, or null for the default.
  const char* vfs = nullptr;
};

/// Opens the database behind a `resource`. Throws if the file cannot be used.
[[nodiscard]] VOW_EXPORT std::unique_ptr<database> open(const functions& library, std::string path,
                                                        options opts);
/// Returns the function behind a `reader`. Does not open the file.
[[nodiscard]] VOW_EXPORT read_function open_reader(const functions& library, std::string path, options opts);

/// Throws the vow::error for a statement that failed with `result`, including the reason if it was rejected.
[[noreturn]] VOW_EXPORT void throw_error(const sqlite3* conn, int result, const std::string& message,
                                         const std::string& path);

}  // namespace vow::sqlite

/// @file
/// How a SQLite database is used.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "vow/database.h"
#include "vow/error.h"
#include "vow/export.h"

struct sqlite3;

namespace vow::sqlite {

struct functions;

/// No option has to be set.
struct options {
  /// Called with the new connection, to add functions and collations that the schema uses, and to set pragmas
  /// such as foreign_keys, which stays as it is set here. It may make neither temporary tables nor triggers.
  std::function<void(sqlite3*)> on_open = {};
  /// How long to wait for the connection and for the branch that holds the database; never past the
  /// transaction's deadline.
  std::chrono::milliseconds wait_max{2'000};
  /// Allows PRAGMA synchronous below FULL: a power failure can then lose what was promised.
  bool may_lose_on_power_failure = false;
  /// How long rows of ended branches stay, after the deadline, to answer repeated commits and rollbacks.
  std::chrono::milliseconds retention{24 * 3'600 * 1'000};
  /// The column that resource::expect() and advance() look at.
  std::string version_column = "version";
  /// Used instead of a new one, if there is one; given to the resource's constructor.
  std::shared_ptr<sqlite3> connection = {};
  /// The SQLite VFS to use; null for the default one.
  const char* vfs = nullptr;
};

/// What `resource` is made with. Throws if the file cannot be used.
[[nodiscard]] VOW_EXPORT std::unique_ptr<database> open(const functions& of, std::string path, options how);

/// Throws for a statement that failed with this result code, with the reason if it was not permitted.
[[noreturn]] VOW_EXPORT void throw_failed(const sqlite3* on, int result, const std::string& said,
                                          const std::string& path);

}  // namespace vow::sqlite

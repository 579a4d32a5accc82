/// @file
/// How a database of MariaDB or MySQL is used.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "vow/database.h"
#include "vow/export.h"
#include "vow/sql.h"

namespace vow::mysql {

using sql::isolation;

/// No option has to be set.
struct options {
  /// Includes the connections that prepared branches hold until they are ended.
  std::uint32_t connections_max = 32;
  /// How long a branch waits for a free connection.
  std::chrono::milliseconds connection_wait{2'000};
  /// How long a statement waits for a row or a table that another transaction has locked; never past its own
  /// transaction's deadline. The server counts in seconds, so this is rounded up.
  std::chrono::milliseconds lock_wait{2'000};
  /// How long to wait for the server to end the session of a lost connection, before trying again later.
  std::chrono::milliseconds release_wait{2'000};
  /// How long rows of vow_branch stay after their branch has ended and its deadline is past.
  std::chrono::milliseconds retention{3'600'000};
  /// The server drops a connection after this much silence. If this program's host loses power or network,
  /// nobody else can end its prepared branches until then, so their rows can stay locked for this long.
  std::chrono::seconds silence_max{300};
  /// Ask the server, before preparing, whether a branch has written or locked anything. This costs a round
  /// trip, reads information_schema.innodb_trx and needs the right PROCESS. Without it each branch votes
  /// `prepared`.
  bool find_read_only = true;
  /// Of branches. At a higher level, a SELECT shows rows as they were at the first one, also if they were locked since,
  /// and a row that is locked keeps its neighbours locked.
  vow::mysql::isolation isolation = vow::mysql::isolation::read_committed;
  /// The column that resource::expect() and advance() look at.
  std::string version_column = "version";
  /// Off: the connect function takes connections from a pool of the program's own. Each goes back there after its branch,
  /// which costs four round trips more. Vow uses up to three beside connections_max. What the program has prepared on them,
  /// and its variables, are gone.
  bool keep_connections = true;
  /// Codes of findings of `vow doctor` that do not keep the resource from starting, for example {"VOW-5132"}.
  std::vector<std::string> accept;
};

/// What `resource` is made with. Throws if the database cannot be reached, or cannot be used as it is set up.
[[nodiscard]] VOW_EXPORT std::unique_ptr<database> open(sql::connect_function connect, options with);

/// Throws for what failed: "connecting to db.example:3306".
[[noreturn]] VOW_EXPORT void throw_failed(const sql::problem& why, const std::string& doing);

}  // namespace vow::mysql

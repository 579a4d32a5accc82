/// @file
/// How a PostgreSQL database is used.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "vow/database.h"
#include "vow/export.h"
#include "vow/sql.h"

namespace vow::postgres {

using sql::isolation;

/// No option has to be set.
struct options {
  std::size_t connections_max = 32;
  /// How long to wait for one of them to be free.
  std::chrono::milliseconds connection_timeout{5'000};
  /// How long one statement waits for a lock. This is also what ends deadlocks across databases.
  std::chrono::milliseconds lock_timeout{2'000};
  /// How long to ask what became of a prepare, a commit or a rollback whose answer was lost.
  std::chrono::milliseconds doubt_timeout{5'000};
  /// How long rows of vow_branch stay after their branch has ended and its deadline is past.
  std::chrono::milliseconds retention{3'600'000};
  vow::postgres::isolation isolation = vow::postgres::isolation::as_the_server_has_it;
  /// What the connect function has set in a session holds in each branch, but for settings of your own, which the server
  /// does not list. Set those here: "set app.tenant = '42'".
  std::string session_sql{};
  /// Off: the connect function takes connections from a pool of the program's own. Each goes back there after its branch,
  /// which costs a round trip more. Vow uses up to three beside connections_max. What the program has prepared, listens to
  /// or keeps in temporary tables on them is gone.
  bool keep_connections = true;
  /// The column that resource::expect() and advance() look at.
  std::string version_column = "version";
  /// Use the server even if it may forget what it has promised (fsync = off). For tests.
  bool allow_forgetful_server = false;
  /// Use the server even behind a pooler that spreads one session's statements over several of its sessions.
  bool allow_transaction_pooler = false;
};

/// What `resource` is made with. Throws if the database cannot keep branches prepared.
[[nodiscard]] VOW_EXPORT std::unique_ptr<database> open(sql::connect_function connect, options how);

}  // namespace vow::postgres

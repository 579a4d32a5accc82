/// @file
/// Options of the PostgreSQL adapter.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "vow/database.h"
#include "vow/export.h"
#include "vow/sql.h"

namespace vow::postgres {

using sql::isolation;

/// Options of a postgres::resource. All have defaults.
struct options {
  /// Size of the connection pool.
  std::size_t max_connections = 32;
  /// Maximum wait for a free connection.
  std::chrono::milliseconds connection_timeout{5'000};
  /// Maximum wait of a statement for a lock. Deadlocks across databases are resolved by the coordinator's
  /// deadlock detector; this timeout is the fallback for those that it cannot see.
  std::chrono::milliseconds lock_timeout{2'000};
  /// Maximum time spent determining the outcome of a prepare, commit or rollback whose response was lost.
  std::chrono::milliseconds in_doubt_timeout{5'000};
  /// Time for which rows of vow_branch are kept after the branch has finished and its deadline has passed.
  std::chrono::milliseconds retention{3'600'000};
  /// Isolation level of branches and of the local transactions of actions.
  vow::postgres::isolation isolation = vow::postgres::isolation::server_default;
  /// SQL that sets custom parameters for every branch, such as "set app.tenant = '42'". Vow preserves other
  /// settings made by the connect function, but cannot discover custom ones because pg_settings does not list
  /// them.
  std::string session_sql{};
  /// Whether Vow pools idle connections. Set to false if the connect function borrows from the application's
  /// pool. Each connection is then returned after its branch, at the cost of one more round trip, and loses
  /// its LISTEN registrations and temporary tables. Vow uses up to three connections beyond max_connections.
  bool keep_connections = true;
  /// Column used by resource::expect() and resource::advance().
  std::string version_column = "version";
  /// Allows a server with fsync or full_page_writes off, which can lose prepared branches. For tests only.
  bool allow_non_durable = false;
  /// Allows a pooler in transaction mode, which spreads the statements of one connection over several server
  /// sessions. Waits in this database are then invisible to the deadlock detector.
  bool allow_transaction_pooler = false;
};

/// Opens the database behind a `resource`. Throws if it is unreachable or misconfigured.
[[nodiscard]] VOW_EXPORT std::unique_ptr<database> open(sql::connect_function connect, options opts);

}  // namespace vow::postgres

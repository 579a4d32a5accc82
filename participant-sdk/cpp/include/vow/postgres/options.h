/// @file
/// Options of the PostgreSQL adapter.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "vow/database.h"
#include "vow/export.h"
#include "vow/snapshot.h"
#include "vow/sql.h"

namespace vow::postgres {

using sql::isolation;

namespace detail {
struct driver;  // defined in postgres.h
}

/// Options of a postgres::resource. All have defaults.
struct options {
  /// Size of the pool for branches and actions; an eighth is reserved for actions. Phase two and recovery open up to half as many more
  /// connections, or four if that is greater, and one connection monitors the server.
  std::size_t max_connections = 32;
  /// Maximum wait for a free connection. A shared branch waits for at most 2 s.
  std::chrono::milliseconds pool_timeout{5'000};
  /// Maximum wait of a statement for a lock. Deadlocks across databases are resolved by the coordinator's
  /// deadlock detector; this timeout is the fallback for those that it cannot see.
  std::chrono::milliseconds lock_timeout{2'000};
  /// Maximum time spent determining the outcome of a commit or rollback whose response was lost.
  std::chrono::milliseconds in_doubt_timeout{5'000};
  /// Time for which rows of vow_branch and vow_xa are kept after the branch has finished and its deadline has
  /// passed.
  std::chrono::milliseconds retention{3'600'000};
  /// Isolation level of branches and of the local transactions of actions.
  vow::postgres::isolation isolation = vow::postgres::isolation::server_default;
  /// SQL that runs at the beginning of every branch, such as "set local app.tenant = '42'". Use it for all
  /// settings behind a pooler in transaction mode, and for custom parameters if sessions are reset. It does
  /// not apply to Vow's own tables, which are found through the search_path of a new connection.
  std::string session_sql{};
  /// Whether Vow pools idle connections. Set to false if the connect function borrows from the application's
  /// pool. Each connection is then returned after its branch, at the cost of one more round trip.
  /// That requires phase_two_connect.
  bool keep_connections = true;
  /// Column used by resource::expect_version() and resource::advance_version().
  std::string version_column = "version";
  /// Allows a server with fsync or full_page_writes off, which can lose prepared branches. For tests only.
  bool allow_non_durable = false;
  /// Whether to clear all session state after each branch: settings, temporary tables, cursors, listeners and
  /// session-level advisory locks. Otherwise later branches inherit it, except for the role.
  bool reset_session = false;
  /// Opens separate connections, with the same database, role and settings, for phase two, recovery and
  /// deadlock detection. Set it behind a pooler, so that work waiting for locks cannot take the connections
  /// that release them. It must lead to another pool of at least three connections, or to the server.
  sql::any_connect_function<detail::driver> phase_two_connect{};
};

/// Opens the database behind a `resource`. Throws if it is unreachable or misconfigured.
[[nodiscard]] VOW_EXPORT std::unique_ptr<database> open(sql::connect_function connect, options opts);
/// Returns the function behind a `reader`. Does not connect. The handle is that of sql::connection::begin_work().
[[nodiscard]] VOW_EXPORT read_function open_reader(sql::connect_function connect);

}  // namespace vow::postgres

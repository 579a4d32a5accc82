/// @file
/// Options of the MariaDB and MySQL adapter.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "vow/database.h"
#include "vow/export.h"
#include "vow/snapshot.h"
#include "vow/sql.h"

namespace vow::mysql {

using sql::isolation;

namespace detail {
struct driver;  // defined in mysql.h
}

/// Options of a mysql::resource. All have defaults.
struct options {
  /// Size of the pool for branches and actions; an eighth is reserved for actions. Phase two and recovery open up to half as many more
  /// connections, or four if that is greater, and one connection monitors the server. On MariaDB, a prepared
  /// branch holds its connection until phase two.
  std::uint32_t max_connections = 32;
  /// Maximum wait for a free connection. A shared branch waits for at most 2 s.
  std::chrono::milliseconds pool_timeout{5'000};
  /// Maximum wait for a row or table lock. Rounded up to whole seconds.
  std::chrono::milliseconds lock_timeout{2'000};
  /// Maximum wait for the server to close the session of a lost connection. Phase two is retried later.
  std::chrono::milliseconds release_timeout{2'000};
  /// Time for which rows of vow_branch and vow_xa are kept after the branch has finished and its deadline has
  /// passed.
  std::chrono::milliseconds retention{3'600'000};
  /// Idle time after which the server closes a connection (wait_timeout). If this host loses power or
  /// network, other processes cannot finish its prepared branches on MariaDB until then, so rows can stay
  /// locked for this long.
  std::chrono::seconds idle_timeout{300};
  /// Isolation level of branches. Above READ COMMITTED, a plain SELECT may return an old snapshot of a row
  /// that was locked later, and row locks also lock adjacent gaps.
  vow::mysql::isolation isolation = vow::mysql::isolation::read_committed;
  /// Column used by resource::expect_version() and resource::advance_version().
  std::string version_column = "version";
  /// Whether Vow pools idle connections. Set to false if the connect function borrows from the application's
  /// pool. Each connection is then returned after its branch, at the cost of four more round trips.
  /// That requires phase_two_connect.
  bool keep_connections = true;
  /// Whether to reset the session after each branch, at the cost of four round trips. Otherwise user
  /// variables, temporary tables, prepared statements and settings remain for the next branch on the
  /// connection.
  bool reset_session = false;
  /// Codes of `vow doctor` errors to ignore at startup, for example {"VOW-5132"}.
  std::vector<std::string> ignored_findings{};
  /// Opens separate connections, with the same database and user, for phase two, recovery and deadlock
  /// detection. It must not borrow them from the application's pool.
  sql::any_connect_function<detail::driver> phase_two_connect{};
  /// Database users that may read the binary log without a warning from doctor(), such as those of replicas.
  std::vector<std::string> trusted_binlog_readers{};
};

/// Opens the database behind a `resource`. Throws if it is unreachable or misconfigured.
[[nodiscard]] VOW_EXPORT std::unique_ptr<database> open(sql::connect_function connect, options opts);
/// Returns the function behind a `reader`. Does not connect. The handle is that of sql::connection::begin_work().
[[nodiscard]] VOW_EXPORT read_function open_reader(sql::connect_function connect);

/// Throws the vow::error for a failed `operation`, such as "connecting to db.example:3306".
[[noreturn]] VOW_EXPORT void throw_error(const sql::error_info& cause, const std::string& operation);

namespace detail {

// Tells the transaction that uses the connection, if there is one, about a failed statement. Returns the error to
// throw, which is an earlier transient one if the application has swallowed that.
[[nodiscard]] VOW_EXPORT sql::error_info report_error(const void* handle, const sql::error_info& cause,
                                                      std::string_view statement);

}  // namespace detail

}  // namespace vow::mysql

#include "participant-sdk/cpp/databases/mysql/session.h"

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::mysql {
namespace {

std::unique_ptr<sql::connection> require_connection(std::unique_ptr<sql::connection> conn) {
  if (conn == nullptr) throw failures::no_connection();
  return conn;
}

}  // namespace

ServerVersion ServerVersion::parse(const std::string& text) {
  ServerVersion version;
  version.is_mariadb = text.find("MariaDB") != std::string::npos;
  const char* cursor = text.c_str();
  for (const int weight : {10000, 100, 1}) {
    char* end = nullptr;
    version.number += static_cast<int>(std::strtol(cursor, &end, 10)) * weight;
    if (*end != '.') break;
    cursor = end + 1;
  }
  return version;
}

Session::Session(std::unique_ptr<sql::connection> conn, sql::Watchdog& watchdog, sql::Role role,
                 const options& opts)
    : sql::Session(require_connection(std::move(conn)), watchdog, role, opts.lock_timeout) {
  // Only MySQL 8.0.29 and later execute the comment.
  const auto row = run("SELECT DATABASE(), VERSION(), CONNECTION_ID(), NOT @@global.read_only, "
                       "0 /*!80029 + @@xa_detach_on_prepare */ LIMIT 1")
                       .rows.at(0);
  initial_database_ = sql::text(row.at(0));
  version_ = ServerVersion::parse(sql::text(row.at(1)));
  id_ = sql::number(row.at(2));
  was_writable_ = sql::is_true(row.at(3));
  detaches_at_prepare_ = sql::is_true(row.at(4));

  if (role == sql::Role::work && (opts.reset_session || !opts.keep_connections)) {
    capture_settings(opts.reset_session);
  }
  setup_sql_ = setup_sql(role, opts);
  run(setup_sql_);
}

bool Session::has_old_variable_names() const {
  const int renamed_in = is_mariadb() ? 11'01'00 : 5'07'20;
  return version_.number < renamed_in;
}

const char* Session::isolation_variable() const {
  return has_old_variable_names() ? "tx_isolation" : "transaction_isolation";
}

std::string Session::setup_sql(sql::Role role, const options& opts) const {
  constexpr const char* common =
      "SET SESSION innodb_lock_wait_timeout={0},lock_wait_timeout={0},wait_timeout={1},";
  if (role == sql::Role::control) {
    return fmt::format(common, 2, opts.idle_timeout.count()) + isolation_variable() +
           "='READ-COMMITTED',autocommit=1,sql_safe_updates=0,sql_select_limit=18446744073709551615";
  }

  // A reset by the application clears the user variable, which the marker's insert reads.
  const auto seconds =
      std::max<std::int64_t>(1, std::chrono::ceil<std::chrono::seconds>(opts.lock_timeout).count());
  std::string sql = fmt::format(common, seconds, opts.idle_timeout.count()) + "autocommit=0,@vow_session=1";

  static constexpr const char* levels[] = {"", "READ-COMMITTED", "REPEATABLE-READ", "SERIALIZABLE"};
  if (opts.isolation != isolation::server_default) {
    sql += fmt::format(",{}='{}'", isolation_variable(), levels[static_cast<int>(opts.isolation)]);
  }
  return sql;
}

// Stores a statement that restores the settings that Vow changes. A reset also loses those of the connect
// function.
void Session::capture_settings(bool for_reset) {
  std::vector numbers{"autocommit", "innodb_lock_wait_timeout", "lock_wait_timeout", "wait_timeout"};
  std::vector strings{isolation_variable()};
  if (for_reset) {
    numbers.insert(numbers.end(),
                   {"foreign_key_checks", "unique_checks", "sql_safe_updates", "group_concat_max_len"});
    strings.insert(strings.end(), {"time_zone", "sql_mode", "character_set_client", "character_set_results",
                                   "lc_time_names", "collation_connection"});
  }

  std::string query = "SELECT CONCAT('SET @vow_session=NULL'";
  for (const char* name : numbers) query += fmt::format(",',{0}=',@@{0}", name);
  for (const char* name : strings) query += fmt::format(",',{0}=',QUOTE(@@{0})", name);
  release_sql_ = sql::text(run(query + ") LIMIT 1").rows.at(0).at(0));
}

bool Session::may_write() {
  const char* const variable = has_old_variable_names() ? "tx_read_only" : "transaction_read_only";
  try {
    return !run(fmt::format("SELECT 1 FROM DUAL WHERE NOT @@{} LIMIT 1", variable)).rows.empty();
  } catch (const sql::failure&) {
    return false;
  }
}

bool Session::reset() {
  set_deadline(std::chrono::steady_clock::now() + sql::request_timeout);
  if (!driver().reset()) return false;

  // Restore the connect function's settings, then Vow's, then the default database.
  if (try_run(release_sql_).has_value()) return false;
  if (try_run(setup_sql_).has_value()) return false;
  return !try_run("USE " + sql::sql_quote(initial_database_, '`')).has_value();
}

std::optional<sql::error_info> Session::try_run(const std::string& sql) {
  try {
    run(sql);
    return std::nullopt;
  } catch (const sql::failure& cause) {
    return cause.info();
  }
}

void Session::run_pipelined(const std::vector<std::string>& statements) {
  write([&] {
    try {
      driver().run_pipelined(statements);
    } catch (const sql::failure& cause) {
      throw sql::failure(describe_error(cause));
    }
  });
}

std::string Session::qualify(std::string_view table) const {
  return fmt::format("{}.{}", sql::sql_quote(initial_database_, '`'), table);
}

bool Session::is_lost(const sql::error_info& cause) { return is_connection_lost(cause); }

error Session::connect_error(const std::string& message) {
  return to_error({.sqlstate = {}, .message = message, .connection_lost = true}, "connecting");
}

error Session::pool_error(std::size_t in_use, std::chrono::milliseconds waited) {
  return failures::pool_exhausted(in_use, waited.count());
}

}  // namespace vow::mysql

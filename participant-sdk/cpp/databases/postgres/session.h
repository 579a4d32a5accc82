// A connection to PostgreSQL, and the statements that begin and end its transactions.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "participant-sdk/cpp/databases/sql/session.h"

#include "vow/postgres/options.h"

namespace vow::postgres {

// Not thread-safe.
class Session final : public sql::Session {
 public:
  // `opts` must outlive the session.
  Session(std::unique_ptr<sql::connection> conn, sql::Watchdog& watchdog, sql::Role role,
          const options& opts);

  [[nodiscard]] std::int64_t backend_pid() const { return backend_pid_; }
  // Returns true if each transaction may run on another backend, with unknown settings.
  [[nodiscard]] bool is_behind_pooler() const { return is_behind_pooler_; }

  // Also throws, with an unknown outcome, if the wait for synchronous standbys is cancelled, which the server
  // reports as success with a warning.
  sql::query_result run_replicated(const std::string& sql) override;
  // Runs one of Vow's statements under the login role, then restores the application's role.
  sql::query_result run_as_login(const std::string& sql);

  void begin(const preparation& id, std::chrono::milliseconds lock_timeout, access_mode mode);
  // An expression for the nonce that begin() has set. It fails once the application has ended that
  // transaction.
  static constexpr const char* nonce_sql = "pg_catalog.current_setting('vow.nonce')::bigint";
  // The SQL that follows the application's work. It fails in a failed transaction, which PREPARE and COMMIT
  // would roll back silently, and runs deferred triggers under the application's role. It then switches to
  // the login role, which owns the prepared transaction in every process.
  static constexpr const char* after_work_sql =
      "set constraints all immediate; set session authorization default; reset role; ";
  // These return the SQL that ends the transaction durably, and implements options::reset_session.
  [[nodiscard]] std::string prepare_sql(const preparation& id) const;
  [[nodiscard]] std::string commit_sql() const;
  // Returns false if the session must be closed, which rolls back too.
  [[nodiscard]] bool try_rollback() noexcept;
  // Returns whether try_rollback() has found that the application committed the `xa` branch that begin() began.
  [[nodiscard]] bool was_committed_by_application() const { return was_committed_by_application_; }

  // Returns SQL that makes the current transaction wait for synchronous standbys, and report a cancelled
  // wait.
  [[nodiscard]] const std::string& durable_sql() const { return durable_sql_; }
  // Returns SQL that switches a transaction to the role set by the connect function, or an empty string if
  // that is the login role.
  [[nodiscard]] const std::string& work_role_sql() const { return work_role_; }

  // For sql::Connections.
  using Options = options;
  static constexpr const char* writable_query =
      "select not pg_is_in_recovery() and not current_setting('default_transaction_read_only')::bool";
  static constexpr const char* name_query =
      "select current_database() || ' on system ' || system_identifier from pg_control_system()";
  [[nodiscard]] bool was_writable() const { return was_writable_; }
  [[nodiscard]] static bool is_lost(const sql::error_info& cause);
  [[nodiscard]] static error connect_error(const std::string& message);
  [[nodiscard]] static error pool_error(std::size_t in_use, std::chrono::milliseconds waited);

 private:
  void set_reset_sql(const std::string& initial_settings);
  [[nodiscard]] std::string full_reset_sql() const;

  const options& options_;
  std::string reset_sql_;  // empty unless sessions are reset
  std::string durable_sql_;
  std::string work_role_;
  bool was_writable_ = false;
  bool is_behind_pooler_ = false;
  std::int64_t backend_pid_ = 0;

  // An `xa` branch sets this value for the session. A rollback reverts that, unless a COMMIT has preceded it.
  std::string witness_;
  std::uint64_t begun_branches_ = 0;
  bool was_committed_by_application_ = false;
};

// Returns true if a COMMIT or PREPARE may have taken effect despite this error. For example, a cancellation
// can arrive after the statement has completed.
[[nodiscard]] bool is_outcome_unknown(const sql::error_info& cause);
// Returns true if the server or the session is read-only, so that the connection must be replaced.
[[nodiscard]] inline bool is_read_only(const sql::error_info& cause) { return cause.sqlstate == "25006"; }
// Returns true for the error of Session::nonce_sql, which reads an empty string or an unknown setting.
[[nodiscard]] bool is_nonce_missing(const sql::error_info& cause);
// Returns true if the same work may succeed in a new transaction.
[[nodiscard]] bool is_retryable(const sql::error_info& cause);

}  // namespace vow::postgres

// A connection together with its server's identity and its initial session state.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "vow/branch.h"
#include "vow/sql.h"

namespace vow::mysql {

// Identity and capabilities of a server.
struct ServerInfo {
  std::string identity;
  // True on MySQL 8.0.29 and later, where a prepared branch is detached and any connection may finish it.
  bool detaches_at_prepare = false;
  bool is_mariadb = false;
};

// Not thread-safe.
class Session {
 public:
  // Queries the server's identity and the session's settings.
  explicit Session(std::unique_ptr<sql::connection> conn);

  // Runs a statement. Returns the error, or nullopt on success.
  std::optional<sql::error_info> try_run(const std::string& sql, sql::query_result* out = nullptr);
  // Runs the statements until one fails. Takes one round trip on MariaDB.
  std::optional<sql::error_info> try_run_all(const std::vector<std::string>& statements);
  // Runs a statement before vow_branch is used, in one round trip. On MariaDB, first drops a temporary table
  // that hides it. On MySQL, no pooled session has one; see Server::recycle() and RecordStore::transact().
  std::optional<sql::error_info> try_run_for_records(const std::string& sql);
  // Runs statements that end the transaction, then releases all named locks and enables autocommit. The
  // statements may have taken effect even if this returns an error.
  std::optional<sql::error_info> try_finish(std::vector<std::string> statements);
  // Runs a statement. Throws vow::error on failure.
  sql::query_result run(const std::string& sql);
  [[nodiscard]] sql::connection& connection() const { return *connection_; }

  [[nodiscard]] const ServerInfo& server() const { return server_; }
  // Returns CONNECTION_ID(), which may differ from the ID in a proxy's handshake.
  [[nodiscard]] std::int64_t id() const { return id_; }
  // Returns the session's initial default database, or an empty string if it had none.
  [[nodiscard]] const std::string& initial_database() const { return initial_database_; }
  // Returns an SQL condition that holds if the default database, the clock and the settings on which Vow's
  // statements depend are as the connect function left them.
  [[nodiscard]] const std::string& unchanged_condition() const { return unchanged_condition_; }
  // Returns a statement that drops a temporary table that hides one of Vow's tables.
  [[nodiscard]] std::string drop_shadow_sql(const char* table = "vow_branch") const;
  // Restores the initial session state: rolls back any transaction and drops locks and temporary tables.
  // Returns false on failure; the session must then be closed.
  [[nodiscard]] bool reset();
  // Returns a clean connection to the application's pool. Must be the last call.
  void release_to_pool() { connection_->release_to_pool(); }
  // Returns the SET assignment for an isolation level.
  [[nodiscard]] std::string isolation_assignment(sql::isolation level) const;

 private:
  std::unique_ptr<sql::connection> connection_;
  ServerInfo server_;
  std::int64_t id_ = 0;
  std::string initial_database_;
  std::string restore_sql_;              // statement that restores the initial settings
  std::optional<bool> is_reset_enough_;  // whether a reset alone restores them; nullopt if unknown
  std::string unchanged_condition_;
  std::string initial_isolation_;
  std::string isolation_variable_;  // the name differs between servers
};

}  // namespace vow::mysql

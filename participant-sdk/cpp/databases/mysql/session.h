// A connection to MariaDB or MySQL, configured once for its role.
//
// Autocommit is off in a session for work, so that Vow's rows cannot commit alone if the application leaves a
// transaction. A session is reused only if its transaction has ended normally, which proves that it is still
// off.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/sql/session.h"

#include "vow/mysql/options.h"

namespace vow::mysql {

struct ServerVersion {
  bool is_mariadb = false;
  int number = 0;  // 101119 is 10.11.19

  // Parses the result of VERSION().
  [[nodiscard]] static ServerVersion parse(const std::string& text);
};

// Not thread-safe.
class Session final : public sql::Session {
 public:
  Session(std::unique_ptr<sql::connection> conn, sql::Watchdog& watchdog, sql::Role role,
          const options& opts);

  // Runs a statement. Returns the error, or nullopt on success.
  std::optional<sql::error_info> try_run(const std::string& sql);
  // Same as run_write(), for several statements; see connection::run_pipelined(). Requires a deadline.
  void run_pipelined(const std::vector<std::string>& statements);

  [[nodiscard]] bool is_mariadb() const { return version_.is_mariadb; }
  // Returns true if any connection can finish a branch as soon as it is prepared, as on MySQL 8.0.29 and
  // later.
  [[nodiscard]] bool detaches_at_prepare() const { return detaches_at_prepare_; }
  // Returns CONNECTION_ID(), which may differ from the ID in a proxy's handshake.
  [[nodiscard]] std::int64_t id() const { return id_; }
  // Returns the session's initial default database, or an empty string if it had none.
  [[nodiscard]] const std::string& initial_database() const { return initial_database_; }
  // Returns the name of one of Vow's tables, qualified because the application may change the default
  // database.
  [[nodiscard]] std::string qualify(std::string_view table) const;
  // Returns false if the application has made the session read-only, or if it does not respond.
  [[nodiscard]] bool may_write();
  // Implements options::reset_session. Returns false if the session must be closed.
  [[nodiscard]] bool reset();

  // For sql::Connections.
  using Options = options;
  static constexpr const char* writable_query = "SELECT NOT @@global.read_only";
  static constexpr const char* name_query =
      "SELECT CONCAT(DATABASE(), ' on ', @@hostname, ':', @@port) LIMIT 1";
  [[nodiscard]] bool was_writable() const { return was_writable_; }
  [[nodiscard]] static bool is_lost(const sql::error_info& cause);
  [[nodiscard]] static error connect_error(const std::string& message);
  [[nodiscard]] static error pool_error(std::size_t in_use, std::chrono::milliseconds waited);

 private:
  [[nodiscard]] bool has_old_variable_names() const;
  [[nodiscard]] const char* isolation_variable() const;
  [[nodiscard]] std::string setup_sql(sql::Role role, const options& opts) const;
  void capture_settings(bool for_reset);

  ServerVersion version_;
  bool detaches_at_prepare_ = false;
  bool was_writable_ = false;
  std::int64_t id_ = 0;
  std::string initial_database_;
  std::string setup_sql_;
};

}  // namespace vow::mysql

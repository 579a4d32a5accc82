// A connection together with its server's identity and its initial session state.
#pragma once

#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "vow/branch.h"
#include "vow/sql.h"

namespace vow::mysql {

// Identity and capabilities of a server.
struct server_facts {
  std::string identity;
  // True on MySQL 8.0.29 and later, where a prepared branch is detached and any connection may finish it.
  bool detaches_at_prepare = false;
  bool is_mariadb = false;
};

// Not thread-safe.
class session {
 public:
  // Queries the server's identity and the session's settings.
  explicit session(std::unique_ptr<sql::connection> on);

  // Runs a statement. Returns the error, or nullopt on success.
  std::optional<sql::problem> try_run(const std::string& sql, sql::answer* into = nullptr);
  // Runs `first` and, if it succeeds, `second`. Takes one round trip on MariaDB.
  std::optional<sql::problem> try_run(const std::string& first, const std::string& second);
  // Runs a statement. Throws vow::error on failure.
  sql::answer run(const std::string& sql);
  [[nodiscard]] sql::connection& connection() const { return *connection_; }

  [[nodiscard]] const server_facts& server() const { return server_; }
  // Returns CONNECTION_ID(), which may differ from the ID in a proxy's handshake.
  [[nodiscard]] std::int64_t number() const { return number_; }
  // Returns the session's initial default database, or an empty string if it had none.
  [[nodiscard]] const std::string& home() const { return home_; }
  // Returns an SQL condition that holds if the default database and xa_detach_on_prepare are unchanged. A
  // reset keeps a database that the application selected, and picks up the server's current global settings.
  [[nodiscard]] std::string is_at_home() const;
  // Restores the initial session state: rolls back any transaction and drops locks and temporary tables.
  // Returns false on failure; the session must then be closed.
  [[nodiscard]] bool renew();
  // Returns a clean connection to the application's pool. Must be the last call.
  void hand_back() { connection_->hand_back(); }
  // Returns the SET assignment for an isolation level, or an empty string for the server's default.
  [[nodiscard]] std::string isolated(sql::isolation level) const;

 private:
  std::unique_ptr<sql::connection> connection_;
  server_facts server_;
  std::int64_t number_ = 0;
  std::string home_;
  std::string set_up_;  // statement that restores the initial settings
  std::optional<bool> is_reset_enough_;  // whether a reset alone restores them; nullopt if unknown
  std::string still_detaches_;
  std::string isolation_variable_;  // the name differs between servers
};

}  // namespace vow::mysql

// A connection, the server that it leads to, and how its session is set up.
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

// Which server it is, as far as servers tell, and how it behaves.
struct server_facts {
  std::string identity;
  // MySQL since 8.0.29: a prepared branch belongs to no connection, and any connection may end it.
  bool detaches_at_prepare = false;
  bool is_mariadb = false;
};

// Not thread-safe.
class session {
 public:
  // Asks who the server is.
  explicit session(std::unique_ptr<sql::connection> on);

  // None: the statement succeeded.
  std::optional<sql::problem> try_run(const std::string& sql, sql::answer* into = nullptr);
  // Both, or the first alone if it fails. MariaDB takes them in one round trip.
  std::optional<sql::problem> try_run(const std::string& first, const std::string& second);
  // Throws what failure() makes of a problem.
  sql::answer run(const std::string& sql);
  [[nodiscard]] sql::connection& connection() const { return *connection_; }

  [[nodiscard]] const server_facts& server() const { return server_; }
  // As the server counts its sessions. A proxy may have said another number when the connection was opened.
  [[nodiscard]] std::int64_t number() const { return number_; }
  // The default database of the session when it was opened; empty if there was none.
  [[nodiscard]] const std::string& home() const { return home_; }
  // An SQL condition: the session is in that database, and behaves as at first. The user may have chosen another one,
  // which a reset keeps; and a reset takes over what the server's settings say now.
  [[nodiscard]] std::string is_at_home() const;
  // Makes the session as it was when it was opened: an open transaction is rolled back, locks and temporary tables are
  // gone. False: that has failed, and the session must be closed.
  [[nodiscard]] bool renew();
  // The last call for a session that is as new and is not kept.
  void hand_back() { connection_->hand_back(); }
  // An assignment, for a SET. Empty: nothing is to be set.
  [[nodiscard]] std::string isolated(sql::isolation level) const;

 private:
  std::unique_ptr<sql::connection> connection_;
  server_facts server_;
  std::int64_t number_ = 0;
  std::string home_;
  std::string set_up_;  // a statement that makes the settings as they were when it was opened
  std::optional<bool> is_reset_enough_;  // for that; none: not known yet
  std::string still_detaches_;
  std::string isolation_variable_;  // which servers name in two ways
};

}  // namespace vow::mysql

// A private MariaDB server for a test, or a MySQL server if VOW_MYSQLD names its binary. It uses a temporary
// directory, a Unix socket, a free loopback port and small buffers. It stops on destruction, or when the test
// process is killed.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <mysql.h>
#include <pwd.h>
#include <sys/types.h>

#include "tests/support/service_user.h"
#include "tests/support/temporary_directory.h"

namespace vow::testing {

class MysqlServer {
 public:
  struct Options {
    int innodb_flush_log_at_trx_commit = 1;
    std::vector<std::string> arguments;  // additional server arguments
    TemporaryDirectory::Location data = TemporaryDirectory::Location::memory;
    std::string mysqld = mysqld_from_env();  // path of the MySQL binary; empty for MariaDB
  };

  [[nodiscard]] static std::string mysqld_from_env();
  // Returns true if servers with default options run MariaDB.
  [[nodiscard]] static bool is_mariadb() { return mysqld_from_env().empty(); }

  // Initializes and starts the server. Throws std::runtime_error with the server's log on failure.
  MysqlServer() : MysqlServer(Options()) {}
  explicit MysqlServer(Options options);
  ~MysqlServer();
  MysqlServer(const MysqlServer&) = delete;
  MysqlServer& operator=(const MysqlServer&) = delete;

  // Starts the server on the existing data, and waits until it accepts connections.
  void start();
  // Shuts the server down cleanly.
  void stop();
  // Kills the server with SIGKILL.
  void kill();
  void restart() {
    kill();
    start();
  }
  // Suspends the server until thaw().
  void freeze();
  void thaw();

  [[nodiscard]] bool is_running() const { return server_ != 0; }
  [[nodiscard]] pid_t process() const { return server_; }
  [[nodiscard]] const std::string& socket() const { return socket_; }
  [[nodiscard]] std::uint16_t port() const { return port_; }
  // Connects as root, without a password. Returns null on failure.
  [[nodiscard]] MYSQL* connect(const std::string& database = {}) const;
  // Runs `sql` on a new connection. Returns a value of the first row, or an empty string if that is null or
  // missing. Throws on an error.
  std::string query(const std::string& database, const std::string& sql, int column = 0) const;
  // Creates a database with a unique name, which `service_user` may use.
  [[nodiscard]] std::string new_database();

 private:
  [[nodiscard]] bool is_mysql() const { return !options_.mysqld.empty(); }
  // Returns the user that the server runs as, or null for the current user.
  [[nodiscard]] const passwd* user() const;
  void install();
  void create_users() const;
  void wait_until_ready();
  void wait_for_exit();
  [[nodiscard]] std::string data() const { return directory_.path() + "/data"; }
  [[nodiscard]] std::string log() const { return directory_.path() + "/log"; }

  const Options options_;
  const TemporaryDirectory directory_{options_.data};
  const std::string socket_ = directory_.path() + "/socket";
  std::uint16_t port_ = 0;
  pid_t server_ = 0;
  int databases_ = 0;
};

}  // namespace vow::testing

// A private PostgreSQL server for tests, on loopback and in a temporary directory.
//
// Startup takes a second, so the tests of a program share one server and use separate databases.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <sys/types.h>

#include "tests/support/service_user.h"
#include "tests/support/temporary_directory.h"

namespace vow::testing {

struct PostgresSettings {
  std::uint32_t max_prepared = 64;  // max_prepared_transactions
  bool fsync = true;
  bool full_page_writes = true;
  std::map<std::string, std::string> extra_settings{};
  TemporaryDirectory::Location data = TemporaryDirectory::Location::memory;
};

// Not thread-safe. Fails a check with a diagnostic if the server cannot run.
class PostgresServer {
 public:
  explicit PostgresServer(const PostgresSettings& settings = {});
  // Creates a standby with the current data of `primary`. It receives no further changes.
  [[nodiscard]] static PostgresServer standby_of(const PostgresServer& primary) {
    return PostgresServer(primary.settings_, &primary);
  }
  // Stops all server processes.
  ~PostgresServer();

  // Starts the server and waits until it accepts connections.
  void start(const PostgresSettings& settings);
  void start() { start(settings_); }
  // Performs a fast shutdown, which closes sessions and rolls back open transactions.
  void stop();
  // Kills all server processes with SIGKILL.
  void kill();
  void restart(const PostgresSettings& settings) {
    stop();
    start(settings);
  }
  // Promotes a standby.
  void promote();

  [[nodiscard]] bool is_running() const { return postmaster_ != -1; }
  [[nodiscard]] ::pid_t process() const { return postmaster_; }
  [[nodiscard]] std::uint16_t port() const { return port_; }
  // Return connection strings for TCP and for the Unix socket.
  [[nodiscard]] std::string dsn(const std::string& database = "postgres") const;
  [[nodiscard]] std::string socket_dsn(const std::string& database = "postgres") const;
  [[nodiscard]] std::string socket() const {
    return directory_.path() + "/.s.PGSQL." + std::to_string(port_);
  }
  [[nodiscard]] std::string url(const std::string& database, const std::string& login = user) const;
  // Creates an empty database with a unique name.
  [[nodiscard]] std::string new_database();
  // Creates a database in which `service_user` may create tables, and use those of the superuser.
  [[nodiscard]] std::string new_service_database();
  // Returns `superuser_dsn` with `service_user` as its user.
  [[nodiscard]] static std::string as_service(const std::string& superuser_dsn) {
    return superuser_dsn + " user=" + service_user;
  }
  [[nodiscard]] std::string log() const;

  static constexpr const char* user = "vow";  // the superuser

 private:
  friend class PgBouncer;
  // `primary` is null unless the server is a standby.
  PostgresServer(const PostgresSettings& settings, const PostgresServer* primary);

  void init_data_directory(const PostgresServer* primary);
  [[nodiscard]] std::string data() const { return directory_.path() + "/data"; }
  [[nodiscard]] std::string log_path() const { return directory_.path() + "/log"; }
  // Spawns `command` as a non-root user.
  [[nodiscard]] ::pid_t run(const std::vector<std::string>& command) const;

  TemporaryDirectory directory_;
  PostgresSettings settings_;
  std::string binaries_;
  std::uint16_t port_ = 0;
  ::pid_t postmaster_ = -1;
  std::uint32_t databases_ = 0;
  bool has_service_user_ = false;
};

// Runs `sql` on a new connection. Returns the first value of the result, or an empty string if that is null or
// missing. Throws on an error.
std::string query_postgres(const std::string& dsn, const std::string& sql);

// A PgBouncer in transaction mode. It must be destroyed before its server.
class PgBouncer {
 public:
  // Each database has a pool of `pool_size` server connections, which log in as `login`.
  PgBouncer(const PostgresServer& server, unsigned pool_size, const char* login = PostgresServer::user);
  ~PgBouncer();
  PgBouncer(const PgBouncer&) = delete;
  PgBouncer& operator=(const PgBouncer&) = delete;

  // Waits until a query through `pooled_dsn` succeeds.
  static void wait_until_serving(const std::string& pooled_dsn);
  // Returns the server's connection string `direct_dsn`, redirected to this pooler.
  [[nodiscard]] std::string dsn(const std::string& direct_dsn) const {
    return direct_dsn + " port=" + std::to_string(port_);
  }

 private:
  const std::uint16_t port_;
  ::pid_t process_ = -1;
};

}  // namespace vow::testing

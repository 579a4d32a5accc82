#include "tests/support/mysql_server.h"

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <stdexcept>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/support/free_ports.h"
#include "tests/support/read_file.h"

namespace vow::testing {
namespace {

using Clock = std::chrono::steady_clock;

std::string find_program(const std::string& name) {
  for (const char* directory :
       {"/usr/sbin/", "/usr/bin/", "/usr/local/sbin/", "/usr/local/bin/", "/usr/libexec/"}) {
    if (::access((directory + name).c_str(), X_OK) == 0) return directory + name;
  }
  throw std::runtime_error(name + " was not found: install the Debian package mariadb-server");
}

// Returns a non-root user, as the server requires, or null if the current user is not root.
const passwd* unprivileged_user() {
  if (::geteuid() != 0) return nullptr;
  const passwd* user = ::getpwnam("mysql");
  return user != nullptr ? user : ::getpwnam("nobody");
}

// Drops privileges in the child, then sets the parent-death signal, which a change of user would clear.
void drop_privileges(const passwd* user, pid_t parent) {
  const bool dropped = user == nullptr || (::setgroups(0, nullptr) == 0 && ::setgid(user->pw_gid) == 0 &&
                                           ::setuid(user->pw_uid) == 0);
  if (!dropped || ::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || ::getppid() != parent) ::_exit(126);
  ::setpgid(0, 0);  // Ctrl-C must not stop the server before its owner is done
}

pid_t spawn(const std::vector<std::string>& command, const std::string& log, const passwd* user) {
  std::vector<char*> arguments;
  for (const std::string& entry : command) arguments.push_back(const_cast<char*>(entry.c_str()));
  arguments.push_back(nullptr);
  const pid_t parent = ::getpid();
  const pid_t child = ::fork();
  if (child != 0) return child;
  const int out = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  const int in = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  if (out == -1 || in == -1 || ::dup2(in, 0) == -1 || ::dup2(out, 1) == -1 || ::dup2(out, 2) == -1)
    ::_exit(126);
  drop_privileges(user, parent);
  ::execv(arguments[0], arguments.data());
  ::_exit(127);
}

}  // namespace

std::string MysqlServer::mysqld_from_env() {
  const char* const path = std::getenv("VOW_MYSQLD");
  return path == nullptr ? std::string() : path;
}

MysqlServer::MysqlServer(Options options) : options_(std::move(options)) {
  port_ = free_port();
  install();
  start();
  create_users();
}

void MysqlServer::create_users() const {
  const std::string service = service_user;
  query({}, "CREATE USER " + service);
  if (!is_mysql()) {
    query({}, "GRANT PROCESS ON *.* TO " + service);
    return;
  }
  query({}, "GRANT XA_RECOVER_ADMIN ON *.* TO " + service);
  query({}, "GRANT SELECT ON performance_schema.* TO " + service);

  // Allow root over loopback, as MariaDB does.
  query({}, "CREATE USER root@'127.0.0.1'");
  query({}, "GRANT ALL ON *.* TO root@'127.0.0.1' WITH GRANT OPTION");
}

MysqlServer::~MysqlServer() {
  if (is_running()) kill();
}

// The MySQL binary may be readable only by root, and can run as root with --user=root.
const passwd* MysqlServer::user() const { return is_mysql() ? nullptr : unprivileged_user(); }

void MysqlServer::install() {
  if (const passwd* const owner = user()) {
    if (::chown(directory_.path().c_str(), owner->pw_uid, owner->pw_gid) != 0) {
      throw std::runtime_error("cannot chown the server directory to " + std::string(owner->pw_name));
    }
  }
  // A server clears its tmpdir at startup, so each server needs its own.
  std::vector<std::string> command = {is_mysql() ? options_.mysqld : find_program("mariadb-install-db"),
                                      "--no-defaults", "--datadir=" + data(), "--tmpdir=" + directory_.path(),
                                      "--innodb-buffer-pool-size=16M"};
  const std::vector<const char*> mariadb_arguments = {"--auth-root-authentication-method=normal",
                                                      "--skip-test-db", "--skip-name-resolve",
                                                      "--innodb-log-file-size=8M"};
  const std::vector<const char*> mysql_arguments = {"--initialize-insecure", "--innodb-redo-log-capacity=32M",
                                                    "--innodb-doublewrite=OFF",
                                                    "--secure-file-priv=", "--user=root"};
  for (const char* entry : is_mysql() ? mysql_arguments : mariadb_arguments) command.emplace_back(entry);
  const pid_t installer = spawn(command, log(), user());
  int status = 0;
  while (::waitpid(installer, &status, 0) == -1 && errno == EINTR) {
  }
  if (status != 0)
    throw std::runtime_error(command[0] + " failed to initialize the data directory:\n" + read_file(log()));
}

void MysqlServer::start() {
  std::vector<std::string> command = {
      is_mysql() ? options_.mysqld : find_program("mariadbd"),
      "--no-defaults",
      "--datadir=" + data(),
      "--tmpdir=" + directory_.path(),
      "--socket=" + socket_,
      "--pid-file=" + directory_.path() + "/pid",
      "--bind-address=127.0.0.1",
      "--port=" + std::to_string(port_),
      "--skip-name-resolve",
      "--innodb-buffer-pool-size=16M",
      "--key-buffer-size=1M",
      "--innodb-flush-log-at-trx-commit=" + std::to_string(options_.innodb_flush_log_at_trx_commit),
  };
  // With TLS, MariaDB 11.4 and later spend over a second of each start on generating a key.
  const std::vector<const char*> mariadb_arguments = {"--innodb-log-file-size=8M", "--skip-ssl",
                                                      "--performance-schema=OFF"};
  const std::vector<const char*> mysql_arguments = {"--innodb-redo-log-capacity=8M", "--mysqlx=OFF",
                                                    "--secure-file-priv=", "--user=root"};
  for (const char* entry : is_mysql() ? mysql_arguments : mariadb_arguments) command.emplace_back(entry);
  command.insert(command.end(), options_.arguments.begin(), options_.arguments.end());
  server_ = spawn(command, log(), user());
  wait_until_ready();
}

void MysqlServer::wait_until_ready() {
  const auto deadline = Clock::now() + std::chrono::seconds(60);
  for (;;) {
    if (MYSQL* const connection = connect()) return ::mysql_close(connection);
    int status = 0;
    const bool has_exited = ::waitpid(server_, &status, WNOHANG) == server_;
    if (has_exited || Clock::now() > deadline) {
      if (!has_exited) kill();
      server_ = 0;
      throw std::runtime_error("the server failed to start:\n" + read_file(log()));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));  // there is no readiness notification
  }
}

void MysqlServer::wait_for_exit() {
  while (::waitpid(server_, nullptr, 0) == -1 && errno == EINTR) {
  }
  server_ = 0;
}

void MysqlServer::stop() {
  ::kill(server_, SIGTERM);
  wait_for_exit();
}

void MysqlServer::kill() {
  if (server_ <= 0) return;  // pid 0 would signal this process's group
  ::kill(server_, SIGKILL);
  wait_for_exit();
}

void MysqlServer::freeze() {
  ::kill(server_, SIGSTOP);
  // The server may respond until all of its threads have stopped.
  while (::waitpid(server_, nullptr, WUNTRACED) == -1 && errno == EINTR) {
  }
}
void MysqlServer::thaw() { ::kill(server_, SIGCONT); }

MYSQL* MysqlServer::connect(const std::string& database) const {
  MYSQL* const handle = ::mysql_init(nullptr);
  if (::mysql_real_connect(handle, nullptr, "root", "", database.empty() ? nullptr : database.c_str(), 0,
                           socket_.c_str(), 0) != nullptr) {
    return handle;
  }
  ::mysql_close(handle);
  return nullptr;
}

std::string MysqlServer::query(const std::string& database, const std::string& sql, int column) const {
  const std::unique_ptr<MYSQL, void (*)(MYSQL*)> connection(connect(database), ::mysql_close);
  if (!connection) throw std::runtime_error(sql + ": cannot connect");
  if (::mysql_query(connection.get(), sql.c_str()) != 0)
    throw std::runtime_error(sql + ": " + ::mysql_error(connection.get()));

  const std::unique_ptr<MYSQL_RES, void (*)(MYSQL_RES*)> rows(::mysql_store_result(connection.get()),
                                                              ::mysql_free_result);
  MYSQL_ROW row = rows ? ::mysql_fetch_row(rows.get()) : nullptr;
  return row == nullptr || row[column] == nullptr ? "" : row[column];
}

std::string MysqlServer::new_database() {
  std::string name = "test_" + std::to_string(++databases_);
  query({}, "CREATE DATABASE " + name);
  query({}, "GRANT CREATE, SELECT, INSERT, UPDATE, DELETE ON " + name + ".* TO " + service_user);
  return name;
}

}  // namespace vow::testing

#include "tests/support/postgres_server.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <thread>

#include <fcntl.h>
#include <pqxx/pqxx>
#include <pwd.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/check.h"
#include "tests/support/eventually.h"
#include "tests/support/free_ports.h"
#include "tests/support/read_file.h"

namespace vow::testing {
namespace {

constexpr std::chrono::seconds wait_timeout{60};
constexpr std::chrono::milliseconds poll_interval{10};

bool wait_until(const std::function<bool()>& condition) {
  return eventually(condition, poll_interval, wait_timeout);
}

// Returns an empty string if pg_config is not installed.
std::string pg_config_bindir() {
  std::FILE* const output = ::popen("pg_config --bindir 2>/dev/null", "re");
  if (output == nullptr) return {};
  std::string line;
  for (int c = std::fgetc(output); c != EOF && c != '\n'; c = std::fgetc(output))
    line += static_cast<char>(c);
  ::pclose(output);
  return line;
}

// Returns the directory of the server's programs. tests/clients/servers.py searches in the same order.
std::string find_binaries() {
  std::vector<std::string> candidates{pg_config_bindir()};
  const char* const path = std::getenv("PATH");
  std::istringstream directories(path != nullptr ? path : "");
  for (std::string directory; std::getline(directories, directory, ':');) candidates.push_back(directory);

  // Debian keeps its servers out of PATH, and its pg_config may describe a version that has only the client installed.
  std::map<int, std::string, std::greater<>> newest_first;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/usr/lib/postgresql", ignored))
    newest_first[std::atoi(entry.path().filename().c_str())] = entry.path() / "bin";
  for (const auto& [version, directory] : newest_first) candidates.push_back(directory);

  const auto found = std::ranges::find_if(candidates, [](const std::string& directory) {
    return ::access((directory + "/postgres").c_str(), X_OK) == 0;
  });
  VOW_CHECK(found != candidates.end(),
            "no PostgreSQL server found with pg_config or in PATH; on Debian, install `{}`", "postgresql");
  return std::filesystem::canonical(*found + "/postgres").parent_path();
}

// PostgreSQL refuses to run as root.
const passwd* other_user() {
  if (::geteuid() != 0) return nullptr;
  const passwd* other = ::getpwnam("postgres");
  if (other == nullptr) other = ::getpwnam("nobody");
  VOW_CHECK(other != nullptr, "PostgreSQL does not run as root, and there is no user {}",
            "postgres or nobody");
  return other;
}

// A process's parent and state from /proc; {-1, 'X'} if it does not exist.
struct ProcessStatus {
  ::pid_t parent = -1;
  char state = 'X';
};
ProcessStatus process_status(::pid_t process) {
  std::ifstream file("/proc/" + std::to_string(process) + "/stat");
  std::string line;
  std::getline(file, line);
  const std::size_t name_end = line.rfind(')');
  ProcessStatus status;
  if (name_end == std::string::npos) return status;
  std::istringstream(line.substr(name_end + 1)) >> status.state >> status.parent;
  return status;
}

std::vector<::pid_t> children_of(::pid_t process) {
  std::vector<::pid_t> children;
  for (const auto& entry : std::filesystem::directory_iterator("/proc")) {
    const ::pid_t candidate = std::atoi(entry.path().filename().c_str());
    if (candidate > 0 && process_status(candidate).parent == process) children.push_back(candidate);
  }
  return children;
}

bool has_exited(::pid_t process) {
  const char state = process_status(process).state;
  return state == 'X' || state == 'Z';
}

int wait_for(::pid_t process, int options = 0) {
  int status = 0;
  while (::waitpid(process, &status, options) == -1 && errno == EINTR) {
  }
  return status;
}

bool accepts_connections(const std::string& dsn) {
  try {
    pqxx::connection probe(dsn);
    return !pqxx::nontransaction(probe).exec("select 1").empty();
  } catch (const pqxx::failure&) {
    return false;
  }
}

}  // namespace

PostgresServer::PostgresServer(const PostgresSettings& settings) : PostgresServer(settings, nullptr) {}

PostgresServer::PostgresServer(const PostgresSettings& settings, const PostgresServer* primary)
    : directory_(settings.data), settings_(settings), binaries_(find_binaries()), port_(free_port()) {
  // Adopt the children of a killed server, so that they can be reaped.
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  init_data_directory(primary);
  // Override the primary_conninfo that pg_basebackup wrote, so that the standby does not stream.
  if (primary != nullptr) settings_.extra_settings["primary_conninfo"] = "";
  start();
}

// Uses SIGQUIT because SIGKILL would leak a shared memory segment, of which a machine has only 4,096.
PostgresServer::~PostgresServer() {
  if (!is_running()) return;
  ::kill(postmaster_, SIGQUIT);
  ::kill(postmaster_, SIGCONT);
  wait_for(postmaster_);
}

void PostgresServer::init_data_directory(const PostgresServer* primary) {
  if (const passwd* owner = other_user(); owner != nullptr)
    VOW_CHECK(::chown(directory_.path().c_str(), owner->pw_uid, owner->pw_gid) == 0, "chown of {} failed",
              directory_.path());
  const std::string pgdata_argument = "--pgdata=" + data();
  std::vector<std::string> command{binaries_ + "/initdb", pgdata_argument,  "-U", user, "--auth=trust",
                                   "--locale=C",          "--encoding=UTF8"};
  if (primary != nullptr)
    command = {binaries_ + "/pg_basebackup", pgdata_argument,      "--dbname=" + primary->dsn(),
               "--checkpoint=fast",          "--wal-method=fetch", "--write-recovery-conf"};
  command.emplace_back("--no-sync");
  const int status = wait_for(run(command));
  VOW_CHECK(WIFEXITED(status) && WEXITSTATUS(status) == 0,
            "cannot initialize the PostgreSQL data directory: {}", log());
}

::pid_t PostgresServer::run(const std::vector<std::string>& command) const {
  const passwd* run_as = other_user();
  std::vector<char*> arguments;
  for (const auto& entry : command) arguments.push_back(const_cast<char*>(entry.c_str()));
  arguments.push_back(nullptr);
  const std::string log = log_path();
  const ::pid_t parent = ::getpid();
  const ::pid_t child = ::fork();
  VOW_CHECK(child != -1, "fork failed: error {}", errno);
  if (child != 0) return child;
  if (run_as != nullptr && (::setgid(run_as->pw_gid) != 0 || ::setuid(run_as->pw_uid) != 0)) ::_exit(126);
  ::setpgid(0, 0);  // Ctrl-C must not stop the server before its owner is done
  // Stop the server if the test dies. This must follow setuid(), which clears the setting.
  ::prctl(PR_SET_PDEATHSIG, SIGQUIT);
  if (::getppid() != parent) ::_exit(126);
  const int output = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
  const int input = ::open("/dev/null", O_RDONLY);
  if (output == -1 || input == -1) ::_exit(126);
  ::dup2(input, STDIN_FILENO);
  ::dup2(output, STDOUT_FILENO);
  ::dup2(output, STDERR_FILENO);
  ::setenv("LC_ALL", "C", 1);
  ::execv(arguments[0], arguments.data());
  ::_exit(127);
}

void PostgresServer::start(const PostgresSettings& settings) {
  VOW_CHECK(!is_running(), "the server is already running as process {}", postmaster_);
  settings_ = settings;
  std::vector<std::string> command{binaries_ + "/postgres", "-D", data(),           "-p",
                                   std::to_string(port_),   "-k", directory_.path()};
  auto set = [&](const std::string& name, const std::string& value) {
    command.insert(command.end(), {"-c", name + "=" + value});
  };
  set("listen_addresses", "127.0.0.1");
  set("max_prepared_transactions", std::to_string(settings.max_prepared));
  set("fsync", settings.fsync ? "on" : "off");
  set("full_page_writes", settings.full_page_writes ? "on" : "off");
  for (const auto& [name, value] : settings.extra_settings) set(name, value);
  postmaster_ = run(command);
  int status = 0;
  const bool is_up = wait_until([&] {
    if (::waitpid(postmaster_, &status, WNOHANG) != 0) postmaster_ = -1;
    return !is_running() || accepts_connections(dsn());
  });
  VOW_CHECK(is_up && is_running(), "PostgreSQL did not start: {}", log());
}

void PostgresServer::stop() {
  if (!is_running()) return;
  ::kill(postmaster_, SIGINT);
  wait_for(postmaster_);
  postmaster_ = -1;
}

void PostgresServer::kill() {
  if (!is_running()) return;
  // Suspend the postmaster and wait for that, so that it neither forks more children nor starts crash
  // recovery when they die.
  ::kill(postmaster_, SIGSTOP);
  const int status = wait_for(postmaster_, WUNTRACED);
  VOW_CHECK(WIFSTOPPED(status), "the server exited before it was killed: {}", log());
  const std::vector<::pid_t> children = children_of(postmaster_);
  for (const ::pid_t child : children) ::kill(child, SIGKILL);
  ::kill(postmaster_, SIGKILL);
  wait_for(postmaster_);
  postmaster_ = -1;
  for (const ::pid_t child : children) wait_for(child);  // adopted by this process; see the constructor
  // A new server refuses to start while any old process remains.
  VOW_CHECK(wait_until([&] { return std::all_of(children.begin(), children.end(), has_exited); }),
            "processes of a killed PostgreSQL server are still running: {}", children.size());
}

void PostgresServer::promote() {
  pqxx::connection connection(dsn());
  const bool promoted = pqxx::nontransaction(connection).exec("select pg_promote()")[0][0].as<bool>();
  VOW_CHECK(promoted, "standby promotion failed: {}", log());
}

std::string PostgresServer::dsn(const std::string& database) const {
  return "host=127.0.0.1 port=" + std::to_string(port_) + " user=" + user + " dbname=" + database;
}

std::string PostgresServer::url(const std::string& database, const std::string& login) const {
  return "postgresql://" + login + "@127.0.0.1:" + std::to_string(port_) + "/" + database;
}

std::string PostgresServer::socket_dsn(const std::string& database) const {
  return "host=" + directory_.path() + " port=" + std::to_string(port_) + " user=" + user +
         " dbname=" + database;
}

std::string PostgresServer::new_database() {
  std::string name = "test_" + std::to_string(++databases_);
  pqxx::connection connection(dsn());
  // From version 15, the default strategy would write the whole template to the WAL.
  const std::string strategy = connection.server_version() >= 150'000 ? " strategy file_copy" : "";
  pqxx::nontransaction(connection).exec("create database " + name + strategy);
  return name;
}

std::string PostgresServer::new_service_database() {
  const std::string service = service_user;
  if (!has_service_user_) query_postgres(dsn(), "create user " + service);
  has_service_user_ = true;

  std::string name = new_database();
  pqxx::connection connection(dsn(name));
  for (const char* const grant :
       {"grant create on schema public to ",
        "alter default privileges grant select, insert, update, delete on tables to ",
        "alter default privileges grant usage on sequences to "}) {
    pqxx::nontransaction(connection).exec(grant + service);
  }
  return name;
}

std::string PostgresServer::log() const { return read_file(log_path()); }

std::string query_postgres(const std::string& dsn, const std::string& sql) {
  pqxx::connection connection(dsn);
  const pqxx::result result = pqxx::nontransaction(connection).exec(sql);
  return result.empty() || result[0][0].is_null() ? "" : result[0][0].as<std::string>();
}

PgBouncer::PgBouncer(const PostgresServer& server, unsigned pool_size, const char* login)
    : port_(free_port()) {
  constexpr const char* binary = "/usr/sbin/pgbouncer";
  VOW_CHECK(std::filesystem::exists(binary), "{} not found: install the Debian package `pgbouncer`", binary);
  const std::string config = server.directory_.path() + "/pgbouncer-" + std::to_string(port_) + ".ini";
  // Round robin moves clients between backends. The timeouts are short because tests kill the server.
  std::ofstream(config) << "[databases]\n* = host=127.0.0.1 port=" << server.port_ << " user=" << login
                        << "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = " << port_
                        << "\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\n"
                           "default_pool_size = "
                        << pool_size
                        << "\nserver_round_robin = 1\nserver_login_retry = 0.1\nquery_wait_timeout = 3\n"
                           "client_login_timeout = 3\nlog_connections = 0\nlog_disconnections = 0\n";
  std::filesystem::permissions(config, std::filesystem::perms::others_read,
                               std::filesystem::perm_options::add);
  process_ = server.run({binary, config});
  VOW_CHECK(wait_until([&] { return accepts_connections(dsn(server.dsn())); }), "PgBouncer did not start: {}",
            server.log());
}

void PgBouncer::wait_until_serving(const std::string& pooled_dsn) {
  VOW_CHECK(wait_until([&] { return accepts_connections(pooled_dsn); }), "PgBouncer does not serve {}",
            pooled_dsn);
}

PgBouncer::~PgBouncer() {
  ::kill(process_, SIGKILL);
  wait_for(process_);
}

}  // namespace vow::testing

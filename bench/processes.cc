#include "bench/processes.h"

#include <csignal>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <set>
#include <thread>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/options.h"
#include "tests/api/http/wire.h"
#include "tests/support/free_ports.h"

namespace vow::bench {

ProcessCluster::ProcessCluster(const std::string& dir, std::size_t nodes, std::vector<std::uint16_t> relays,
                               Credentials* credentials, std::vector<std::string> flags, NodeFlags node_flags)
    : dir_(fmt::format("{}/vow-nodes-{}", dir, ::getpid())),
      pids_(nodes),
      ports_(testing::free_ports(3 * nodes)),
      relays_(std::move(relays)),
      flags_(std::move(flags)),
      node_flags_(std::move(node_flags)) {
  if (credentials != nullptr) {
    const tls::Options& node = credentials->node();
    flags_.insert(flags_.end(),
                  {"--tls.ca_file=" + node.ca_file, "--tls.cert_file=" + node.cert_file,
                   "--tls.key_file=" + node.key_file, std::string("--auth.admins=") + Credentials::admin,
                   "--client.allow_admin=true"});
    admin_ = credentials->certificate(Credentials::admin);
  }
  std::filesystem::create_directories(dir_);
  for (std::size_t i = 0; i < nodes; ++i) start(i);
}

ProcessCluster::~ProcessCluster() {
  for (std::size_t i = 0; i < pids_.size(); ++i) kill(i);
  std::error_code ignored;
  std::filesystem::remove_all(dir_, ignored);
}

void ProcessCluster::start(std::size_t index) {
  const auto advertised = [&](std::size_t node) {
    return fmt::format("127.0.0.1:{}", relays_.empty() ? peer_port(node) : relays_[node]);
  };
  std::string initial;
  for (std::size_t i = 0; i < pids_.size(); ++i) initial += (i == 0 ? "" : ",") + advertised(i);
  std::vector<std::string> args{VOW_BINARY,          "serve",
                                "--node.data",       data_dir(index),
                                "--client.listen",   fmt::format("127.0.0.1:{}", client_port(index)),
                                "--peer.listen",     fmt::format("127.0.0.1:{}", peer_port(index)),
                                "--http.listen",     fmt::format("127.0.0.1:{}", http_port(index)),
                                "--peer.advertise",  advertised(index),
                                "--cluster.initial", initial};
  args.insert(args.end(), flags_.begin(), flags_.end());
  if (node_flags_)
    for (const std::string& flag : node_flags_(index)) args.push_back(flag);
  pids_[index] = spawn(args, log_file(index));
}

pid_t fork_process(const std::function<void()>& body) {
  const pid_t pid = ::fork();
  if (pid < 0) fatal("fork failed");
  if (pid > 0) return pid;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // leave nothing running if the benchmark is interrupted
  body();
  ::_exit(0);
}

pid_t spawn(const std::vector<std::string>& args, const std::string& log) {
  return fork_process([&] {
    std::vector<char*> argv;
    for (const std::string& word : args) argv.push_back(const_cast<char*>(word.c_str()));
    argv.push_back(nullptr);
    const int out = ::open(log.c_str(), O_CREAT | O_WRONLY | O_APPEND, 0600);
    ::dup2(out, 1);
    ::dup2(out, 2);
    ::closefrom(3);
    ::execvp(argv.front(), argv.data());
    ::_exit(127);
  });
}

void wait_until(const std::string& description, const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(2);
  for (; !condition(); std::this_thread::sleep_for(std::chrono::milliseconds(10)))
    if (std::chrono::steady_clock::now() > deadline)
      fatal("timed out after 2 minutes waiting until " + description);
}

std::vector<std::string> ProcessCluster::endpoints() const {
  std::vector<std::string> addresses;
  for (std::size_t i = 0; i < pids_.size(); ++i)
    addresses.push_back(fmt::format("127.0.0.1:{}", client_port(i)));
  return addresses;
}

double ProcessCluster::count_unfinished() const {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  double unfinished = -1;
  while (std::chrono::steady_clock::now() < deadline) {
    for (std::size_t i = 0; i < pids_.size(); ++i) {
      if (metric(i, "vow_is_leader").value_or(0) != 1) continue;
      unfinished = metric(i, "vow_decisions_unfinished").value_or(-1);
      if (unfinished == 0) return 0;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return unfinished;
}

std::size_t ProcessCluster::leader() const {
  std::size_t index = 0;
  wait_until("a leader is elected",
             [&] { return metric(index = (index + 1) % pids_.size(), "vow_is_leader") == 1; });
  return index;
}

std::optional<std::size_t> ProcessCluster::node_by_local_port(std::uint16_t port) const {
  std::set<std::string> sockets;
  std::ifstream table("/proc/net/tcp");
  for (std::string line; std::getline(table, line);) {
    unsigned local_port = 0;
    unsigned long inode = 0;
    if (std::sscanf(line.c_str(), "%*s %*x:%x %*s %*s %*s %*s %*s %*s %*s %lu", &local_port, &inode) == 2 &&
        local_port == port)
      sockets.insert(fmt::format("socket:[{}]", inode));
  }
  for (std::size_t index = 0; index < pids_.size(); ++index) {
    std::error_code error;
    for (std::filesystem::directory_iterator file(fmt::format("/proc/{}/fd", pids_[index].load()), error),
         end;
         file != end; file.increment(error))
      if (sockets.contains(std::filesystem::read_symlink(*file, error))) return index;
  }
  return std::nullopt;
}

void ProcessCluster::signal(std::size_t index, int number) const {
  if (pids_[index] > 0) ::kill(pids_[index], number);
}

void ProcessCluster::suspend(std::size_t index) const {
  if (pids_[index] <= 0) return;
  ::kill(pids_[index], SIGSTOP);
  ::waitpid(pids_[index], nullptr, WUNTRACED);
}

void ProcessCluster::kill(std::size_t index) {
  if (pids_[index] <= 0) return;
  ::kill(pids_[index], SIGKILL);
  ::waitpid(pids_[index], nullptr, 0);
  pids_[index] = 0;
}

std::optional<double> ProcessCluster::metric(std::size_t index, const std::string& name) const {
  std::string response;
  try {
    http::RawClient client =
        admin_ ? http::RawClient(http_port(index), *admin_) : http::RawClient(http_port(index));
    client.send(http::request_text("GET", "/metrics"));
    response = client.read().body;
  } catch (const std::runtime_error&) {
    return std::nullopt;  // the node does not listen
  }
  const std::size_t position = response.find("\n" + name + " ");
  if (position == std::string::npos) return std::nullopt;
  return std::strtod(response.c_str() + position + name.size() + 2, nullptr);
}

double ProcessCluster::cpu_seconds(std::size_t index) const {
  clockid_t clock_id = 0;
  timespec used{};
  if (pids_[index] <= 0 || ::clock_getcpuclockid(pids_[index], &clock_id) != 0 ||
      ::clock_gettime(clock_id, &used) != 0)
    fatal(fmt::format("node {} is not running", index));
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

std::size_t ProcessCluster::memory_bytes(std::size_t index, const std::string& field) const {
  std::ifstream status(fmt::format("/proc/{}/status", pids_[index].load()));
  for (std::string line; std::getline(status, line);)
    if (line.starts_with(field)) return std::stoull(line.substr(field.size())) << 10;
  fatal(fmt::format("node {} is not running", index));
}

}  // namespace vow::bench

#include "bench/processes.h"

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include <thread>

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/options.h"
#include "tests/support/free_ports.h"

namespace vow::bench {

Processes::Processes(const std::string& dir, std::size_t nodes, std::vector<std::uint16_t> relays)
    : dir_(fmt::format("{}/vow-nodes-{}", dir, ::getpid())),
      pids_(nodes),
      ports_(testing::free_ports(3 * nodes)),
      relays_(std::move(relays)) {
  std::filesystem::create_directories(dir_);
  for (std::size_t i = 0; i < nodes; ++i) start(i);
}

Processes::~Processes() {
  for (std::size_t i = 0; i < pids_.size(); ++i) kill(i);
  std::error_code ignored;
  std::filesystem::remove_all(dir_, ignored);
}

void Processes::start(std::size_t nth) {
  const auto advertised = [&](std::size_t of) {
    return fmt::format("127.0.0.1:{}", relays_.empty() ? peer_port(of) : relays_[of]);
  };
  std::string initial;
  for (std::size_t i = 0; i < pids_.size(); ++i) initial += (i == 0 ? "" : ",") + advertised(i);
  const std::vector<std::string> words{VOW_BINARY,          "serve",
                                       "--node.data",       data_of(nth),
                                       "--client.listen",   fmt::format("127.0.0.1:{}", client_port(nth)),
                                       "--peer.listen",     fmt::format("127.0.0.1:{}", peer_port(nth)),
                                       "--http.listen",     fmt::format("127.0.0.1:{}", http_port(nth)),
                                       "--peer.advertise",  advertised(nth),
                                       "--cluster.initial", initial};
  pids_[nth] = spawn(words, fmt::format("{}/{}.log", dir_, nth));
}

pid_t spawn(const std::vector<std::string>& words, const std::string& log) {
  const pid_t pid = ::fork();
  if (pid == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // leave nothing running if the benchmark is interrupted
    std::vector<char*> arguments;
    for (const std::string& word : words) arguments.push_back(const_cast<char*>(word.c_str()));
    arguments.push_back(nullptr);
    const int out = ::open(log.c_str(), O_CREAT | O_WRONLY | O_APPEND, 0600);
    ::dup2(out, 1);
    ::dup2(out, 2);
    ::closefrom(3);
    ::execvp(arguments.front(), arguments.data());
    ::_exit(127);
  }
  if (pid < 0) stop("fork failed");
  return pid;
}

void wait_until(const std::string& what, const std::function<bool()>& holds) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::minutes(2);
  for (; !holds(); std::this_thread::sleep_for(std::chrono::milliseconds(10)))
    if (std::chrono::steady_clock::now() > until) stop("timed out after 2 minutes waiting until " + what);
}

std::size_t Processes::leader() const {
  std::size_t nth = 0;
  wait_until("a leader is elected", [&] { return metric(nth = (nth + 1) % pids_.size(), "vow_leading") == 1; });
  return nth;
}

std::optional<std::size_t> Processes::caller_from(std::uint16_t port) const {
  std::set<std::string> sockets;
  std::ifstream table("/proc/net/tcp");
  for (std::string line; std::getline(table, line);) {
    unsigned from = 0;
    unsigned long inode = 0;
    if (std::sscanf(line.c_str(), "%*s %*x:%x %*s %*s %*s %*s %*s %*s %*s %lu", &from, &inode) == 2 &&
        from == port)
      sockets.insert(fmt::format("socket:[{}]", inode));
  }
  for (std::size_t nth = 0; nth < pids_.size(); ++nth) {
    std::error_code gone;
    for (std::filesystem::directory_iterator file(fmt::format("/proc/{}/fd", pids_[nth].load()), gone), end;
         file != end; file.increment(gone))
      if (sockets.contains(std::filesystem::read_symlink(*file, gone))) return nth;
  }
  return std::nullopt;
}

void Processes::signal(std::size_t nth, int number) const {
  if (pids_[nth] > 0) ::kill(pids_[nth], number);
}

void Processes::kill(std::size_t nth) {
  if (pids_[nth] <= 0) return;
  ::kill(pids_[nth], SIGKILL);
  ::waitpid(pids_[nth], nullptr, 0);
  pids_[nth] = 0;
}

std::optional<double> Processes::metric(std::size_t nth, const std::string& name) const {
  const int socket = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(http_port(nth));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const std::string request = "GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n";
  std::string answer;
  if (::connect(socket, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0 &&
      ::write(socket, request.data(), request.size()) == static_cast<ssize_t>(request.size())) {
    char buffer[4096];
    for (ssize_t n = 0; (n = ::read(socket, buffer, sizeof(buffer))) > 0;)
      answer.append(buffer, static_cast<std::size_t>(n));
  }
  ::close(socket);
  const std::size_t at = answer.find("\n" + name + " ");
  if (at == std::string::npos) return std::nullopt;
  return std::strtod(answer.c_str() + at + name.size() + 2, nullptr);
}

std::size_t Processes::resident_bytes(std::size_t nth) const {
  std::ifstream statm(fmt::format("/proc/{}/statm", pids_[nth].load()));
  std::size_t total = 0;
  std::size_t resident = 0;
  statm >> total >> resident;
  return resident * static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
}

}  // namespace vow::bench

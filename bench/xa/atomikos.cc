#include "bench/xa/atomikos.h"

#include <array>
#include <csignal>
#include <sstream>

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/processes.h"

namespace vow::bench {

Atomikos::Atomikos(const std::string& class_path, const Accounts& from, const Accounts& to,
                   std::size_t threads) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) fatal("cannot create a socket");
  socket_ = net::Socket(ends[0]);
  const net::Socket other_end(ends[1]);

  const std::string from_url = from.jdbc_url();
  const std::string to_url = to.jdbc_url();
  const std::string pool_size = std::to_string(threads);
  const std::string accounts = std::to_string(max_accounts);
  const std::string log_directory = log_directory_.path();
  process_ = fork_process([&] {
    ::dup2(other_end.get(), STDIN_FILENO);
    ::dup2(other_end.get(), STDOUT_FILENO);
    ::execlp("java", "java", "-cp", class_path.c_str(), "Transfers", from_url.c_str(), to_url.c_str(),
             pool_size.c_str(), accounts.c_str(), log_directory.c_str(), nullptr);
  });
}

Atomikos::~Atomikos() {
  ::kill(process_, SIGKILL);
  ::waitpid(process_, nullptr, 0);
}

Atomikos::Result Atomikos::run(const Interval& interval, std::size_t hot_accounts, std::size_t statements) {
  const std::string request = fmt::format("{} {} {} {} {}\n", interval.threads, interval.warm_up.count(),
                                          interval.length.count(), hot_accounts, statements);
  if (::send(socket_.get(), request.data(), request.size(), MSG_NOSIGNAL) < 0) fatal("the JVM has exited");

  Result result;
  std::istringstream response(read_line());
  response >> result.transfers >> result.measured.per_second;
  for (double latency_us = 0; response >> latency_us;) result.measured.latencies.add(latency_us);
  return result;
}

std::string Atomikos::read_line() {
  std::string line;
  std::array<char, 4'096> buffer{};
  while (!line.ends_with('\n')) {
    const ssize_t size = ::read(socket_.get(), buffer.data(), buffer.size());
    if (size <= 0) fatal("the JVM has exited; see its errors above");
    line.append(buffer.data(), static_cast<std::size_t>(size));
  }
  return line;
}

}  // namespace vow::bench

#include "coordinator/server/serve.h"

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <iostream>
#include <thread>

#include <fmt/format.h>
#include <fmt/ostream.h>

#include "coordinator/server/fd_limits.h"
#include "coordinator/server/log.h"
#include "coordinator/server/node_process.h"

namespace vow::server {
namespace {

using namespace std::chrono_literals;

constexpr auto drain_at_most = 10s;

std::atomic<bool> asked_to_stop{false};

void on_signal(int) { asked_to_stop = true; }

void catch_signals() {
  struct sigaction action {};
  action.sa_handler = on_signal;
  sigemptyset(&action.sa_mask);
  for (const int signal : {SIGTERM, SIGINT}) sigaction(signal, &action, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
}

LogLevel level_of(const std::string& name) {
  if (name == "error") return LogLevel::error;
  return name == "warning" ? LogLevel::warning : LogLevel::info;
}

void say_open_files(const ServeConfig& config) {
  const int max = open_files_max();
  const int for_clients = share_open_files(max).clients;
  const bool is_enough = config.client.connections_max <= static_cast<std::uint64_t>(for_clients);
  log(is_enough ? LogLevel::info : LogLevel::warning,
      fmt::format("open file limit is {}, including connections{}", max,
                  is_enough
                      ? std::string()
                      : fmt::format(": this allows about {} client connections, fewer than client.connections_max "
                                    "({}); raise the hard limit (LimitNOFILE, ulimit -Hn)",
                                    for_clients, config.client.connections_max)));
}

void print_welcome(const NodeProcess& node) {
  fmt::print(std::cout,
             "vow is ready: single development node with data in ./.vow-dev\n"
             "  clients  {0}\n"
             "  HTTP     {1}\n"
             "  console  http://{1}/\n"
             "Try, in another terminal:\n"
             "  vow cluster status --endpoints {1}\n"
             "  curl -s -X POST http://{1}/v1/transactions -d '{{\"timeout_s\": 60}}'\n"
             "  vow tx list --endpoints {1}\n",
             node.client_address(), node.http_address());
  std::cout.flush();
}

}  // namespace

int serve(const ServeConfig& config) {
  catch_signals();
  start_log(level_of(config.log.level), config.log.dir);
  raise_open_files_max();
  say_open_files(config);
  auto started = NodeProcess::start(
      config, [](LogLevel level, const std::string& what) { log(level, what); }, asked_to_stop);
  if (!started) {
    fmt::print(std::cerr, "vow serve cannot start: {}\n", started.error());
    flush_log();
    return 1;
  }
  NodeProcess& node = **started;
  const std::string name = config.node.name.empty() ? "" : fmt::format(" ({})", config.node.name);
  log(LogLevel::info,
      fmt::format("node {}{} is serving clients on {}, peers on {} and HTTP on {}", node.node().value(), name,
                  node.client_address(), node.peer_address(), node.http_address()));
  if (config.dev) print_welcome(node);

  while (!asked_to_stop && node.stopped().empty()) std::this_thread::sleep_for(50ms);
  const std::string why = node.stopped();
  if (why.empty()) {
    log(LogLevel::info, "shutting down: transferring leadership and draining requests");
    node.drain(drain_at_most);
    log(LogLevel::info, "stopped");
  } else {
    fmt::print(std::cerr, "vow serve stopped: {}\n", on_one_line(why));
    log(LogLevel::error, why);
  }
  flush_log();
  return why.empty() ? 0 : 1;
}

}  // namespace vow::server

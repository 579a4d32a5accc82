#include "coordinator/server/serve.h"

#include <atomic>
#include <chrono>
#include <csignal>
#include <iostream>
#include <thread>

#include <fmt/format.h>

#include "common/process/log.h"
#include "coordinator/server/fd_limits.h"
#include "coordinator/server/node_options.h"
#include "coordinator/server/node_process.h"
#include "coordinator/server/process_memory.h"

namespace vow::server {
namespace {

using namespace std::chrono_literals;

constexpr auto drain_timeout = 10s;

std::atomic<bool> stop_requested{false};

void on_signal(int) { stop_requested = true; }

void log_fd_limit(const ServeConfig& config) {
  const int max = max_open_files();
  const int client_limit = fd_thresholds(max, max_seata_connections(config)).clients;
  const std::string message = fmt::format("open file limit is {}, including connections", max);
  if (config.client.max_connections <= static_cast<std::uint64_t>(client_limit)) {
    log(LogLevel::info, message);
    return;
  }

  log(LogLevel::warning,
      fmt::format("{}: this allows about {} client connections, fewer than client.max_connections ({}); "
                  "raise the hard limit (LimitNOFILE, ulimit -Hn)",
                  message, client_limit, config.client.max_connections));
}

void log_budget_and_security(const ServeConfig& config) {
  log(LogLevel::info,
      fmt::format("memory budget is {} MiB: up to {} MiB of state, {} client connections and {} sessions",
                  config.memory.budget_bytes >> 20, config.memory.shares.state >> 20,
                  config.client.max_connections, config.sessions.max_sessions));
  if (config.node.insecure) {
    log(LogLevel::warning,
        "running without TLS and authentication: anyone who reaches a port has all rights");
  }
}

void log_listeners(const ServeConfig& config, const NodeProcess& node) {
  const std::string name = config.node.name.empty() ? "" : fmt::format(" ({})", config.node.name);
  log(LogLevel::info, fmt::format("node {}{} is serving clients on {}, peers on {} and {} on {}",
                                  node.node().value(), name, node.addresses().client, node.addresses().peer,
                                  config.tls.is_enabled() ? "HTTPS" : "HTTP", node.addresses().http));
  if (node.addresses().seata.empty()) return;

  const std::string metadata = node.addresses().seata_metadata;
  log(LogLevel::info,
      fmt::format("accepting up to {} Seata connections on {}{}", max_seata_connections(config),
                  node.addresses().seata, metadata.empty() ? "" : ", with the raft registry on " + metadata));
}

void print_welcome(const NodeProcess& node, bool has_tls, LogFormat format) {
  const std::string text = fmt::format(
      "vow is ready: single development node with data in ./.vow-dev\n"
      "  clients  {clients}\n"
      "  {protocol:8} {http}\n"
      "  console  {scheme}://{http}/\n"
      "Try, in another terminal{variables}:\n"
      "  vow status --endpoints {http}\n"
      "  vow tx list --endpoints {http}\n",
      fmt::arg("clients", node.addresses().client), fmt::arg("http", node.addresses().http),
      fmt::arg("protocol", has_tls ? "HTTPS" : "HTTP"), fmt::arg("scheme", has_tls ? "https" : "http"),
      fmt::arg("variables", has_tls ? " with VOW_CA_FILE, VOW_CERT_FILE and VOW_KEY_FILE set" : ""));

  if (format == LogFormat::json) {
    log(LogLevel::info, text);
  } else {
    std::cout << text << std::flush;
  }
}

}  // namespace

const std::atomic<bool>& handle_stop_signals() {
  struct sigaction action{};
  action.sa_handler = on_signal;
  sigemptyset(&action.sa_mask);
  for (const int signal : {SIGTERM, SIGINT}) sigaction(signal, &action, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  return stop_requested;
}

int serve(const ServeConfig& config) {
  HeapMonitor heap(config.memory.budget_bytes);
  handle_stop_signals();
  const LogFormat format = config.log.format == "json" ? LogFormat::json : LogFormat::text;
  init_log(parse_log_level(config.log.level), config.log.dir, format);
  raise_fd_limit();
  log_fd_limit(config);
  log_budget_and_security(config);

  auto started = NodeProcess::start(config, log, stop_requested);
  if (!started) {
    log(LogLevel::error, "vow serve cannot start: " + started.error());
    flush_log();
    return 1;
  }

  NodeProcess& node = **started;
  log_listeners(config, node);
  std::shared_ptr<void> embedded_agent;
  if (config.start_agent) embedded_agent = config.start_agent(node.addresses().client);
  if (config.dev) print_welcome(node, config.tls.is_enabled(), format);

  // Wait until a signal arrives or the node fails. The node runs on its own threads.
  while (!stop_requested && node.stop_reason().empty()) {
    log_suppressed_messages();
    heap.tick();
    node.set_heap_bytes(heap.heap_bytes());
    std::this_thread::sleep_for(50ms);
  }

  embedded_agent.reset();  // First, so that it can close its session.
  const std::string reason = node.stop_reason();
  if (reason.empty()) {
    log(LogLevel::info, "shutting down: transferring leadership and draining requests");
    node.drain(drain_timeout);
    log(LogLevel::info, "stopped");
  } else {
    log(LogLevel::error, "vow serve stopped: " + reason);
  }
  flush_log();
  return reason.empty() ? 0 : 1;
}

}  // namespace vow::server

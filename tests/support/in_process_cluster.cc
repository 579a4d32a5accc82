#include "tests/support/in_process_cluster.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <future>
#include <stdexcept>
#include <thread>

#include <fmt/format.h>
#include <unistd.h>

#include "coordinator/server/config/config.h"
#include "tests/support/free_ports.h"

namespace vow::testing {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr auto wait_timeout = 30s;

Endpoint loopback(std::uint16_t port) { return {"127.0.0.1", port}; }

double metric_value(const std::vector<Metric>& metrics, const std::string& name) {
  for (const Metric& metric : metrics) {
    if (metric.name == name) return metric.value;
  }
  return 0;
}

}  // namespace

InProcessCluster::InProcessCluster(std::size_t nodes, const std::string& directory, const Adjust& adjust)
    : directory_(fmt::format("{}/cluster-{}", directory, ::getpid())),
      adjust_(adjust),
      ports_(free_ports(2 * nodes)) {
  std::filesystem::remove_all(directory_);
  std::filesystem::create_directories(directory_);
  nodes_.resize(nodes);
  // Start in parallel, because each node waits for the others.
  std::vector<std::thread> starting;
  for (std::size_t i = 0; i < nodes; ++i) starting.emplace_back([this, i] { start(i); });
  for (std::thread& entry : starting) entry.join();
  (void)leader();
}

InProcessCluster::~InProcessCluster() {
  nodes_.clear();
  std::error_code ignored;
  std::filesystem::remove_all(directory_, ignored);
}

server::ServeConfig InProcessCluster::node_config(std::size_t index) const {
  auto defaults = config::resolve({{"node.data", fmt::format("{}/{}", directory_, index), "this program"}});
  if (!defaults) throw std::runtime_error("the default configuration is invalid");
  server::ServeConfig config = defaults->config;
  config.client.listen = config.client.advertise = loopback(ports_[2 * index + 1]);
  config.http.listen = config.http.advertise = loopback(0);
  config.peer.listen = config.peer.advertise = loopback(ports_[2 * index]);
  for (std::size_t i = 0; i < ports_.size(); i += 2) config.cluster.initial.push_back(loopback(ports_[i]));
  adjust_(config);
  return config;
}

void InProcessCluster::start(std::size_t index) {
  auto started = server::NodeProcess::start(
      node_config(index),
      [](server::LogLevel level, const std::string& message) {
        if (level != server::LogLevel::info) fmt::print(stderr, "{}\n", message);
      },
      never_stop_);
  if (!started) throw std::runtime_error(started.error());
  nodes_[index] = *std::move(started);
}

server::NodeProcess& InProcessCluster::leader() {
  const auto end = Clock::now() + wait_timeout;
  while (Clock::now() < end) {
    for (const auto& node : nodes_) {
      if (!node) continue;
      std::promise<bool> promise;
      auto future = promise.get_future();
      const bool posted = node->loop().post(
          [&](services::Coordinator& coordinator) { promise.set_value(coordinator.is_leader()); });
      if (posted && future.get()) return *node;
    }
    std::this_thread::sleep_for(1ms);
  }
  throw std::runtime_error("the cluster has no leader");
}

std::size_t InProcessCluster::stop_leader() {
  const server::NodeProcess* const current_leader = &leader();
  const auto found = std::find_if(nodes_.begin(), nodes_.end(),
                                  [&](const auto& node) { return node.get() == current_leader; });
  found->reset();
  return static_cast<std::size_t>(found - nodes_.begin());
}

std::vector<std::string> InProcessCluster::addresses() const {
  std::vector<std::string> all;
  for (std::size_t i = 1; i < ports_.size(); i += 2) all.push_back(to_string(loopback(ports_[i])));
  return all;
}

std::uint16_t InProcessCluster::leader_port() {
  const std::string address = leader().addresses().client;
  return static_cast<std::uint16_t>(std::strtoul(address.c_str() + address.rfind(':') + 1, nullptr, 10));
}

double InProcessCluster::restart_ms() {
  nodes_[0].reset();
  const auto begin = Clock::now();
  start(0);
  (void)leader();
  return std::chrono::duration<double, std::milli>(Clock::now() - begin).count();
}

void InProcessCluster::on_loop(const std::function<void(services::Coordinator&)>& task) {
  std::promise<void> done;
  auto finished = done.get_future();
  if (!leader().loop().post([&](services::Coordinator& coordinator) {
        task(coordinator);
        done.set_value();
      })) {
    throw std::runtime_error("the leader's loop rejected the task");
  }
  finished.get();
}

InProcessCluster::Stats InProcessCluster::stats() {
  Stats result;
  on_loop([&](services::Coordinator& coordinator) {
    const auto metrics = coordinator.status().metrics();
    const auto number = [&](const char* name) {
      return static_cast<std::uint64_t>(metric_value(metrics, name));
    };
    result.records = number("vow_records_applied_total");
    result.record_bytes = number("vow_record_bytes_applied_total");
    result.unfinished = number("vow_decisions_unfinished");
    result.snapshot_index = number("vow_snapshot_index");
    result.votes = number("vow_votes_total");
    result.finished = number("vow_transactions_finished_total");
  });
  result.log_syncs = leader().log_syncs();
  return result;
}

}  // namespace vow::testing

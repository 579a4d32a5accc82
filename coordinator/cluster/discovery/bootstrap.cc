#include "coordinator/cluster/discovery/bootstrap.h"

#include <chrono>

#include <fmt/format.h>

#include "coordinator/cluster/discovery/wire.h"

namespace vow::discovery {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr milliseconds stop_poll_interval{50};

BootstrapMode bootstrap_mode(const DiscoveryOptions& options) {
  if (!options.initial.empty() && !options.initial.contains(options.address)) return BootstrapMode::never;
  return options.is_manual ? BootstrapMode::manual : BootstrapMode::automatic;
}

std::string describe_join_wait(bool has_leader, const std::string& join_error) {
  if (!has_leader) return "the cluster has no leader; see the /readyz of its members";
  if (join_error.empty()) return "the leader is admitting it";
  return join_error + " (`vow explain VOW-1011`)";
}

}  // namespace

ClusterDiscovery::ClusterDiscovery(DiscoveryOptions options, peers::PeerService& service)
    : options_(std::move(options)),
      service_(service),
      discovery_(options_.self, options_.process_id, options_.initial, bootstrap_mode(options_),
                 options_.supported_version) {
  service_.set_discovery_response(to_wire(discovery_.response()));

  // A standby blocks the bootstrap until its first query has ended.
  const std::lock_guard lock(mutex_);
  for (const std::string& address : options_.standbys) {
    discovery_.on_standby(address, /*may_have_cluster=*/true);
    pollers_.emplace_back([this, address] { poll_standby(address); });
  }

  // A node whose list contains only itself has no peer to query.
  if (options_.initial == peers::PeerList{options_.address}) return;
  for (const std::string& address : options_.initial) {
    pollers_.emplace_back([this, address] { poll_peer(address); });
  }
}

ClusterDiscovery::~ClusterDiscovery() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  changed_.notify_all();
  for (std::thread& poller : pollers_) poller.join();
}

DiscoveryResult ClusterDiscovery::wait(const std::atomic<bool>& stop) {
  auto next_progress = Clock::now() + milliseconds(options_.progress_interval_ms);
  std::unique_lock lock(mutex_);
  while (!stop) {
    const DiscoveryStep step = discovery_.step();
    if (const auto* begin = std::get_if<InitCluster>(&step)) return std::optional(*begin);
    if (const auto* abort_step = std::get_if<AbortDiscovery>(&step)) return Failure{abort_step->reason};

    if (Clock::now() >= next_progress) {
      options_.log(*describe_wait());
      next_progress = Clock::now() + milliseconds(options_.progress_interval_ms);
    }
    changed_.wait_for(lock, stop_poll_interval);
  }
  return std::optional<InitCluster>();
}

std::optional<std::string> ClusterDiscovery::blocked_on() const {
  const std::lock_guard lock(mutex_);
  return describe_wait();
}

std::optional<std::string> ClusterDiscovery::request_init() {
  const std::lock_guard lock(mutex_);
  // Discovery remembers the last response of an address that has since become unreachable.
  if (errors_.empty()) {
    const bool approved = discovery_.approve();
    if (approved) changed_.notify_all();
  }
  return describe_wait();
}

std::optional<std::string> ClusterDiscovery::describe_wait() const {
  const DiscoveryStep step = discovery_.step();
  if (std::holds_alternative<InitCluster>(step)) return std::nullopt;
  if (const auto* abort_step = std::get_if<AbortDiscovery>(&step)) return abort_step->reason;

  std::string text = fmt::format("node {} has no cluster and is waiting ", options_.self.value());
  if (const auto* join = std::get_if<RequestJoin>(&step)) {
    const bool has_leader = !led_.empty();
    text +=
        fmt::format("to join cluster {}: {}", join->cluster_id, describe_join_wait(has_leader, join_error_));
  } else {
    text += "for " + std::get<KeepPolling>(step).blocked_on;
  }
  for (const auto& [address, error] : errors_) text += fmt::format("; {}: {}", address, error);
  return text;
}

// An unreachable standby blocks the bootstrap only if its last response named a cluster.
void ClusterDiscovery::poll_standby(const std::string& address) {
  std::unique_lock lock(mutex_);
  bool has_cluster = false;
  for (std::size_t attempt = 0; !is_finished(); ++attempt) {
    lock.unlock();
    const auto response = query_peer(address, options_.query_timeout_ms, options_.tls, attempt);
    lock.lock();
    if (is_finished()) return;

    if (response) has_cluster = response->formed.has_value();
    discovery_.on_standby(address, has_cluster);
    changed_.wait_for(lock, milliseconds(options_.query_interval_ms), [this] { return closing_; });
  }
}

void ClusterDiscovery::record_query(const std::string& address, QueryResult response) {
  led_.erase(address);
  if (!response) {
    errors_[address] = response.error();
    return;
  }

  if (!response->leader.empty()) led_.insert(address);
  errors_.erase(address);
  discovery_.on_response(address, *std::move(response));
  service_.set_discovery_response(to_wire(discovery_.response()));
  changed_.notify_all();
}

void ClusterDiscovery::poll_peer(const std::string& address) {
  std::unique_lock lock(mutex_);
  for (std::size_t attempt = 0; !is_finished(); ++attempt) {
    lock.unlock();
    auto response = query_peer(address, options_.query_timeout_ms, options_.tls, attempt);
    lock.lock();
    if (is_finished()) return;

    const std::string leader = response ? response->leader : "";
    record_query(address, std::move(response));

    // If the leader is in the list, only its own poller sends the request.
    const bool reaches_leader = leader == address || (!leader.empty() && !options_.initial.contains(leader));
    if (reaches_leader && std::holds_alternative<RequestJoin>(discovery_.step())) {
      lock.unlock();
      std::string error = request_join(leader, options_.self, options_.address, options_.query_timeout_ms,
                                       options_.tls, attempt);
      lock.lock();
      join_error_ = std::move(error);
    }

    changed_.wait_for(lock, milliseconds(options_.query_interval_ms), [this] { return closing_; });
  }
}

wire::peer::DiscoveryResponse formed_response(NodeId self, const FormedCluster& cluster,
                                              const std::string& leader) {
  return to_wire(
      {.node = self, .process_id = 0, .initial = {}, .view = {}, .formed = cluster, .leader = leader});
}

}  // namespace vow::discovery

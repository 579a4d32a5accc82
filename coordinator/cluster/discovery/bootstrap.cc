#include "coordinator/cluster/discovery/bootstrap.h"

#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "coordinator/cluster/discovery/peer_query.h"
#include "coordinator/cluster/discovery/wire.h"

namespace vow::discovery {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr milliseconds stop_poll_interval{50};

// Polls each address on its own thread. Queries to one address are therefore sequential, as Discovery
// requires, and an unreachable host delays no other query.
class ClusterDiscovery {
 public:
  ClusterDiscovery(const DiscoveryOptions& options, peers::PeerService& service)
      : options_(options), service_(service), discovery_(options.self, options.process_id, options.initial) {
    service_.set_discovery_response(to_wire(discovery_.response()));
    for (const std::string& address : options_.initial)
      pollers_.emplace_back([this, address] { poll_peer(address); });
  }
  ~ClusterDiscovery() {
    {
      const std::lock_guard lock(mutex_);
      closing_ = true;
    }
    changed_.notify_all();
    for (std::thread& poller : pollers_) poller.join();
  }
  ClusterDiscovery(const ClusterDiscovery&) = delete;
  ClusterDiscovery& operator=(const ClusterDiscovery&) = delete;

  DiscoveryResult wait(const std::atomic<bool>& stop) {
    auto next_progress = Clock::now() + milliseconds(options_.progress_interval_ms);
    std::unique_lock lock(mutex_);
    while (!stop) {
      const DiscoveryStep step = discovery_.step();
      if (const auto* begin = std::get_if<InitCluster>(&step)) return std::optional(*begin);
      if (const auto* abort_step = std::get_if<AbortDiscovery>(&step)) return Failure{abort_step->reason};
      if (Clock::now() >= next_progress) {
        std::string progress = "bootstrapping cluster: waiting for " + std::get<KeepPolling>(step).blocked_on;
        for (const auto& [address, error] : errors_) progress += error;
        options_.log(progress);
        next_progress = Clock::now() + milliseconds(options_.progress_interval_ms);
      }
      changed_.wait_for(lock, stop_poll_interval);
    }
    return std::optional<InitCluster>();
  }

 private:
  void poll_peer(const std::string& address) {
    std::unique_lock lock(mutex_);
    for (std::size_t attempt = 0; !closing_; ++attempt) {
      lock.unlock();
      auto response = query_peer(address, options_.query_timeout_ms, options_.tls, attempt);
      lock.lock();
      errors_[address] = response ? "" : "; " + address + ": " + response.error();
      // After the decision to initialize, keep advertising the view on which it was based.
      if (response && !closing_ && !std::holds_alternative<InitCluster>(discovery_.step())) {
        discovery_.on_response(address, *std::move(response));
        service_.set_discovery_response(to_wire(discovery_.response()));
        changed_.notify_all();
      }
      changed_.wait_for(lock, milliseconds(options_.query_interval_ms), [this] { return closing_; });
    }
  }

  const DiscoveryOptions& options_;
  peers::PeerService& service_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  Discovery discovery_;
  std::map<std::string, std::string> errors_;  // of the last query to each address, as a suffix for the log
  bool closing_ = false;
  std::vector<std::thread> pollers_;
};

}  // namespace

DiscoveryResult discover_cluster(const DiscoveryOptions& options, peers::PeerService& service,
                                 const std::atomic<bool>& stop) {
  if (options.initial.size() <= 1)
    return std::optional(
        std::get<InitCluster>(Discovery(options.self, options.process_id, options.initial).step()));
  return ClusterDiscovery(options, service).wait(stop);
}

DiscoveryResult wait_to_join(const DiscoveryOptions& options, peers::PeerService& service,
                             const std::atomic<bool>& stop) {
  service.set_discovery_response(to_wire(
      {.node = options.self, .process_id = options.process_id, .initial = {}, .view = {}, .formed = {}}));
  std::size_t attempts = 0;
  auto next_query = Clock::now();
  auto next_progress = Clock::now();
  while (!stop) {
    const auto invitation = service.invitation();
    if (invitation && Clock::now() >= next_query) {
      const auto response =
          query_peer(invitation->address, options.query_timeout_ms, options.tls, attempts++);
      if (response && response->formed &&
          response->formed->identity.cluster_id == invitation->cluster_id.value() &&
          response->formed->members.contains(options.self))
        return std::optional(InitCluster{*response->formed, false});
      next_query = Clock::now() + milliseconds(options.query_interval_ms);
    }
    if (Clock::now() >= next_progress) {
      options.log(fmt::format("waiting to be added to a cluster: run {} on a member",
                              add_member_command(options.self, "HOST:PORT")));
      next_progress = Clock::now() + milliseconds(options.progress_interval_ms);
    }
    std::this_thread::sleep_for(stop_poll_interval);
  }
  return std::optional<InitCluster>();
}

wire::peer::DiscoveryResponse formed_response(NodeId self, const FormedCluster& cluster) {
  return to_wire({.node = self, .process_id = 0, .initial = {}, .view = {}, .formed = cluster});
}

}  // namespace vow::discovery

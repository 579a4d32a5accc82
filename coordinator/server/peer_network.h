// A node's connections to the other members: the peer server and the links, which follow the replicated
// membership.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "common/process/log.h"
#include "coordinator/cluster/peers/links.h"
#include "coordinator/cluster/peers/service.h"
#include "coordinator/server/identity.h"
#include "coordinator/service/coordinator_loop.h"

namespace vow::server {

class PeerNetwork {
 public:
  struct Options {
    NodeId self;
    std::uint64_t process_id = 0;  // distinguishes this process from one that runs on a copy of the disk
    std::string data_directory;    // for messages
    net::ServerOptions server;
    Log log;
    // Receives the members' addresses at startup, and on the loop after each change.
    std::function<void(const machine::Members&)> on_members;
  };

  explicit PeerNetwork(Options options);

  // Startup calls these four functions in order. listen() returns the port; discovery can run from then on.
  [[nodiscard]] Result<std::uint16_t, std::string> listen() { return server_.start(); }
  void connect(const NodeIdentity& identity, const machine::MemberAddresses& own_addresses,
               const services::Replica& replica, const raft::RecoveredState& recovered, std::uint64_t seed);
  // Blocks while this node may still be running at a previous address. Returns an error if it is, or `stop`
  // is set.
  [[nodiscard]] std::optional<std::string> await_old_address_vacated(const std::atomic<bool>& stop) const;
  void start_delivery(services::CoordinatorLoop& loop, services::NodeCoordinator& coordinator);
  // Stops passing frames and requests to the loop.
  void stop();

  // Exchanges state with the coordinator. Call it on the loop after each iteration.
  void refresh(services::NodeCoordinator& coordinator);
  // Returns true until the node has applied the log that it had at startup. Call it on the loop.
  [[nodiscard]] bool is_replaying() const { return logged_until_ != Index(); }
  // Returns an error message if another process is accepted as this node, or an empty string.
  [[nodiscard]] std::string duplicate_error() const;

  [[nodiscard]] peers::PeerService& service() { return *service_; }
  [[nodiscard]] node::Transport& transport() { return *links_; }
  [[nodiscard]] net::ServerStats server_stats() const { return server_.stats(); }

 private:
  void apply_membership(const raft::Configuration& configuration, const machine::Members& members);
  [[nodiscard]] std::map<NodeId, std::string> peer_addresses(const machine::Members& members) const;
  void announce_cluster();
  [[nodiscard]] services::PeerHealth health() const;

  const Options options_;
  const std::shared_ptr<peers::PeerService> service_;
  net::Server server_;
  std::unique_ptr<peers::PeerLinks> links_;
  const services::Replica* replica_ = nullptr;
  NodeIdentity identity_;
  std::string own_address_;

  // The membership last passed to the links and to discovery. This and the following members are used on the
  // loop.
  raft::Configuration configuration_;
  machine::Members members_;
  NodeId leader_;
  bool was_leader_ = false;
  // The membership in the log at startup. It applies until the log is applied up to `logged_until_`.
  machine::Members logged_members_;
  Index logged_until_;
  std::chrono::steady_clock::time_point next_report_at_;
};

}  // namespace vow::server

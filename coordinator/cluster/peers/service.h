// The server side of the peer port: receives frames, discovery queries and join requests. Serve it with a
// net::Server and peer_server_options().
//
// A frame for another node or cluster is rejected and logged, with rate limiting. It indicates a duplicate
// node identity or a reassigned address.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <shared_mutex>
#include <string>
#include <vector>

#include "common/base/log_line.h"
#include "common/net/message.h"
#include "common/net/server.h"
#include "common/net/throttled_log.h"
#include "coordinator/cluster/peers/links.h"
#include "coordinator/node/transport.h"
#include "thrift/gen/peer/peer_types.h"

namespace vow::peers {

class PeerService final : public net::Service {
 public:
  // Receives the messages of one frame, to be passed to Node::receive() in order. Called on any server
  // thread. Returns false if the messages were dropped.
  using Deliver = std::function<bool(std::vector<node::PeerMessage>)>;

  // A request of an empty node. With TLS, it gets this far only if the node's certificate covers the address.
  struct JoinRequest {
    NodeId node;
    std::string address;
    bool is_verified = false;  // false without TLS
  };
  struct JoinResult {
    std::string blocked_on{};  // empty if the node is being admitted
    bool is_rejected = false;  // the node needs an admin action
  };
  // Decides on a request. Called on any server thread. The callback may be called on any thread.
  using Join = std::function<void(const JoinRequest&, std::function<void(JoinResult)>)>;

  struct Stats {
    std::uint64_t frames = 0;
    std::uint64_t rejected = 0;  // frames, for any reason
  };

  // `process_id` must match that of the links.
  PeerService(NodeId self, LogSink log, std::uint64_t process_id);

  // Sets the response of discover(), which is initially empty.
  void set_discovery_response(wire::peer::DiscoveryResponse response);
  // Starts accepting frames and join requests. `links` must remain valid until stop_delivery().
  void start_delivery(PeerLinks& links, Deliver deliver, Join join = {});
  // Stops accepting frames, and waits until the links and `deliver` are no longer in use.
  void stop_delivery();
  [[nodiscard]] Stats stats() const;

  // Passes the messages of one frame to the node, and returns the response for the sender.
  [[nodiscard]] wire::peer::DeliverResponse deliver(const std::string& frame);

  void on_start(const std::vector<std::shared_ptr<net::Io>>& ios) override;
  [[nodiscard]] std::string call(net::Io& io, CallId id, net::Bytes message) override;
  void on_batch_end(net::Io&) override {}

 private:
  struct Codec {
    net::MessageReader reader;
    net::MessageWriter writer;
  };

  [[nodiscard]] wire::peer::DiscoveryResponse discovery_response() const;
  [[nodiscard]] PeerLinks::Admission handle_frame(const std::string& frame);
  [[nodiscard]] wire::peer::Verdict::type deliver_messages(FrameReader& reader);
  void join(const net::Peer& peer, const wire::peer::JoinRequest& request,
            const std::function<void(JoinResult)>& done);
  void log_join_rejection(const LogLine& line);
  void log_rejection(const LogLine& reason);

  const NodeId self_;
  const std::uint64_t process_id_;
  net::ThrottledLog log_;
  net::ThrottledLog join_log_;
  std::vector<std::shared_ptr<net::Io>> ios_;
  std::vector<Codec> codecs_;  // one for each I/O thread

  std::shared_mutex delivery_mutex_;  // guards the next three members; held shared during delivery
  PeerLinks* links_ = nullptr;
  Deliver deliver_;
  Join join_;

  mutable std::mutex mutex_;  // guards the members below
  wire::peer::DiscoveryResponse discovery_response_;
  std::set<std::string> logged_join_rejections_;
  Stats stats_;
};

// Returns server options that allow the largest peer frame.
[[nodiscard]] net::ServerOptions peer_server_options();

}  // namespace vow::peers

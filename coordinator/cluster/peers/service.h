// The server side of the peer port. It takes other nodes' frames, and their questions before there is a cell.
// To run it, pass it to a net::Server with peer_server_options().
//
// A frame for another node or from another cell is refused, and logged now and then. It means that two nodes
// have one identity, or that an address now belongs to somebody else.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string>
#include <vector>

#include "coordinator/cluster/peers/links.h"
#include "coordinator/common/net/message.h"
#include "coordinator/common/net/server.h"
#include "coordinator/common/net/throttled_log.h"
#include "coordinator/node/transport.h"
#include "thrift/gen/peer/peer_types.h"

namespace vow::peers {

class PeerService final : public net::Service {
 public:
  // Takes the messages of one frame, which are to be handed to Node::receive() in this order. Called on any
  // of the server's threads. False if it cannot take them: then they are lost.
  using Deliver = std::function<bool(std::vector<node::PeerMessage>)>;

  struct Figures {
    std::uint64_t frames = 0;
    std::uint64_t messages = 0;
    std::uint64_t bytes = 0;
    std::uint64_t refused = 0;  // frames, for whatever reason
  };

  // `process` is drawn at each start, and is that of the links too. 0: like an older program, without one.
  PeerService(NodeId self, std::function<void(const std::string&)> log, std::uint64_t process = 0);

  // Sets what discover() answers from now on. Before the first call, its answer tells nothing.
  void set_discovery_answer(wire::peer::DiscoveryAnswer answer);
  // From now on, frames are taken. `links` must live until stop_delivery().
  void start_delivery(PeerLinks& links, Deliver deliver);
  // When it returns, neither the links nor `deliver` are in use, nor will they be.
  void stop_delivery();
  // The latest frame for this node that came while none was taken: its sender counts this node as a peer.
  [[nodiscard]] std::optional<FrameHeader> invitation() const;
  [[nodiscard]] Figures figures() const;

  // Passes the messages of one frame to the node, and returns the response for the sender.
  [[nodiscard]] wire::peer::Delivered deliver(const std::string& frame);

  void attached(const std::vector<std::shared_ptr<net::Io>>& ios) override;
  [[nodiscard]] std::string call(net::Io& io, CallId id, net::Bytes message) override;
  void end_of_burst(net::Io&) override {}

 private:
  struct Codec {
    net::MessageReader reader;
    net::MessageWriter writer;
  };

  [[nodiscard]] wire::peer::DiscoveryAnswer discovery_answer() const;
  [[nodiscard]] PeerLinks::Admission take(const std::string& frame);
  [[nodiscard]] wire::peer::Verdict::type take_from(FrameReader& reader);
  void complain(const std::string& what);

  const NodeId self_;
  const std::uint64_t process_;
  net::ThrottledLog log_;
  std::vector<Codec> codecs_;  // one for each I/O thread

  std::shared_mutex delivery_;  // guards these two; shared while a frame is delivered
  PeerLinks* links_ = nullptr;
  Deliver deliver_;

  mutable std::mutex mutex_;  // guards what follows
  wire::peer::DiscoveryAnswer discovery_answer_;
  std::optional<FrameHeader> invitation_;
  Figures figures_;
};

// Options that allow frames as large as peers send them.
[[nodiscard]] net::ServerOptions peer_server_options();

}  // namespace vow::peers

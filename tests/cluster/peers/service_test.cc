// Tests how the peer port handles Thrift requests.
#include "coordinator/cluster/peers/service.h"

#include "common/rpc/channel.h"
#include "tests/cluster/peers/host.h"
#include "thrift/gen/peer/Peer.h"

namespace vow::peers {
namespace {

class PeerPort : public ::testing::Test {
 protected:
  // Returns the kind of the failure, or nothing if the server responded with a result.
  template <class Arguments>
  std::optional<rpc::CallFailure::Kind> call(std::string_view method, const Arguments& arguments) {
    std::optional<rpc::CallFailure::Kind> failure;
    channel_.call_and_wait(rpc::CallFrame::encode(method, arguments), wait_timeout,
                           [&](const rpc::CallOutcome& outcome) {
                             if (outcome.failure != nullptr) failure = outcome.failure->kind;
                           });
    return failure;
  }

  PeerHost host_{{.id = NodeId(1)}};
  net::EventLoop io_loop_;
  rpc::Channel channel_{io_loop_, {.port = host_.port, .max_frame_bytes = 2 * max_peer_frame_bytes}};
};

TEST_F(PeerPort, RejectsAnUnknownMethodAndKeepsTheConnection) {
  const wire::peer::Peer_discover_args none;
  EXPECT_EQ(call("gossip", none), rpc::CallFailure::Kind::rejected);
  EXPECT_EQ(call("discover", none), std::nullopt);
  EXPECT_EQ(channel_.stats().connects, 1u);
}

TEST_F(PeerPort, ClosesTheConnectionOnAFrameAboveTheLimit) {
  wire::peer::Peer_deliver_args arguments;
  arguments.request.resize(max_peer_frame_bytes);
  EXPECT_EQ(call("deliver", arguments), std::nullopt);
  arguments.request.resize(max_peer_frame_bytes + 1);
  EXPECT_EQ(call("deliver", arguments), rpc::CallFailure::Kind::no_response);
  EXPECT_EQ(host_.service->stats().frames, 1u);
}

}  // namespace
}  // namespace vow::peers

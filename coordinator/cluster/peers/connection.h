// An outgoing, non-blocking TCP connection to a peer. Sends frames and receives responses on an event loop.
//
//    connecting ──▶ open ──▶ closed
//         └───────────────────▲        refused, lost, or close() was called
//
// The connection buffers one frame. The next frame is built only after the previous one was sent, so that
// urgent messages queued in the meantime go first.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "coordinator/cluster/peers/resolver.h"
#include "coordinator/common/net/events.h"
#include "coordinator/common/net/message.h"
#include "thrift/gen/peer/peer_types.h"

namespace vow::peers {

class PeerConnection {
 public:
  // Callbacks, invoked on the loop. on_down and on_response may close the connection, but must not destroy
  // it.
  struct Callbacks {
    std::function<void()> on_open;
    std::function<void(std::int32_t seqid, const wire::peer::DeliverResponse& response)> on_response;
    std::function<void()> on_drained;  // the connection can accept another frame
    // `refused` is true if nothing listens at the address.
    std::function<void(const std::string& reason, bool refused)> on_down;
  };

  // Starts connecting. The kernel drops the connection if data stays unacknowledged for `ack_timeout_ms`.
  PeerConnection(const net::EventBase& base, const SocketAddress& to, std::uint64_t ack_timeout_ms,
                 Callbacks callbacks);
  ~PeerConnection() { close(); }
  PeerConnection(const PeerConnection&) = delete;
  PeerConnection& operator=(const PeerConnection&) = delete;

  // Returns true if the connection is open and has no buffered frame.
  [[nodiscard]] bool can_send() const { return open_ && out_.empty(); }
  // Sends the call `deliver(frame)`. Requires can_send().
  void deliver(std::int32_t seqid, const std::string& frame);
  // Closes the connection. No callback is invoked afterwards.
  void close();

 private:
  void on_writable();
  void on_readable();
  void flush();
  void process_responses();
  void fail(const std::string& reason, int error = 0);

  const Callbacks callbacks_;
  int socket_ = -1;
  bool open_ = false;
  net::Event readable_;
  net::Event writable_;
  net::MessageReader reader_;
  net::MessageWriter writer_;
  std::string out_;  // the frame being sent; the first out_sent_ bytes are already sent
  std::size_t out_sent_ = 0;
  std::string in_;
};

}  // namespace vow::peers

// One outgoing TCP connection to a peer's server, on an event loop: frames out, answers in.
//
//   connecting ──▶ open ──▶ closed
//        └───────────────────▲        refused, lost, or closed() by its owner
//
// It never blocks, and holds one frame at a time. The next frame is made only when the last one has been
// sent, so that messages which are urgent by then go first.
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
  // Called on the loop. In on_down() and on_answer() the owner may close the connection, but not destroy it.
  struct Owner {
    std::function<void()> on_open;
    std::function<void(std::int32_t seqid, const wire::peer::Delivered& answer)> on_answer;
    std::function<void()> on_drained;  // there is room for a frame again
    // `refused`: nobody listens there.
    std::function<void(const std::string& why, bool refused)> on_down;
  };

  // Begins to connect. The kernel gives up the connection if data is not acknowledged for `lost_after_ms`.
  PeerConnection(const net::EventBase& base, const SocketAddress& to, std::uint64_t lost_after_ms,
                 Owner owner);
  ~PeerConnection() { close(); }
  PeerConnection(const PeerConnection&) = delete;
  PeerConnection& operator=(const PeerConnection&) = delete;

  // The connection is open, and no frame waits to be sent.
  [[nodiscard]] bool has_room() const { return open_ && out_.empty(); }
  // Sends the call `deliver(frame)`. There must be room. Returns the size of the whole call in bytes.
  std::size_t deliver(std::int32_t seqid, const std::string& frame);
  // Closes the connection. The owner's functions are not called any more.
  void close();

 private:
  void on_writable();
  void on_readable();
  void flush();
  void take_answers();
  void down(const std::string& why, int error = 0);

  const Owner owner_;
  int socket_ = -1;
  bool open_ = false;
  net::Event readable_;
  net::Event writable_;
  net::MessageReader reader_;
  net::MessageWriter writer_;
  std::string out_;  // the frame that is being sent, from out_sent_ on
  std::size_t out_sent_ = 0;
  std::string in_;
};

}  // namespace vow::peers

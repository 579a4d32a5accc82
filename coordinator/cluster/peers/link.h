// The link to one peer: its connection and the frames in flight. Runs on the event loop of PeerLinks.
//
//                 timer                     open               peer is ready
//    waiting ──────────────▶ connecting ─────────▶ handshaking ──────────────▶ connected
//       ▲                        │                     │                          │
//       └─────── backoff ────────┴─────────────────────┴──────────────────────────┘
//                                  refused, lost, timed out, wrong node or cluster
//
// An accepted connection does not prove that the peer works. The first frame is therefore empty, and the link
// resets its backoff and sends messages only after the peer has accepted that frame. An idle link sends empty
// frames as keepalives, which detect a vanished peer and prompt a peer in backoff to reconnect.
//
// Every frame is an RPC. This bounds the data in flight, and missing responses reveal a dead connection even
// if TCP reports no error. A frame is built only after the previous one was sent, so that urgent messages
// queued in the meantime go first.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "common/base/log_line.h"
#include "common/base/random.h"
#include "common/net/dialer.h"
#include "common/net/frame_reader.h"
#include "coordinator/cluster/peers/address.h"
#include "coordinator/cluster/peers/codec.h"
#include "coordinator/cluster/peers/identity.h"
#include "coordinator/cluster/peers/queue.h"
#include "thrift/gen/peer/peer_types.h"

namespace vow::peers {

struct PeerLinkOptions {
  PeerQueueLimits queue{};
  std::uint64_t min_backoff_ms = 50;
  std::uint64_t max_backoff_ms = 2'000;
  std::uint64_t connect_timeout_ms = 3'000;  // includes name resolution
  // The connection is closed if a frame receives no response for this long.
  std::uint64_t response_timeout_ms = 3'000;
  std::uint64_t keepalive_interval_ms = 1'000;
  std::uint64_t handshake_retry_ms = 100;  // for a peer that is not ready yet
  // Limits on unacknowledged data.
  std::size_t max_inflight_bytes = 4u << 20;
  std::size_t max_inflight_frames = 64;
  std::size_t max_inflight_chunks = 2;
  PeerIdentityOptions identity{};
  std::shared_ptr<const tls::Context> tls{};  // null for plain connections
};

struct PeerStats {
  std::string address;  // empty if unknown
  bool connected = false;
  std::uint64_t connects = 0;
  std::uint64_t frames_sent = 0;
  std::uint64_t messages_sent = 0;
  std::uint64_t messages_queued = 0;   // current value
  std::uint64_t messages_dropped = 0;  // locally, because the queue was full or there was no connection
  std::uint64_t messages_lost = 0;     // sent, but rejected or never acknowledged
  std::string last_error;              // the reason for the last disconnect
  bool is_displaced = false;           // that reason is another node at the address
};

// The per-peer state that is shared between threads.
class PeerOutbox {
 public:
  explicit PeerOutbox(const PeerQueueLimits& limits) : queue_(limits) {}

  void push(node::PeerMessage message) {
    const std::lock_guard lock(mutex_);
    queue_.push(std::move(message));
  }
  [[nodiscard]] PeerQueue::Batch take(std::size_t max_bytes, bool with_chunk) {
    const std::lock_guard lock(mutex_);
    return queue_.take(max_bytes, with_chunk);
  }
  void set_online(bool online) {
    const std::lock_guard lock(mutex_);
    queue_.set_online(online);
    stats_.connected = online;
  }
  [[nodiscard]] bool is_online() const {
    const std::lock_guard lock(mutex_);
    return stats_.connected;
  }
  void update_stats(const std::function<void(PeerStats&)>& update) {
    const std::lock_guard lock(mutex_);
    update(stats_);
  }
  [[nodiscard]] PeerStats stats() const {
    const std::lock_guard lock(mutex_);
    PeerStats stats = stats_;
    stats.messages_queued = queue_.messages();
    stats.messages_dropped = queue_.dropped();
    return stats;
  }

 private:
  mutable std::mutex mutex_;  // guards the members below
  PeerQueue queue_;
  PeerStats stats_;
};

class PeerLink final : private net::Stream::Handler {
 public:
  // Dependencies shared by all links.
  struct Context {
    net::EventLoop& loop;
    const PeerLinkOptions& options;
    std::function<FrameHeader(NodeId to)> header;
    // Report the result of a request to `peer` at `address`.
    std::function<void(NodeId peer, const std::string& address, const wire::peer::DeliverResponse&,
                       std::uint64_t sent_ms)>
        on_response;
    std::function<void(NodeId peer, const std::string& address, ProbeFailure)> on_probe_failure;
    LogSink log;
  };

  PeerLink(NodeId peer, std::shared_ptr<PeerOutbox> outbox, Context link_context, Random random);
  ~PeerLink() override;
  PeerLink(const PeerLink&) = delete;
  PeerLink& operator=(const PeerLink&) = delete;

  // Sets the peer's address (empty if unknown), and reconnects if it has changed.
  void set_address(const std::string& address);
  // Sends queued messages, within the in-flight limits.
  void pump();
  // Returns true if the handshake has completed.
  [[nodiscard]] bool is_connected() const { return state_ == State::connected; }
  // Handles an incoming frame with the peer's id: ends the current backoff, or probes the peer if the link is
  // connected and idle.
  void on_peer_activity();

 private:
  enum class State : std::uint8_t { waiting, connecting, handshaking, connected };
  struct InFlight {
    std::size_t bytes = 0;
    std::size_t messages = 0;
    std::size_t chunks = 0;
    std::uint64_t sent_ms = 0;
  };

  void start_attempt();
  void on_dialed(Result<net::Transport, net::DialError> dialed);
  void on_data(net::Bytes input) override;
  void on_sent() override { pump(); }
  void on_end(const std::string& error) override;
  [[nodiscard]] bool can_send() const { return state_ == State::connected && stream_->unsent() == 0; }
  void handle_response(std::int32_t seqid, const wire::peer::DeliverResponse& response);
  void handle_verdict(const wire::peer::DeliverResponse& response);
  void send_handshake();
  void finish_handshake(bool is_ready);
  void on_timer();
  void check_liveness();
  void send(const PeerQueue::Batch& batch);
  void fail(const std::string& reason, ProbeFailure failure = ProbeFailure::unreachable);
  void disconnect(const std::string& reason, bool is_displaced = false);
  void wait(std::uint64_t ms);

  const NodeId peer_;
  const std::shared_ptr<PeerOutbox> outbox_;
  const Context context_;
  Random random_;
  std::string address_;

  State state_ = State::waiting;
  net::Event timer_;
  std::uint32_t failures_ = 0;  // consecutive
  std::uint64_t attempts_ = 0;
  std::uint64_t state_since_ms_ = 0;
  bool error_logged_ = false;       // since the last successful connection
  bool unresolved_logged_ = false;  // the same, for a host name that does not resolve
  std::optional<net::Dialer> dialer_;
  std::optional<net::Stream> stream_;
  net::FrameReader responses_{0};
  net::MessageReader reader_;
  net::MessageWriter writer_;
  std::map<std::int32_t, InFlight> pending_frames_;
  InFlight in_flight_;
  std::int32_t next_seqid_ = 1;
  std::uint64_t last_sent_ms_ = 0;
  std::uint64_t progress_ms_ = 0;  // time of the last response, or of a send with nothing in flight
};

}  // namespace vow::peers

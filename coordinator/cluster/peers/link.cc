#include "coordinator/cluster/peers/link.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "common/base/backoff.h"
#include "common/net/clock.h"
#include "thrift/gen/peer/Peer.h"

namespace vow::peers {
namespace {

using wire::peer::Verdict;

// Keeps the loop from spinning when a peer sends frames but accepts no connection.
constexpr std::uint64_t min_retry_ms = 50;
// A response is a few dozen bytes.
constexpr std::uint32_t max_response_bytes = 4096;
// Limit on unsent data in the kernel, which would delay urgent messages.
constexpr int max_kernel_unsent_bytes = 256 << 10;

}  // namespace

PeerLink::PeerLink(NodeId peer, std::shared_ptr<PeerOutbox> outbox, Context link_context, Random random)
    : peer_(peer),
      outbox_(std::move(outbox)),
      context_(std::move(link_context)),
      random_(random),
      timer_(context_.loop, [this] { on_timer(); }),
      reader_({.max_string_bytes = max_response_bytes, .max_container_elements = 1}) {}

PeerLink::~PeerLink() { outbox_->set_online(false); }

void PeerLink::set_address(const std::string& address) {
  if (address == address_) return;
  if (state_ != State::waiting) disconnect("peer address changed");

  address_ = address;
  outbox_->update_stats([&](PeerStats& stats) { stats.address = address; });
  failures_ = 0;
  error_logged_ = false;
  unresolved_logged_ = false;

  if (address_.empty()) {
    timer_.disable();
  } else {
    wait(0);
  }
}

void PeerLink::on_peer_activity() {
  if (can_send() && pending_frames_.empty()) {
    send(PeerQueue::Batch());
    return;
  }

  if (state_ != State::waiting || address_.empty()) return;
  const std::uint64_t waited_ms = net::steady_ms() - state_since_ms_;
  timer_.enable_after(waited_ms < min_retry_ms ? min_retry_ms - waited_ms : 0);
}

void PeerLink::wait(std::uint64_t ms) {
  state_ = State::waiting;
  state_since_ms_ = net::steady_ms();
  timer_.enable_after(ms);
}

void PeerLink::start_attempt() {
  state_ = State::connecting;
  state_since_ms_ = net::steady_ms();

  const auto address = parse_peer_address(address_);
  if (!address) {
    fail(address.error());
    return;
  }

  const std::uint64_t attempt = attempts_++;
  dialer_.emplace(context_.loop,
                  net::DialOptions{.endpoint = *address,
                                   .timeout_ms = context_.options.connect_timeout_ms,
                                   .first_address = attempt,
                                   .tls = context_.options.tls,
                                   .requires_node = true},
                  std::bind_front(&PeerLink::on_dialed, this));
}

void PeerLink::on_dialed(Result<net::Transport, net::DialError> dialed) {
  if (!dialed) {
    const net::DialError& error = dialed.error();

    // Log this error even after another one, because a name often stops resolving only after its connection has closed.
    if (error.is_unresolved && !unresolved_logged_) {
      unresolved_logged_ = true;
      error_logged_ = false;
    }
    fail(error.message, error.is_refused ? ProbeFailure::refused : ProbeFailure::unreachable);
    return;
  }

  net::set_option(dialed->socket, IPPROTO_TCP, TCP_USER_TIMEOUT,
                  static_cast<int>(context_.options.response_timeout_ms));
  net::set_option(dialed->socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, max_kernel_unsent_bytes);

  stream_.emplace(context_.loop, *std::move(dialed), static_cast<Handler&>(*this));
  responses_ = net::FrameReader(max_response_bytes);
  state_ = State::handshaking;
  send_handshake();
}

void PeerLink::on_data(net::Bytes input) {
  const auto status = responses_.feed(input, [this](net::Bytes message) {
    const auto header = reader_.begin(message);
    if (!header || header->type != apache::thrift::protocol::T_REPLY) return false;

    wire::peer::DeliverResponse response;
    wire::peer::Peer_deliver_presult result;
    result.success = &response;
    const std::string error = reader_.read(result);
    if (!error.empty() || !result.__isset.success) return false;

    handle_response(header->seqid, response);
    return stream_.has_value();  // the response may have closed the connection
  });

  if (stream_ && status != net::FrameReader::Status::ok) {
    fail("unexpected response: the peer is not a Vow node, or runs an incompatible version");
  }
}

void PeerLink::on_end(const std::string& error) { fail(error.empty() ? "connection closed by peer" : error); }

void PeerLink::handle_response(std::int32_t seqid, const wire::peer::DeliverResponse& response) {
  const auto found = pending_frames_.find(seqid);
  if (found == pending_frames_.end()) {
    fail("received a response to an unknown request");
    return;
  }

  const InFlight flight = found->second;
  pending_frames_.erase(found);
  in_flight_.bytes -= flight.bytes;
  in_flight_.chunks -= flight.chunks;
  progress_ms_ = net::steady_ms();
  context_.on_response(peer_, address_, response, flight.sent_ms);

  if (response.verdict != Verdict::accepted && flight.messages > 0) {
    outbox_->update_stats([&](PeerStats& stats) { stats.messages_lost += flight.messages; });
  }

  handle_verdict(response);
}

// Disconnects if the peer rejects this node or its frames, and otherwise continues to send.
void PeerLink::handle_verdict(const wire::peer::DeliverResponse& response) {
  const auto responder = static_cast<std::uint64_t>(response.node);
  switch (response.verdict) {
    case Verdict::wrong_receiver:
      // The ids are equal if this node is probing its previous address.
      if (responder == peer_.value()) {
        disconnect("another process at that address has this node's id");
        return;
      }
      context_.on_probe_failure(peer_, address_, ProbeFailure::refused);
      disconnect(fmt::format("that address belongs to node {}; unless that node replaces the member, correct "
                             "this member's peer address, or start the right node there",
                             responder),
                 /*is_displaced=*/true);
      return;
    case Verdict::removed:
      disconnect("this node was removed from the cluster");
      return;
    case Verdict::wrong_cluster:
      fail("the peer belongs to another cluster; correct this member's peer address", ProbeFailure::refused);
      return;
    case Verdict::corrupt:
      disconnect("the peer received a corrupt frame");
      return;
    case Verdict::duplicate:
      disconnect(fmt::format("the peer has accepted the process at {} as this node", response.other_address));
      return;
    case Verdict::accepted:
    case Verdict::not_ready:
      break;
  }

  if (state_ == State::handshaking) {
    finish_handshake(response.verdict == Verdict::accepted);
  } else {
    pump();
  }
}

void PeerLink::finish_handshake(bool is_ready) {
  if (!is_ready) {
    outbox_->update_stats([](PeerStats& stats) {
      stats.last_error = "the peer is starting or has no cluster yet";
      stats.is_displaced = false;
    });
    timer_.enable_after(context_.options.handshake_retry_ms);
    return;
  }

  state_ = State::connected;
  failures_ = 0;
  outbox_->update_stats([](PeerStats& stats) { ++stats.connects; });
  outbox_->set_online(true);

  context_.log(fmt::format("connected to node {} at {}", peer_.value(), address_));
  error_logged_ = false;
  unresolved_logged_ = false;

  timer_.enable_after(context_.options.keepalive_interval_ms / 2);
  pump();
}

void PeerLink::send_handshake() {
  timer_.enable_after(context_.options.response_timeout_ms);
  send(PeerQueue::Batch());
}

void PeerLink::pump() {
  const PeerLinkOptions& options = context_.options;
  while (can_send() && in_flight_.bytes < options.max_inflight_bytes &&
         pending_frames_.size() < options.max_inflight_frames) {
    const bool with_chunk = in_flight_.chunks < options.max_inflight_chunks;
    const PeerQueue::Batch batch = outbox_->take(peer_frame_bytes, with_chunk);
    if (batch.messages.empty()) return;
    send(batch);
  }
}

void PeerLink::send(const PeerQueue::Batch& batch) {
  FrameWriter frame(context_.header(peer_));
  for (const node::PeerMessage& message : batch.messages) frame.add(message);
  const std::string bytes = frame.take();

  const std::int32_t seqid = next_seqid_;
  next_seqid_ = next_seqid_ == INT32_MAX ? 1 : next_seqid_ + 1;
  wire::peer::Peer_deliver_pargs arguments;
  arguments.request = &bytes;
  const std::size_t begin = net::begin_frame(stream_->output());
  writer_.write(stream_->output(), apache::thrift::protocol::T_CALL, "deliver", seqid, arguments);
  net::end_frame(stream_->output(), begin);
  stream_->flush();

  // The frame counts as in flight until its response arrives.
  last_sent_ms_ = net::steady_ms();
  if (pending_frames_.empty()) progress_ms_ = last_sent_ms_;
  pending_frames_.emplace(seqid, InFlight{batch.bytes, batch.messages.size(), batch.chunks, last_sent_ms_});
  in_flight_.bytes += batch.bytes;
  in_flight_.chunks += batch.chunks;
  outbox_->update_stats([&](PeerStats& stats) {
    ++stats.frames_sent;
    stats.messages_sent += batch.messages.size();
  });
}

void PeerLink::on_timer() {
  switch (state_) {
    case State::waiting:
      start_attempt();
      break;
    case State::connecting:
      break;  // the dialer has its own timeout
    case State::handshaking:
      if (pending_frames_.empty()) {
        send_handshake();  // the peer was not ready
      } else {
        fail(fmt::format("connected, but received no response for {} ms",
                         context_.options.response_timeout_ms),
             ProbeFailure::paused);
      }
      break;
    case State::connected:
      check_liveness();
      break;
  }
}

// Disconnects from a peer that has stopped responding, and sends a keepalive if the link is idle.
void PeerLink::check_liveness() {
  const PeerLinkOptions& options = context_.options;
  const std::uint64_t now_ms = net::steady_ms();
  const bool awaits_response = !pending_frames_.empty();
  if (awaits_response && now_ms >= progress_ms_ + options.response_timeout_ms) {
    fail(fmt::format("no response for {} ms", now_ms - progress_ms_), ProbeFailure::paused);
    return;
  }

  const bool is_keepalive_due = now_ms >= last_sent_ms_ + options.keepalive_interval_ms;
  if (!awaits_response && can_send() && is_keepalive_due) send(PeerQueue::Batch());

  const std::uint64_t interval_ms = std::min(options.keepalive_interval_ms, options.response_timeout_ms) / 2;
  timer_.enable_after(std::max<std::uint64_t>(1, interval_ms));
}

void PeerLink::fail(const std::string& reason, ProbeFailure failure) {
  context_.on_probe_failure(peer_, address_, failure);
  disconnect(reason);
}

void PeerLink::disconnect(const std::string& reason, bool is_displaced) {
  std::size_t messages = 0;
  for (const auto& [seqid, flight] : pending_frames_) messages += flight.messages;
  pending_frames_.clear();
  in_flight_ = {};
  stream_.reset();
  dialer_.reset();

  outbox_->set_online(false);
  outbox_->update_stats([&](PeerStats& stats) {
    stats.messages_lost += messages;
    stats.last_error = reason;
    stats.is_displaced = is_displaced;
  });

  if (!error_logged_) {
    context_.log(
        fmt::format("no connection to node {} at {}: {}; retrying", peer_.value(), address_, reason));
    error_logged_ = true;
  }

  ++failures_;
  const BackoffOptions backoff{context_.options.min_backoff_ms, context_.options.max_backoff_ms};
  wait(backoff_ms(backoff, failures_, random_));
}

}  // namespace vow::peers

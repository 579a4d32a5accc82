#include "coordinator/cluster/peers/link.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/common/base/backoff.h"
#include "coordinator/common/net/clock.h"

namespace vow::peers {
namespace {

using wire::peer::Verdict;

// Keeps the loop from spinning when a peer sends frames but accepts no connection.
constexpr std::uint64_t min_retry_ms = 50;

}  // namespace

PeerLink::PeerLink(NodeId peer, std::shared_ptr<PeerOutbox> outbox, Context link_context, Random random)
    : peer_(peer),
      outbox_(std::move(outbox)),
      context_(std::move(link_context)),
      random_(random),
      timer_(context_.base, -1, 0, [this] { on_timer(); }) {}

PeerLink::~PeerLink() {
  ++*lookup_generation_;
  outbox_->set_online(false);
}

void PeerLink::set_address(const std::string& address) {
  if (address == address_) return;
  if (state_ != State::waiting) disconnect("peer address changed");
  address_ = address;
  outbox_->update_stats([&](PeerStats& stats) { stats.address = address; });
  failures_ = 0;
  error_logged_ = false;
  if (address_.empty()) {
    timer_.disable();
  } else {
    wait(0);
  }
}

void PeerLink::on_peer_activity() {
  if (state_ == State::connected && pending_frames_.empty() && connection_->can_send()) return send({});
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
  closed_.reset();
  timer_.enable_after(context_.options.connect_timeout_ms);
  const auto address = parse_peer_address(address_);
  if (!address) return fail(address.error());
  const std::uint64_t lookup = ++*lookup_generation_;
  context_.resolver.resolve(*address, [this, lookup, alive = lookup_generation_,
                                       post = context_.post](const ResolveResult& addresses) {
    post([this, lookup, alive, addresses] {
      if (*alive == lookup) connect(addresses);
    });
  });
}

void PeerLink::connect(const ResolveResult& addresses) {
  if (!addresses) return fail(addresses.error());
  const SocketAddress& to = (*addresses)[attempts_++ % addresses->size()];
  PeerConnection::Callbacks callbacks;
  callbacks.on_open = [this] {
    state_ = State::handshaking;
    send_handshake();
  };
  callbacks.on_response = [this](std::int32_t seqid, const wire::peer::DeliverResponse& response) {
    handle_response(seqid, response);
  };
  callbacks.on_drained = [this] { pump(); };
  callbacks.on_down = [this](const std::string& reason, bool refused) {
    fail(reason, refused ? ProbeFailure::refused : ProbeFailure::unreachable);
  };
  connection_ = std::make_unique<PeerConnection>(context_.base, to, context_.options.response_timeout_ms,
                                                 std::move(callbacks));
}

void PeerLink::handle_response(std::int32_t seqid, const wire::peer::DeliverResponse& response) {
  const auto found = pending_frames_.find(seqid);
  if (found == pending_frames_.end()) return fail("received a response to an unknown request");
  const InFlight flight = found->second;
  pending_frames_.erase(found);
  in_flight_.bytes -= flight.bytes;
  in_flight_.chunks -= flight.chunks;
  progress_ms_ = net::steady_ms();
  context_.on_response(peer_, address_, response, flight.sent_ms);

  if (response.verdict != Verdict::accepted && flight.messages > 0)
    outbox_->update_stats([&](PeerStats& stats) { stats.messages_lost += flight.messages; });
  switch (response.verdict) {
    case Verdict::wrong_receiver:
      // The ids are equal if this node is probing its previous address.
      if (static_cast<std::uint64_t>(response.node) == peer_.value())
        return disconnect("another process at that address has this node's id");
      return fail(fmt::format("that address belongs to node {}; correct this member's peer address, or start "
                              "the right node there",
                              static_cast<std::uint64_t>(response.node)),
                  ProbeFailure::refused);
    case Verdict::wrong_cluster:
      return fail("the peer belongs to another cluster; correct this member's peer address",
                  ProbeFailure::refused);
    case Verdict::corrupt:
      return disconnect("the peer received a corrupt frame");
    case Verdict::duplicate:
      return disconnect(
          fmt::format("the peer has accepted the process at {} as this node", response.other_address));
    case Verdict::accepted:
    case Verdict::not_ready:
      break;
  }
  if (state_ == State::handshaking) return finish_handshake(response.verdict == Verdict::accepted);
  pump();
}

void PeerLink::finish_handshake(bool is_ready) {
  if (!is_ready) {
    outbox_->update_stats(
        [](PeerStats& stats) { stats.last_error = "the peer is starting or has no cluster yet"; });
    timer_.enable_after(context_.options.handshake_retry_ms);
    return;
  }
  state_ = State::connected;
  failures_ = 0;
  outbox_->update_stats([](PeerStats& stats) { ++stats.connects; });
  outbox_->set_online(true);
  context_.log(fmt::format("connected to node {} at {}", peer_.value(), address_));
  error_logged_ = false;
  timer_.enable_after(context_.options.keepalive_interval_ms / 2);
  pump();
}

void PeerLink::send_handshake() {
  timer_.enable_after(context_.options.response_timeout_ms);
  send({});
}

void PeerLink::pump() {
  const PeerLinkOptions& options = context_.options;
  while (state_ == State::connected && connection_->can_send() &&
         in_flight_.bytes < options.max_inflight_bytes &&
         pending_frames_.size() < options.max_inflight_frames) {
    const PeerQueue::Batch batch =
        outbox_->take(peer_frame_bytes, in_flight_.chunks < options.max_inflight_chunks);
    if (batch.messages.empty()) return;
    send(batch);
  }
}

void PeerLink::send(const PeerQueue::Batch& batch) {
  FrameWriter frame(context_.header(peer_));
  for (const node::PeerMessage& message : batch.messages) frame.add(message);
  const std::int32_t seqid = next_seqid_;
  next_seqid_ = next_seqid_ == INT32_MAX ? 1 : next_seqid_ + 1;
  connection_->deliver(seqid, frame.take());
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
  const PeerLinkOptions& options = context_.options;
  const std::uint64_t now = net::steady_ms();
  switch (state_) {
    case State::waiting:
      return start_attempt();
    case State::connecting:
      return fail(fmt::format("connect timed out after {} ms", options.connect_timeout_ms));
    case State::handshaking:
      if (pending_frames_.empty()) return send_handshake();
      return fail(fmt::format("connected, but received no response for {} ms", options.response_timeout_ms),
                  ProbeFailure::paused);
    case State::connected:
      if (!pending_frames_.empty() && now >= progress_ms_ + options.response_timeout_ms)
        return fail(fmt::format("no response for {} ms", now - progress_ms_), ProbeFailure::paused);
      if (pending_frames_.empty() && connection_->can_send() &&
          now >= last_sent_ms_ + options.keepalive_interval_ms)
        send({});
      timer_.enable_after(std::max<std::uint64_t>(
          1, std::min(options.keepalive_interval_ms, options.response_timeout_ms) / 2));
  }
}

void PeerLink::fail(const std::string& reason, ProbeFailure failure) {
  context_.on_probe_failure(peer_, address_, failure);
  disconnect(reason);
}

void PeerLink::disconnect(const std::string& reason) {
  ++*lookup_generation_;
  std::size_t messages = 0;
  for (const auto& [seqid, flight] : pending_frames_) messages += flight.messages;
  pending_frames_.clear();
  in_flight_ = {};
  if (connection_) connection_->close();
  closed_ = std::move(connection_);
  outbox_->set_online(false);
  outbox_->update_stats([&](PeerStats& stats) {
    stats.messages_lost += messages;
    stats.last_error = reason;
  });
  if (!error_logged_) {
    context_.log(
        fmt::format("no connection to node {} at {}: {}; retrying", peer_.value(), address_, reason));
    error_logged_ = true;
  }
  wait(backoff_ms({context_.options.min_backoff_ms, context_.options.max_backoff_ms}, ++failures_, random_));
}

}  // namespace vow::peers

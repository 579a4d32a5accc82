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
constexpr std::uint64_t retry_ms_min = 50;

}  // namespace

PeerLink::PeerLink(NodeId peer, std::shared_ptr<PeerOutbox> outbox, Context link_context, Random random)
    : peer_(peer),
      outbox_(std::move(outbox)),
      context_(std::move(link_context)),
      random_(random),
      timer_(context_.base, -1, 0, [this] { on_timer(); }) {}

PeerLink::~PeerLink() {
  ++*lookup_;
  outbox_->set_online(false);
}

void PeerLink::set_address(const std::string& address) {
  if (address == address_) return;
  if (state_ != State::waiting) disconnect("peer address changed");
  address_ = address;
  outbox_->count([&](PeerFigures& figures) { figures.address = address; });
  failures_ = 0;
  problem_is_told_ = false;
  if (address_.empty()) {
    timer_.disable();
  } else {
    wait(0);
  }
}

void PeerLink::heard_from() {
  if (state_ == State::connected && flights_.empty() && connection_->has_room()) return send({});
  if (state_ != State::waiting || address_.empty()) return;
  const std::uint64_t waited_ms = net::steady_ms() - state_since_ms_;
  timer_.enable_after(waited_ms < retry_ms_min ? retry_ms_min - waited_ms : 0);
}

void PeerLink::wait(std::uint64_t ms) {
  state_ = State::waiting;
  state_since_ms_ = net::steady_ms();
  timer_.enable_after(ms);
}

void PeerLink::attempt() {
  state_ = State::connecting;
  state_since_ms_ = net::steady_ms();
  closed_.reset();
  timer_.enable_after(context_.options.connect_ms_max);
  const auto address = parse_peer_address(address_);
  if (!address) return lost(address.error());
  const std::uint64_t lookup = ++*lookup_;
  context_.resolver.resolve(*address,
                            [this, lookup, alive = lookup_, post = context_.post](const Resolved& addresses) {
                              post([this, lookup, alive, addresses] {
                                if (*alive == lookup) connect(addresses);
                              });
                            });
}

void PeerLink::connect(const Resolved& addresses) {
  if (!addresses) return lost(addresses.error());
  const SocketAddress& to = (*addresses)[attempts_++ % addresses->size()];
  PeerConnection::Owner owner;
  owner.on_open = [this] {
    state_ = State::greeting;
    greet();
  };
  owner.on_answer = [this](std::int32_t seqid, const wire::peer::Delivered& answer) {
    on_answer(seqid, answer);
  };
  owner.on_drained = [this] { pump(); };
  owner.on_down = [this](const std::string& why, bool refused) {
    lost(why, refused ? Silence::refused : Silence::unreachable);
  };
  connection_ =
      std::make_unique<PeerConnection>(context_.base, to, context_.options.silent_ms_max, std::move(owner));
}

void PeerLink::on_answer(std::int32_t seqid, const wire::peer::Delivered& answer) {
  const auto found = flights_.find(seqid);
  if (found == flights_.end()) return lost("received a response to an unknown request");
  const Flight flight = found->second;
  flights_.erase(found);
  in_flight_.bytes -= flight.bytes;
  in_flight_.chunks -= flight.chunks;
  progress_ms_ = net::steady_ms();
  context_.answered(peer_, address_, answer, flight.sent_ms);

  if (answer.verdict != Verdict::taken && flight.messages > 0)
    outbox_->count([&](PeerFigures& figures) { figures.messages_lost += flight.messages; });
  switch (answer.verdict) {
    case Verdict::wrong_receiver:
      if (static_cast<std::uint64_t>(answer.node) ==
          peer_.value())  // this node, probing its previous address
        return disconnect("another process at that address has this node's id");
      return lost(fmt::format("that address belongs to node {}; correct this member's peer address, or start "
                              "the right node there",
                              static_cast<std::uint64_t>(answer.node)),
                  Silence::refused);
    case Verdict::wrong_cell:
      return lost("the peer belongs to another cluster; correct this member's peer address", Silence::refused);
    case Verdict::damaged:
      return disconnect("the peer received a corrupt frame");
    case Verdict::duplicate:
      return disconnect(fmt::format("the peer has accepted the process at {} as this node", answer.other));
    case Verdict::taken:
    case Verdict::not_ready:
      break;
  }
  if (state_ == State::greeting) return greeted(answer.verdict == Verdict::taken);
  pump();
}

void PeerLink::greeted(bool is_ready) {
  if (!is_ready) {
    outbox_->count([](PeerFigures& figures) { figures.last_problem = "the peer is starting or has no cluster yet"; });
    timer_.enable_after(context_.options.greet_starting_ms);
    return;
  }
  state_ = State::connected;
  failures_ = 0;
  outbox_->count([](PeerFigures& figures) { ++figures.connects; });
  outbox_->set_online(true);
  context_.log(fmt::format("connected to node {} at {}", peer_.value(), address_));
  problem_is_told_ = false;
  timer_.enable_after(context_.options.greet_every_ms / 2);
  pump();
}

void PeerLink::greet() {
  timer_.enable_after(context_.options.silent_ms_max);
  send({});
}

void PeerLink::pump() {
  const PeerLinkOptions& options = context_.options;
  while (state_ == State::connected && connection_->has_room() &&
         in_flight_.bytes < options.flight_bytes_max && flights_.size() < options.flight_frames_max) {
    const PeerQueue::Batch batch =
        outbox_->take(peer_frame_bytes, in_flight_.chunks < options.flight_chunks_max);
    if (batch.messages.empty()) return;
    send(batch);
  }
}

void PeerLink::send(const PeerQueue::Batch& batch) {
  FrameWriter frame(context_.header(peer_));
  for (const node::PeerMessage& message : batch.messages) frame.add(message);
  const std::int32_t seqid = next_seqid_;
  next_seqid_ = next_seqid_ == INT32_MAX ? 1 : next_seqid_ + 1;
  const std::size_t bytes = connection_->deliver(seqid, frame.take());
  last_sent_ms_ = net::steady_ms();
  if (flights_.empty()) progress_ms_ = last_sent_ms_;
  flights_.emplace(seqid, Flight{batch.bytes, batch.messages.size(), batch.chunks, last_sent_ms_});
  in_flight_.bytes += batch.bytes;
  in_flight_.chunks += batch.chunks;
  outbox_->count([&](PeerFigures& figures) {
    ++figures.frames_sent;
    figures.messages_sent += batch.messages.size();
    figures.bytes_sent += bytes;
  });
}

void PeerLink::on_timer() {
  const PeerLinkOptions& options = context_.options;
  const std::uint64_t now = net::steady_ms();
  switch (state_) {
    case State::waiting:
      return attempt();
    case State::connecting:
      return lost(fmt::format("connect timed out after {} ms", options.connect_ms_max));
    case State::greeting:
      if (flights_.empty()) return greet();
      return lost(
          fmt::format("connected, but received no response for {} ms", options.silent_ms_max),
          Silence::paused);
    case State::connected:
      if (!flights_.empty() && now >= progress_ms_ + options.silent_ms_max)
        return lost(fmt::format("no response for {} ms", now - progress_ms_), Silence::paused);
      if (flights_.empty() && connection_->has_room() && now >= last_sent_ms_ + options.greet_every_ms)
        send({});
      timer_.enable_after(
          std::max<std::uint64_t>(1, std::min(options.greet_every_ms, options.silent_ms_max) / 2));
  }
}

void PeerLink::lost(const std::string& why, Silence silence) {
  context_.unanswered(peer_, address_, silence);
  disconnect(why);
}

void PeerLink::disconnect(const std::string& why) {
  ++*lookup_;
  std::size_t messages = 0;
  for (const auto& [seqid, flight] : flights_) messages += flight.messages;
  flights_.clear();
  in_flight_ = {};
  if (connection_) connection_->close();
  closed_ = std::move(connection_);
  outbox_->set_online(false);
  outbox_->count([&](PeerFigures& figures) {
    figures.messages_lost += messages;
    figures.last_problem = why;
  });
  if (!problem_is_told_) {
    context_.log(
        fmt::format("no connection to node {} at {}: {}; retrying", peer_.value(), address_, why));
    problem_is_told_ = true;
  }
  wait(backoff_ms({context_.options.backoff_ms_min, context_.options.backoff_ms_max}, ++failures_, random_));
}

}  // namespace vow::peers

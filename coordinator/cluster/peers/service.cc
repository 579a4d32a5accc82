#include "coordinator/cluster/peers/service.h"

#include <utility>

#include <fmt/format.h>

#include "coordinator/common/base/limits.h"
#include "thrift/gen/peer/Peer.h"

namespace vow::peers {

using wire::peer::Verdict;

PeerService::PeerService(NodeId self, std::function<void(const std::string&)> log, std::uint64_t process)
    : self_(self), process_(process), log_(std::move(log)) {}

void PeerService::set_discovery_answer(wire::peer::DiscoveryAnswer answer) {
  const std::lock_guard lock(mutex_);
  discovery_answer_ = std::move(answer);
}

void PeerService::start_delivery(PeerLinks& links, Deliver deliver) {
  const std::lock_guard lock(delivery_);
  links_ = &links;
  deliver_ = std::move(deliver);
}

void PeerService::stop_delivery() {
  const std::lock_guard lock(delivery_);
  links_ = nullptr;
  deliver_ = nullptr;
}

std::optional<FrameHeader> PeerService::invitation() const {
  const std::lock_guard lock(mutex_);
  return invitation_;
}

PeerService::Figures PeerService::figures() const {
  const std::lock_guard lock(mutex_);
  return figures_;
}

wire::peer::DiscoveryAnswer PeerService::discovery_answer() const {
  const std::lock_guard lock(mutex_);
  return discovery_answer_;
}

void PeerService::attached(const std::vector<std::shared_ptr<net::Io>>& ios) {
  constexpr net::MessageLimits message_limits{.string_bytes_max = peer_frame_bytes_max,
                                              .container_elements_max = 2 * limits::members_max};
  while (codecs_.size() < ios.size()) codecs_.push_back({net::MessageReader(message_limits), {}});
}

std::string PeerService::call(net::Io& io, CallId id, net::Bytes message) {
  namespace protocol = apache::thrift::protocol;
  using apache::thrift::TApplicationException;
  Codec& codec = codecs_[id.io];
  const auto head = codec.reader.begin(message);
  if (!head || head->type != protocol::T_CALL) return "the message is not a call in Thrift's binary protocol";
  id.seqid = head->seqid;
  const auto respond = [&](protocol::TMessageType type, const auto& body) {
    std::string* const out = io.begin_answer(id);
    if (out == nullptr) return;
    codec.writer.write(*out, type, head->name.substr(0, 64), id.seqid, body);
    io.end_answer(id);
  };
  const auto reply = [&](auto result, auto value) {
    result.success = std::move(value);
    result.__isset.success = true;
    respond(protocol::T_REPLY, result);
  };
  if (head->name == "deliver") {
    wire::peer::Peer_deliver_args arguments;
    if (std::string error = codec.reader.read(arguments); !error.empty()) return error;
    reply(wire::peer::Peer_deliver_result(), deliver(arguments.frame));
  } else if (head->name == "discover") {
    wire::peer::Peer_discover_args arguments;
    if (std::string error = codec.reader.read(arguments); !error.empty()) return error;
    reply(wire::peer::Peer_discover_result(), discovery_answer());
  } else {
    respond(protocol::T_EXCEPTION, TApplicationException(TApplicationException::UNKNOWN_METHOD,
                                                         "unknown method: this is the peer port"));
  }
  return {};
}

wire::peer::Delivered PeerService::deliver(const std::string& frame) {
  wire::peer::Delivered delivered;
  const PeerLinks::Admission admission = take(frame);
  delivered.verdict = admission.verdict;
  delivered.node = static_cast<std::int64_t>(self_.value());
  if (process_ != 0) delivered.__set_process(static_cast<std::int64_t>(process_));
  if (!admission.other.empty()) delivered.__set_other(admission.other);
  {
    const std::lock_guard lock(mutex_);
    ++figures_.frames;
    figures_.bytes += frame.size();
    figures_.refused += delivered.verdict == Verdict::taken ? 0 : 1;
  }
  return delivered;
}

PeerLinks::Admission PeerService::take(const std::string& frame) {
  auto reader = FrameReader::open(frame);
  if (!reader) {
    complain(reader.error());
    return {Verdict::damaged};
  }
  const FrameHeader& header = reader->header();
  if (header.to != self_) {
    complain(
        fmt::format("node {} at '{}' sent this node ({}) a message for node {}; correct that member's peer "
                    "address, or start the right node here",
                    header.from.value(), header.address, self_.value(), header.to.value()));
    return {Verdict::wrong_receiver};
  }
  if (header.from == self_) {
    // This process probed its previous address, which also reaches it.
    if (process_ != 0 && header.process == process_) return {};
    complain(fmt::format(
        "a node at '{}' has this node's id ({}) because a data directory was copied; stop the rejected node, "
        "and add it as a new member with an empty data directory (VOW-1013)",
        header.address, self_.value()));
    return {Verdict::wrong_receiver};
  }
  const std::shared_lock lock(delivery_);
  if (links_ == nullptr) {
    const std::lock_guard figures_lock(mutex_);
    invitation_ = header;
    return {Verdict::not_ready};
  }
  const PeerLinks::Admission admission = links_->heard_from(header);
  if (admission.verdict == Verdict::wrong_cell) {
    complain(
        fmt::format("node {} at '{}' belongs to cluster {}, but this node to cluster {}; one of them is "
                    "configured with a wrong peer address",
                    header.from.value(), header.address, header.cell.value(), links_->cell().value()));
  }
  if (admission.verdict != Verdict::taken) return admission;
  if (!admission.with_messages) return {reader->next() ? Verdict::not_ready : Verdict::taken};
  return {take_from(*reader)};
}

Verdict::type PeerService::take_from(FrameReader& reader) {
  std::vector<node::PeerMessage> messages;
  while (auto message = reader.next()) messages.push_back(*std::move(message));
  const std::size_t count = messages.size();
  const bool taken = messages.empty() || deliver_(std::move(messages));
  if (reader.damaged()) {
    complain(fmt::format("frame from node {} at '{}' is corrupt", reader.header().from.value(),
                         reader.header().address));
    return Verdict::damaged;
  }
  if (!taken) return Verdict::not_ready;
  const std::lock_guard lock(mutex_);
  figures_.messages += count;
  return Verdict::taken;
}

void PeerService::complain(const std::string& what) { log_("rejected a peer frame: " + what); }

net::ServerOptions peer_server_options() {
  net::ServerOptions options;
  options.thread_name = "vow-peer-in";
  options.frame_bytes_max = peer_frame_bytes_max + 1024;
  options.connections_max = 256;
  options.calls_in_flight_max = 256;
  return options;
}

}  // namespace vow::peers

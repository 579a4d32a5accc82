// The links to all other members of the cell: node::Transport on real sockets.
//
// Each peer has its own queue (queue.h) and outgoing connection (link.h), all on one thread, `vow-peers`.
// send() never blocks: it queues the message, or drops it. Messages from peers come through PeerService.
//
// A frame carries many messages, and is made only when the connection has room for it. So the busier a link
// is, the fewer and larger its frames are.
//
// A caller is taken for the peer only if it is the process that the link finds at the peer's address
// (identity.h). So a copied disk cannot take a member's place.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "coordinator/cluster/peers/link.h"
#include "coordinator/cluster/peers/resolver.h"
#include "coordinator/common/net/events.h"
#include "coordinator/common/net/throttled_log.h"
#include "coordinator/node/transport.h"
#include "coordinator/state/machine/members.h"

namespace vow::peers {

class PeerLinks final : public node::Transport {
 public:
  struct Options {
    NodeId self;
    // 0: not known yet, as on a node that waits to be added. Then it is the first cell that is heard from.
    CellId cell;
    // Where others reach this node; sent along, for those who do not know it yet. May be empty.
    std::string address;
    std::string client_address = {};
    std::string http_address = {};
    std::string name = {};
    // Drawn at each start. 0: this node speaks as older programs do, which have none.
    std::uint64_t process = 0;
    std::uint64_t seed = 1;
    PeerLinkOptions link;
    // Called on any thread.
    std::function<void(const std::string&)> log = [](const std::string&) {};
    std::function<void(const std::string&)> alarm = log;  // an operator must act
  };

  explicit PeerLinks(Options options);
  // Ends the thread; what waits is dropped.
  ~PeerLinks() override;
  PeerLinks(const PeerLinks&) = delete;
  PeerLinks& operator=(const PeerLinks&) = delete;

  // All of these may be called from any thread.

  void send(node::PeerMessage message) override;
  void refused(NodeId from, raft::Objection why) override;
  // Sets the members with their addresses, "host:port", and which of them vote; all do, if none is named.
  // Links to nodes that are not named are closed. If an address is empty, the one that the peer states for
  // itself is used. This node is left out, unless it is named with another address than it has: then it calls
  // there too, in case it runs twice.
  void set_peers(const std::map<NodeId, std::string>& peers, const std::set<NodeId>& voters = {});

  struct Admission {
    wire::peer::Verdict::type verdict = wire::peer::Verdict::taken;
    bool with_messages = true;  // of a frame that is taken: false if only the greeting is
    std::string other = {};     // duplicate: where the process is that is taken for the sender's node
  };
  // Decides by a frame's header what becomes of the frame. A sender that set_peers() did not name becomes a
  // peer, until set_peers() is called again, so that it can be answered.
  [[nodiscard]] Admission heard_from(const FrameHeader& header);

  // The address of another process with this node's id, if the cell takes that one for the node: then this
  // process has no place in the cell. It is reported a second after it is known, so that the other members
  // hear of this process too, and log it.
  [[nodiscard]] std::optional<std::string> replaced_by() const;
  // Whether nobody answers at the address that set_peers() gave for this node, or this process itself does.
  // Only a node that is alone in its cell needs to ask: no other member is there to refuse a copy.
  [[nodiscard]] bool old_address_is_left() const;

  // The addresses that peers state for themselves, of those peers that were heard from.
  [[nodiscard]] machine::Members what_peers_say() const;

  void set_cell(CellId cell) { cell_ = cell.value(); }
  [[nodiscard]] CellId cell() const { return CellId(cell_.load()); }
  [[nodiscard]] NodeId self() const { return options_.self; }
  [[nodiscard]] std::map<NodeId, PeerFigures> figures() const;

 private:
  struct Peer {
    explicit Peer(const PeerLinkOptions& options)
        : outbox(std::make_shared<PeerOutbox>(options.queue)), identity(options.identity) {}
    std::shared_ptr<PeerOutbox> outbox;
    std::string address;             // as told to set_peers()
    machine::MemberAddresses says;   // of itself
    std::uint64_t says_process = 0;  // who said so
    PeerIdentity identity;
  };
  struct Replaced {
    std::string by;  // where it is
    std::uint64_t at_ms = 0;
  };

  void run();
  void post(std::function<void()> task);
  void wake();
  void on_wake();
  // Creates the link to `node`, or updates it.
  void link(NodeId node, const std::shared_ptr<PeerOutbox>& outbox, const std::string& address);
  [[nodiscard]] PeerLink::Context link_context();
  [[nodiscard]] FrameHeader header(NodeId to) const;
  void answered(NodeId node, const std::string& address, const wire::peer::Delivered& answer,
                std::uint64_t asked_ms);
  void complain_of_duplicate(const FrameHeader& header, const Peer& peer);

  const Options options_;
  net::ThrottledLog complain_;
  std::atomic<std::uint64_t> cell_;
  net::EventBase base_;

  mutable std::mutex mutex_;  // guards what follows
  std::map<NodeId, Peer> peers_;
  std::optional<Replaced> replaced_;
  std::uint64_t refused_process_ = 0;         // the last one that was reported
  std::vector<std::function<void()>> tasks_;  // for the loop
  bool woken_ = false;
  bool closing_ = false;

  Random random_;  // used on the loop only, like all that follows
  std::set<NodeId> other_voters_;
  std::map<NodeId, std::unique_ptr<PeerLink>> links_;
  net::Wake wake_;
  PeerResolver resolver_;  // its answers need all of the above
  std::thread thread_;
};

}  // namespace vow::peers

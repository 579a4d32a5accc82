#include "coordinator/cluster/peers/links.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <pthread.h>

#include "coordinator/common/base/limits.h"
#include "coordinator/common/net/clock.h"

namespace vow::peers {

using wire::peer::Verdict;

PeerLinks::PeerLinks(Options options)
    : options_(std::move(options)),
      complain_(options_.log),
      cell_(options_.cell.value()),
      random_(options_.seed),
      wake_(base_, [this] { on_wake(); }) {
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), "vow-peers");
}

PeerLinks::~PeerLinks() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  wake_.wake();
  thread_.join();
}

void PeerLinks::run() {
  while (true) {
    base_.turn();
    const std::lock_guard lock(mutex_);
    if (closing_) return;
  }
}

void PeerLinks::send(node::PeerMessage message) {
  std::shared_ptr<PeerOutbox> outbox;
  bool must_wake = false;
  {
    const std::lock_guard lock(mutex_);
    const auto found = peers_.find(node::receiver(message));
    if (found == peers_.end()) return;  // removed or not yet known; Raft retries
    outbox = found->second.outbox;
    outbox->push(std::move(message));
    must_wake = !std::exchange(woken_, true);
  }
  if (must_wake) wake_.wake();
}

void PeerLinks::refused(NodeId from, raft::Objection why) {
  std::string address;
  {
    const std::lock_guard lock(mutex_);
    const auto found = peers_.find(from);
    if (found != peers_.end()) address = found->second.identity.address();
  }
  complain_(
      fmt::format("rejected a message from node {} at '{}': {}", from.value(), address, to_string(why)));
}

void PeerLinks::set_peers(const std::map<NodeId, std::string>& peers, const std::set<NodeId>& voters) {
  const std::lock_guard lock(mutex_);
  const auto is_peer = [&](NodeId node) {
    const auto found = peers.find(node);
    if (found == peers.end()) return false;
    if (node != options_.self) return true;
    return !options_.address.empty() && !found->second.empty() && found->second != options_.address;
  };
  std::erase_if(peers_, [&](const auto& each) { return !is_peer(each.first); });
  std::map<NodeId, std::pair<std::shared_ptr<PeerOutbox>, std::string>> now;
  std::set<NodeId> other_voters;
  for (const auto& [node, address] : peers) {
    if (node != options_.self && (voters.empty() || voters.contains(node))) other_voters.insert(node);
    if (!is_peer(node)) continue;
    Peer& peer = peers_.try_emplace(node, options_.link).first->second;
    // Ignore an unchanged address: the peer may have been found elsewhere since.
    if (std::exchange(peer.address, address) != address) {
      peer.identity.look_at(address.empty() ? peer.says.peer : address);
    }
    now.emplace(node, std::pair(peer.outbox, peer.identity.address()));
  }
  tasks_.emplace_back([this, now = std::move(now), other_voters = std::move(other_voters)] {
    other_voters_ = other_voters;
    std::erase_if(links_, [&](const auto& each) { return !now.contains(each.first); });
    for (const auto& [node, peer] : now) link(node, peer.first, peer.second);
  });
  wake();
}

PeerLinks::Admission PeerLinks::heard_from(const FrameHeader& header) {
  std::uint64_t known = 0;
  if (!cell_.compare_exchange_strong(known, header.cell.value()) && known != header.cell.value())
    return {Verdict::wrong_cell};
  const std::lock_guard lock(mutex_);
  auto found = peers_.find(header.from);
  if (found == peers_.end()) {
    if (header.address.empty() || peers_.size() >= limits::members_max) return {};
    found = peers_.try_emplace(header.from, options_.link).first;
  }
  Peer& peer = found->second;
  if (peer.identity.address().empty()) peer.identity.look_at(header.address);
  const PeerIdentity::Decision word =
      peer.identity.heard({header.process, header.address, header.confirmed}, net::steady_ms());
  const bool is_greeted = word == PeerIdentity::Decision::take || word == PeerIdentity::Decision::greet;
  const bool is_news = !is_greeted || !peer.outbox->is_online() || peer.says.peer != header.address;
  if (is_greeted) {
    peer.says = {header.address, header.client_address, header.http_address,
                 header.name.substr(0, machine::max_member_name_bytes)};
    peer.says_process = header.process;
    if (peer.address.empty()) peer.identity.look_at(header.address);
  }
  if (is_news) {
    tasks_.emplace_back([this, node = header.from, outbox = peer.outbox, address = peer.identity.address()] {
      link(node, outbox, address);
      links_.at(node)->heard_from();
    });
    wake();
  }
  switch (word) {
    case PeerIdentity::Decision::take:
      return {};
    case PeerIdentity::Decision::greet:
      return {.with_messages = false};
    case PeerIdentity::Decision::wait:
      return {Verdict::not_ready};
    case PeerIdentity::Decision::refuse:
      break;
  }
  complain_of_duplicate(header, peer);
  return {.verdict = Verdict::duplicate, .other = peer.identity.address()};
}

// Logs from the loop, because logging may be slow and the caller holds the lock.
void PeerLinks::complain_of_duplicate(const FrameHeader& header, const Peer& peer) {
  if (std::exchange(refused_process_, header.process) == header.process) return;
  std::string text = fmt::format(
      "node {0} is running twice, at {1} and at '{2}', because its data directory was copied. The process at "
      "{1} remains the member; the one at '{2}' is rejected. Stop it, restart it with an empty data "
      "directory, and add it as a new member (VOW-1013)",
      header.from.value(), peer.identity.address(), header.address);
  tasks_.emplace_back([this, text = std::move(text)] { options_.alarm(text); });
  wake();
}

void PeerLinks::answered(NodeId node, const std::string& address, const wire::peer::Delivered& answer,
                         std::uint64_t asked_ms) {
  const auto who = NodeId(static_cast<std::uint64_t>(answer.node));
  const auto process = static_cast<std::uint64_t>(answer.process);
  if (who != node || answer.verdict == Verdict::wrong_cell) return;  // a different node responded
  const std::lock_guard lock(mutex_);
  const auto found = peers_.find(node);
  if (found == peers_.end()) return;
  found->second.identity.answered(address, process, asked_ms);
  const bool is_other = node == options_.self && options_.process != 0 && process != options_.process;
  if (!replaced_ && (is_other || answer.verdict == Verdict::duplicate))
    replaced_ = Replaced{is_other ? address : answer.other, net::steady_ms()};
}

std::optional<std::string> PeerLinks::replaced_by() const {
  constexpr std::uint64_t told_after_ms = 1'000;
  const std::lock_guard lock(mutex_);
  if (!replaced_ || net::steady_ms() < replaced_->at_ms + told_after_ms) return std::nullopt;
  return replaced_->by;
}

bool PeerLinks::old_address_is_left() const {
  const std::lock_guard lock(mutex_);
  const auto self = peers_.find(options_.self);
  if (self == peers_.end()) return true;
  if (replaced_) return false;
  const PeerIdentity& old = self->second.identity;
  return old.process() == options_.process || old.is_closed(net::steady_ms()) ||
         old.is_deserted(net::steady_ms());
}

machine::Members PeerLinks::what_peers_say() const {
  const std::lock_guard lock(mutex_);
  machine::Members said;
  for (const auto& [node, peer] : peers_) {
    // Ignore addresses advertised by an earlier process of the peer.
    const bool is_the_peer = peer.says_process == peer.identity.process().value_or(0);
    if (!peer.says.peer.empty() && is_the_peer) said.emplace(node, peer.says);
  }
  return said;
}

std::map<NodeId, PeerFigures> PeerLinks::figures() const {
  const std::lock_guard lock(mutex_);
  std::map<NodeId, PeerFigures> figures;
  for (const auto& [node, peer] : peers_) figures.emplace(node, peer.outbox->figures());
  return figures;
}

void PeerLinks::post(std::function<void()> task) {
  const std::lock_guard lock(mutex_);
  tasks_.push_back(std::move(task));
  wake();
}

void PeerLinks::wake() {
  if (!std::exchange(woken_, true)) wake_.wake();
}

void PeerLinks::on_wake() {
  std::vector<std::function<void()>> tasks;
  {
    const std::lock_guard lock(mutex_);
    woken_ = false;
    std::swap(tasks, tasks_);
  }
  for (const auto& task : tasks) task();
  for (const auto& [node, link] : links_) link->pump();
}

void PeerLinks::link(NodeId node, const std::shared_ptr<PeerOutbox>& outbox, const std::string& address) {
  std::unique_ptr<PeerLink>& link = links_[node];
  if (!link) link = std::make_unique<PeerLink>(node, outbox, link_context(), random_.fork());
  link->set_address(address);
}

FrameHeader PeerLinks::header(NodeId to) const {
  const bool confirmed = std::all_of(other_voters_.begin(), other_voters_.end(), [this](NodeId voter) {
    const auto found = links_.find(voter);
    return found != links_.end() && found->second->is_connected();
  });
  return {.cell = cell(),
          .from = options_.self,
          .to = to,
          .address = options_.address,
          .client_address = options_.client_address,
          .http_address = options_.http_address,
          .name = options_.name,
          .process = options_.process,
          .confirmed = confirmed};
}

PeerLink::Context PeerLinks::link_context() {
  return {.base = base_,
          .options = options_.link,
          .resolver = resolver_,
          .header = [this](NodeId to) { return header(to); },
          .post = [this](std::function<void()> task) { post(std::move(task)); },
          .answered = [this](NodeId peer, const std::string& address, const wire::peer::Delivered& answer,
                             std::uint64_t asked_ms) { answered(peer, address, answer, asked_ms); },
          .unanswered =
              [this](NodeId peer, const std::string& address, Silence silence) {
                const std::lock_guard lock(mutex_);
                const auto found = peers_.find(peer);
                if (found != peers_.end())
                  found->second.identity.unanswered(address, silence, net::steady_ms());
              },
          .log = options_.log};
}

}  // namespace vow::peers

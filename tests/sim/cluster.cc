#include "tests/sim/cluster.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "tests/sim/violation.h"

namespace vow::sim {

Cluster::Cluster(World& world, Network& network, ProgramFactory& programs, Random random)
    : world_(world), network_(network), programs_(programs), random_(random), checker_(world, logs_) {
  network_.observe([this](const node::PeerMessage& message) { checker_.sent(message); });
}

void Cluster::bootstrap(std::size_t nodes) {
  raft::Configuration configuration{.version = world_.options.node.raft.version};
  for (std::size_t i = 0; i < nodes; ++i) configuration.voters.insert(next_id_ + i);
  for (const NodeId id : configuration.voters) {
    Host& host = create(id);
    host.format(configuration, true);
    checker_.bootstrap(configuration, host.initial_position());
  }
  next_id_ = next_id_ + nodes;
}

Host& Cluster::add_joiner() {
  Host& host = create(next_id_);
  host.format({}, false);
  next_id_ = next_id_.next();
  return host;
}

void Cluster::restore(node::StateMachine& machine, storage::LogPosition start) {
  while (!hosts_.empty()) retire(hosts_.begin()->first);
  raft::Configuration configuration{.version = world_.options.node.raft.version};
  configuration.voters = {next_id_};
  create(next_id_).format(configuration, machine, start);
  checker_.bootstrap(configuration, start);
  next_id_ = next_id_.next();
}

// The caller must format the host's disk.
Host& Cluster::create(NodeId id) {
  const Host::Environment env{world_, network_, checker_, programs_};
  auto host = std::make_unique<Host>(env, id, logs_[id], random_.fork());
  host->on_stopped([this, id](const storage::Error& error) { on_node_stopped(id, error); });
  Host& created = *host;
  hosts_[id] = std::move(host);
  start_soon(id, random_.below(100 * millisecond));
  return created;
}

void Cluster::on_node_stopped(NodeId node, const storage::Error& error) {
  Host* host = this->host(node);
  if (host == nullptr) return;
  if (error.fault == storage::Fault::failed) world_.record_event(Rare::disk_write_failed);
  if (error.fault == storage::Fault::no_space)
    throw Violation("a node does not stop when it runs out of disk space or file descriptors",
                    fmt::format("node {} stopped: {}", node.value(), error.message));
  host->crash(random_.chance(0.5) ? Crash::power : Crash::process);
  if (host->is_explained_by_corruption(error)) {
    host->lose();
    return;
  }
  start_soon(node, jitter(random_, 2 * second));
}

void Cluster::start_soon(NodeId node, Time delay) {
  if (!starting_.insert(node).second) return;
  world_.clock.after(delay, [this, node] {
    starting_.erase(node);
    Host* host = this->host(node);
    if (host == nullptr || host->state() != Host::State::down) return;
    switch (host->start()) {
      case Host::StartResult::started:
        break;
      case Host::StartResult::retry:
        start_soon(node, jitter(random_, second));
        break;
      case Host::StartResult::corrupt:
        host->lose();
        break;
    }
  });
}

void Cluster::retire(NodeId node) {
  auto found = hosts_.extract(node);
  if (found.empty()) return;
  found.mapped()->lose();
  world_.counters.disk_faults += found.mapped()->disk_faults();
  retired_.push_back(std::move(found.mapped()));
}

Host* Cluster::host(NodeId node) {
  const auto found = hosts_.find(node);
  return found == hosts_.end() ? nullptr : found->second.get();
}

std::vector<Host*> Cluster::hosts() {
  std::vector<Host*> all;
  for (const auto& [id, host] : hosts_) {
    if (host->state() != Host::State::lost) all.push_back(host.get());
  }
  return all;
}

std::vector<Host*> Cluster::running() {
  std::vector<Host*> all = hosts();
  std::erase_if(all, [](const Host* host) { return host->state() != Host::State::running; });
  return all;
}

std::set<NodeId> Cluster::lost_members() const {
  std::set<NodeId> lost;
  for (const NodeId member : checker_.configuration().members()) {
    const auto found = hosts_.find(member);
    if (found == hosts_.end() || found->second->state() == Host::State::lost) lost.insert(member);
  }
  return lost;
}

Host* Cluster::leader() {
  Host* best = nullptr;
  for (Host* host : running()) {
    if (!host->is_leader()) continue;
    if (best == nullptr || host->node()->raft().term() > best->node()->raft().term()) best = host;
  }
  return best;
}

bool Cluster::survives(std::set<NodeId> lost, const raft::Configuration* wanted) const {
  const auto has_disk = [&](NodeId node) {
    const auto found = hosts_.find(node);
    return !lost.contains(node) && found != hosts_.end() && found->second->state() != Host::State::lost &&
           !found->second->is_tainted();
  };
  if (wanted != nullptr && !wanted->is_quorum(has_disk)) return false;
  if (!checker_.configuration().is_quorum(has_disk)) return false;
  const auto& possible = checker_.possible_configurations();
  return std::all_of(possible.begin(), possible.end(),
                     [&](const auto& entry) { return entry.second.is_quorum(has_disk); });
}

std::uint64_t Cluster::disk_faults() const {
  std::uint64_t sum = 0;
  for (const auto& [id, host] : hosts_) sum += host->disk_faults();
  return sum;
}

}  // namespace vow::sim

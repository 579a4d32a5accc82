#include "tests/raft/script_world.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/check.h"
#include "tests/raft/names.h"

namespace vow::raft {
namespace {

std::string range(const std::vector<Entry>& entries) {
  if (entries.empty()) return "none";
  std::string first = describe(entries.front().position());
  return entries.size() == 1 ? first : first + ".." + describe(entries.back().position());
}

std::string describe_members(const Configuration& configuration) {
  const std::string members = "members " + describe(configuration);
  return configuration.version == 1 ? members
                                    : members + fmt::format(", cluster version {}", configuration.version);
}

std::string describe_entry(const Entry& entry) {
  switch (entry.kind) {
    case EntryKind::empty:
      return describe(entry.position()) + " empty";
    case EntryKind::command:
      return fmt::format("{} \"{}\"", describe(entry.position()), entry.payload.view());
    case EntryKind::configuration:
      return describe(entry.position()) + " " + describe_members(*decode_configuration(entry.payload.view()));
  }
  return "?";
}

std::string describe_write(const Persist& persist) {
  std::string text = fmt::format("#{}", persist.seq.value());
  const storage::LogWrite& write = persist.write;
  if (write.hard_state) {
    text += fmt::format(" term={} vote={}", write.hard_state->term.value(), write.hard_state->vote.value());
  }
  if (write.restart_at) text += " restart at " + describe(*write.restart_at);
  if (write.truncate_from) text += fmt::format(" truncate from {}", write.truncate_from->value());
  if (!write.entries.empty()) text += " entries " + range(write.entries);
  if (write.compact_to) text += " compact to " + describe(*write.compact_to);
  return text;
}

}  // namespace

void ScriptWorld::start(const Membership& members, const std::set<NodeId>& joiners, const Options& options) {
  options_ = options;
  const Configuration configuration{
      .voters = members.voters, .voters_outgoing = {}, .learners = members.learners};
  for (const NodeId id : configuration.members()) {
    nodes_[id].durable.configuration = configuration;
    boot(id);
  }
  for (const NodeId id : joiners) boot(id);
}

void ScriptWorld::boot(NodeId id) {
  Node& node = nodes_[id];
  const Durable& durable = node.durable;
  Options options = options_;
  options.self = id;
  options.version = node.version;
  node.raft = std::make_unique<Raft>(options,
                                     RecoveredState{durable.hard_state, durable.snapshot,
                                                    durable.configuration, durable.base, durable.entries},
                                     Random(id.value()));
  drain_output(id);
}

// Processes the core's output until none is left.
void ScriptWorld::drain_output(NodeId id) {
  Node& node = nodes_.at(id);
  if (node.raft == nullptr) return;
  while (true) {
    node.raft->check_invariants();
    Output output = node.raft->take_output();
    if (output.empty()) return;
    show_output(id, output);
    std::move(output.send.begin(), output.send.end(), std::back_inserter(in_flight_));
    if (output.persist) node.writes.push_back(*std::move(output.persist));
  }
}

void ScriptWorld::show_output(NodeId id, const Output& output) {
  const std::string name = to_string(id);
  if (output.leadership) {
    trace_line(fmt::format("{} is {} in term {}, leader {}", name, to_string(output.leadership->role),
                           output.leadership->term.value(), output.leadership->leader.value()));
  }
  for (const Message& m : output.send) trace_line("  " + describe(m));
  if (output.persist) {
    trace_line(fmt::format("{} writes {}", name, describe_write(*output.persist)));
    for (const Message& m : output.persist->send_after) trace_line("  then " + describe(m));
  }
  if (output.install) trace_line(fmt::format("{} installs snapshot {}", name, describe(*output.install)));
  for (const Entry& entry : output.committed)
    trace_line(fmt::format("{} commits {}", name, describe_entry(entry)));
  for (const ReadReady& read : output.reads)
    trace_line(fmt::format("{} confirms read #{} at {}", name, read.id, read.index.value()));
  for (const ReadId read : output.reads_failed) trace_line(fmt::format("{} fails read #{}", name, read));
  for (const NodeId follower : output.snapshot_needed)
    trace_line(fmt::format("{} requests a snapshot for {}", name, follower.value()));
}

void ScriptWorld::tick(NodeId id, std::uint32_t times) {
  for (std::uint32_t i = 0; i < times; ++i) {
    nodes_.at(id).raft->tick();
    drain_output(id);
  }
}

void ScriptWorld::time_out(NodeId id) {
  const std::size_t before = in_flight_.size();
  for (int ticks = 0; ticks < 40 && in_flight_.size() == before; ++ticks) tick(id, 1);
}

void ScriptWorld::propose(NodeId id, const std::string& command) {
  const auto position = nodes_.at(id).raft->propose({Payload(command)});
  if (!position) trace_line(fmt::format("{} rejects: {}", id.value(), to_string(position.error())));
  drain_output(id);
}

void ScriptWorld::read(NodeId id, ReadId read) {
  const auto accepted = nodes_.at(id).raft->read(read);
  if (!accepted) trace_line(fmt::format("{} rejects: {}", id.value(), to_string(accepted.error())));
  drain_output(id);
}

void ScriptWorld::change_membership(NodeId id, const Membership& target) {
  const auto position = nodes_.at(id).raft->change_membership(target);
  if (!position) trace_line(fmt::format("{} rejects: {}", id.value(), to_string(position.error())));
  drain_output(id);
}

void ScriptWorld::finalize(NodeId id) {
  const auto position = nodes_.at(id).raft->raise_version();
  if (!position) trace_line(fmt::format("{} rejects: {}", id.value(), to_string(position.error())));
  drain_output(id);
}

void ScriptWorld::transfer(NodeId id, NodeId to) {
  const auto accepted = nodes_.at(id).raft->transfer_leadership(to);
  if (!accepted) trace_line(fmt::format("{} rejects: {}", id.value(), to_string(accepted.error())));
  drain_output(id);
}

void ScriptWorld::set_writable(NodeId id, bool writable) {
  nodes_.at(id).raft->set_writable(writable);
  drain_output(id);
}

void ScriptWorld::set_disk_stalled(NodeId id, bool stalled) { nodes_.at(id).disk_stalled = stalled; }

void ScriptWorld::write(Durable& durable, const storage::LogWrite& write) {
  if (write.hard_state) durable.hard_state = *write.hard_state;
  if (write.restart_at) {
    durable.entries.clear();
    durable.base = *write.restart_at;
  }
  if (write.truncate_from) {
    std::erase_if(durable.entries, [&](const Entry& entry) { return entry.index >= *write.truncate_from; });
  }
  durable.entries.insert(durable.entries.end(), write.entries.begin(), write.entries.end());
  if (write.compact_to) {
    std::erase_if(durable.entries,
                  [&](const Entry& entry) { return entry.index <= write.compact_to->index; });
    durable.base = *write.compact_to;
  }
}

void ScriptWorld::persist(NodeId id, std::size_t count) {
  Node& node = nodes_.at(id);
  if (node.disk_stalled) return;
  for (count = std::min(count, node.writes.size()); count > 0; --count) {
    Persist done = std::move(node.writes.front());
    node.writes.pop_front();
    write(node.durable, done.write);
    std::move(done.send_after.begin(), done.send_after.end(), std::back_inserter(in_flight_));
    node.raft->persisted(done.seq);
    drain_output(id);
  }
}

void ScriptWorld::crash(NodeId id) {
  nodes_.at(id).raft.reset();
  nodes_.at(id).writes.clear();
}

void ScriptWorld::restart(NodeId id) { boot(id); }

void ScriptWorld::upgrade(NodeId id, std::uint32_t version) {
  crash(id);
  nodes_.at(id).version = version;
  boot(id);
}

void ScriptWorld::process_messages(NodeId from, NodeId to, Action action, const std::string& substring) {
  std::vector<Message> selected, remaining;
  for (Message& m : in_flight_) {
    const bool matches = (from.is_zero() || m.from == from) && (to.is_zero() || m.to == to) &&
                         describe(m).find(substring) != std::string::npos;
    (matches ? selected : remaining).push_back(m);
    if (matches && action == Action::duplicate) remaining.push_back(m);
  }
  in_flight_ = std::move(remaining);
  if (action == Action::drop) return;
  for (const Message& m : selected) {
    const auto found = nodes_.find(m.to);
    const bool partitioned = isolated_.contains(m.from) || isolated_.contains(m.to);
    if (partitioned || found == nodes_.end() || found->second.raft == nullptr) continue;
    found->second.raft->step(m);
    drain_output(m.to);
  }
}

void ScriptWorld::stabilize() {
  for (int rounds = 0; rounds < 1000; ++rounds) {
    bool progressed = !in_flight_.empty();
    for (auto& [id, node] : nodes_) {
      progressed = progressed || (!node.writes.empty() && !node.disk_stalled);
      persist(id, node.writes.size());
    }
    process_messages(NodeId(), NodeId(), Action::deliver, "");
    if (!progressed) return;
  }
  trace_line("did not stabilize");
}

void ScriptWorld::isolate(NodeId id) { isolated_.insert(id); }
void ScriptWorld::heal() { isolated_.clear(); }

void ScriptWorld::compact(NodeId id) {
  Node& node = nodes_.at(id);
  const Index upto = node.raft->status().delivered;
  node.durable.configuration = node.raft->configuration_at(upto);
  node.durable.snapshot = {upto, *node.raft->log().term_at(upto)};
  node.raft->compact(upto);
  drain_output(id);
}

void ScriptWorld::send_snapshot(NodeId from, NodeId to) {
  const Durable& sender = nodes_.at(from).durable;
  Node& receiver = nodes_.at(to);
  receiver.durable.snapshot = sender.snapshot;
  receiver.durable.configuration = sender.configuration;
  receiver.raft->snapshot_received(from, nodes_.at(from).raft->term(), sender.snapshot, sender.configuration);
  drain_output(to);
  nodes_.at(from).raft->snapshot_sent(to, sender.snapshot.index);
  drain_output(from);
}

void ScriptWorld::show_status() {
  for (const auto& [id, node] : nodes_) {
    if (node.raft == nullptr) {
      trace_line(fmt::format("{} is down", id.value()));
      continue;
    }
    const Status s = node.raft->status();
    trace_line(fmt::format("{} {} term={} leader={} commit={} last={} durable={} {}", id.value(),
                           to_string(s.leadership.role), s.leadership.term.value(),
                           s.leadership.leader.value(), s.commit.value(), describe(s.last), s.stable.value(),
                           describe_members(s.configuration)));
    for (const FollowerStatus& f : s.followers) {
      const char* state = f.state == Progress::State::probe       ? "probe"
                          : f.state == Progress::State::replicate ? "replicate"
                                                                  : "snapshot";
      trace_line(fmt::format("  {} {} match={} next={}{}{}", f.node.value(), state, f.match.value(),
                             f.next.value(), f.active ? "" : " inactive", f.lost_data ? " lost data" : ""));
    }
  }
}

void ScriptWorld::show_log(NodeId id) {
  const Log& log = nodes_.at(id).raft->log();
  trace_line("after " + describe(log.base()));
  for (Index i = log.base().index.next(); i <= log.last().index; i = i.next())
    trace_line(describe_entry(log.at(i)));
}

void ScriptWorld::show_in_flight() {
  for (const Message& m : in_flight_) trace_line(describe(m));
}

}  // namespace vow::raft

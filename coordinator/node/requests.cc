// External requests to a node: commands, reads, membership changes and leadership transfers.
#include <utility>

#include "common/base/limits.h"
#include "coordinator/node/batch.h"
#include "coordinator/node/node.h"

namespace vow::node {
namespace {

CommandResult make_rejection(raft::RejectReason reason) { return {Outcome::rejected, {}, {}, reason}; }

}  // namespace

void Node::submit(Payload command, CommandCallback done) {
  if (stopped_) return done(make_rejection(raft::RejectReason::not_leader));
  const bool full = waiting_commands_.size() + proposed_commands_ >= options_.max_pending_commands;
  if (full) return done(make_rejection(raft::RejectReason::overloaded));
  if (packed_bytes(command) > limits::max_entry_bytes)
    return done(make_rejection(raft::RejectReason::invalid));

  waiting_commands_.push_back({std::move(command), std::move(done)});
}

// Proposes all waiting commands in as few entries as possible.
void Node::propose_waiting() {
  if (waiting_commands_.empty()) return;
  std::vector<WaitingCommand> waiting = std::exchange(waiting_commands_, {});

  // Pack the commands in order, and start a new entry whenever the next command would not fit.
  std::vector<Payload> entries;
  std::vector<std::vector<CommandCallback>> done;  // by entry
  std::vector<Payload> batch;
  std::size_t bytes = 0;
  const auto close_entry = [&] {
    entries.push_back(pack(batch));
    batch.clear();
    bytes = 0;
  };
  for (WaitingCommand& pending : waiting) {
    if (!batch.empty() && bytes + packed_bytes(pending.command) > limits::max_entry_bytes) close_entry();
    if (batch.empty()) done.emplace_back();
    bytes += packed_bytes(pending.command);
    batch.push_back(std::move(pending.command));
    done.back().push_back(std::move(pending.done));
  }
  close_entry();

  // Propose the entries. Raft appends all of them or none, so after a failure no command can take effect.
  const auto first = raft_.propose(std::move(entries));
  if (!first) {
    for (const auto& entry : done) {
      for (const CommandCallback& callback : entry) callback(make_rejection(first.error()));
    }
    return;
  }

  // Keep the callbacks under the position of their entry until it is applied or abandoned.
  for (std::size_t i = 0; i < done.size(); ++i) {
    proposed_commands_ += done[i].size();
    proposals_.push_back({{first->index + i, first->term}, std::move(done[i])});
  }
}

void Node::read(ReadCallback done) {
  if (stopped_) return done(raft::RejectReason::not_leader);
  const raft::ReadId id = next_read_++;
  if (const auto accepted = raft_.read(id); !accepted) return done(accepted.error());
  unconfirmed_reads_.emplace(id, std::move(done));
}

void Node::change_membership(const raft::Membership& target, CommandCallback done) {
  if (stopped_) return done(make_rejection(raft::RejectReason::not_leader));
  await_configuration(raft_.change_membership(target), std::move(done));
}

void Node::raise_version(CommandCallback done) {
  if (stopped_) return done(make_rejection(raft::RejectReason::not_leader));
  await_configuration(raft_.raise_version(), std::move(done));
}

void Node::await_configuration(Result<storage::LogPosition, raft::RejectReason> position,
                               CommandCallback done) {
  if (!position) return done(make_rejection(position.error()));
  ++proposed_commands_;
  std::vector<CommandCallback> waiting;
  waiting.push_back(std::move(done));
  proposals_.push_back({*position, std::move(waiting)});
}

Result<void, raft::RejectReason> Node::transfer_leadership(NodeId to) {
  if (stopped_) return Failure{raft::RejectReason::not_leader};
  return raft_.transfer_leadership(to);
}

}  // namespace vow::node

#include "coordinator/node/node.h"

#include <utility>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "common/base/limits.h"
#include "coordinator/node/batch.h"
#include "coordinator/node/version_check.h"

namespace vow::node {

using raft::describe;

namespace {

// Advances a timer by one tick. Returns true if it has just expired.
bool count_down(std::uint32_t& remaining_ticks) {
  if (remaining_ticks == 0) return false;
  --remaining_ticks;
  return remaining_ticks == 0;
}

}  // namespace

Node::Node(const Options& options, raft::RecoveredState restored, Dependencies dependencies, Random random)
    : options_(options),
      deps_(dependencies),
      applied_(restored.snapshot),
      snapshot_(restored.snapshot),
      raft_(options.raft, std::move(restored), random),
      snapshot_sender_(options.raft.self, options.transfer_retry_ticks),
      clocks_(options.raft.self),
      memory_budgets_{{options.raft.self, options.memory_budget_bytes}} {
  deps_.machine.applied_to(applied_);
}

void Node::begin_slice(std::function<bool()> is_over) {
  is_slice_over_ = std::move(is_over);
  has_yielded_ = false;
}

bool Node::should_yield() {
  if (!has_yielded_) has_yielded_ = is_slice_over_();
  return has_yielded_;
}

void Node::process() {
  while (!stopped_) {
    // Limit the size of the log only while a snapshot or a backlog of commands is pending. At other times
    // only further entries can lead to a compaction, so a full log would reject them forever.
    const bool can_wait = saving_ || snapshot_retry_ticks_ > 0 || pending_loads_ > 0 || is_behind();
    raft_.set_max_log_bytes(can_wait ? options_.max_log_bytes : ~std::size_t{0});
    propose_waiting();

    raft::Output output = raft_.take_output();
    const bool can_apply = is_behind() && !has_yielded_;
    if (output.empty() && !can_apply) break;
    process_output(std::move(output));
  }
}

// The only function that orders I/O. See node.h for the steps.
void Node::process_output(raft::Output output) {
  // Send the messages that need no write, and start the write. persist() holds the other messages until the
  // write is durable.
  for (raft::Message& message : output.send) deps_.transport.send(std::move(message));
  if (output.persist) persist(*std::move(output.persist));

  // Apply the committed entries. After a received snapshot, they stay queued until it is loaded.
  if (output.install) {
    // Discard the queued entries, including one that is partly applied, because the snapshot covers them.
    to_apply_.clear();
    commands_.clear();
    next_command_ = 0;
    ++pending_loads_;
    deps_.disk.submit(LoadSnapshot{deps_.machine.begin_load()});
  }
  std::move(output.committed.begin(), output.committed.end(), std::back_inserter(to_apply_));
  apply_committed();
  if (output.leadership) leadership_changed(*output.leadership);

  // Serve the confirmed reads whose index is applied, and fail those that were lost with the leadership.
  for (const raft::ReadReady& ready : output.reads) {
    auto read = unconfirmed_reads_.extract(ready.id);
    confirmed_reads_.push_back({ready.index, std::move(read.mapped())});
  }
  for (const raft::ReadId id : output.reads_failed) {
    const auto read = unconfirmed_reads_.extract(id);
    read.mapped()(raft::RejectReason::not_leader);
  }
  serve_reads();

  // Start the snapshot work: transfers to followers, backups, and this node's next snapshot.
  for (const NodeId follower : output.snapshot_needed) {
    transfer_snapshots(snapshot_sender_.start(follower, raft_.term()));
  }
  resume_exports();
  maybe_snapshot();
}

void Node::persist(raft::Persist persist) {
  if (!persist.send_after.empty()) held_replies_.push_back({persist.seq, std::move(persist.send_after)});
  deps_.disk.submit(LogJob{persist.seq, std::move(persist.write)});
}

void Node::apply_committed() {
  // Apply nothing while a snapshot is loading. The queued entries follow that snapshot, not the current
  // state.
  if (pending_loads_ > 0 && !VOW_INJECTED_BUG(applies_while_loading)) return;

  while (!to_apply_.empty() && !has_yielded_) {
    if (to_apply_.front().index <= applied_.index) {
      to_apply_.pop_front();  // covered by the loaded snapshot
      continue;
    }
    apply_next();
    if (should_yield()) return;
  }
}

// Applies the next command, or the next entry if it has no commands.
void Node::apply_next() {
  const storage::Entry& entry = to_apply_.front();
  const storage::LogPosition position = entry.position();

  if (!is_within_entry()) {
    VOW_CHECK(entry.index == applied_.index.next() || VOW_INJECTED_BUG(applies_while_loading),
              "entry {} does not follow {}", describe(position), describe(applied_));
    if (entry.kind == storage::EntryKind::command) commands_ = unpack(entry.payload.view());

    // Reject a local proposal that another leader's entry has replaced, because it can never commit.
    const bool has_proposal = !proposals_.empty() && proposals_.front().position.index == entry.index;
    if (has_proposal && proposals_.front().position != position)
      abandon_proposal({Outcome::rejected, {}, {}, raft::RejectReason::not_leader});
  }

  CommandResult result{
      .outcome = Outcome::applied, .response = {}, .position = position, .reject_reason = {}};
  if (commands_.empty()) {
    finish_entry();
    complete_command(result);
    return;
  }

  const std::string_view command = commands_[next_command_];
  ++next_command_;
  result.response = deps_.machine.apply(position, command);
  complete_command(result);
  if (next_command_ == commands_.size()) finish_entry();
}

void Node::finish_entry() {
  const storage::Entry& entry = to_apply_.front();
  applied_ = entry.position();
  ++entries_since_snapshot_;
  bytes_since_snapshot_ += entry.payload.size() + limits::entry_memory_bytes;

  to_apply_.pop_front();
  commands_.clear();
  next_command_ = 0;
  deps_.machine.applied_to(applied_);

  // Start due snapshots here, between two entries. Under load every slice may end within an entry, so waiting
  // for the end of a slice could postpone them forever.
  resume_exports();
  maybe_snapshot();
}

void Node::complete_command(const CommandResult& result) {
  if (proposals_.empty() || proposals_.front().position != result.position) return;

  Proposal& proposal = proposals_.front();
  const CommandCallback done = std::move(proposal.done[proposal.completed]);
  ++proposal.completed;
  --proposed_commands_;
  if (proposal.completed == proposal.done.size()) proposals_.pop_front();

  done(result);
}

void Node::abandon_proposal(const CommandResult& result) {
  const Proposal proposal = std::move(proposals_.front());
  proposals_.pop_front();
  proposed_commands_ -= proposal.done.size() - proposal.completed;

  for (std::size_t i = proposal.completed; i < proposal.done.size(); ++i) proposal.done[i](result);
}

void Node::serve_reads() {
  while (pending_loads_ == 0 && !confirmed_reads_.empty() &&
         confirmed_reads_.front().index <= applied_.index) {
    const ReadCallback done = std::move(confirmed_reads_.front().done);
    confirmed_reads_.pop_front();
    done(std::nullopt);
  }
}

void Node::leadership_changed(const raft::Leadership& current) {
  if (current.role != raft::Role::leader) snapshot_sender_.drop_all();
  // Send this node's clock now instead of at the next interval, because a new leader needs a majority's
  // clocks before it serves.
  if (!current.leader.is_zero()) broadcast_clock();

  // Report the outcome of the proposals of a lost term as unknown. Another leader may still commit them, so
  // they must not be reported as rejected.
  while (!proposals_.empty() &&
         (current.role != raft::Role::leader || proposals_.front().position.term != current.term)) {
    abandon_proposal({});
  }
}

void Node::tick() {
  if (stopped_) return;
  raft_.tick();
  transfer_snapshots(snapshot_sender_.tick());

  ++ticks_since_clock_;
  if (ticks_since_clock_ >= clock_interval_ticks) broadcast_clock();
  if (count_down(export_ticks_)) exported_.reset();

  // Retry the disk operations that have failed for lack of space.
  if (count_down(snapshot_retry_ticks_)) maybe_snapshot();
  if (count_down(load_retry_ticks_)) deps_.disk.submit(LoadSnapshot{deps_.machine.begin_load()});
  if (!log_full_ticks_) return;
  ++*log_full_ticks_;
  if (*log_full_ticks_ >= options_.disk_retry_ticks) {
    log_full_ticks_ = 0;
    deps_.disk.retry_log();
  }
}

void Node::receive(const PeerMessage& message) {
  if (stopped_ || receiver(message) != options_.raft.self) return;
  std::visit([&](const auto& item) { receive(item); }, message);
}

void Node::receive(const raft::Message& message) {
  const auto* append = std::get_if<raft::Append>(&message.body);
  const auto error = raft_.step(message);

  // Raft rejects a configuration that it cannot decode, which may have the format of a newer version.
  const std::uint32_t version = append != nullptr && error == raft::MessageError::invalid_entries
                                    ? version_of_entries(append->entries)
                                    : raft_.configuration().version;
  // Stopping discards Raft's output, so the node neither persists nor acknowledges an entry of a newer
  // version.
  const auto supported = check_version("the leader's log", version, options_.raft.version);
  if (!supported) return stop(supported.error());

  if (error) return deps_.transport.on_rejected(message.from, *error);
  if (append != nullptr && message.term == raft_.term()) leader_commit_ = append->commit;
}

void Node::broadcast_clock() {
  ticks_since_clock_ = 0;
  if (clocks_.local().wall_ms == 0) return;  // the local time has not been set yet
  for (const NodeId member : raft_.configuration().members()) {
    if (member != self())
      deps_.transport.send(
          ClockReading{self(), member, clocks_.local().wall_ms, options_.memory_budget_bytes});
  }
}

void Node::receive(const ClockReading& reading) {
  if (!raft_.configuration().is_member(reading.from)) return;
  clocks_.observe(reading.from, reading.wall_ms);
  memory_budgets_[reading.from] = reading.memory_budget_bytes;
}

void Node::stop(storage::Error error) {
  if (stopped_) return;
  stopped_ = std::move(error);
  held_replies_.clear();

  const SnapshotRead failed_read{{}, {}, {}, 0, Failure{*stopped_}};
  for (const ExportCallback& done : std::exchange(exports_, {})) done(failed_read);
  for (const DeferredExport& deferred : std::exchange(deferred_exports_, {})) deferred.done(failed_read);

  // Report the proposals as unknown, because other nodes may still commit them. Reject the waiting commands,
  // which have not left this node.
  while (!proposals_.empty()) abandon_proposal({});
  const CommandResult rejection{Outcome::rejected, {}, {}, raft::RejectReason::not_leader};
  for (const WaitingCommand& lost : std::exchange(waiting_commands_, {})) lost.done(rejection);

  for (const auto& [id, done] : std::exchange(unconfirmed_reads_, {})) done(raft::RejectReason::not_leader);
  for (const ConfirmedRead& read : std::exchange(confirmed_reads_, {}))
    read.done(raft::RejectReason::not_leader);
}

void Node::check_invariants() const {
  raft_.check_invariants();
  VOW_CHECK(applied_.index <= raft_.commit() || pending_loads_ > 0, "applied {} of {} committed",
            applied_.index.value(), raft_.commit().value());
  for (std::size_t i = 1; i < proposals_.size(); ++i) {
    VOW_CHECK(proposals_[i - 1].position.index < proposals_[i].position.index, "proposals out of order at {}",
              describe(proposals_[i].position));
  }
}

}  // namespace vow::node

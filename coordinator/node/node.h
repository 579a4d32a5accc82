// A cluster node: Raft combined with its disk, its peers and the replicated state machine.
//
// The node works in iterations. The caller supplies inputs (requests, messages, ticks and disk events) and
// then calls process(), which packs the waiting commands into one entry and passes Raft's output to
// process_output(). That is the only function that orders I/O:
//
//   1. send      messages that do not depend on a write
//   2. persist   on the log lane; dependent messages are sent when the write is durable
//   3. install   a received snapshot; nothing is applied until the state machine has loaded it
//   4. apply     committed entries and complete their proposals; if leadership was lost, the outcome of
//                the remaining proposals is unknown
//   5. serve     confirmed reads whose index is applied
//   6. transfer  snapshots to followers that need one
//
// Applying yields between any two commands once the iteration's slice is over (begin_slice()), so callers can
// observe a part of an entry. All of its commands are committed, and each has the same effect as if it were
// alone. Only positions need whole entries: applied(), the reads that wait for it, and snapshots.
//
// If the disk is full or file descriptors are exhausted, the node steps down and retries. If the disk fails,
// the node stops permanently: stopped() returns the error, and no further messages or responses are sent.
//
// Not thread-safe. A node is owned by one event loop (runner.h) or by the simulator.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/limits.h"
#include "coordinator/node/disk.h"
#include "coordinator/node/member_clocks.h"
#include "coordinator/node/raft_snapshot_transfer.h"
#include "coordinator/node/state_machine.h"
#include "coordinator/node/transport.h"
#include "coordinator/raft/raft.h"

namespace vow::node {

struct Options {
  raft::Options raft;
  // A snapshot is taken after this many entries or bytes have been applied since the last one.
  std::uint64_t snapshot_entries = 100'000;
  std::size_t snapshot_bytes = 64u << 20;
  // Memory of the log above which the node accepts no entries until a pending snapshot is written or loaded,
  // or applying has caught up. Half of it may be retained for followers that are catching up.
  std::size_t max_log_bytes = std::size_t{1} << 30;
  // Unapplied commands above which submit() rejects further ones.
  std::size_t max_pending_commands = limits::max_pending_commands;
  // Reported to the other members, for diagnosis.
  std::uint64_t memory_budget_bytes = 0;
  // Entries retained after a snapshot covers them, so that slow followers can catch up from the log.
  std::uint64_t log_trailing_entries = 10'000;
  // Delay before retrying a write that failed because the disk was full.
  std::uint32_t disk_retry_ticks = 10;
  // Timeout for retransmitting an unacknowledged snapshot chunk. The transfer fails after several attempts.
  std::uint32_t transfer_retry_ticks = 10;
};

enum class Outcome : std::uint8_t {
  applied,   // committed and applied
  rejected,  // had no effect and never will
  unknown,   // may have taken effect, or may still do so
};

struct CommandResult {
  Outcome outcome = Outcome::unknown;
  std::string response;                             // if applied, the state machine's response
  storage::LogPosition position;                    // if applied, the position of the entry
  std::optional<raft::RejectReason> reject_reason;  // set if rejected
};
using CommandCallback = std::function<void(const CommandResult&)>;
// Called with nullopt when the state may be read, or else with a reason. The read must happen in the
// callback.
using ReadCallback = std::function<void(std::optional<raft::RejectReason>)>;

class Node {
 public:
  struct Dependencies {
    Transport& transport;
    Disk& disk;
    StateMachine& machine;
  };

  Node(const Options& options, raft::RecoveredState restored, Dependencies dependencies, Random random);

  // Sets the local clock readings. Must be called first in each iteration.
  void set_time(const ClockTime& now) { clocks_.set_local(now); }
  // Inputs. Each does bounded work and invokes its callback synchronously only to reject the request.
  void tick();
  void receive(const PeerMessage& message);
  void disk_event(DiskEvent event);
  void submit(Payload command, CommandCallback done);
  void read(ReadCallback done);
  // Completes when the first entry of the change has committed.
  void change_membership(const raft::Membership& target, CommandCallback done);
  void raise_version(CommandCallback done);
  [[nodiscard]] Result<void, raft::RejectReason> transfer_leadership(NodeId to);

  // Reads a chunk of a snapshot file for a backup. Without an id, first takes a snapshot of the applied
  // state. The node retains the snapshot while the reads continue.
  using ExportCallback = std::function<void(const SnapshotRead&)>;
  void export_snapshot(std::optional<storage::SnapshotId> id, std::uint64_t offset, ExportCallback done);

  // Limits applying until the next call: it yields after the first command for which `is_over` returns true.
  // Without a slice, it never yields.
  void begin_slice(std::function<bool()> is_over);
  // Returns true if the caller should leave further work to the next iteration.
  [[nodiscard]] bool should_yield();
  // Processes all pending work, except for the commands that do not fit the slice.
  void process();
  // Returns true if committed commands wait for another slice.
  [[nodiscard]] bool is_behind() const { return !to_apply_.empty() && pending_loads_ == 0 && !stopped_; }
  // Returns true if the state includes some, but not all, commands of the entry after applied().
  [[nodiscard]] bool is_within_entry() const { return next_command_ > 0; }

  // Returns the error that stopped the node, or nullopt while it runs.
  [[nodiscard]] const std::optional<storage::Error>& stopped() const { return stopped_; }
  // Returns the transient error that currently blocks writes, or an empty string. The node keeps retrying.
  [[nodiscard]] const std::string& write_error() const {
    return log_error_.empty() ? snapshot_error_ : log_error_;
  }
  [[nodiscard]] const raft::Raft& raft() const { return raft_; }
  [[nodiscard]] NodeId self() const { return options_.raft.self; }
  // Returns true if the clocks of a majority of voters have been observed since this process started.
  [[nodiscard]] bool knows_time() const { return clocks_.knows_majority(raft_.configuration().voters); }
  // Returns true if a majority of clocks agree, so that wall_ms() is reliable.
  [[nodiscard]] bool is_time_reliable() const {
    return clocks_.majority_agrees(raft_.configuration().voters);
  }
  // Returns the cluster time (member_clocks.h).
  [[nodiscard]] std::uint64_t wall_ms() const { return clocks_.wall_ms(raft_.configuration().voters); }
  // Returns the offset of a member's clock from the cluster time, if that clock is known to be wrong.
  [[nodiscard]] std::optional<std::int64_t> clock_skew_ms(NodeId member) const {
    return clocks_.skew_ms(member, raft_.configuration().voters);
  }
  // Returns the memory budget that a member, or this node, has reported, or 0.
  [[nodiscard]] std::uint64_t memory_budget_bytes(NodeId member) const {
    const auto it = memory_budgets_.find(member);
    return it == memory_budgets_.end() ? 0 : it->second;
  }
  // Returns the position of the last entry that is completely applied.
  [[nodiscard]] storage::LogPosition applied() const { return applied_; }
  // Returns the highest commit index known here. On a follower that is catching up, it exceeds that of Raft.
  [[nodiscard]] Index known_commit() const { return std::max(raft_.commit(), leader_commit_); }
  // Returns the position of the latest durable snapshot.
  [[nodiscard]] storage::LogPosition snapshot() const { return snapshot_; }
  void check_invariants() const;

 private:
  // Short enough that a node knows the other members' clocks before it can be elected.
  static constexpr std::uint32_t clock_interval_ticks = 5;

  // Time for which an exported snapshot is retained after a read.
  static constexpr std::uint32_t export_timeout_ticks = 600;

  struct WaitingCommand {
    Payload command;
    CommandCallback done;
  };
  // A locally proposed entry and the callbacks of its commands.
  struct Proposal {
    storage::LogPosition position;
    std::vector<CommandCallback> done;
    std::size_t completed = 0;  // callbacks that have run
  };
  struct DeferredExport {
    std::uint64_t offset;
    ExportCallback done;
  };
  struct ConfirmedRead {
    Index index;
    ReadCallback done;
  };
  struct HeldReplies {
    raft::PersistSeq seq;
    std::vector<raft::Message> messages;
  };

  void propose_waiting();
  void await_configuration(Result<storage::LogPosition, raft::RejectReason> position, CommandCallback done);
  void process_output(raft::Output output);
  void persist(raft::Persist persist);
  void apply_committed();
  void apply_next();
  void finish_entry();
  // Completes the next command of the oldest proposal if that proposal is the entry at `result.position`.
  void complete_command(const CommandResult& result);
  // Removes the oldest proposal, and completes its remaining commands.
  void abandon_proposal(const CommandResult& result);
  void serve_reads();
  void leadership_changed(const raft::Leadership& current);
  void maybe_snapshot();
  void resume_exports();
  [[nodiscard]] Index compaction_point(const storage::SnapshotId& saved) const;
  [[nodiscard]] Index needed_by_followers() const;
  void stop(storage::Error error);

  void transfer_snapshots(SnapshotSender::Actions actions);
  void receive(const raft::Message& message);
  void receive(const SnapshotChunk& chunk);
  void receive(const SnapshotAck& ack);
  void receive(const ClockReading& reading);
  void broadcast_clock();

  void handle(const LogWritten& event);
  void handle(const LogFull& event);
  void handle(const DiskFailed& event);
  void handle(const SnapshotSaved& event);
  void handle(SnapshotLoaded event);
  void handle(const SnapshotRead& event);
  void handle(const SnapshotStored& event);

  const Options options_;
  Dependencies deps_;
  storage::LogPosition applied_;
  storage::LogPosition snapshot_;
  Index leader_commit_;  // from the last append
  raft::Raft raft_;
  SnapshotSender snapshot_sender_;
  MemberClocks clocks_;
  std::map<NodeId, std::uint64_t> memory_budgets_;
  std::uint32_t ticks_since_clock_ = clock_interval_ticks;
  std::optional<storage::Error> stopped_;

  std::vector<WaitingCommand> waiting_commands_;
  std::deque<Proposal> proposals_;
  std::size_t proposed_commands_ = 0;
  std::map<raft::ReadId, ReadCallback> unconfirmed_reads_;
  std::deque<ConfirmedRead> confirmed_reads_;
  raft::ReadId next_read_ = 1;
  std::deque<HeldReplies> held_replies_;

  std::deque<storage::Entry> to_apply_;
  std::vector<std::string_view> commands_;  // of the first entry in `to_apply_`, once it has begun
  std::size_t next_command_ = 0;
  std::function<bool()> is_slice_over_ = [] { return false; };
  bool has_yielded_ = false;            // in this slice
  std::size_t pending_loads_ = 0;       // pending snapshot loads, which suspend applying
  std::uint32_t load_retry_ticks_ = 0;  // delay before retrying a failed load

  bool saving_ = false;
  std::uint64_t entries_since_snapshot_ = 0;
  std::size_t bytes_since_snapshot_ = 0;
  std::uint32_t snapshot_retry_ticks_ = 0;  // delay before retrying a failed snapshot
  std::size_t pending_chunks_ = 0;
  std::deque<ExportCallback> exports_;            // reads in flight, in the order of the snapshot lane
  std::vector<DeferredExport> deferred_exports_;  // wait for the end of an entry
  std::optional<storage::SnapshotId> exported_;
  std::uint32_t export_ticks_ = 0;               // remaining time for which `exported_` is retained
  std::optional<std::uint32_t> log_full_ticks_;  // set while the disk is full
  std::string log_error_;
  std::string snapshot_error_;
};

}  // namespace vow::node

// One node's part in consensus. PURE: no I/O, clock, thread or randomness of its own; the same calls give the
// same outputs, in the product, in tests and in the simulator.
//
// Terms
//   committed  a quorum holds the entry durably, and it or an entry after it is of the leader's own term
//              (5.4.2). It will never change.
//   durable    Raft::persisted() has said so. What merely was handed to the disk is not.
//   quorum     a majority of the voters; while the configuration is joint, of the old voters as well.
//
// Usage: feed it step(), tick() and requests; then take_output() and carry that out (coordinator/node).
// Outputs may be taken while earlier writes are still on their way to the disk. So the disks of the leader
// and of the followers work at the same time.
//
// The types keep this safe: votes and acknowledgements can only be produced as part of the write that they
// depend on (Persist::then_send).
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "coordinator/common/base/payload.h"
#include "coordinator/common/base/random.h"
#include "coordinator/common/base/result.h"
#include "coordinator/raft/configuration.h"
#include "coordinator/raft/log.h"
#include "coordinator/raft/message.h"
#include "coordinator/raft/options.h"
#include "coordinator/raft/output.h"
#include "coordinator/raft/roles.h"

namespace vow::raft {

// Why a request was refused. It has had no effect and will have none.
enum class Refusal : std::uint8_t {
  not_leader,          // ask Leadership::leader
  transferring,        // leadership is on its way to another node: try again soon
  overloaded,          // too much is still uncommitted: try again later
  not_ready,           // this leadership has committed nothing yet: try again soon
  change_in_progress,  // the previous membership change is not finished
  learner_behind,      // a new voter must first be a learner that has caught up
  older_program,       // a new voter must understand the records that this cell writes
  invalid,             // no voters, a node both voter and learner, or too many members
  unchanged,           // this is already the case
  unknown_node,        // not a voter of this cell
};
[[nodiscard]] const char* to_string(Refusal refusal);

[[nodiscard]] const char* to_string(Role role);

// What a node reports about itself and its followers.
struct FollowerStatus {
  NodeId node;
  Progress::State state = Progress::State::probe;
  Index match;
  Index next;
  bool active = false;
  bool lost_data = false;
  std::uint32_t version = 0;  // the newest record format that it understands; 0: not heard yet
};
struct Status {
  Leadership leadership;
  bool ready = false;  // leads, and has committed an entry of its own term
  Index commit;
  LogPosition base;
  LogPosition last;
  Index stable;
  Index handed_out;
  Configuration configuration;
  Index configuration_at;
  std::vector<FollowerStatus> followers;
};

class Raft {
 public:
  Raft(const Options& options, Restored restored, Random random);

  // One tick of time has passed. The caller chooses how long a tick is; timeouts are counted in ticks.
  void tick();
  // A message from a peer. A refused message changes nothing, with one exception: a leader steps down when a
  // member contradicts it, and an election finds out who has the whole log.
  std::optional<Objection> step(const Message& message);

  // Appends commands to the log. Output::committed later tells their outcome: they are committed if the entry
  // at the returned index has the returned term, and never will be if it has another term. Until then the
  // outcome is unknown.
  [[nodiscard]] Result<LogPosition, Refusal> propose(std::vector<Payload> commands);
  // Answered by Output::reads or Output::reads_failed.
  [[nodiscard]] Result<void, Refusal> read(ReadId id);
  // When the returned entry is committed, the change has begun. It is finished when the configuration is no
  // longer joint.
  [[nodiscard]] Result<LogPosition, Refusal> change_membership(const Membership& wanted);
  [[nodiscard]] Result<void, Refusal> transfer_leadership(NodeId to);

  // All writes up to this one are durable.
  void persisted(PersistSeq seq);
  // False: the disk has no room for writes. The node then steps down and accepts nothing more until there is
  // room again.
  void set_writable(bool writable);
  [[nodiscard]] bool is_writable() const { return writable_; }
  // Whether a write waits and the disk has completed none for longer than allowed.
  [[nodiscard]] bool disk_hangs() const { return ticks_without_write_ >= options_.write_ticks; }
  // For how long the disk has completed no write; 0 while no write waits.
  [[nodiscard]] std::uint32_t ticks_without_write() const { return ticks_without_write_; }
  // Drops the log up to here, because a durable snapshot holds it. All of it must have been handed out.
  void compact(Index upto);
  // A snapshot from the leader of `term` is received and durable. Output::install follows if this node does
  // not hold its entries yet.
  void snapshot_received(NodeId from, Term term, LogPosition at, const Configuration& configuration);
  void snapshot_sent(NodeId to, Index at);
  void snapshot_failed(NodeId to);

  [[nodiscard]] Output take_output();

  [[nodiscard]] Status status() const;
  [[nodiscard]] Leadership leadership() const;
  [[nodiscard]] Term term() const { return hard_state_.term; }
  [[nodiscard]] Index commit() const { return commit_; }
  [[nodiscard]] const Configuration& configuration() const { return configurations_.back().second; }
  // The configuration as of `index`, for a snapshot at `index`. The index must have been handed out.
  [[nodiscard]] const Configuration& configuration_at(Index index) const;
  [[nodiscard]] const Log& log() const { return log_; }
  void check_invariants() const;

 private:
  // raft.cc: dispatch
  void handle(const Message& m, const PreVoteRequest& request);
  void handle(const Message& m, const PreVoteReply& reply);
  void handle(const Message& m, const VoteRequest& request);
  void handle(const Message& m, const VoteReply& reply);
  void handle(const Message& m, const Append& append);
  void handle(const Message& m, const AppendReply& reply);
  void handle(const Message& m, const Heartbeat& heartbeat);
  void handle(const Message& m, const HeartbeatReply& reply);
  void handle(const Message& m, const TimeoutNow& now);
  bool settle_term(const Message& m);
  [[nodiscard]] bool hears_a_leader() const;

  // admission.cc
  [[nodiscard]] std::optional<Objection> objection_to(const Message& m) const;
  [[nodiscard]] bool may_be_member(NodeId node) const;
  [[nodiscard]] bool is_needed_from_stranger(const Message& m) const;
  [[nodiscard]] bool is_led_by_another(NodeId than) const;
  [[nodiscard]] bool speaks_of_the_unknown(const Message& m) const;

  // election.cc
  void become_follower(Term term, NodeId leader);
  void campaign();
  void become_pre_candidate();
  void become_candidate(bool by_transfer);
  void count_votes();
  void reset_election_timer();
  [[nodiscard]] bool may_stand() const;

  // follower.cc
  void follow(const Message& m);
  void take_entries(const Append& append);

  // leader.cc
  void become_leader();
  void tick_leader(Leader& leader);
  void leave_to_working_disk();
  void append_own(EntryKind kind, Payload payload);
  void replicate_to_all();
  void replicate_to(NodeId to, Progress& progress, bool even_if_empty);
  void heartbeat_to_all();
  void maybe_commit();
  void on_commit_advanced(Index before);
  void confirm_reads();

  // membership.cc
  void enter_configuration(Index at, const Configuration& configuration);
  void leave_configurations_from(Index index);
  void propose_configuration(const Configuration& configuration);
  void continue_membership_change();
  void raise_version();
  [[nodiscard]] std::optional<Refusal> objection(const Membership& wanted) const;
  void hand_over(NodeId to);
  void hand_over_to_best();

  // output.cc
  void commit_to(Index index);
  void send(NodeId to, decltype(Message::body) body);
  void send_once_durable(NodeId to, decltype(Message::body) body);
  [[nodiscard]] PersistSeq next_seq() const { return next_seq_; }

  Leader* leading() { return std::get_if<Leader>(&role_); }
  [[nodiscard]] const Leader* leading() const { return std::get_if<Leader>(&role_); }

  const Options options_;
  Random random_;

  HardState hard_state_;
  Log log_;
  Index commit_;
  Index handed_out_;  // take_output() has returned the committed entries up to here
  std::variant<Follower, PreCandidate, Candidate, Leader> role_ = Follower{};
  // By the index of the entry, rising; the last is in force. The first is as of a committed index.
  std::deque<std::pair<Index, Configuration>> configurations_;
  bool writable_ = true;
  std::uint32_t ticks_without_write_ = 0;

  std::uint32_t ticks_ = 0;  // since a leader was heard of, or an election began
  std::uint32_t election_timeout_ = 0;

  // What the next output will hold.
  PersistSeq next_seq_{1};
  PersistSeq persisted_;
  HardState written_hard_state_;
  Output output_;
  std::vector<Message> then_send_;  // messages that depend on its write
  Leadership reported_;
};

}  // namespace vow::raft

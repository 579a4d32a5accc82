// The Raft state machine of one node. It is pure: it has no I/O, clock, thread or source of randomness, so
// the same calls produce the same outputs in the server, the tests and the simulator.
//
// Definitions:
//   committed  A quorum has durably stored the entry, and it or a later stored entry is from the leader's
//              current term (Raft paper, section 5.4.2). A committed entry never changes.
//   durable    Reported through Raft::persisted(). Submitting a write to the disk is not enough.
//   quorum     A majority of the voters and, in a joint configuration, also of the outgoing voters.
//
// Usage: call step(), tick() and the request methods, then process the result of take_output() (see
// coordinator/node). Output may be taken while earlier writes are in flight, so the leader and its followers
// write in parallel. This is safe because votes and acknowledgements are attached to the write that they
// depend on (Persist::send_after).
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <variant>
#include <vector>

#include "common/base/payload.h"
#include "common/base/random.h"
#include "common/base/result.h"
#include "coordinator/raft/configuration.h"
#include "coordinator/raft/log.h"
#include "coordinator/raft/message.h"
#include "coordinator/raft/options.h"
#include "coordinator/raft/output.h"
#include "coordinator/raft/roles.h"

namespace vow::raft {

// The reason for rejecting a request. A rejected request never takes effect.
enum class RejectReason : std::uint8_t {
  not_leader,          // retry on Leadership::leader
  transferring,        // a leadership transfer is in progress; retry soon
  overloaded,          // too many uncommitted entries or pending reads; retry later
  not_ready,           // the leader has not committed an entry of its term; retry soon
  change_in_progress,  // the previous membership change has not finished
  learner_behind,      // a new voter must first be a learner that has caught up
  version_too_old,     // a new voter or a member does not support the required cluster version
  invalid,             // no voters, a node that is both voter and learner, or too many members
  unchanged,           // the request would change nothing
  unknown_node,        // the node is not a voter of this cluster
};

// The leader's view of one follower, for status reports.
struct FollowerStatus {
  NodeId node;
  Progress::State state = Progress::State::probe;
  Index match;
  Index next;
  bool active = false;
  bool lost_data = false;
  std::uint32_t version = 0;  // the highest supported cluster version, or 0 if unknown
};
struct Status {
  Leadership leadership;
  bool ready = false;  // true on a leader that has committed an entry of its own term
  Index commit;
  LogPosition base;
  LogPosition last;
  Index stable;
  Index delivered;
  Configuration configuration;
  Index configuration_index;
  std::vector<FollowerStatus> followers;
};

class Raft {
 public:
  Raft(const Options& options, RecoveredState restored, Random random);

  // Advances logical time by one tick. All timeouts are counted in ticks, whose length the caller chooses.
  void tick();
  // Processes a message from a peer. Returns an error if the message is rejected. A rejected message has no
  // effect, with two exceptions. A leader steps down if a member contradicts it, so that an election can
  // determine which node has the complete log. A term above the term limit may advance the node to the limit.
  std::optional<MessageError> step(const Message& message);

  // Appends commands to the log and returns the position of the first. The outcome is unknown until
  // Output::committed contains that index: the command committed if the entry has the returned term, and can
  // never commit otherwise.
  [[nodiscard]] Result<LogPosition, RejectReason> propose(std::vector<Payload> commands);
  // Requests a linearizable read. The result appears in Output::reads or Output::reads_failed.
  [[nodiscard]] Result<void, RejectReason> read(ReadId id);
  // Proposes a membership change. The change has started once the returned entry commits, and is complete
  // once the configuration is no longer joint.
  [[nodiscard]] Result<LogPosition, RejectReason> change_membership(const Membership& target);
  // Proposes this node's version as the cluster version, if all members respond and support the same version.
  [[nodiscard]] Result<LogPosition, RejectReason> raise_version();
  [[nodiscard]] Result<void, RejectReason> transfer_leadership(NodeId to);

  // Reports that all writes up to `seq` are durable.
  void persisted(PersistSeq seq);
  // Reports whether the disk has space. While it does not, the node steps down and accepts no entries.
  void set_writable(bool writable);
  // While the log takes more memory than this, a leader rejects proposals and a follower drops appends.
  void set_max_log_bytes(std::size_t bytes) { log_.set_max_bytes(bytes); }
  [[nodiscard]] bool is_writable() const { return writable_; }
  // Returns true if a write is pending or the log is full, and no write completed within the write timeout.
  [[nodiscard]] bool is_disk_stalled() const { return ticks_without_write_ >= options_.write_timeout_ticks; }
  // Returns the number of ticks since the last write completed, or 0 if the node does not wait for its disk.
  [[nodiscard]] std::uint32_t ticks_without_write() const { return ticks_without_write_; }
  // Discards the entries up to `upto`, which must have been delivered and be covered by a durable snapshot.
  void compact(Index upto);
  // Reports that a snapshot from the leader of `term` is durable. Sets Output::install unless the log already
  // contains the snapshot's entries.
  void snapshot_received(NodeId from, Term term, LogPosition position, const Configuration& configuration);
  void snapshot_sent(NodeId to, Index index);
  void snapshot_failed(NodeId to);

  [[nodiscard]] Output take_output();

  [[nodiscard]] Status status() const;
  [[nodiscard]] Leadership leadership() const;
  [[nodiscard]] Term term() const { return hard_state_.term; }
  [[nodiscard]] Index commit() const { return commit_; }
  [[nodiscard]] std::uint32_t supported_version() const { return options_.version; }
  [[nodiscard]] const Configuration& configuration() const { return configurations_.back().second; }
  // Returns the configuration as of `index`, for a snapshot. The entry at `index` must have been delivered.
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
  void handle(const Message& m, const TimeoutNow& timeout);
  [[nodiscard]] bool advances_term(const Message& m) const;
  bool check_term(const Message& m);
  [[nodiscard]] bool has_active_leader() const;

  // admission.cc
  [[nodiscard]] std::optional<MessageError> validate_message(const Message& m) const;
  [[nodiscard]] bool may_be_member(NodeId node) const;
  [[nodiscard]] bool is_allowed_from_non_member(const Message& m) const;
  [[nodiscard]] bool has_other_leader(NodeId sender) const;
  [[nodiscard]] bool is_out_of_range(const Message& m) const;
  [[nodiscard]] Term max_term_limit() const;
  void raise_term_limit();
  void advance_to_term_limit();

  // election.cc
  void become_follower(Term term, NodeId leader);
  void campaign();
  void become_pre_candidate();
  void become_candidate(bool is_transfer);
  void count_votes();
  void reset_election_timer();
  [[nodiscard]] bool can_campaign() const;

  // follower.cc
  void follow(const Message& m);
  void append_entries(const Append& append);

  // leader.cc
  void become_leader();
  void tick_leader(Leader& leader);
  [[nodiscard]] bool check_quorum(Leader& leader);
  void transfer_to_healthy_disk();
  void append_local(EntryKind kind, Payload payload);
  void replicate_to_all();
  void replicate_to(NodeId to, Progress& progress, bool even_if_empty);
  void broadcast_heartbeat();
  void maybe_commit();
  void on_commit_advanced(Index old_commit);
  void confirm_reads();

  // membership.cc
  void add_configuration(Index config_index, const Configuration& configuration);
  void truncate_configurations_from(Index index);
  void propose_configuration(const Configuration& configuration);
  void continue_membership_change();
  [[nodiscard]] std::optional<RejectReason> check_can_reconfigure() const;
  [[nodiscard]] std::optional<RejectReason> validate_membership(const Membership& target) const;
  void maybe_send_timeout_now(NodeId to);
  void step_down_to_best_voter();

  // output.cc
  void commit_to(Index index);
  void send(NodeId to, decltype(Message::body) body);
  void send_when_durable(NodeId to, decltype(Message::body) body);
  [[nodiscard]] Persist take_persist();
  [[nodiscard]] PersistSeq next_seq() const { return next_seq_; }

  Leader* leader_state() { return std::get_if<Leader>(&role_); }
  [[nodiscard]] const Leader* leader_state() const { return std::get_if<Leader>(&role_); }

  const Options options_;
  Random random_;

  HardState hard_state_;
  Term term_limit_;  // the highest term that this node may enter now; never decreases
  Log log_;
  Index commit_;
  Index delivered_;  // last committed index that take_output() has returned
  std::variant<Follower, PreCandidate, Candidate, Leader> role_ = Follower{};
  // Ordered by entry index. The last configuration is in effect, and the first is committed.
  std::deque<std::pair<Index, Configuration>> configurations_;
  bool writable_ = true;
  std::uint32_t ticks_without_write_ = 0;

  std::uint32_t ticks_ = 0;  // since the last contact with a leader or the start of an election
  std::uint32_t election_timeout_ = 0;

  // State for the next output.
  PersistSeq next_seq_{1};
  PersistSeq persisted_;
  HardState written_hard_state_;
  Output output_;
  std::vector<Message> send_after_;  // messages that wait for the next write
  Leadership reported_;
};

}  // namespace vow::raft

// Checks the safety invariants of Raft after every step of every node, with a global view of all nodes and
// their disks.
//
// - A term has at most one leader, elected by a quorum, and a node votes at most once per term.
// - Above raft::max_unthrottled_term, a node's term grows by at most one per tick.
// - A vote or acknowledgement is sent only after the state that it reports is durable.
// - An entry is committed only when a quorum stores it durably, in a log or a snapshot.
// - All nodes commit and apply the same entry at each index.
// - A leader has every entry that was committed in an earlier term.
// - A leader changes the membership only after it has committed an entry of its own term.
// - Replicas that have applied the same index have the same state.
// - A read observes every entry that was committed before it was requested.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "coordinator/node/node.h"
#include "tests/sim/imaged_log_store.h"
#include "tests/sim/program.h"
#include "tests/sim/world.h"

namespace vow::sim {

// The checker's view of one node process.
struct NodeView {
  NodeId id;
  std::uint64_t generation = 0;  // distinguishes the processes of one node
  const node::Node& node;
  const Program& program;
};

class SafetyChecker {
 public:
  using ExpectedLogs = std::map<NodeId, ExpectedLog>;

  // `logs` covers every node that ever existed. The contents of a lost disk still count, because they were
  // durable when they were acknowledged.
  SafetyChecker(World& world, const ExpectedLogs& logs) : world_(world), logs_(logs) {}

  void started(const NodeView& view);
  void ended(NodeId node) { observed_.erase(node); }
  void ticked(NodeId node) { observed_[node].max_term = observed_[node].max_term.next(); }
  // Checks the node. Call it after every event that may have changed the node.
  void check_node(const NodeView& view);
  void applying(const NodeView& view, storage::LogPosition at);
  // Compares the digest with those of other replicas at the same index.
  void applied_to(NodeId node, storage::LogPosition at, std::uint64_t digest);
  void sent(const node::PeerMessage& message);
  // Checks a read. `committed` is the commit index when the read was requested.
  void check_read(const node::Node& node, NodeId at, Index committed) const;

  [[nodiscard]] Index committed() const { return committed_; }
  [[nodiscard]] Term highest_term() const { return highest_term_; }
  // Returns the latest committed configuration.
  [[nodiscard]] const raft::Configuration& configuration() const { return configuration_; }
  [[nodiscard]] Index configuration_at() const { return configuration_at_; }
  // Returns the later configurations that appeared in any log. Each of them may still commit.
  [[nodiscard]] const std::vector<std::pair<Index, raft::Configuration>>& possible_configurations() const {
    return possible_configurations_;
  }
  // Checks that the entry which a restore applies from the node's disk is committed.
  void check_committed(NodeId node, storage::LogPosition at) const;
  // Sets the initial configuration and log position, and forgets any earlier Raft group.
  void bootstrap(const raft::Configuration& configuration, storage::LogPosition at) {
    configuration_ = configuration;
    committed_ = configuration_at_ = at.index;
    leaders_.clear();
    votes_.clear();
    log_.clear();
    possible_configurations_.clear();
    states_.clear();
  }

 private:
  struct Committed {
    Term term;
    storage::EntryKind kind;
    std::uint64_t sum;  // checksum of the payload
    Term commit_term;   // term of the leader that committed the entry
  };
  // The last observed state of one process.
  struct Observed {
    std::uint64_t generation = 0;
    raft::Leadership leadership;
    Term max_term;  // the highest term that the ticks since the start permit
    Index commit;
    Index applied;
    raft::Configuration configuration;
    storage::LogPosition applying;
  };

  void check_leadership(const NodeView& view, Observed& observed);
  void became_leader(const NodeView& view, Term term);
  void check_commit(const NodeView& view, Observed& observed);
  void check_quorum(const NodeView& view, const raft::Configuration& before, storage::LogPosition at) const;
  void record_commit(const NodeView& view, const storage::Entry& entry, bool was_leader);
  void note_configuration(const storage::Entry& entry);
  void check_applied(const NodeView& view, Observed& observed);
  void check_membership(const NodeView& view, Observed& observed);
  void check_votes(const NodeView& view, Term term) const;
  void check_log_at_election(const NodeView& view, Term term) const;
  void record_vote(NodeId voter, Term term, NodeId candidate);
  void check_append_reply(const raft::Message& message, const raft::AppendReply& reply) const;
  void check_vote_reply(const raft::Message& message);

  World& world_;
  const ExpectedLogs& logs_;
  std::map<NodeId, Observed> observed_;
  std::map<Term, std::pair<NodeId, std::uint64_t>> leaders_;
  std::map<std::pair<Term, NodeId>, NodeId> votes_;
  std::map<Index, Committed> log_;
  Index committed_;
  Term highest_term_;
  raft::Configuration configuration_;
  Index configuration_at_;
  std::vector<std::pair<Index, raft::Configuration>> possible_configurations_;
  std::map<Index, std::uint64_t> states_;
};

}  // namespace vow::sim

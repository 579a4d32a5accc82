#include "tests/sim/safety_checker.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "common/base/checksum.h"
#include "tests/raft/names.h"
#include "tests/sim/violation.h"

namespace vow::sim {
namespace {

using raft::Role;

std::string describe_entry(const NodeView& view, storage::LogPosition at) {
  return fmt::format("node {} has entry {}", view.id.value(), raft::describe(at));
}

// Reimplements quorum counting, because the production code may be wrong.
template <class Agrees>
bool is_majority(const std::set<NodeId>& nodes, Agrees agrees) {
  return static_cast<std::size_t>(std::count_if(nodes.begin(), nodes.end(), agrees)) > nodes.size() / 2;
}

template <class Agrees>
bool is_quorum(const raft::Configuration& members, Agrees agrees) {
  return is_majority(members.voters, agrees) &&
         (!members.joint() || is_majority(members.voters_outgoing, agrees));
}

}  // namespace

void SafetyChecker::started(const NodeView& view) {
  Observed& observed = observed_[view.id];
  observed = {};
  observed.generation = view.generation;
  observed.leadership = view.node.raft().leadership();
  observed.max_term = std::max(observed.leadership.term, raft::max_unthrottled_term);
  observed.commit = view.node.raft().commit();
  observed.configuration = view.node.raft().configuration();
  if (observed.commit > committed_) {
    throw Violation("a node's commit index never exceeds that of the leaders",
                    fmt::format("node {} starts with a snapshot at {}, but only {} is committed",
                                view.id.value(), observed.commit.value(), committed_.value()));
  }
  check_applied(view, observed);
}

void SafetyChecker::check_committed(NodeId node, storage::LogPosition at) const {
  const auto entry = log_.find(at.index);
  if (entry != log_.end() && entry->second.term == at.term) return;
  throw Violation("a restore applies only committed entries",
                  fmt::format("the disk of node {} yields entry {}", node.value(), raft::describe(at)));
}

void SafetyChecker::check_node(const NodeView& view) {
  Observed& observed = observed_[view.id];
  check_commit(view, observed);
  check_membership(view, observed);
  check_leadership(view, observed);
  check_applied(view, observed);
}

void SafetyChecker::check_leadership(const NodeView& view, Observed& observed) {
  const raft::Leadership now = view.node.raft().leadership();
  const raft::Leadership before = observed.leadership;
  if (now == before) return;
  observed.leadership = now;
  highest_term_ = std::max(highest_term_, now.term);
  world_.trace.line("node {} is {} in term {}, leader {}", view.id.value(), raft::to_string(now.role),
                    now.term.value(), now.leader.value());
  if (now.term < before.term) {
    throw Violation("a node's term never decreases",
                    fmt::format("node {} went from term {} to {}", view.id.value(), before.term.value(),
                                now.term.value()));
  }
  if (now.term > observed.max_term) {
    throw Violation("a high term grows by at most one per tick",
                    fmt::format("node {} is in term {}, but its ticks permit only {}", view.id.value(),
                                now.term.value(), observed.max_term.value()));
  }
  if (before.role == Role::candidate && now.role == Role::follower) world_.record_event(Rare::election_lost);
  if (before.role == Role::leader && now.role != Role::leader) {
    if (now.term > before.term)
      world_.record_event(Rare::leader_deposed);
    else if (!view.node.raft().configuration().is_voter(view.id))
      world_.record_event(Rare::leader_voted_out);
    else
      world_.record_event(Rare::leader_lost_quorum);
  }
  const bool is_new = before.role != Role::leader || before.term != now.term;
  if (now.role == Role::leader && is_new) became_leader(view, now.term);
}

void SafetyChecker::became_leader(const NodeView& view, Term term) {
  ++world_.counters.elections;
  world_.record_event(Rare::election_won);
  if (view.node.raft().configuration().joint()) world_.record_event(Rare::joint_at_leader_change);
  for (const auto& [id, observed] : observed_) {
    if (id != view.id && observed.leadership.role == Role::leader) world_.record_event(Rare::two_leaders);
  }
  const auto [leader, first] = leaders_.emplace(term, std::pair(view.id, view.generation));
  if (!first && leader->second != std::pair(view.id, view.generation)) {
    throw Violation(
        "a term has at most one leader",
        fmt::format("term {} has two leaders: node {} (process {}) and node {} (process {})", term.value(),
                    leader->second.first.value(), leader->second.second, view.id.value(), view.generation));
  }
  record_vote(view.id, term, view.id);
  check_votes(view, term);
  check_log_at_election(view, term);
}

void SafetyChecker::check_votes(const NodeView& view, Term term) const {
  const auto voted = [&](NodeId voter) {
    const auto it = votes_.find({term, voter});
    return it != votes_.end() && it->second == view.id;
  };
  if (is_quorum(view.node.raft().configuration(), voted)) return;
  throw Violation(
      "a leader has the votes of a quorum",
      fmt::format("node {} leads term {} without a quorum of votes; members are {}", view.id.value(),
                  term.value(), raft::describe(view.node.raft().configuration())));
}

void SafetyChecker::check_log_at_election(const NodeView& view, Term term) const {
  const raft::Log& log = view.node.raft().log();
  for (const auto& [index, entry] : log_) {
    if (index <= log.base().index || entry.commit_term >= term) continue;
    if (log.term_at(index) == entry.term) continue;
    throw Violation(
        "a leader has all entries committed before its term",
        fmt::format("node {} leads term {} without entry {}, committed in term {}; its log ends at {}",
                    view.id.value(), term.value(), raft::describe({index, entry.term}),
                    entry.commit_term.value(), raft::describe(log.last())));
  }
}

void SafetyChecker::check_membership(const NodeView& view, Observed& observed) {
  const raft::Raft& raft = view.node.raft();
  if (raft.configuration() == observed.configuration) return;
  observed.configuration = raft.configuration();
  const Index at = raft.status().configuration_index;
  if (at > configuration_at_) possible_configurations_.emplace_back(at, raft.configuration());
  const raft::Leadership now = raft.leadership();
  if (now.role != Role::leader || observed.leadership != now || raft.log().term_at(raft.commit()) == now.term)
    return;
  throw Violation("a leader changes the membership only after committing an entry of its own term",
                  fmt::format("node {} leads term {}, has committed up to {}, and its members are now {}",
                              view.id.value(), now.term.value(), raft.commit().value(),
                              raft::describe(raft.configuration())));
}

void SafetyChecker::record_vote(NodeId voter, Term term, NodeId candidate) {
  const auto [it, first] = votes_.emplace(std::pair(term, voter), candidate);
  if (!first && it->second != candidate) {
    throw Violation("a node votes at most once in a term",
                    fmt::format("node {} voted for {} and for {} in term {}", voter.value(),
                                it->second.value(), candidate.value(), term.value()));
  }
}

void SafetyChecker::check_commit(const NodeView& view, Observed& observed) {
  const raft::Raft& raft = view.node.raft();
  const Index commit = raft.commit();
  if (commit == observed.commit) return;
  if (commit < observed.commit) {
    throw Violation("the commit index never decreases",
                    fmt::format("node {} went from commit index {} to {}", view.id.value(),
                                observed.commit.value(), commit.value()));
  }
  const raft::Leadership now = raft.leadership();
  const bool was_leader = observed.leadership.role == Role::leader;
  const bool is_leader = was_leader || now.role == Role::leader;
  if (commit > committed_) {
    if (!is_leader) {
      throw Violation("a node's commit index never exceeds that of the leaders",
                      fmt::format("node {} has commit index {}; leaders committed {}", view.id.value(),
                                  commit.value(), committed_.value()));
    }
    const storage::LogPosition at = raft.log().at(commit).position();
    const Term term = was_leader ? observed.leadership.term : now.term;
    if (at.term != term) {
      throw Violation("a leader counts replicas only for entries of its own term (5.4.2)",
                      fmt::format("node {}, leading term {}, committed {}", view.id.value(), term.value(),
                                  raft::describe(at)));
    }
    check_quorum(view, observed.configuration, at);
  }
  for (Index i = std::max(observed.commit, raft.log().base().index).next(); i <= commit; i = i.next()) {
    record_commit(view, raft.log().at(i), was_leader);
  }
  observed.commit = commit;
}

// The configuration may have changed in the step that committed the entry, so accept a quorum of either one.
void SafetyChecker::check_quorum(const NodeView& view, const raft::Configuration& before,
                                 storage::LogPosition at) const {
  const auto durable = [&](NodeId node) {
    const auto found = logs_.find(node);
    return found != logs_.end() && found->second.durable.contains(at);
  };
  if (is_quorum(view.node.raft().configuration(), durable) || is_quorum(before, durable)) return;
  std::string holders;
  for (const auto& [node, expected] : logs_) {
    if (expected.durable.contains(at)) holders += " " + to_string(node);
  }
  throw Violation("an entry is committed only once a quorum holds it durably",
                  fmt::format("node {} committed {}, which is durable only on:{}; members are {}",
                              view.id.value(), raft::describe(at), holders, raft::describe(before)));
}

void SafetyChecker::record_commit(const NodeView& view, const storage::Entry& entry, bool was_leader) {
  const Term now = view.node.raft().leadership().term;
  const Term commit_term = was_leader ? observed_[view.id].leadership.term : now;
  const std::uint64_t sum = checksum(entry.payload.view());
  const auto [known, first] = log_.emplace(entry.index, Committed{entry.term, entry.kind, sum, commit_term});
  if (first) {
    committed_ = entry.index;
    ++world_.counters.entries;
    if (entry.kind == storage::EntryKind::configuration) note_configuration(entry);
    return;
  }
  const Committed& recorded = known->second;
  if (recorded.term != entry.term || recorded.kind != entry.kind || recorded.sum != sum) {
    throw Violation(
        "a committed entry never changes",
        describe_entry(view, entry.position()) +
            fmt::format(" as committed, where others have {}", raft::describe({entry.index, recorded.term})));
  }
}

void SafetyChecker::note_configuration(const storage::Entry& entry) {
  const auto decoded = raft::decode_configuration(entry.payload.view());
  if (!decoded) throw Violation("configuration entries are decodable", raft::describe(entry.position()));
  const raft::Configuration before = std::exchange(configuration_, *decoded);
  configuration_at_ = entry.index;
  std::erase_if(possible_configurations_, [&](const auto& each) { return each.first <= entry.index; });
  world_.trace.line("committed configuration {}", raft::describe(*decoded));
  if (decoded->joint()) {
    world_.record_event(Rare::joint_entered);
    return;
  }
  if (before.joint()) world_.record_event(Rare::joint_left);
  if (before.joint() || before.voters != decoded->voters || before.learners != decoded->learners) {
    ++world_.counters.membership_changes;
    world_.record_event(Rare::membership_changed);
  }
  for (const NodeId learner : decoded->learners) {
    if (!before.is_member(learner)) world_.record_event(Rare::learner_added);
  }
}

void SafetyChecker::check_applied(const NodeView& view, Observed& observed) {
  const Index applied = view.node.applied().index;
  if (applied == observed.applied) return;
  if (applied < observed.applied) {
    throw Violation("the applied index never decreases",
                    fmt::format("node {} went from applied {} to {}", view.id.value(),
                                observed.applied.value(), applied.value()));
  }
  observed.applied = applied;
}

void SafetyChecker::applied_to(NodeId node, storage::LogPosition at, std::uint64_t digest) {
  world_.trace.line("node {} applied {}: state #{:08x}", node.value(), at.index.value(), digest & 0xffffffff);
  // Joining nodes have no state before their first entry.
  if (at.index.is_zero()) return;
  const auto [state, first] = states_.emplace(at.index, digest);
  if (!first && state->second != digest) {
    throw Violation("replicas that applied the same entries have the same state",
                    fmt::format("node {} at {} has state #{:016x}, another had #{:016x}", node.value(),
                                at.index.value(), digest, state->second));
  }
}

void SafetyChecker::applying(const NodeView& view, storage::LogPosition at) {
  const auto known = log_.find(at.index);
  if (known == log_.end() || known->second.term != at.term) {
    throw Violation("only committed entries are applied",
                    describe_entry(view, at) + " applied, but it is not committed");
  }
  Observed& observed = observed_[view.id];
  if (observed.applying == at) world_.record_event(Rare::batch_of_commands);
  observed.applying = at;
}

void SafetyChecker::sent(const node::PeerMessage& message) {
  if (const auto* chunk = std::get_if<node::SnapshotChunk>(&message)) {
    if (chunk->offset > 0) world_.record_event(Rare::snapshot_multi_chunk);
  }
  const auto* m = std::get_if<raft::Message>(&message);
  if (m == nullptr) return;
  if (const auto* reply = std::get_if<raft::VoteReply>(&m->body)) {
    if (reply->granted)
      check_vote_reply(*m);
    else
      world_.record_event(Rare::vote_refused);
  } else if (const auto* pre_vote = std::get_if<raft::PreVoteReply>(&m->body)) {
    const auto voter = observed_.find(m->from);
    if (!pre_vote->granted && voter != observed_.end() && !voter->second.leadership.leader.is_zero())
      world_.record_event(Rare::pre_vote_refused_for_leader);
  } else if (const auto* append = std::get_if<raft::AppendReply>(&m->body)) {
    if (append->accepted)
      check_append_reply(*m, *append);
    else
      world_.record_event(Rare::append_rejected);
  }
}

void SafetyChecker::check_vote_reply(const raft::Message& message) {
  record_vote(message.from, message.term, message.to);
  const storage::HardState durable = logs_.at(message.from).durable.hard_state;
  if (durable.term > message.term || durable == storage::HardState{message.term, message.to}) return;
  throw Violation(
      "a vote is durable before it is sent",
      fmt::format("node {} votes for {} in term {}; its disk has term {} and vote {}", message.from.value(),
                  message.to.value(), message.term.value(), durable.term.value(), durable.vote.value()));
}

// Entries that a later leader overwrote in the same write are exempt.
void SafetyChecker::check_append_reply(const raft::Message& message, const raft::AppendReply& reply) const {
  const LogImage& durable = logs_.at(message.from).durable;
  if (durable.hard_state.term > message.term || reply.index <= durable.last().index) return;
  throw Violation("entries are durable before they are acknowledged",
                  fmt::format("node {} acknowledges entries up to {} in term {}; its durable log ends at {}",
                              message.from.value(), reply.index.value(), message.term.value(),
                              raft::describe(durable.last())));
}

void SafetyChecker::check_read(const node::Node& node, NodeId at, Index committed) const {
  if (node.applied().index >= committed) return;
  throw Violation("a read observes all entries committed before it was requested",
                  fmt::format("node {} serves the state at {}, but {} was already committed", at.value(),
                              node.applied().index.value(), committed.value()));
}

}  // namespace vow::sim

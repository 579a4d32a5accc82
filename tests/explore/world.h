// A state of the model, small enough to store millions of, and the steps that lead from one state to the
// next.
//
// The network is the set of all messages ever sent: each may be delivered at any time, to any node, any
// number of times, or never. Messages are therefore not stored but derived from the state that caused them: a
// vote that was once cast can always arrive. A participant crash loses only volatile state, and a crashed
// initiator is one that takes no further steps.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <type_traits>

#include "common/types/verdict.h"
#include "tests/explore/input.h"

namespace vow::explore {

// The participant's state of one preparation.
enum class BranchState : std::uint8_t {
  not_started,  // not started
  working,      // enlisted, in memory only
  lost,         // lost in a crash or abandoned before prepare
  prepared,
  read_only,  // finished at its vote
  refused,
  withdrawn,  // its request has failed after the enlistment
  committed,
  rolled_back,
  // Reachable only with bugs injected into participants.
  volatile_prepared,   // voted, but would not survive a crash
  volatile_committed,  // confirmed, but would not survive a crash
};

// Bits for the final outcomes that were reported for the whole transaction.
inline constexpr std::uint8_t reported_committed = 1;
inline constexpr std::uint8_t reported_rolled_back = 2;
inline constexpr std::uint8_t reported_nothing_to_commit = 4;
[[nodiscard]] constexpr std::uint8_t outcome_bit(txn::Verdict verdict) {
  switch (verdict) {
    case txn::Verdict::committed:
      return reported_committed;
    case txn::Verdict::rolled_back:
      return reported_rolled_back;
    case txn::Verdict::nothing_to_commit:
      return reported_nothing_to_commit;
    default:
      return 0;
  }
}

enum class EntryKind : std::uint8_t { own, decide, leftover_decide, finish, advance, horizon };
struct Entry {
  EntryKind kind = EntryKind::own;
  std::uint8_t term = 0;
  Set set = 0;
};

// The leader of one term. It may keep running indefinitely after it is deposed.
struct LeaderState {
  std::uint16_t state = 0;
  std::uint8_t applied = 0;        // number of log entries
  std::uint8_t elected = 0;        // 1: serves requests; 2: has also resumed the decisions of earlier terms
  std::uint8_t own_entry = 0;      // the first entry of its term is committed
  Set proposed = 0;                // preparations in a proposed decision, which may still be in flight
  std::uint8_t finish = 0;         // a Finish record is proposed
  std::uint8_t tables_filled = 0;  // 1: other transactions fill the tables; 2: they have expired
};

struct World {
  static constexpr std::size_t max_log = 10;

  std::array<BranchState, preparations> branches{};
  // Preparations for which a response or command with this action is in the network.
  Set sent_commit = 0;
  Set sent_rollback = 0;
  std::uint8_t sent_prepare = 0;  // applies to the shared branch
  // Preparations that vote late: those whose enlistment was accepted, and those that have then responded.
  Set enlisted = 0;
  Set responded = 0;
  std::uint8_t reported = 0;
  std::uint8_t commit_requested = 0;  // the initiator requested commit
  Set listed = 0;                     // the preparations listed in that request
  std::uint8_t deadline_passed = 0;   // on the clock of the transaction's leader
  std::uint8_t log_size = 0;
  std::array<Entry, max_log> log{};
  std::array<LeaderState, terms> leaders{};  // indexed by term - 1

  [[nodiscard]] LeaderState& leader(std::uint8_t term) { return leaders[term - 1u]; }
  [[nodiscard]] const LeaderState& leader(std::uint8_t term) const { return leaders[term - 1u]; }
  [[nodiscard]] std::string_view bytes() const {
    return {reinterpret_cast<const char*>(this), sizeof(*this)};
  }
};
static_assert(std::has_unique_object_representations_v<World>, "states are compared bytewise");

enum class StepKind : std::uint8_t {
  // Participant steps, for one preparation.
  enlist,
  prepare,
  read_only,
  refuse,
  respond,
  withdraw,
  crash,
  commit_branch,
  rollback_branch,
  unilateral_rollback,  // injected bug: rolls back unilaterally
  sync,                 // syncs a write that an injected bug left volatile
  // Delivery of a message to a leader.
  vote,
  enlistment,
  query,
  confirmation,
  commit,
  rollback,
  initiator_query,
  watcher_query,
  // Delivery of a query to another node.
  follower_query,
  foreign_cluster_query,
  // The initiator chooses the preparations to commit.
  request_commit,
  // Time.
  deadline_passes,
  tick,
  fill_tables,
  free_tables,
  session_ends,
  // The log.
  election,
  resume,
  own_entry,
  append_decide,
  append_leftover_decide,
  append_finish,
  append_advance,
  append_horizon,
  apply,
};
inline constexpr std::size_t step_kinds = static_cast<std::size_t>(StepKind::apply) + 1;

struct Step {
  StepKind kind = StepKind::tick;
  std::uint8_t term = 0;     // the leader's term; for follower_query, the number of applied entries
  std::uint8_t operand = 0;  // a preparation, a set, or whole_transaction
};
inline constexpr std::uint8_t whole_transaction = 31;

}  // namespace vow::explore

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

#include "coordinator/common/types/verdict.h"
#include "tests/explore/input.h"

namespace vow::explore {

// The participant's state of one preparation.
enum class Holds : std::uint8_t {
  nothing,      // not started
  working,      // enlisted, in memory only
  gone,         // lost in a crash or abandoned before prepare
  prepared,
  read_only,    // finished at its vote
  refused,
  committed,
  rolled_back,
  // Reachable only with bugs injected into participants.
  undurable_prepared,   // voted, but would not survive a crash
  undurable_committed,  // confirmed, but would not survive a crash
};

// Bits for the final outcomes that were reported for the whole transaction.
inline constexpr std::uint8_t said_committed = 1;
inline constexpr std::uint8_t said_rolled_back = 2;
inline constexpr std::uint8_t said_nothing_to_commit = 4;
[[nodiscard]] constexpr std::uint8_t said_bit(txn::Verdict verdict) {
  switch (verdict) {
    case txn::Verdict::committed:
      return said_committed;
    case txn::Verdict::rolled_back:
      return said_rolled_back;
    case txn::Verdict::nothing_to_commit:
      return said_nothing_to_commit;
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
struct Leading {
  std::uint16_t memory = 0;
  std::uint8_t applied = 0;       // number of log entries
  std::uint8_t elected = 0;       // 1: serves requests; 2: has also resumed the decisions of earlier terms
  std::uint8_t own_entry = 0;     // the first entry of its term is committed
  Set proposed = 0;               // preparations in a proposed decision, which may still be in flight
  std::uint8_t finish = 0;        // a Finish record is proposed
  std::uint8_t other_marked = 0;  // 1: other transactions fill the tables; 2: they have expired
};

struct World {
  static constexpr std::size_t log_max = 10;

  std::array<Holds, preparations> holds{};
  // Preparations for which a response or command with this action is in the network.
  Set told_commit = 0;
  Set told_rollback = 0;
  std::uint8_t told_prepare = 0;  // applies to the shared branch
  std::uint8_t said = 0;
  std::uint8_t has_named = 0;        // the initiator requested commit
  Set named = 0;                     // the preparations listed in that request
  std::uint8_t deadline_passed = 0;  // on the clock of the transaction's leader
  std::uint8_t log_size = 0;
  std::array<Entry, log_max> log{};
  std::array<Leading, terms> leaders{};  // indexed by term - 1

  [[nodiscard]] Leading& leader(std::uint8_t term) { return leaders[term - 1u]; }
  [[nodiscard]] const Leading& leader(std::uint8_t term) const { return leaders[term - 1u]; }
  [[nodiscard]] std::string_view bytes() const {
    return {reinterpret_cast<const char*>(this), sizeof(*this)};
  }
};
static_assert(std::has_unique_object_representations_v<World>, "states are compared bytewise");

enum class StepKind : std::uint8_t {
  // Participant steps, for one preparation.
  enlists,
  prepares,
  reads_only,
  refuses,
  crashes,
  acts_on_commit,
  acts_on_rollback,
  acts_on_nothing,  // injected bug: rolls back unilaterally
  makes_durable,    // syncs a write that an injected bug left volatile
  // Delivery of a message to a leader.
  vote,
  enlistment,
  question,
  confirmation,
  commit,
  rollback,
  initiator_question,
  watcher_question,
  // Delivery of a query to another node.
  follower_question,
  other_cell_question,
  // The initiator chooses the preparations to commit.
  names,
  // Time.
  deadline_passes,
  tick,
  other_is_marked,
  other_ends,
  // The log.
  election,
  takes_up,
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
  std::uint8_t term = 0;  // the leader's term; for follower_query, the number of applied entries
  std::uint8_t what = 0;  // a preparation, a set, or whole_transaction
};
inline constexpr std::uint8_t everything = 31;

}  // namespace vow::explore

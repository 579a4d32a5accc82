// The inputs of one leader that affect the explored transaction.
#pragma once

#include <cstdint>

#include "tests/explore/scope.h"

namespace vow::explore {

// A bit set of preparations. Bit 4 is `b` without a nonce: a shared branch that has not voted.
using Set = std::uint8_t;
inline constexpr std::uint8_t shared_branch = 4;
inline constexpr Set all_of_b = 0b01100;
[[nodiscard]] constexpr Set set_of(std::uint8_t preparation) { return static_cast<Set>(1u << preparation); }
[[nodiscard]] constexpr bool has(Set set, std::uint8_t preparation) { return (set >> preparation & 1) != 0; }

enum class InputKind : std::uint8_t {
  // Requests about one preparation.
  vote_prepared,
  vote_read_only,
  vote_refused,
  vote_withdrawn,
  enlist,
  query,  // outcome query by a participant that holds prepared state
  watch,  // outcome query by a watcher
  confirm_commit,
  confirm_rollback,  // also valid for shared_branch
  // Requests about the transaction.
  commit,  // lists a set
  rollback,
  query_transaction,
  watch_transaction,
  // Time.
  deadline_passes,
  tick,
  fill_tables,  // other transactions take the only tombstone slot and the only open slot
  free_tables,
  session_ends,  // the session that has enlisted `b`; its process may be alive
  // The log.
  apply_decide,           // carries a set
  apply_leftover_decide,  // the same, in an entry of a later term
  apply_finish,
  apply_advance,  // past the grace period
  apply_horizon,  // past the deadline
  lead,           // starts serving requests
  resume,         // resumes the decisions of earlier terms
};

struct Input {
  InputKind kind;
  std::uint8_t operand = 0;  // a preparation or a set
};

inline constexpr std::uint8_t inputs_per_kind = 32;
inline constexpr std::size_t input_count =
    (static_cast<std::size_t>(InputKind::resume) + 1) * inputs_per_kind;
[[nodiscard]] constexpr std::size_t index_of(Input input) {
  return static_cast<std::size_t>(input.kind) * inputs_per_kind + input.operand;
}

}  // namespace vow::explore

// The bounds of an exploration. Each scope is explored completely.
#pragma once

#include <cstdint>
#include <span>

namespace vow::explore {

// The transaction has branches `a` and `b`. Each may be prepared more than once, with a new nonce each time.
inline constexpr std::uint8_t preparations = 4;  // a:1 a:2 b:1 b:2
inline constexpr std::uint8_t terms = 3;

struct Scope {
  const char* name;
  const char* description;
  std::uint8_t term = 1;       // the transaction's term
  std::uint8_t last_term = 3;  // the highest term in which a leader is elected
  std::uint8_t nonces_a = 1;   // how many times `a` may be prepared
  std::uint8_t nonces_b = 1;
  bool all_vote_kinds = false;  // branches may also vote read-only or refuse
  bool shared = false;  // `b` is enlisted and votes when commit asks; its second nonce is a second instance
  bool late_enlistments = false;  // enlistments may arrive after the branch has prepared
  bool votes_late =
      false;  // `b` enlists its nonce and may respond before it prepares; a duplicate has the second
  // The limits are one tombstone and one open transaction, which others may use up.
  bool capped = false;
  bool compaction = false;  // decisions are compacted to bits, and the bits are dropped
};

// Returns the scopes that fit into two minutes on two cores, longest first.
[[nodiscard]] std::span<const Scope> full_scopes();
// Returns small scopes that take a few seconds in total.
[[nodiscard]] std::span<const Scope> quick_scopes();

}  // namespace vow::explore

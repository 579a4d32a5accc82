// What anyone can be told about a transaction.
#pragma once

#include <cstdint>
#include <string_view>

namespace vow::txn {

enum class Verdict : std::uint8_t {
  // Final.
  committed = 1,          // decided; `unfinished` branches have not confirmed yet
  rolled_back = 2,        // it can never commit; `unfinished` branches have not confirmed their rollback
  nothing_to_commit = 3,  // every branch was read-only
  forgotten = 4,          // older than the horizon: nobody remembers; see the history or an operator
  // Not yet.
  taken = 5,    // the vote or enlistment counts
  pending = 6,  // a decision is proposed; ask again
  open = 7,     // nothing is decided yet
  unknown = 8,  // the decision was proposed and its fate is not known here; ask again
  // Not here.
  ask_leader = 9,
  not_ours = 10,
  // Refused for now, or invalid. Nothing has changed.
  overloaded = 11,
  invalid = 12,
};

// Why a transaction was rolled back, or a request was invalid.
enum class Reason : std::uint8_t {
  none = 0,
  // rolled back
  asked = 1,                 // its initiator or an operator asked for it
  past_deadline = 2,         //
  vote_refused = 3,          // a branch said that it cannot commit
  vote_missing = 4,          // commit named a branch that did not vote
  vote_not_named = 5,        // commit did not name a branch that has voted: the response to its call was lost
  vote_differs = 6,          // a branch voted twice, differently or for another preparation
  outcome_asked = 7,         // a prepared branch asked before anything else was heard of the transaction
  earlier_term = 8,          // its leader lost leadership before it was decided
  enlistment_differs = 9,    // a shared branch was lost and made anew
  another_preparation = 10,  // committed, or being decided, but without this preparation
  voted_after_commit = 11,   // a branch that commit did not name came afterwards
  only_read = 12,            // not rolled back but nothing_to_commit: no branch had anything to commit
  step_not_wanted = 15,      // it was a step of a saga, which another one has done, or which has turned back
  // forgotten
  only_bit_left =
      13,  // it was committed; with which preparations is not remembered here: an operator must look
  too_many_rolled_back = 14,  // rolled back with its session, which has more marks than there is room for
  // invalid
  from_the_future = 20,  // begin time too far ahead
  timeout_too_long = 21,
  session_unknown = 22,  // no session of that number was opened in that term
  too_many_branches = 23,
  not_enlisted = 24,
  names_differ = 25,    // commit was called before, with other preparations
  name_of_a_step = 26,  // steps of sagas have such names, and branches may not
  // overloaded: the limit that is reached, by the session or by all
  too_many_open = 30,
  // 31 was too_many_marks
  too_many_undelivered = 32,
  too_many_resources = 33,
  backlog_full = 34,  // of the resource
  too_many_decisions = 35,
  too_many_sagas = 36,
  members_too_old = 37,  // not all members understand the record
};

struct Answer {
  Verdict verdict = Verdict::unknown;
  Reason reason = Reason::none;
  std::uint32_t unfinished = 0;

  bool operator==(const Answer&) const = default;
};

[[nodiscard]] std::string_view name(Verdict verdict);
[[nodiscard]] std::string_view name(Reason reason);
// The setting of the limit that refused; empty if none did.
[[nodiscard]] std::string_view setting_of(Reason reason);

}  // namespace vow::txn

// The coordinator's responses to transaction requests.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/types/named_enum.h"

namespace vow::txn {

VOW_NUMBERED_ENUM(Verdict, "unknown",
  // Final.
  committed = 1,          // `unfinished` branches have not confirmed the commit yet
  rolled_back = 2,        // can never commit; `unfinished` branches have not confirmed the rollback yet
  nothing_to_commit = 3,  // every branch was read-only
  forgotten = 4,          // older than the horizon, or its history was lost; needs an operator
  // Not final.
  accepted = 5,  // the vote or enlistment was accepted
  pending = 6,   // a decision is proposed; retry
  open = 7,      // no decision yet
  unknown = 8,   // a decision was proposed, but this node does not know its result; retry
  // Sent to the wrong node or cluster.
  not_leader = 9,
  wrong_cluster = 10,
  // Rejected without effect.
  overloaded = 11,
  invalid = 12,
  denied = 13  // the caller is not authenticated or lacks a right; says nothing about the outcome
);

// The reason for a verdict.
VOW_NUMBERED_ENUM(Reason, "none",
  none = 0,
  // rolled_back
  requested = 1,  // by the initiator or an operator
  deadline_exceeded = 2,
  vote_refused = 3,           // a branch voted to roll back
  vote_missing = 4,           // the commit request listed a branch that did not vote
  vote_not_listed = 5,        // the commit request omitted a branch that voted, because a response was lost
  vote_mismatch = 6,          // a branch sent conflicting votes, or votes for different preparations
  outcome_queried = 7,        // a prepared branch queried the outcome of a transaction unknown to the leader
  leader_changed = 8,         // leadership changed before the decision
  enlistment_mismatch = 9,    // a shared branch was lost and recreated
  preparation_mismatch = 10,  // committed or being decided, but without this preparation
  voted_after_commit = 11,    // an unlisted branch voted after the commit request
  all_read_only = 12,         // accompanies nothing_to_commit rather than rolled_back
  step_obsolete = 15,         // the saga step was completed by another attempt, or the saga was aborted
  duplicate_key = 19,         // the transaction would have started a saga whose idempotency key is taken
  session_retired = 16,       // the session in the xid has expired, or closed long ago
  resource_unserved = 29,     // no process could have finished the branch of a stateless participant
  forced = 18,                // by an admin, after the history was lost; also accompanies committed
  // forgotten
  history_lost = 17,         // the cluster was restored from a state that may lack the decision
  decision_compacted = 13,   // committed, but the list of preparations is gone; needs an operator
  too_many_tombstones = 14,  // rolled back with its session, which exceeded its tombstone limit
  // invalid
  begin_time_in_future = 20,  // the begin time is too far ahead
  timeout_too_long = 21,
  unknown_session = 22,  // no such session was opened in that term
  too_many_branches = 23,
  not_enlisted = 24,
  commit_mismatch = 25,       // an earlier commit request listed different preparations
  reserved_branch_name = 26,  // the name is reserved for saga steps
  unknown_destination = 27,   // a saga calls an unknown service or a host that is not allowed
  // A registered transaction has no shared branches, sagas or listed preparations.
  registered_transaction = 28,
  // overloaded: a per-session or global limit was reached
  too_many_open = 30,
  // 31 is retired
  too_many_undelivered = 32,
  too_many_resources = 33,
  backlog_full = 34,  // the resource's backlog
  state_quota_full = 35,
  too_many_sagas = 36,
  members_too_old = 37  // some members do not support the cluster version
);

struct Response {
  Verdict verdict = Verdict::unknown;
  Reason reason = Reason::none;
  std::uint32_t unfinished = 0;

  bool operator==(const Response&) const = default;
};

// The error catalog's entry for a response.
struct VerdictError {
  std::string_view code{};
  bool retryable = false;  // a new transaction may succeed, once this one is known to be rolled back
  std::string_view remedy{};
};

// Returns whether the transaction is rolled back or forgotten, or the request was rejected.
[[nodiscard]] constexpr bool is_failure(Verdict verdict) {
  return verdict == Verdict::rolled_back || verdict == Verdict::forgotten ||
         verdict == Verdict::wrong_cluster || verdict == Verdict::overloaded || verdict == Verdict::invalid ||
         verdict == Verdict::denied;
}

// Returns the entry of the reason, or else that of the verdict, which is empty unless the verdict is a failure.
// Defined in the generated verdict_errors.cc.
[[nodiscard]] VerdictError verdict_error(Verdict verdict, Reason reason);

// Returns the setting that controls the limit behind `reason`, or an empty string.
[[nodiscard]] std::string_view limit_setting(Reason reason);

}  // namespace vow::txn

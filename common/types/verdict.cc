#include "common/types/verdict.h"

namespace vow::txn {

std::string_view name(Verdict verdict) {
  switch (verdict) {
    case Verdict::committed:
      return "committed";
    case Verdict::rolled_back:
      return "rolled_back";
    case Verdict::nothing_to_commit:
      return "nothing_to_commit";
    case Verdict::forgotten:
      return "forgotten";
    case Verdict::accepted:
      return "accepted";
    case Verdict::pending:
      return "pending";
    case Verdict::open:
      return "open";
    case Verdict::unknown:
      return "unknown";
    case Verdict::not_leader:
      return "not_leader";
    case Verdict::wrong_cluster:
      return "wrong_cluster";
    case Verdict::overloaded:
      return "overloaded";
    case Verdict::invalid:
      return "invalid";
    case Verdict::denied:
      return "denied";
  }
  return "unknown";
}

// NOLINTNEXTLINE(readability-function-size): a table
std::string_view name(Reason reason) {
  switch (reason) {
    case Reason::none:
      return "none";
    case Reason::requested:
      return "requested";
    case Reason::deadline_exceeded:
      return "deadline_exceeded";
    case Reason::vote_refused:
      return "vote_refused";
    case Reason::vote_missing:
      return "vote_missing";
    case Reason::vote_not_listed:
      return "vote_not_listed";
    case Reason::vote_mismatch:
      return "vote_mismatch";
    case Reason::outcome_queried:
      return "outcome_queried";
    case Reason::leader_changed:
      return "leader_changed";
    case Reason::enlistment_mismatch:
      return "enlistment_mismatch";
    case Reason::preparation_mismatch:
      return "preparation_mismatch";
    case Reason::voted_after_commit:
      return "voted_after_commit";
    case Reason::decision_compacted:
      return "decision_compacted";
    case Reason::too_many_tombstones:
      return "too_many_tombstones";
    case Reason::all_read_only:
      return "all_read_only";
    case Reason::begin_time_in_future:
      return "begin_time_in_future";
    case Reason::timeout_too_long:
      return "timeout_too_long";
    case Reason::unknown_session:
      return "unknown_session";
    case Reason::too_many_branches:
      return "too_many_branches";
    case Reason::not_enlisted:
      return "not_enlisted";
    case Reason::commit_mismatch:
      return "commit_mismatch";
    case Reason::too_many_open:
      return "too_many_open";
    case Reason::too_many_undelivered:
      return "too_many_undelivered";
    case Reason::too_many_resources:
      return "too_many_resources";
    case Reason::backlog_full:
      return "backlog_full";
    case Reason::state_quota_full:
      return "state_quota_full";
    case Reason::too_many_sagas:
      return "too_many_sagas";
    case Reason::step_obsolete:
      return "step_obsolete";
    case Reason::duplicate_key:
      return "duplicate_key";
    case Reason::history_lost:
      return "history_lost";
    case Reason::forced:
      return "forced";
    case Reason::session_retired:
      return "session_retired";
    case Reason::reserved_branch_name:
      return "reserved_branch_name";
    case Reason::registered_transaction:
      return "registered_transaction";
    case Reason::unknown_destination:
      return "unknown_destination";
    case Reason::members_too_old:
      return "members_too_old";
  }
  return "none";
}

std::string_view limit_setting(Reason reason) {
  switch (reason) {
    case Reason::too_many_open:
      return "budget.open";
    case Reason::too_many_undelivered:
      return "budget.undelivered";
    case Reason::too_many_resources:
      return "transactions.max_resources";
    case Reason::backlog_full:
      return "budget.backlog";
    case Reason::state_quota_full:
      return "budget.state";
    case Reason::too_many_tombstones:
      return "budget.tombstones";
    case Reason::too_many_sagas:
      return "budget.sagas";
    default:
      return {};
  }
}

}  // namespace vow::txn

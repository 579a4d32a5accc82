#include "coordinator/common/types/verdict.h"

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
    case Verdict::taken:
      return "accepted";
    case Verdict::pending:
      return "pending";
    case Verdict::open:
      return "open";
    case Verdict::unknown:
      return "unknown";
    case Verdict::ask_leader:
      return "ask_leader";
    case Verdict::not_ours:
      return "not_ours";
    case Verdict::overloaded:
      return "overloaded";
    case Verdict::invalid:
      return "invalid";
  }
  return "unknown";
}

std::string_view name(Reason reason) {
  switch (reason) {
    case Reason::none:
      return "none";
    case Reason::asked:
      return "requested";
    case Reason::past_deadline:
      return "past_deadline";
    case Reason::vote_refused:
      return "vote_refused";
    case Reason::vote_missing:
      return "vote_missing";
    case Reason::vote_not_named:
      return "vote_not_named";
    case Reason::vote_differs:
      return "vote_differs";
    case Reason::outcome_asked:
      return "outcome_asked";
    case Reason::earlier_term:
      return "earlier_term";
    case Reason::enlistment_differs:
      return "enlistment_differs";
    case Reason::another_preparation:
      return "another_preparation";
    case Reason::voted_after_commit:
      return "voted_after_commit";
    case Reason::only_bit_left:
      return "only_bit_left";
    case Reason::too_many_rolled_back:
      return "too_many_rolled_back";
    case Reason::only_read:
      return "only_read";
    case Reason::from_the_future:
      return "from_the_future";
    case Reason::timeout_too_long:
      return "timeout_too_long";
    case Reason::session_unknown:
      return "session_unknown";
    case Reason::too_many_branches:
      return "too_many_branches";
    case Reason::not_enlisted:
      return "not_enlisted";
    case Reason::names_differ:
      return "names_differ";
    case Reason::too_many_open:
      return "too_many_open";
    case Reason::too_many_undelivered:
      return "too_many_undelivered";
    case Reason::too_many_resources:
      return "too_many_resources";
    case Reason::backlog_full:
      return "backlog_full";
    case Reason::too_many_decisions:
      return "too_many_decisions";
    case Reason::too_many_sagas:
      return "too_many_sagas";
    case Reason::step_not_wanted:
      return "step_not_wanted";
    case Reason::name_of_a_step:
      return "name_of_a_step";
    case Reason::members_too_old:
      return "members_too_old";
  }
  return "none";
}

std::string_view setting_of(Reason reason) {
  switch (reason) {
    case Reason::too_many_open:
      return "transactions.open_max";
    case Reason::too_many_undelivered:
      return "transactions.undelivered_max";
    case Reason::too_many_resources:
      return "transactions.resources_max";
    case Reason::backlog_full:
      return "delivery.backlog_max";
    case Reason::too_many_decisions:
      return "transactions.decisions_max";
    case Reason::too_many_sagas:
      return "sagas.bytes_max";
    default:
      return {};
  }
}

}  // namespace vow::txn

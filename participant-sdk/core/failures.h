// The errors that the SDK throws, and their texts. `vow explain` explains the codes.
#pragma once

#include <string>

#include "thrift/gen/client/client_types.h"

#include "vow/branch.h"
#include "vow/error.h"
#include "vow/record.h"
#include "vow/row.h"
#include "vow/saga.h"

namespace vow::sdk {

[[nodiscard]] unavailable no_coordinator(const std::string& name, const std::string& problem);
[[nodiscard]] unavailable stopped(const std::string& name);
[[nodiscard]] misuse made_before_fork();
[[nodiscard]] misuse bad_options(const std::string& what, const std::string& hint);
[[nodiscard]] misuse is_over(const std::string& xid, const std::string& resource);
[[nodiscard]] rolled_back unanswered_call(const std::string& xid, const std::string& name);
[[nodiscard]] misuse bad_context(const std::string& name, const std::string& what);
[[nodiscard]] rolled_back bad_answer(const std::string& xid, const std::string& what);
// `what`: "begin", "be prepared".
[[nodiscard]] rolled_back too_late(const std::string& xid, const std::string& resource, const char* what);
[[nodiscard]] outcome_unknown in_doubt(const std::string& xid, const std::string& name,
                                       const std::string& problem);
// The work failed with `why`, which may not happen again.
[[nodiscard]] rolled_back transient(const std::string& xid, const std::string& name, const std::string& why);
// It waited for `to`, and that for it, in different databases.
[[nodiscard]] rolled_back gave_way(const std::string& xid, const std::string& name, const std::string& to);
[[nodiscard]] rolled_back being_served(const std::string& xid, const std::string& name);
[[nodiscard]] rolled_back answer_not_kept(const std::string& xid, const std::string& name);
[[nodiscard]] rolled_back served_elsewhere(const std::string& xid, const std::string& name,
                                           const already_prepared& why);
[[nodiscard]] error shared_in_use(const std::string& xid, const std::string& resource);

// --- of rows
[[nodiscard]] std::string row_named(const row_request& about);
[[nodiscard]] misuse no_rows(const row_request& about);
[[nodiscard]] misuse row_without_key(const std::string& xid, const std::string& table);
[[nodiscard]] conflict row_changed(const std::string& xid, const std::string& resource,
                                   const row_request& about, bool may_succeed);
// `why`: what the database said.
[[nodiscard]] rolled_back row_held(const std::string& xid, const std::string& resource,
                                   const row_request& about, const std::string& why);
[[nodiscard]] misuse row_refused(const std::string& xid, const std::string& resource,
                                 const row_request& about, const std::string& why);

// --- of actions
[[nodiscard]] rolled_back too_late_for_database(const preparation& as);
[[nodiscard]] already_prepared attempted_before(const preparation& as, const preparation& found);
[[nodiscard]] rolled_back cancelled_before(const preparation& as);
// Its local transaction may be committed or not, as `why` says; the branch does not vote.
[[nodiscard]] rolled_back attempt_in_doubt(const preparation& as, const error& why);
[[nodiscard]] error committed_before(const preparation& as);
// `action` is empty if the process has none at all.
[[nodiscard]] error action_unknown(const preparation& as, const std::string& action);
// --- of sagas' steps
[[nodiscard]] error step_in_doubt(const preparation& as);
[[nodiscard]] error step_unknown(const preparation& as, const std::string& step);
[[nodiscard]] error step_without_undo(const preparation& as, const std::string& step);
[[nodiscard]] error output_too_long(const preparation& as, const std::string& step, std::size_t bytes);

// --- of sagas
[[nodiscard]] saga_undone saga_turned_back(const std::string& id, const std::string& name,
                                           const std::string& state, const std::string& why);
[[nodiscard]] outcome_unknown saga_in_doubt(const std::string& id, const std::string& problem);
[[nodiscard]] misuse saga_refused(const std::string& id, const std::string& why);

// `found`: what is on record of its branch; null: nothing.
[[nodiscard]] error cannot_commit(const preparation& as, const record::row* found);
[[nodiscard]] error cannot_roll_back(const preparation& as);

// The coordinator accepted nothing of the transaction, and it is certain that it never will.
[[nodiscard]] rolled_back not_accepted(const wire::Answer& answer, const std::string& xid,
                                       const std::string& name);
// For all answers but `committed`. Only `rolled_back` is certain: all others leave the outcome unknown.
[[noreturn]] void throw_verdict(const wire::Answer& answer, const std::string& xid, const std::string& name);

}  // namespace vow::sdk

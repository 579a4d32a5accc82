// The errors that the SDK throws whatever the database is. `vow explain` explains the codes.
//
// A hint addresses the cause and never advises a rerun of the transaction: the same failure may occur in phase two, where
// a rerun would apply the work twice. error::what() adds that advice if the error is retryable and rolled back.
#pragma once

#include <string>

#include "participant-sdk/support/error_template.h"

#include "vow/lock.h"
#include "vow/row.h"
#include "vow/saga.h"

namespace vow::wire {
class Answer;
}

namespace vow::sdk {

// Returns what() without the advice to rerun the transaction. Use it to report an error from phase two, recovery or a
// saga step, and to quote one error in another.
[[nodiscard]] std::string without_retry_advice(const std::exception& cause);

inline constexpr ErrorText<unavailable, 2> no_coordinator{
    "VOW-5001", "'{}' could not begin: no coordinator that leads was found in time ({})",
    "check that the cluster runs (`vow cluster status`) and that client_options::coordinators or "
    "VOW_ENDPOINTS name its members",
    may_retry};
inline constexpr ErrorText<unavailable, 1> stopped{
    "VOW-5002", "'{}' was stopped before it began, as its stop token asked", "nothing was done"};
inline constexpr ErrorText<misuse> made_before_fork{
    "VOW-5003", "this client was made before fork(), by the parent process: its threads are not here",
    "make a client in the child"};
inline constexpr ErrorText<misuse, 2> bad_options{"VOW-5004", "{}", "{}"};
inline constexpr ErrorText<misuse, 1> is_over{
    "VOW-5005", "work on {} was to begin in a transaction that is being ended, or has",
    "do all work in the function given to run(), and let no tx outlive it"};
inline constexpr ErrorText<rolled_back, 2> too_late{
    "VOW-5006", "work on {} was to {} after the transaction's deadline",
    "give it more time (run_options::timeout), or do less in it", may_retry};
inline constexpr ErrorText<outcome_unknown, 2> in_doubt{
    "VOW-2008", "whether '{}' is committed is not known: no coordinator answered in time ({})",
    "do not do it again; client::wait() tells what became of it, as soon as a coordinator answers",
    is_unknown};
inline constexpr ErrorText<rolled_back, 2> transient{
    "VOW-5023", "'{}' failed in a way that may not happen again: {}", "", may_retry};
inline constexpr ErrorText<rolled_back, 2> gave_way{
    "VOW-5029", "'{}' gave way to {}, which began earlier: they waited for each other in different databases",
    "taking databases and rows in the same order everywhere avoids it", may_retry};

// The coordinator accepted nothing of the transaction, and it is certain that it never will.
[[nodiscard]] rolled_back not_accepted(const wire::Answer& answer, const std::string& xid,
                                       const std::string& name);
// For all answers but `committed`. Only `rolled_back` is certain: all others leave the outcome unknown.
[[noreturn]] void throw_verdict(const wire::Answer& answer, const std::string& xid, const std::string& name);

// --- of calls between services

inline constexpr ErrorText<rolled_back, 1> unanswered_call{
    "VOW-5007", "'{}' called another service and has no answer from it",
    "call::answered() is to be told of every answer; a call that failed should throw", may_retry};
inline constexpr ErrorText<misuse, 1> bad_context{
    "VOW-5008",
    "'{}' was to be served as part of a transaction, but its request has no vow-context that can be read",
    "the caller sends the headers of tx::call() with its request, unchanged; both sides must speak the same "
    "version"};
inline constexpr ErrorText<rolled_back, 1> bad_answer{
    "VOW-5009", "a service that was called answered without saying what it prepared: {}",
    "the service sends the headers of client::serve()'s reply with its answer, unchanged"};
inline constexpr ErrorText<error, 1> shared_in_use{
    "VOW-5018", "another call of the same transaction is at work in its shared branch on {}",
    "let a transaction make the calls that share a branch one after the other", may_retry};
inline constexpr ErrorText<error, 4> service_refused{"VOW-5020", "{} did not do its part: {}{}", "{}"};
inline constexpr ErrorText<rolled_back, 3> service_silent{
    "VOW-5021", "{} has not answered, sent {} times: {}",
    "nothing of it remains, wherever the work came to: the transaction is rolled back; "
    "see whether the service runs and can be reached",
    may_retry};
inline constexpr ErrorText<rolled_back, 1> answer_not_kept{
    "VOW-5022",
    "'{}' was served before, and its answer was too long to be kept for a repetition of the request",
    "let the service answer less than 64 KiB", may_retry};
// The answer to the first request may be lost for good, so its work is undone instead of waiting for it.
inline constexpr ErrorText<rolled_back, 2> served_elsewhere{
    "VOW-5024", "'{}' was served before, by another process: {}",
    "if it happens often, let the requests of one transaction come to the same "
    "process",
    may_retry};
inline constexpr ErrorText<rolled_back, 1> being_served{
    "VOW-5025", "'{}' is still being served for an earlier request of the same call",
    "see what the first request waits for", may_retry};

// --- of rows

[[nodiscard]] std::string row_named(const row_request& about);

inline constexpr ErrorText<conflict, 3> row_changed{
    "VOW-5026", "{} in {} does not have version {}: another transaction has changed it", "read the row again",
    may_retry};
inline constexpr ErrorText<rolled_back, 3> row_held{"VOW-5027", "{} in {} could not be locked: {}",
                                                    "if it happens often, see what holds the row for so long",
                                                    may_retry};
inline constexpr ErrorText<misuse, 1> no_rows{"VOW-5028",
                                              "a row of {} was to be locked in a database that has no rows",
                                              "lock rows in PostgreSQL, MariaDB, MySQL and SQLite"};
inline constexpr ErrorText<misuse, 1> row_without_key{
    "VOW-5028", "a row of {} was to be locked, but no column of its key was named",
    "name the columns of the primary key, and what they hold"};
inline constexpr ErrorText<misuse, 3> row_refused{
    "VOW-5028", "{} in {} could not be asked for: {}",
    "see that the table has these columns, and one for the version if versions are compared "
    "(options::version_column)"};

// --- of actions

inline constexpr ErrorText<error, 1> action_unknown{
    "VOW-5010", "{name} waits for its end, but this process has no action{}",
    "add the action when the process starts, under the name that it had when the branch was made; it is "
    "tried again by itself",
    is_unknown_for_now};
inline constexpr ErrorText<error> attempted_before{
    "VOW-5012", "branch {branch} was attempted before, as {name}: this is a repetition of the request",
    "the first request may still succeed", may_retry};
inline constexpr ErrorText<rolled_back> cancelled_before{"VOW-5013",
                                                         "branch {branch} was cancelled before it was done",
                                                         "its transaction is rolled back", may_retry};
inline constexpr ErrorText<error> committed_before{
    "VOW-5014",
    "branch {branch} is committed already: this is a repetition of the request, which came too late",
    "nothing is to be done: the first request did the work", is_committed_already};
inline constexpr ErrorText<rolled_back, 1> too_late_for_database{
    "VOW-5015", "{name} cannot {}: by the database's clock, its transaction's deadline is past",
    "raise run_options::timeout; if it should not have been past, compare the clocks of "
    "the database and of the coordinator",
    may_retry};
inline constexpr ErrorText<error, 1> cannot_commit{
    "VOW-5016", "{name} cannot be committed: {}",
    "see whether the database was replaced or restored from a backup; then mark the branch as ended with "
    "`vow tx resolve`",
    is_unknown};
inline constexpr ErrorText<error> cannot_roll_back{
    "VOW-5017", "{name} cannot be rolled back: it is committed",
    "this should never happen; keep the database and report it", is_unknown};
inline constexpr ErrorText<rolled_back, 1> attempt_in_doubt{
    "VOW-5019",
    "branch {branch} is given up, since whether its local transaction is committed is not known: {}",
    "what there is of the branch is undone, at the latest when its deadline is "
    "past",
    may_retry};

inline constexpr ErrorText<misuse> unsound_name{"VOW-5245", "\"{name}\" is no name of a preparation",
                                                "take the preparation as the transaction gives it"};

// --- of all databases, each of which has its own code for them

inline constexpr ErrorText<error, 1> local_commit_in_doubt{
    "",
    "COMMIT of the local transaction of branch {branch} failed, and whether it is committed is not known: {}",
    "nothing needs to be done: its record tells whether it is committed", is_unknown_for_now};
inline constexpr ErrorText<outcome_unknown, 1> alone_in_doubt{
    "", "COMMIT of branch {branch} failed, and whether it is committed could not be found out in time: {}",
    "do not do it again; client::wait() in this process tells what became of it, as soon as the database "
    "answers",
    is_unknown};

// --- of sagas

inline constexpr ErrorText<error, 1> step_unknown{"VOW-5030", "this process has no step '{}' for sagas",
                                                  "add it with saga_step() when the process starts, under "
                                                  "the name that sagas call; it is tried again by itself",
                                                  may_retry};
inline constexpr ErrorText<error, 1> step_without_undo{
    "VOW-5031", "the step '{}' is done and has to be undone, but this process has no function for that",
    "give saga_step() one; until then its saga stays as it is, and is tried again by itself", may_retry};
inline constexpr ErrorText<error, 2> output_too_long{
    "VOW-5032", "the step '{}' returned {} bytes, and 65536 are allowed: it was rolled back",
    "keep large data in the database, and return what it can be found by"};
inline constexpr ErrorText<error> step_in_doubt{
    "VOW-5033",
    "the work of this saga's step has ended its local transaction by itself, so nobody knows how far it came",
    "take COMMIT, ROLLBACK and changes of tables out of it; look into the database, bring the step about by "
    "hand or undo it, and skip it: `vow saga skip`"};
inline constexpr ErrorText<saga_undone, 3> saga_turned_back{"VOW-5034", "saga '{}' has turned back{}", "{}"};
inline constexpr ErrorText<outcome_unknown, 1> saga_in_doubt{
    "VOW-5035", "how far the saga is is not known: {}",
    "client::wait_for_saga() or `vow saga show` tells what became of it", is_unknown};
inline constexpr ErrorText<misuse, 1> saga_refused{
    "VOW-5036", "the coordinator refuses what was asked of the saga: {}", "correct the program"};

// --- of named locks

inline constexpr ErrorText<unavailable, 2> lock_unavailable{
    "VOW-5040", "no coordinator has taken the request for the lock '{}': {}",
    "check the cluster with `vow cluster status`, and try again", may_retry};
inline constexpr ErrorText<lock_timeout, 2> lock_held{
    "VOW-5041", "the lock '{}' was not granted in time: it is held by {}",
    "wait longer, or see who holds it and who waits with `vow lock list`"};
inline constexpr ErrorText<deadlock, 1> lock_cycle{
    "VOW-5042", "deadlock: the caller wants the lock '{}', which the caller holds",
    "release what it holds and begin again; take locks in the same order everywhere", may_retry};
inline constexpr ErrorText<lock_lost, 2> lock_is_lost{
    "VOW-5043", "the lock '{}' is lost: {}",
    "take the lock anew, and read again whatever was read under the old one"};
inline constexpr ErrorText<rolled_back, 1> lock_without_transaction{
    "VOW-5044", "the transaction ended, or lost its lease, while it asked for the lock '{}'", "", may_retry};

}  // namespace vow::sdk

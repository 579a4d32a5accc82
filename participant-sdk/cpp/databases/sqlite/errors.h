// Errors of the SQLite adapter. See `vow explain`.
#pragma once

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sqlite::failures {

using sdk::ErrorTemplate, sdk::unknown_outcome, sdk::may_retry;

// Configuration and usage errors.

inline constexpr ErrorTemplate<misuse, 2> cannot_use{
    "VOW-5151", "SQLite cannot use {}: {}",
    "check that the path is a SQLite database and that this process can write to it and to its directory"};
inline constexpr ErrorTemplate<misuse, 2> no_wal{
    "VOW-5152", "the journal of {} is in mode {} and cannot be switched to WAL",
    "use a file on a local file system that supports shared memory"};
inline constexpr ErrorTemplate<misuse, 1> opened_twice{
    "VOW-5156", "this process already has a resource on {}",
    "reuse that resource: multiple connections to a WAL database are unsafe before SQLite 3.51.3"};
inline constexpr ErrorTemplate<misuse, 1> opened_before_fork{
    "VOW-5157", "the connection to {} was opened before fork()",
    "fork first, then create the client and its resources in each process"};
inline constexpr ErrorTemplate<misuse, 1> no_lock_file{
    "VOW-5158", "cannot create or open the lock file {}",
    "give this process write permission on the database's directory"};
inline constexpr ErrorTemplate<misuse, 2> not_permitted{
    "VOW-5161", "a statement in a branch on {} was rejected: {}",
    "run the statement outside a Vow transaction; it had no effect"};
inline constexpr ErrorTemplate<misuse> two_copies{
    "VOW-5164", "this process has two copies of SQLite: one in the application and one in a library",
    "link SQLite as a shared library everywhere: two copies break each other's locks on a file"};
inline constexpr ErrorTemplate<misuse, 1> hook_conflict{
    "VOW-5165", "the application has set a preupdate or commit hook on the connection to {}",
    "set the hook on another connection: SQLite allows one of each, and Vow needs both to track changes"};

// Errors of the work and of prepare().

inline constexpr ErrorTemplate<rolled_back, 1> no_fence_table{
    "VOW-5045", "the table vow_fence is missing in {} and cannot be created while a branch is active",
    "the next attempt creates the table", may_retry};
inline constexpr ErrorTemplate<rolled_back, 2> busy{
    "VOW-5250", "timed out waiting to write to {}: {}",
    "if this persists, find the prepared branch with `vow participants` or in the table vow_branch",
    may_retry};
inline constexpr ErrorTemplate<rolled_back, 2> prepare_failed{
    "VOW-5251", "the branch in {} could not be prepared: {}", "fix the problem that SQLite reports"};
inline constexpr ErrorTemplate<error, 2> statement_failed{"VOW-5252", "a statement in {} failed: {}",
                                                          "fix the statement or the data"};
inline constexpr ErrorTemplate<rolled_back, 1> dangling_keys{
    "VOW-5253", "the work in {} violates deferred foreign key constraints",
    "insert the referenced rows before the transaction commits"};
inline constexpr ErrorTemplate<rolled_back, 1> cancelled_before{
    "VOW-5254", "the branch {branch} in {} was rolled back before its work began",
    "no action is needed: the transaction has finished"};
inline constexpr ErrorTemplate<error, 1> duplicate_prepared{
    "VOW-5255", "the branch {branch} in {} is already prepared as {name}",
    "vote for that preparation; do not repeat the work"};
inline constexpr auto committed_before = sdk::already_committed.with_code("VOW-5256");
inline constexpr auto begun_too_late = sdk::database_deadline_passed.with_code("VOW-5257");
inline constexpr ErrorTemplate<rolled_back, 1> rolled_back_by_sqlite{
    "VOW-5262",
    "SQLite rolled back the work in {}: a statement or trigger failed with ROLLBACK as its conflict "
    "clause, or the disk is full",
    "use ABORT instead, which rolls back only the statement"};
// SQLite has a single writer, which here belongs to the same transaction, so waiting would deadlock.
inline constexpr ErrorTemplate<misuse, 1> blocked_by_own_branch{
    "VOW-5265", "an action on {} cannot run: a branch of the same transaction holds that database",
    "call actions before the transaction's first statement on that SQLite database, or use another file"};
inline constexpr ErrorTemplate<error, 2> action_failed{"VOW-5266",
                                                       "the local transaction of {name} in {} failed: {}",
                                                       "fix the problem that SQLite reports", may_retry};
inline constexpr auto local_commit_in_doubt = sdk::local_commit_in_doubt.with_code("VOW-5267");
inline constexpr auto committed_too_late = sdk::database_deadline_passed.with_code("VOW-5268");
inline constexpr auto one_phase_in_doubt = sdk::one_phase_in_doubt.with_code("VOW-5269");

// Errors of phase two. The branch may or may not be finished; retrying is safe in both cases.

inline constexpr ErrorTemplate<error, 1> branch_missing{
    "VOW-5258",
    "{} has no record of {name}: either it was committed and its row has expired, or it was prepared in a "
    "different file",
    "check that the file was not replaced or restored from a backup, then resolve the branch with `vow tx "
    "resolve`",
    unknown_outcome};
inline constexpr ErrorTemplate<error, 3> cannot_commit{
    "VOW-5259", "{name} cannot be committed in {}: the branch is recorded as {}, {}",
    "this is a bug; keep the file and report it", unknown_outcome};
inline constexpr ErrorTemplate<error, 2> changed_after_prepare{
    "VOW-5260",
    "cannot commit the branch prepared in {}: {} changed after prepare, by a writer that bypassed the guard "
    "triggers",
    "find that writer and revert its changes; the commit then succeeds automatically", unknown_outcome};
inline constexpr auto cannot_roll_back = sdk::cannot_roll_back.with_code("VOW-5261");
inline constexpr ErrorTemplate<error, 4> unavailable{
    "VOW-5263", "{} in {}: {}", "{}Vow retries automatically", sdk::retryable_unknown_outcome};
inline constexpr ErrorTemplate<error, 3> unreadable{
    "VOW-5264", "{} in {}: the stored row images are unreadable: {}",
    "finish the branch with the version of Vow that prepared it", unknown_outcome};

}  // namespace vow::sqlite::failures

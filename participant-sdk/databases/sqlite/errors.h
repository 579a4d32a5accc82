// What the adapter throws, and in which words. `vow explain` explains the codes.
#pragma once

#include "participant-sdk/support/errors.h"

namespace vow::sqlite::failures {

using sdk::ErrorText, sdk::is_unknown, sdk::may_retry;

// --- the database cannot be used as it is set up

inline constexpr ErrorText<misuse, 2> cannot_use{
    "VOW-5151", "SQLite cannot use {}: {}",
    "check that the path leads to a SQLite database which this process may write to, in a directory where it "
    "may make files"};
inline constexpr ErrorText<misuse, 2> no_wal{
    "VOW-5152", "the journal of {} is in mode {} and will not be in WAL",
    "keep it in a file on a local file system that has shared memory"};
inline constexpr ErrorText<misuse, 1> opened_twice{
    "VOW-5156", "this process already has a resource on {}",
    "use that one: several connections of one process to a database in WAL mode are not safe with SQLite "
    "before 3.51.3"};
inline constexpr ErrorText<misuse, 1> opened_before_fork{
    "VOW-5157", "the connection to {} was opened before fork()",
    "fork first, and make the client and its resources in each process"};
inline constexpr ErrorText<misuse, 1> no_lock_file{
    "VOW-5158", "the file {} cannot be made or opened",
    "let this process make files in the directory of its database"};
inline constexpr ErrorText<misuse, 2> not_permitted{
    "VOW-5161", "a statement in a branch on {} was refused: {}",
    "do that outside of a transaction of Vow's; nothing of the statement was done"};
inline constexpr ErrorText<misuse> two_copies{
    "VOW-5164", "this process has two copies of SQLite: one that the program links, and one in a library",
    "link SQLite as a shared library everywhere: two copies break each other's locks on a file"};
inline constexpr ErrorText<misuse, 1> hook_in_the_way{
    "VOW-5165", "the program has a preupdate or commit hook of its own on the connection to {}",
    "use another connection for what needs the hook: SQLite has room for one of each, and Vow needs them to "
    "know what a branch changes"};

// --- work that could not be done

inline constexpr ErrorText<rolled_back, 1> no_fence_table{
    "VOW-5045", "the table vow_fence is missing in {}, and cannot be made while a branch is at work",
    "the next attempt creates the table", may_retry};
inline constexpr ErrorText<rolled_back, 2> busy{
    "VOW-5250", "no write to {} could begin in time: {}",
    "if it persists, `vow participants` and the table vow_branch say whose "
    "branch is prepared",
    may_retry};
inline constexpr ErrorText<rolled_back, 2> not_prepared{
    "VOW-5251", "the branch in {} could not be prepared: {}", "fix the problem that SQLite reports"};
inline constexpr ErrorText<error, 2> statement_failed{
    "VOW-5252", "a statement in {} failed: {}",
    "the transaction can go on without the statement, unless SQLite has rolled back all of it; or let it "
    "roll back"};
inline constexpr ErrorText<rolled_back, 1> dangling_keys{
    "VOW-5253", "the work in {} leaves deferred foreign keys that lead nowhere",
    "insert the rows that are referred to, before the transaction commits"};
inline constexpr ErrorText<rolled_back, 1> cancelled_before{
    "VOW-5254", "the branch {branch} in {} was rolled back before its work began",
    "nothing is to be done: the transaction is over"};
inline constexpr ErrorText<error, 1> there_already{"VOW-5255",
                                                   "the branch {branch} in {} is prepared already, as {name}",
                                                   "vote for that preparation; do not repeat the work"};
inline constexpr auto committed_before = sdk::committed_before.with_code("VOW-5256");
inline constexpr auto begun_too_late = sdk::too_late_for_database.with_code("VOW-5257");
inline constexpr ErrorText<rolled_back, 1> rolled_back_by_sqlite{
    "VOW-5262",
    "SQLite has rolled back the work in {}: a statement or trigger failed with ROLLBACK as its conflict "
    "clause, or there was no room",
    "use ABORT in its place, which undoes the statement alone"};
// SQLite has one writer at a time, and here it belongs to the same transaction: waiting would not help.
inline constexpr ErrorText<misuse, 1> own_branch_in_the_way{
    "VOW-5265", "an action on {} cannot run: a branch of the same transaction has that database for itself",
    "let a transaction use its actions before the first statement of its branch in the same SQLite database, "
    "or keep them in another file"};
inline constexpr ErrorText<error, 2> action_not_done{"VOW-5266",
                                                     "the local transaction of {name} in {} was not done: {}",
                                                     "fix the problem that SQLite reports", may_retry};
inline constexpr auto local_commit_in_doubt = sdk::local_commit_in_doubt.with_code("VOW-5267");
inline constexpr auto committed_too_late = sdk::too_late_for_database.with_code("VOW-5268");
inline constexpr auto alone_in_doubt = sdk::alone_in_doubt.with_code("VOW-5269");

// --- ending a prepared branch failed. It is still prepared or has ended; either way it may be ended again

inline constexpr ErrorText<error, 1> not_on_record{
    "VOW-5258",
    "nothing is on record in {} of {name}: it was committed so long ago that its row is cleaned away, or the "
    "file is not the one that it was prepared in",
    "check that the file was not replaced or restored from a backup; then mark the branch as ended with `vow "
    "tx resolve`",
    is_unknown};
inline constexpr ErrorText<error, 3> cannot_commit{
    "VOW-5259", "{name} cannot be committed in {}: the branch is on record as {}, {}",
    "this should never happen; keep the file and report it", is_unknown};
inline constexpr ErrorText<error, 2> changed_behind{
    "VOW-5260",
    "the branch prepared in {} is not committed: {} changed while it was held, by a writer that passed the "
    "guard triggers by",
    "find that writer, and restore what it changed; then the commit succeeds by itself", is_unknown};
inline constexpr auto cannot_roll_back = sdk::cannot_roll_back.with_code("VOW-5261");
inline constexpr ErrorText<error, 4> not_now{"VOW-5263", "{} in {} now: {}", "{}it is tried again by itself",
                                             sdk::is_unknown_for_now};
inline constexpr ErrorText<error, 3> unreadable{"VOW-5264", "{} in {}: what is kept there cannot be read: {}",
                                                "end it with the version of Vow that prepared it",
                                                is_unknown};

}  // namespace vow::sqlite::failures

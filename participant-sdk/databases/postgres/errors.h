// What the adapter throws, and in which words. `vow explain` explains the codes.
#pragma once

#include "participant-sdk/support/errors.h"

namespace vow::postgres::failures {

using sdk::ErrorText, sdk::is_unknown, sdk::may_retry;

// --- the database cannot be used as it is set up

inline constexpr ErrorText<misuse, 2> unfit{
    "VOW-5110", "the PostgreSQL database cannot keep a vow as it is set up: {}", "{}"};
inline constexpr ErrorText<misuse> preparing_is_off{
    "VOW-5111",
    "preparing {name} failed: the server has max_prepared_transactions = 0, so it prepares nothing",
    "set max_prepared_transactions in postgresql.conf, at least as large as max_connections, and restart the "
    "server"};
inline constexpr ErrorText<misuse, 2> not_permitted{
    "VOW-5112", "{} {name} is not permitted: {}",
    "only the role that prepared a transaction, or a superuser, may end it: let all processes that share "
    "this resource connect as the same role"};
inline constexpr ErrorText<misuse, 2> wrong_database{
    "VOW-5113", "{} {name} is not possible here: {}",
    "connect this resource to the database where the branch was prepared; two databases must not share one "
    "resource name"};

// --- work that could not be done now

inline constexpr ErrorText<error, 1> no_connection_free{
    "VOW-5210", "no connection to PostgreSQL was free in time: all {} are at work",
    "raise options::connections_max, or run fewer transactions at a time", may_retry};
inline constexpr ErrorText<error, 1> not_connected{
    "VOW-5211", "connecting to PostgreSQL failed: {}",
    "check that the server runs and that the connection string is right", may_retry};
inline constexpr ErrorText<error> another_is_at_it{
    "VOW-5212", "branch {branch} is being worked on by another request at this moment",
    "repeat the request when the other one is done; it is then answered from what that one left", may_retry};
inline constexpr ErrorText<error> there_already{
    "VOW-5213", "branch {branch} is prepared already, as {name}",
    "answer the request from what the first one left; the branch ends with its transaction"};
inline constexpr ErrorText<error, 1> not_begun{"VOW-5220",
                                               "beginning branch {branch} in PostgreSQL failed: {}",
                                               "nothing was done yet; the cause is in the server's words"};
inline constexpr ErrorText<error, 2> not_readable{
    "VOW-5224", "{} in PostgreSQL failed: {}",
    "it is tried again by itself; the cause is in the server's words", may_retry};

// --- of prepare(): nothing is left of the work, unless they say otherwise

inline constexpr ErrorText<misuse, 2> cannot_be_prepared{
    "VOW-5214", "preparing {name} failed, and its work is rolled back: {}", "{}"};
inline constexpr ErrorText<error, 1> no_room_to_prepare{
    "VOW-5215",
    "preparing {name} failed, and its work is rolled back: the server's room for prepared transactions is "
    "used up ({})",
    "raise max_prepared_transactions, at least to max_connections, and restart the server; look with `select "
    "* from pg_prepared_xacts` for what was left behind",
    may_retry};
inline constexpr ErrorText<error, 1> not_prepared{"VOW-5216",
                                                  "preparing {name} failed, and its work is rolled back: {}",
                                                  "the cause is in the server's words; what failed is one of "
                                                  "the statements of this branch, or a deferred constraint"};
inline constexpr ErrorText<misuse> ended_by_its_work{
    "VOW-5217",
    "branch {branch} has no transaction any more: its work ran COMMIT, ROLLBACK or PREPARE TRANSACTION by "
    "itself",
    "take those statements out of the work; what it committed by itself stays committed, and must be looked "
    "at"};
inline constexpr ErrorText<error, 1> connection_lost{
    "VOW-5218",
    "the connection to PostgreSQL was lost, or the statement cancelled, before {name} was prepared; its work "
    "is rolled back: {}",
    "check the server's log and the network", may_retry};
inline constexpr ErrorText<error, 1> preparing_in_doubt{
    "VOW-5219",
    "the connection to PostgreSQL was lost, or the statement cancelled, while {name} was being prepared, and "
    "whether it is could not be found out in time: {}",
    "it has not voted, so its transaction is rolled back; if it is prepared, or comes to be, recovery rolls "
    "it back. Until then its locks may be held",
    may_retry};

// --- of phase two. Not retryable: the transaction has its outcome; running it again would do it twice

inline constexpr ErrorText<error, 2> not_ended{
    "VOW-5221", "{} {name} failed, or its answer was lost: {}",
    "nothing needs to be done: it is tried again until it is known to be done", is_unknown};
inline constexpr ErrorText<error, 2> ended_otherwise{
    "VOW-5222", "{} {name} is not possible: somebody else has {} it",
    "find out who ended it by hand; this database now differs from the others of the transaction, and must "
    "be mended",
    is_unknown};
inline constexpr ErrorText<error, 1> end_unknown{
    "VOW-5223", "the transaction of {name} is committed, but nothing of that name is prepared, and {}",
    "after a failover or a restore a prepared branch may be lost: check whether its work is in the database, "
    "then settle the branch with `vow tx resolve`",
    sdk::is_committed_already};

// --- of local transactions that are recorded

inline constexpr ErrorText<error, 1> not_done{
    "VOW-5225", "the local transaction of branch {branch} in PostgreSQL was not done: {}",
    "the cause is in the server's message"};
inline constexpr auto local_commit_in_doubt = sdk::local_commit_in_doubt.with_code("VOW-5226");
inline constexpr auto too_late = sdk::too_late_for_database.with_code("VOW-5227");
inline constexpr auto alone_in_doubt = sdk::alone_in_doubt.with_code("VOW-5228");

}  // namespace vow::postgres::failures

// Errors of the PostgreSQL adapter. See `vow explain`.
#pragma once

#include "participant-sdk/cpp/support/errors.h"

namespace vow::postgres::failures {

using sdk::ErrorTemplate, sdk::unknown_outcome, sdk::may_retry;

// Configuration errors.

inline constexpr ErrorTemplate<misuse, 2> misconfigured{"VOW-5110",
                                                        "the PostgreSQL database is misconfigured: {}", "{}"};
inline constexpr ErrorTemplate<misuse> prepare_disabled{
    "VOW-5111", "preparing {name} failed: prepared transactions are disabled (max_prepared_transactions = 0)",
    "set max_prepared_transactions to at least max_connections in postgresql.conf and restart the server"};
inline constexpr ErrorTemplate<misuse, 2> not_permitted{
    "VOW-5112", "{} {name} is not permitted: {}",
    "only the role that prepared a transaction, or a superuser, may finish it: connect all processes of "
    "this resource as the same role"};
inline constexpr ErrorTemplate<misuse, 2> wrong_database{
    "VOW-5113", "{} {name} failed in this database: {}",
    "connect this resource to the database where the branch was prepared; two databases must not share one "
    "resource name"};

// Errors before the work begins, and errors of internal queries.

inline constexpr ErrorTemplate<error, 1> pool_exhausted{
    "VOW-5210", "timed out waiting for a PostgreSQL connection: all {} are in use",
    "raise options::max_connections, or run fewer concurrent transactions", may_retry};
inline constexpr ErrorTemplate<error, 1> connect_failed{
    "VOW-5211", "connecting to PostgreSQL failed: {}",
    "check that the server is running and the connection string is correct", may_retry};
inline constexpr ErrorTemplate<error> duplicate_active{"VOW-5212",
                                                       "branch {branch} is active in another request",
                                                       "retry after the other request completes", may_retry};
inline constexpr ErrorTemplate<error> duplicate_prepared{
    "VOW-5213", "branch {branch} is already prepared as {name}",
    "reuse the existing preparation; the branch finishes with its transaction"};
inline constexpr ErrorTemplate<error, 1> begin_failed{"VOW-5220",
                                                      "beginning branch {branch} in PostgreSQL failed: {}",
                                                      "no work has run; see the server's message"};
inline constexpr ErrorTemplate<error, 2> query_failed{"VOW-5224", "{} in PostgreSQL failed: {}",
                                                      "Vow retries automatically; see the server's message",
                                                      may_retry};
inline constexpr ErrorTemplate<misuse, 2> query_rejected{
    "VOW-5127", "{} in PostgreSQL was rejected: {}",
    "check the role's privileges with `vow doctor`; if it may not create Vow's tables, create them with the "
    "output of `vow doctor --print-sql postgresql`"};

// Errors of prepare(). The work is rolled back unless the message says otherwise.

inline constexpr ErrorTemplate<misuse, 2> cannot_be_prepared{
    "VOW-5214", "preparing {name} failed, and its work is rolled back: {}", "{}"};
inline constexpr ErrorTemplate<error, 1> too_many_prepared{
    "VOW-5215", "preparing {name} failed, and its work is rolled back: too many prepared transactions ({})",
    "raise max_prepared_transactions to at least max_connections and restart the server; check "
    "pg_prepared_xacts for orphaned transactions",
    may_retry};
inline constexpr ErrorTemplate<error, 1> prepare_failed{
    "VOW-5216", "preparing {name} failed, and its work is rolled back: {}",
    "see the server's message; a statement of this branch or a "
    "deferred constraint failed"};
inline constexpr ErrorTemplate<misuse> ended_by_application{
    "VOW-5217",
    "branch {branch} has no open transaction: the application ran COMMIT, ROLLBACK or PREPARE TRANSACTION",
    "remove those statements; review any changes that the application committed, because they are not "
    "rolled back"};
inline constexpr ErrorTemplate<error, 1> connection_lost{
    "VOW-5218",
    "the connection to PostgreSQL was lost, or the statement cancelled, before {name} was prepared; its work "
    "is rolled back: {}",
    "check the server's log and the network", may_retry};
inline constexpr ErrorTemplate<error, 1> prepare_in_doubt{
    "VOW-5219",
    "the connection to PostgreSQL was lost, or the statement cancelled, while {name} was being prepared, and "
    "the branch is still in doubt: {}",
    "the branch has not voted, so its transaction rolls back; recovery rolls back the branch if it was "
    "prepared, and its locks may be held until then",
    may_retry};

// Errors of phase two. Not retryable: rerunning a decided transaction would repeat it.

inline constexpr ErrorTemplate<error, 2> phase_two_failed{
    "VOW-5221", "{} {name} failed, or its response was lost: {}",
    "no action is needed: Vow retries until it succeeds", unknown_outcome};
inline constexpr ErrorTemplate<error, 2> outcome_mismatch{
    "VOW-5222", "{} {name} failed: the branch was already {} outside Vow",
    "this database is now inconsistent with the other participants; find out who finished the branch "
    "manually, and repair the data",
    unknown_outcome};
inline constexpr ErrorTemplate<error, 1> branch_missing{
    "VOW-5223", "the transaction of {name} is committed, but the branch is not prepared, and {}",
    "a failover or restore can lose a prepared branch: check whether its changes are in the database, "
    "then resolve the branch with `vow tx resolve`",
    sdk::committed_outcome};

// Errors of local transactions on vow_branch.

inline constexpr ErrorTemplate<error, 1> local_transaction_failed{
    "VOW-5225", "the local transaction of branch {branch} in PostgreSQL failed: {}",
    "see the server's message"};
inline constexpr auto local_commit_in_doubt = sdk::local_commit_in_doubt.with_code("VOW-5226");
inline constexpr auto deadline_passed = sdk::database_deadline_passed.with_code("VOW-5227");
inline constexpr auto one_phase_in_doubt = sdk::one_phase_in_doubt.with_code("VOW-5228");

}  // namespace vow::postgres::failures

// Code generated from common/errors by `./dev generate`. DO NOT EDIT.
// clang-format off
#pragma once

#include "participant-sdk/cpp/support/errors.h"

namespace vow::postgres::failures {

inline constexpr sdk::ErrorTemplate<vow::error, 1> local_commit_in_doubt{
    "VOW-5019", "COMMIT of the local transaction of branch {branch} failed, and its outcome is unknown: {}",
    "no action is needed: the branch's row records the outcome", sdk::retryable_unknown_outcome};
inline constexpr sdk::ErrorTemplate<vow::misuse, 2> misconfigured{
    "VOW-5110", "the PostgreSQL database is misconfigured: {}",
    "{}", {}};
inline constexpr sdk::ErrorTemplate<vow::misuse, 0> prepare_disabled{
    "VOW-5110", "preparing {name} failed: prepared transactions are disabled (max_prepared_transactions = 0)",
    "set max_prepared_transactions to at least max_connections in postgresql.conf, or in the parameter group or flags of a managed service, and restart the server", {}};
inline constexpr sdk::ErrorTemplate<vow::misuse, 2> not_permitted{
    "VOW-5112", "{} {name} is not permitted: {}",
    "only the role that prepared a transaction, or a superuser, may finish it: connect all processes of this resource as the same role", {}};
inline constexpr sdk::ErrorTemplate<vow::misuse, 2> wrong_database{
    "VOW-5112", "{} {name} failed in this database: {}",
    "connect this resource to the database where the branch was prepared; two databases must not share one resource name", {}};
inline constexpr sdk::ErrorTemplate<vow::error, 1> too_many_prepared{
    "VOW-5114", "preparing {name} failed, and its work is rolled back: too many prepared transactions ({})",
    "raise max_prepared_transactions to at least max_connections and restart the server; check pg_prepared_xacts for orphaned transactions", sdk::may_retry};
inline constexpr sdk::ErrorTemplate<vow::misuse, 2> query_rejected{
    "VOW-5127", "{} in PostgreSQL was rejected: {}",
    "check the role's privileges with `vow doctor`; if it may not create Vow's tables, create them with the output of `vow doctor --print-sql postgresql`", {}};
inline constexpr sdk::ErrorTemplate<vow::misuse, 2> cannot_be_prepared{
    "VOW-5161", "preparing {name} failed, and its work is rolled back: {}",
    "{}", {}};
inline constexpr sdk::ErrorTemplate<vow::error, 1> pool_exhausted{
    "VOW-5210", "timed out waiting for a PostgreSQL connection: all {} are in use",
    "raise options::max_connections, or run fewer concurrent transactions", sdk::may_retry};
inline constexpr sdk::ErrorTemplate<vow::error, 1> prepare_failed{
    "VOW-5216", "preparing {name} failed, and its work is rolled back: {}",
    "see the server's message; a statement of this branch or a deferred constraint failed", {}};
inline constexpr sdk::ErrorTemplate<vow::misuse, 0> ended_by_application{
    "VOW-5217", "branch {branch} has no open transaction: the application ran COMMIT, ROLLBACK, PREPARE TRANSACTION or RESET ALL",
    "remove those statements; review any changes that the application committed, because they are not rolled back", {}};
inline constexpr sdk::ErrorTemplate<vow::misuse, 1> rejected_by_driver{
    "VOW-5217", "branch {branch} is rolled back, because libpqxx rejects further statements in it: {}",
    "do not call abort(), and close each stream, pipeline and subtransaction; to roll back, throw or return vow::rollback_with()", {}};
inline constexpr sdk::ErrorTemplate<vow::error, 1> prepare_in_doubt{
    "VOW-5219", "the connection to PostgreSQL was lost, or the statement cancelled, while {name} was being prepared, and the branch is still in doubt: {}",
    "the branch has not voted, so its transaction rolls back; recovery rolls back the branch if it was prepared, and its locks may be held until then", sdk::may_retry};
inline constexpr sdk::ErrorTemplate<vow::error, 2> phase_two_failed{
    "VOW-5221", "{} {name} failed, or its response was lost: {}",
    "no action is needed: Vow retries until it succeeds", sdk::unknown_outcome};
inline constexpr sdk::ErrorTemplate<vow::error, 2> query_failed{
    "VOW-5221", "{} in PostgreSQL failed: {}",
    "Vow retries automatically; see the server's message", sdk::may_retry};
inline constexpr sdk::ErrorTemplate<vow::outcome_unknown, 1> one_phase_in_doubt{
    "VOW-5228", "COMMIT of branch {branch} failed, and its outcome could not be determined in time: {}",
    "do not retry; call client::wait_for_outcome() in this process to get the outcome once the database is reachable", sdk::unknown_outcome};
inline constexpr sdk::ErrorTemplate<vow::error, 1> connect_failed{
    "VOW-5230", "connecting to PostgreSQL failed: {}",
    "check that the server is running and the connection string is correct", sdk::may_retry};
inline constexpr sdk::ErrorTemplate<vow::error, 1> connection_lost{
    "VOW-5230", "the connection to PostgreSQL was lost, or the statement cancelled, before {name} was prepared; its work is rolled back: {}",
    "check the server's log and the network", sdk::may_retry};
inline constexpr sdk::ErrorTemplate<vow::error, 1> begin_failed{
    "VOW-5249", "beginning branch {branch} in PostgreSQL failed: {}",
    "no work has run; see the server's message", {}};
inline constexpr sdk::ErrorTemplate<vow::error, 1> local_transaction_failed{
    "VOW-5249", "the local transaction of branch {branch} in PostgreSQL failed: {}",
    "see the server's message", {}};

}  // namespace vow::postgres::failures

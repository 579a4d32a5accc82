// What the adapter throws, beside what error_mapping.h makes of the server's errors. `vow explain` explains the codes.
#pragma once

#include "participant-sdk/support/errors.h"

namespace vow::mysql::failures {

using sdk::ErrorText, sdk::may_retry;

inline constexpr ErrorText<misuse, 3> wrong_engine{
    "VOW-5144", "the table {} is kept by the engine {}, which rolls nothing back",
    "ALTER TABLE {} ENGINE = InnoDB"};
inline constexpr ErrorText<error, 2> none_free{
    "VOW-5235", "all {} connections of the resource are in use, and none came back in {} ms",
    "raise connections_max if it happens often. Branches hold theirs until the "
    "transaction is ended",
    may_retry};
inline constexpr ErrorText<error, 2> held_by_another{
    "VOW-5236",
    "{} of {name} is not possible now: {} holds the branch, and nobody else can end it until that session "
    "closes",
    "it is tried again by itself. If the program that prepared it is gone, the server closes its session in "
    "a while; KILL closes it at once, and loses nothing",
    sdk::is_unknown_for_now};
inline constexpr ErrorText<error, 2> other_server{
    "VOW-5237",
    "XA COMMIT of {name} found nothing, and another server answers than the one where it was prepared: it "
    "may be lost. There: {}; here: {}",
    "see whether a replica was promoted that never had it, or whether the address leads elsewhere; if the "
    "work is there all the same, start this program again",
    sdk::is_unknown};
inline constexpr ErrorText<rolled_back, 3> left_the_branch{
    "VOW-5238",
    "{} of {name} failed: the session is not in the branch any more, so its work is lost ({}: {})",
    "do not reset, reconnect or change the user of the connection in a transaction, and end no XA "
    "transaction on it"};
inline constexpr ErrorText<error, 1> preparing_in_doubt{
    "VOW-5239",
    "the connection was lost in XA PREPARE of {name}, and nobody could say whether it is prepared ({})",
    "what may be left of this one is rolled back by itself once the server "
    "answers",
    may_retry};
inline constexpr ErrorText<misuse> no_connection{
    "VOW-5246", "the function that connects returned nothing",
    "let it throw what went wrong, or return an open connection"};
inline constexpr ErrorText<misuse, 2> not_now{"VOW-5247", "the branch {name} is {}: {}",
                                              "run statements before the transaction ends, and end it once"};
inline constexpr ErrorText<error, 1> repeated{
    "VOW-5248", "the branch {branch} is {}: this is a repetition of the request",
    "the first request may still succeed", may_retry};
inline constexpr auto local_commit_in_doubt = sdk::local_commit_in_doubt.with_code("VOW-5270");
inline constexpr ErrorText<misuse> ended_by_its_work{
    "VOW-5271",
    "the local transaction of branch {branch} was over before its end: the work ran COMMIT or ROLLBACK, "
    "changed tables, or went on after the server had rolled it back for a deadlock",
    "take such statements out of the work, and let errors of the others reach Vow; what it committed by "
    "itself stays committed, and must be looked at"};
inline constexpr auto too_late = sdk::too_late_for_database.with_code("VOW-5272");
inline constexpr auto alone_in_doubt = sdk::alone_in_doubt.with_code("VOW-5273");

}  // namespace vow::mysql::failures

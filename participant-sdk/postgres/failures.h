// What the adapter throws, and in which words. `vow explain` explains the codes.
#pragma once

#include <string>

#include "vow/branch.h"
#include "vow/error.h"
#include "vow/sql.h"

namespace vow::postgres::failures {

// --- 51xx: the database cannot be used as it is set up
[[nodiscard]] misuse unfit(const std::string& problems, const std::string& remedies);
[[nodiscard]] misuse preparing_is_off(const preparation& as);
// `verb`: "commit prepared".
[[nodiscard]] misuse not_permitted(const preparation& which, const std::string& verb,
                                   const sql::problem& why);
[[nodiscard]] misuse wrong_database(const preparation& which, const std::string& verb,
                                    const sql::problem& why);

// --- 52xx: work that could not be done now
[[nodiscard]] error no_connection_free(std::size_t connections_max);
[[nodiscard]] error not_connected(const std::string& words);
[[nodiscard]] error another_is_at_it(const preparation& as);
[[nodiscard]] already_prepared there_already(const preparation& found);
[[nodiscard]] error not_begun(const preparation& as, const sql::problem& why);
[[nodiscard]] error not_readable(const std::string& doing, const std::string& words);

// --- of prepare(): nothing is left of the work, unless they say otherwise
[[nodiscard]] misuse ended_by_its_work(const preparation& as);
[[nodiscard]] misuse cannot_be_prepared(const preparation& as, const std::string& words);
[[nodiscard]] error no_room_to_prepare(const preparation& as, const std::string& words);
[[nodiscard]] error not_prepared(const preparation& as, const sql::problem& why);
[[nodiscard]] error connection_lost(const preparation& as, const std::string& words);
[[nodiscard]] error preparing_in_doubt(const preparation& as, const std::string& words);

// --- of phase two. Not retryable: the transaction has its outcome; running it again would do it twice
[[nodiscard]] error not_ended(const preparation& which, const std::string& verb, const std::string& words);
[[nodiscard]] error ended_otherwise(const preparation& which, const std::string& verb, const std::string& as);
[[nodiscard]] error other_server(const preparation& which, const std::string& now);

// --- of local transactions that are recorded
[[nodiscard]] error not_done(const preparation& as, const sql::problem& why);
[[nodiscard]] error local_commit_in_doubt(const preparation& as, const std::string& words);

// --- of a branch that is the only one of its transaction, and commits without the coordinator
[[nodiscard]] rolled_back committed_too_late(const preparation& as);
[[nodiscard]] outcome_unknown alone_in_doubt(const preparation& as, const std::string& words);

}  // namespace vow::postgres::failures

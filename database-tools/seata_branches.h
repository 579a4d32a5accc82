// Reads the state that Seata's clients leave in PostgreSQL, MariaDB and MySQL.
//
//    Source                         Mode   State
//    prepared XA transaction        xa     prepared
//    undo_log, log_status 0         at     prepared
//    undo_log, log_status 1         at     cancelled: the rollback arrived before the local commit
//    tcc_fence_log, status 1        tcc    prepared
//    tcc_fence_log, status 2        tcc    committed
//    tcc_fence_log, status 3 or 4   tcc    cancelled
//
// Such a branch is represented as a preparation with the decimal branch id and the nonce 0. Branches with the
// xids of another coordinator are skipped.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "database-tools/participant_database.h"

#include "vow/sql.h"

namespace vow {

[[nodiscard]] inline bool is_seata_branch(const preparation& id) { return id.nonce == 0; }
// Returns true for the name of a database that only Seata's clients use, and that has none of Vow's tables.
[[nodiscard]] inline bool is_seata_resource(const std::string& name) { return name.starts_with("jdbc:"); }
// Returns "<xid>-<branch id>" for a Seata branch, as its client logs it, and otherwise the prepared name.
[[nodiscard]] std::string branch_label(const preparation& id);

// Returns the statement that commits or rolls back a prepared XA branch.
[[nodiscard]] std::string seata_xa_statement(DatabaseUrl::Kind kind, const preparation& id, bool commit);

// Both throw sql::failure. A database without Seata's tables yields no rows from them. The first reads the
// newest max_listed_branches rows of each table, and adds the tables that may have more to `truncated`.
[[nodiscard]] std::vector<PreparedBranch> prepared_seata_branches(sql::connection& connection,
                                                                  DatabaseUrl::Kind kind,
                                                                  std::set<std::string>& truncated);
// Returns at most `query.limit` rows of each table, newest first.
[[nodiscard]] std::vector<FinishedBranch> finished_seata_branches(sql::connection& connection,
                                                                  DatabaseUrl::Kind kind,
                                                                  const FinishedQuery& query);

}  // namespace vow

// The XA branches that Seata's clients prepare. Their XA ID has the format 9752, the xid as its global part,
// and "-<branch id>" as its qualifier.
//
// Such a branch is represented as a preparation with the decimal branch id and the nonce 0. Branches with the
// xids of another coordinator are skipped.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "vow/database.h"
#include "vow/sql.h"

namespace vow::sql {

inline constexpr std::string_view seata_format_id = "9752";

// Accepts only digits and xids, so that the result is safe in a statement.
[[nodiscard]] std::optional<preparation> make_seata_id(std::string_view xid, std::string_view branch_id);
// Parses the name under which the JDBC driver prepares a Seata branch in PostgreSQL.
[[nodiscard]] std::optional<preparation> parse_seata_gid(std::string_view gid);

// Returns the prepared branches of the connection's database, oldest first. Throws `failure`.
[[nodiscard]] std::vector<database::prepared_branch> list_seata_xa_in_postgres(connection& conn);
// Returns the prepared branches of the whole server, which does not report their age. Throws `failure`.
[[nodiscard]] std::vector<database::prepared_branch> list_seata_xa_in_mysql(connection& conn);

}  // namespace vow::sql

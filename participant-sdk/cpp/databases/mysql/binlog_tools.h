// Detection of tools that read the binary log. The server logs a branch's rows at its prepare, and most readers
// never undo them after a rollback (docs/concepts/limitations.md, "Tools that read the binary log").
#pragma once

#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/sql/branch_table.h"

#include "vow/doctor.h"

namespace vow::mysql {

// The tools that a user can see. Each member is a short list for display, or empty.
struct BinlogTools {
  std::string working_tables{};  // of gh-ost and Spirit, in the session's database
  std::string readers{};         // as USER@HOST; neither trusted nor known to be replicas

  bool operator==(const BinlogTools&) const = default;
};

// Looks for the tools, and opens none of the database's tables. A missing privilege is no error.
[[nodiscard]] BinlogTools find_binlog_tools(const sql::RunFunction& run,
                                            const std::vector<std::string>& trusted_users);

// Returns an error for the working tables, and a warning for the readers.
[[nodiscard]] std::vector<finding> to_findings(const BinlogTools& tools);

// Returns an informational finding for each kind of tool that the user cannot see.
[[nodiscard]] std::vector<finding> check_binlog_privileges(const sql::RunFunction& run);

}  // namespace vow::mysql

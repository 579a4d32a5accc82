// Read-only checks that a server is configured for durable prepared transactions. Used by `vow doctor` and
// when a resource starts.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/mysql/session.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"

#include "vow/doctor.h"
#include "vow/mysql/options.h"

namespace vow::mysql {

using Settings = std::map<std::string, std::string>;
// Checks the global variables, and the number of `replicas`. `version` is the result of VERSION().
[[nodiscard]] std::vector<finding> check_settings(const Settings& variables, const std::string& version,
                                                  const options& opts = {});

// Returns whether the server replicates from a source, or nothing if the user may not see that. A replica that
// is stopped counts too.
[[nodiscard]] std::optional<bool> is_replica(const sql::RunFunction& run);

// Checks the settings and privileges. It opens none of the database's tables, which may be locked. `conn` must use
// the same database and user as the branches. Throws if the server does not respond.
[[nodiscard]] std::vector<finding> check(Session& conn, const options& opts = {});
// Runs check(), and also checks the readers of the binary log, the storage engines, Vow's tables and the version
// columns. Its additional findings never prevent the start of a service.
[[nodiscard]] std::vector<finding> diagnose(Session& conn, const options& opts = {});

// Throws for the first error finding that is not in options::ignored_findings.
void throw_if_unusable(const std::vector<finding>& findings, const options& opts,
                       const std::string& database);

}  // namespace vow::mysql

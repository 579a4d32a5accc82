// Read-only checks that a PostgreSQL database is configured for durable prepared transactions. Used by `vow
// doctor` and when a resource starts.
#pragma once

#include <vector>

#include "vow/doctor.h"
#include "vow/postgres/options.h"
#include "vow/sql.h"

namespace vow::postgres {

class Session;

// Checks the server's configuration. A finding is an error if a branch could not be prepared safely.
[[nodiscard]] std::vector<finding> check(sql::connection& conn, const options& opts = {});
// Like the overload above, within the session's deadline.
[[nodiscard]] std::vector<finding> check(Session& conn, const options& opts);
// Like the overloads above, but opens and releases its own connection.
[[nodiscard]] std::vector<finding> check(const sql::connect_function& connect, const options& opts = {});
// Runs check(), and also checks the owners of prepared branches, Vow's tables and the version columns. An error
// that prevents only prepares becomes a warning.
[[nodiscard]] std::vector<finding> diagnose(const sql::connect_function& connect, const options& opts = {});

// Returns whether the finding is an error that affects only the branches that must be prepared.
[[nodiscard]] bool prevents_only_prepare(const finding& item);
// Throws if any finding is an error.
void throw_if_unusable(const std::vector<finding>& found);

}  // namespace vow::postgres

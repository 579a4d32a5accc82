// Read-only checks that a PostgreSQL database is configured for durable prepared transactions. Used by `vow
// doctor` and when a resource starts.
#pragma once

#include <vector>

#include "vow/doctor.h"
#include "vow/postgres/options.h"
#include "vow/sql.h"

namespace vow::postgres {

// Checks the server's configuration.
[[nodiscard]] std::vector<finding> check(sql::connection& conn, const options& opts = {});
// Like the overload above, but opens and releases its own connection.
[[nodiscard]] std::vector<finding> check(const sql::connect_function& connect, const options& opts = {});
// Runs check(), and also checks the owners of prepared branches, vow_branch and the version columns.
[[nodiscard]] std::vector<finding> diagnose(const sql::connect_function& connect, const options& opts = {});

// Throws if any finding is an error.
void throw_if_unusable(const std::vector<finding>& found);

}  // namespace vow::postgres

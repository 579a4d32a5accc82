// Guard views, which keep gh-ost and Spirit from copying a table of MySQL or MariaDB.
//
// Before it copies a table, each tool creates a working table whose name it derives from that table's. A view with this
// name makes the creation fail, and survives the DROP TABLE with which the tools clear their leftovers.
// pt-online-schema-change, which is safe, uses other names.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "database-tools/participant_database.h"

namespace vow::cli {

// The only column of a guard view, which distinguishes it from the application's views.
inline constexpr std::string_view guard_column = "vow_guard";

// Returns a finding if a table lacks a guard. It is a warning only if the database has other guards. The result is
// exact only for a user that sees all tables.
[[nodiscard]] std::optional<finding> check_guard_views(ParticipantDatabase& database);

// Creates the missing guards, and returns their number. Takes no lock on the guarded tables.
std::size_t create_guard_views(ParticipantDatabase& database);

}  // namespace vow::cli

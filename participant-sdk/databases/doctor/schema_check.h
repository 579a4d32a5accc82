// Database-independent checks of the vow_branch table (record.h) and of version columns.
#pragma once

#include <string>
#include <vector>

#include "vow/doctor.h"
#include "vow/sql.h"

namespace vow::sdk {

// State of vow_branch as observed by an adapter.
struct table_info {
  bool exists = false;
  bool can_create = true;            // whether the connecting user can create it
  bool can_access = true;            // whether that user can read and write it
  std::vector<std::string> columns;  // column names, if it exists
  std::string statement{};           // SQL that creates the table; may be empty
};

// Returns at most one finding, with the given code.
[[nodiscard]] std::vector<finding> check_table(const table_info& table, const std::string& code);

// Reports tables that lack the version column, unless all do. `tables` has one row per application table: its
// name and whether it has the column.
void check_versions(const sql::query_result& tables, const std::string& column,
                    std::vector<finding>& findings);

}  // namespace vow::sdk

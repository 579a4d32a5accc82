// Database-independent checks of Vow's tables and of version columns.
#pragma once

#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/sql/schema.h"

#include "vow/doctor.h"
#include "vow/sql.h"

namespace vow::sdk {

// State of one of Vow's tables as observed by an adapter.
struct TableInfo {
  bool exists = false;
  bool can_create = true;            // whether the connecting user can create it
  bool can_access = true;            // whether that user can read and write it
  std::vector<std::string> columns;  // column names, if it exists
  std::string statement{};           // SQL that creates the table; may be empty
  const sql::TableSchema* schema = &sql::branch_schema;
};

// Returns at most one finding. Findings about the tables of fences and messages are never errors,
// because other work does not need them.
[[nodiscard]] std::vector<finding> check_table(const TableInfo& table);

// Reports tables that lack the version column, unless all do. `tables` has one row per application table: its
// name and whether it has the column.
void check_versions(const sql::query_result& tables, const std::string& column,
                    std::vector<finding>& findings);

}  // namespace vow::sdk

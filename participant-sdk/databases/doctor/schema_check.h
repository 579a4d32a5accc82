// Checks the table vow_branch (record.h), and the columns for versions, in the same way for all kinds of databases.
#pragma once

#include <string>
#include <vector>

#include "vow/doctor.h"
#include "vow/sql.h"

namespace vow::sdk {

// What the adapter saw.
struct table_facts {
  bool exists = false;
  bool may_be_made = true;           // by the user that connects
  bool may_be_used = true;           // read and written
  std::vector<std::string> columns;  // their names, if it exists
  std::string statement{};           // creates the table, if a single one does
};

// Empty, or one finding under that code.
[[nodiscard]] std::vector<finding> check_table(const table_facts& seen, const std::string& code);

// `tables`: a row for each table of the program, with its name and whether it has the column. If none has it, the program
// uses no versions, and nothing is found.
void check_versions(const sql::answer& tables, const std::string& column, std::vector<finding>& into);

}  // namespace vow::sdk

#include "participant-sdk/cpp/databases/sqlite/adapter/check.h"

#include <string>
#include <utility>

#include <unistd.h>

#include "common/errors/codes.h"
#include "participant-sdk/cpp/databases/doctor/schema_check.h"
#include "participant-sdk/cpp/databases/sqlite/branch_table.h"
#include "participant-sdk/cpp/databases/sqlite/tables.h"
#include "participant-sdk/cpp/databases/sqlite/xa/guard_triggers.h"

namespace vow::sqlite {

namespace {

void check_tables(Engine& conn, std::vector<finding>& findings) {
  Tables schema;
  schema.refresh(conn);
  const bool held = records::table_exists(conn) && records::holder(conn).has_value();

  for (const auto& [name, target] : schema.all()) {
    if (!target.rejection_reason.empty()) {
      findings.push_back({severity::warning, codes::sqlite_special_table,
                          "branches may not write to " + name + ": " + target.rejection_reason,
                          "write to it outside Vow transactions, or change the table"});
    }

    if (!target.has_rowid()) {
      findings.push_back({severity::info, codes::sqlite_special_table,
                          name + " is WITHOUT ROWID: its rows are tracked by primary key",
                          "no action is needed"});
    }

    if (held && target.can_have_triggers() && target.guards != guards::needed_by(target)) {
      findings.push_back(
          {severity::warning, codes::sqlite_guard_triggers_missing,
           name + " has " + std::to_string(target.guards) + " of its " +
               std::to_string(guards::needed_by(target)) +
               " guard triggers: writes are not blocked while a branch is prepared",
           "do not write to it until the branch finishes; the next branch creates the triggers"});
    }
  }
}

void check_own_table(Engine& conn, const sql::TableSchema& schema, std::vector<finding>& findings) {
  sdk::TableInfo table;
  table.schema = &schema;
  const auto columns =
      query_all(conn, sql::substitute("SELECT name FROM pragma_table_info('{}', 'main')", schema.name));
  for (const auto& row : columns.rows) table.columns.push_back(row.at(0).value_or(""));
  table.exists = !table.columns.empty();
  for (finding& item : sdk::check_table(table)) findings.push_back(std::move(item));
}

// SQLite also creates files in the database's directory.
void check_file(Engine& conn, std::vector<finding>& findings) {
  const char* name = api->db_filename(conn, "main");
  if (name == nullptr || *name == 0) return;
  const std::string path = name;
  const std::string directory = path.substr(0, path.rfind('/') + 1);
  if (::access(path.c_str(), R_OK | W_OK) == 0 && ::access(directory.c_str(), W_OK) == 0) return;
  findings.push_back({severity::error, codes::sqlite_cannot_open_file,
                      "this user cannot write to " + path + " or create files in its directory",
                      "give the application's user write permission on the file and its directory"});
}

}  // namespace

std::vector<finding> check(sqlite3* connection, const std::string& version_column) {
  Engine conn(connection);
  std::vector<finding> findings = check_library();
  check_file(conn, findings);
  for (finding& item : check_settings(conn)) findings.push_back(std::move(item));

  // The check of the application's tables reads vow_branch.
  const std::size_t before = findings.size();
  check_own_table(conn, sql::branch_schema, findings);
  const bool has_wrong_schema = findings.size() > before && findings.back().level == severity::error;
  if (!has_wrong_schema) check_tables(conn, findings);
  check_own_table(conn, sql::fence_schema, findings);
  check_own_table(conn, sql::expiry_schema, findings);
  check_own_table(conn, sql::outbox_schema, findings);
  check_own_table(conn, sql::inbox_schema, findings);

  const std::string tables =
      "SELECT t.name, EXISTS (SELECT 1 FROM pragma_table_xinfo(t.name, 'main') "
      "WHERE name = {} COLLATE NOCASE) FROM pragma_table_list t "
      "WHERE schema = 'main' AND type = 'table' AND t.name NOT GLOB 'vow_*' AND t.name NOT GLOB 'sqlite_*'";
  sdk::check_versions(query_all(conn, sql::substitute(tables, dialect.literal(version_column))),
                      version_column, findings);
  return findings;
}

std::vector<finding> check(Database& db) {
  const Database::Lease lease(db, Database::Clock::time_point::max(), {});
  return db.as_adapter([&] { return check(lease.connection(), db.config().version_column); });
}

}  // namespace vow::sqlite

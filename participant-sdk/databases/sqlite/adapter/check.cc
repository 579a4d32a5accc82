#include "participant-sdk/databases/sqlite/adapter/check.h"

#include <string>
#include <utility>

#include <unistd.h>

#include "participant-sdk/databases/doctor/schema_check.h"
#include "participant-sdk/databases/sqlite/branch_table.h"
#include "participant-sdk/databases/sqlite/tables.h"
#include "participant-sdk/databases/sqlite/xa/guard_triggers.h"

namespace vow::sqlite {

namespace {

void check_tables(engine& on, std::vector<finding>& into) {
  tables all;
  all.refresh(on);
  const bool held = records::exist(on) && records::holder(on).has_value();
  for (const auto& [name, of] : all.all()) {
    if (!of.refusal.empty()) {
      into.push_back({severity::warns, "VOW-5159", "branches may not write to " + name + ": " + of.refusal,
                      "write to it outside Vow transactions, or change the table"});
    }
    if (!of.has_rowid()) {
      into.push_back({severity::tells, "VOW-5159",
                      name + " is WITHOUT ROWID: its rows are tracked by primary key", "no action is needed"});
    }
    if (held && of.can_have_triggers() && of.guards != guards::for_each_table) {
      into.push_back({severity::warns, "VOW-5162",
                      name + " has " + std::to_string(of.guards) +
                          " of its 3 guard triggers: writes are not blocked while a branch is prepared",
                      "do not write to it until the branch finishes; the next branch creates the triggers"});
    }
  }
}

void check_records(engine& on, std::vector<finding>& into) {
  sdk::table_facts seen;
  seen.exists = records::exist(on);
  statement asked(on, "SELECT name FROM pragma_table_info('vow_branch', 'main')");
  while (asked.step()) seen.columns.push_back(asked.text(0));
  for (finding& each : sdk::check_table(seen, "VOW-5163")) into.push_back(std::move(each));
}

// SQLite also creates files in the database's directory.
void check_file(engine& on, std::vector<finding>& into) {
  const char* name = api->db_filename(on, "main");
  if (name == nullptr || *name == 0) return;
  const std::string path = name;
  const std::string folder = path.substr(0, path.rfind('/') + 1);
  if (::access(path.c_str(), R_OK | W_OK) == 0 && ::access(folder.c_str(), W_OK) == 0) return;
  into.push_back({severity::blocks, "VOW-5151",
                  "this user cannot write to " + path + " or create files in its directory",
                  "give the application's user write permission on the file and its directory"});
}

}  // namespace

std::vector<finding> check(sqlite3* connection, const std::string& version_column) {
  engine on(connection);
  std::vector<finding> all = check_library();
  check_file(on, all);
  for (finding& each : check_settings(on)) all.push_back(std::move(each));
  const std::size_t before = all.size();
  check_records(on, all);
  const bool is_another = all.size() > before && all.back().how == severity::blocks;
  if (!is_another) check_tables(on, all);
  const std::string tables =
      "SELECT t.name, EXISTS (SELECT 1 FROM pragma_table_xinfo(t.name, 'main') WHERE name = {} COLLATE "
      "NOCASE) FROM pragma_table_list t "
      "WHERE schema = 'main' AND type = 'table' AND t.name NOT GLOB 'vow_*' AND t.name NOT GLOB 'sqlite_*'";
  sdk::check_versions(answer_to(on, sql::with(tables, dialect.literal(version_column))), version_column, all);
  return all;
}
std::vector<finding> check(database& in) {
  const database::turn turn(in, database::clock::time_point::max(), {});
  return in.as_vow([&] { return check(turn.connection(), in.how().version_column); });
}

}  // namespace vow::sqlite

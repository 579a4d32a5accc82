#include "participant-sdk/cpp/databases/mysql/names.h"

#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::mysql {

std::string xa_name(const preparation& id) {
  sql::validate_name(id);
  return "'" + id.name() + "',''," + std::to_string(format_id);
}

std::string xa_statement(bool is_commit) { return is_commit ? "XA COMMIT" : "XA ROLLBACK"; }

std::string lock_name(const preparation& id) { return "vow." + id.xid + "." + id.branch; }

bool acquire_lock(Session& conn, const std::string& name, std::chrono::milliseconds wait) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(wait).count();
  const auto result = conn.run("SELECT GET_LOCK('" + name + "'," + std::to_string(seconds) + ")");
  return result.rows.at(0).at(0) == "1";
}

void release_lock(Session& conn, const std::string& name) {
  const auto problem = conn.try_run("DO RELEASE_LOCK('" + name + "')");
  if (problem) conn.shut_down();  // the lock ends with the session
}

std::string lock_holder(Session& conn, const std::string& name) {
  return sql::text(conn.run("SELECT IS_USED_LOCK('" + name + "')").rows.at(0).at(0));
}

std::vector<preparation> list_prepared_branches(Session& conn) {
  std::vector<preparation> found;
  for (const auto& row : conn.run("XA RECOVER").rows) {
    const bool has_vow_format = row.at(0) == std::to_string(format_id);
    const bool has_empty_qualifier = row.at(2) == "0";
    if (!has_vow_format || !has_empty_qualifier) continue;

    preparation id;
    if (preparation::parse(sql::text(row.at(3)), id)) found.push_back(id);
  }
  return found;
}

}  // namespace vow::mysql

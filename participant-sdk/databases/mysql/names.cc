#include "participant-sdk/databases/mysql/names.h"

#include "participant-sdk/databases/sql/branch_table.h"
#include "participant-sdk/databases/sql/values.h"

namespace vow::mysql {

std::string xa_name(const preparation& of) {
  sql::must_be_sound(of);
  return "'" + of.name() + "',''," + std::to_string(format_id);
}

std::string lock_name(const preparation& of) { return "vow." + of.xid + "." + of.branch; }

bool take_lock(session& on, const std::string& name, std::chrono::milliseconds wait) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(wait).count();
  const auto answer = on.run("SELECT GET_LOCK('" + name + "'," + std::to_string(seconds) + ")");
  return answer.rows.at(0).at(0) == "1";
}

void release_lock(session& on, const std::string& name) {
  (void)on.try_run("DO RELEASE_LOCK('" + name + "')");  // on failure, the lock ends with the session
}

std::string lock_holder(session& on, const std::string& name) {
  return sql::text(on.run("SELECT IS_USED_LOCK('" + name + "')").rows.at(0).at(0));
}

std::vector<preparation> prepared_in(session& on) {
  std::vector<preparation> found;
  for (const auto& row : on.run("XA RECOVER").rows) {
    preparation which;
    const bool is_ours = row.at(0) == std::to_string(format_id) && row.at(2) == "0" &&
                         preparation::parse(sql::text(row.at(3)), which);
    if (is_ours) found.push_back(which);
  }
  return found;
}

}  // namespace vow::mysql

#include "participant-sdk/cpp/databases/mysql/names.h"

#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::mysql {

std::string xa_name(const preparation& id) {
  sql::validate_name(id);
  return "'" + id.name() + "',''," + std::to_string(format_id);
}

preparation with_server_tag(preparation id, const ServerInfo& server) {
  constexpr int random_bits = 28;
  const std::uint64_t tag = 1 + sql::fnv1a(server.identity) % 4095;  // a nonce is never 0
  id.nonce = tag << random_bits | (id.nonce & ((1U << random_bits) - 1));
  return id;
}

std::string lock_name(const preparation& id) { return "vow." + id.xid + "." + id.branch; }

bool acquire_lock(Session& conn, const std::string& name, std::chrono::milliseconds wait) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(wait).count();
  const auto result = conn.run("SELECT GET_LOCK('" + name + "'," + std::to_string(seconds) + ")");
  return result.rows.at(0).at(0) == "1";
}

void release_lock(Session& conn, const std::string& name) {
  (void)conn.try_run("DO RELEASE_LOCK('" + name + "')");  // on failure, the lock ends with the session
}

std::string lock_holder(Session& conn, const std::string& name) {
  return sql::text(conn.run("SELECT IS_USED_LOCK('" + name + "')").rows.at(0).at(0));
}

std::vector<preparation> list_prepared_branches(Session& conn) {
  std::vector<preparation> found;
  for (const auto& row : conn.run("XA RECOVER").rows) {
    preparation id;
    const bool is_vow_branch = row.at(0) == std::to_string(format_id) && row.at(2) == "0" &&
                               preparation::parse(sql::text(row.at(3)), id);
    if (is_vow_branch) found.push_back(id);
  }
  return found;
}

}  // namespace vow::mysql

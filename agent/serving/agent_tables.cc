// The parts of sql::Store that only an agent uses. docs/internals/participant-sql.md specifies the statements.
#include <stdexcept>

#include <fmt/format.h>

#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::sql {
namespace {

constexpr std::int64_t recent_commit_ms = 3'600'000;

std::string table_id_condition(std::int64_t id) {
  return fmt::format("xid = '{}' and branch = 'id' and nonce = {}", txn::to_string(txn::Xid()), id);
}

}  // namespace

std::string Store::scope_query(std::uint32_t cluster_id, std::int64_t id) {
  return fmt::format("select {} from {} where {}", scope_of(cluster_id, resource_), table(branch_schema),
                     table_id_condition(id));
}

void Store::register_resource(std::uint32_t cluster_id, std::int64_t id) {
  const std::string resource = substitute(dialect_.text, to_hex(resource_));
  const std::string lookup = fmt::format("select scope from {} where name = {} and cluster_id = {} limit 1",
                                         table(resource_schema), resource, cluster_id);
  const std::string insert = fmt::format(
      "insert into {} (name, cluster_id, scope) select {}, {}, {} from {} where {}", table(resource_schema),
      resource, cluster_id, scope_of(cluster_id, resource_), table(branch_schema), table_id_condition(id));

  bool is_registered = false;
  if_table_exists(resource_schema, [&](const RunFunction& run, const std::string& /*name*/) {
    // Read first, because an insert would wait for the prepared InnoDB branches that have read the row.
    is_registered = !run(lookup).rows.empty();
    if (is_registered) return;

    try {
      is_registered = run(insert).affected_rows > 0;
    } catch (const failure& cause) {
      // A violated constraint means that another agent was faster.
      if (!cause.info().sqlstate.starts_with("23")) throw;
      is_registered = !run(lookup).rows.empty();
    }
  });
  if (!is_registered) throw std::runtime_error("vow_resource is missing, or vow_branch has been replaced");
}

// Changes a column without an index, so that PostgreSQL can reclaim the old versions without a vacuum.
bool Store::update_table_id_row(std::int64_t id) {
  bool is_updated = false;
  if_table_exists(branch_schema, [&](const RunFunction& run, const std::string& name) {
    const query_result updated =
        run(fmt::format("update {} set deadline = deadline + 1 where {}", name, table_id_condition(id)));
    is_updated = updated.affected_rows > 0;
  });
  return is_updated;
}

// Neither old markers nor the expiry bound are evidence, because they outlive a move of the resource. A row with
// the nonce 0 is only the trace of a probe.
bool Store::has_commits(std::uint32_t cluster_id) {
  return has_marker_where(fmt::format("scope = {} and deadline > (select {}) - {} and nonce <> 0",
                                      scope_of(cluster_id, resource_), dialect_.now, recent_commit_ms));
}

bool Store::has_marker(const preparation& id) {
  return has_marker_where(
      fmt::format("(scope, deadline, xid, branch) = ({}) and nonce <> 0", marker_key(resource_, id)));
}

bool Store::has_marker_where(const std::string& condition) {
  const std::string lookup =
      fmt::format("select 1 from {} where {} limit 1", table(marker_schema), condition);

  std::optional<bool> is_found;
  with_table("reading vow_xa", [&](const RunFunction& run) { is_found = !run(lookup).rows.empty(); });
  if (!is_found) throw std::runtime_error("vow_xa has been dropped; run `vow doctor --fix`");
  return *is_found;
}

}  // namespace vow::sql

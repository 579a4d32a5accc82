#include "agent/serving/agent_tables.h"

#include <stdexcept>

#include <fmt/format.h>

#include "common/types/xid.h"
#include "database-tools/position_row.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "relay/outbox/binding.h"

namespace vow::agent {
namespace {

constexpr std::int64_t recent_commit_ms = 3'600'000;

std::string table_id_condition(std::int64_t id) {
  return fmt::format("xid = '{}' and branch = 'id' and nonce = {}", txn::to_string(txn::Xid()), id);
}

// Changes a column without an index, so that PostgreSQL can reclaim the old versions without a vacuum.
bool change_table_id_row(const sql::RunFunction& run, const std::string& table, std::int64_t id) {
  const std::string update =
      fmt::format("update {} set deadline = deadline + 1 where {}", table, table_id_condition(id));
  return run(update).affected_rows > 0;
}

}  // namespace

AgentTables::AgentTables(sql::Store& store, std::string resource)
    : store_(store), resource_(std::move(resource)) {
  store_.set_probe_scope(std::bind_front(&AgentTables::probe_scope, this));
}

std::int64_t AgentTables::create(std::uint64_t new_id) {
  for (const sql::TableSchema* schema : sql::table_schemas) store_.create(*schema);
  store_.detect_table();
  store_.create_table_id(new_id);

  const std::int64_t id = store_.table_id();
  if (id <= 0) throw std::runtime_error("its table vow_branch has been dropped");
  return id;
}

std::string AgentTables::probe_scope(std::uint32_t cluster_id) {
  return fmt::format("(select {} from {} where {})", sql::scope_of(cluster_id, resource_),
                     store_.table(sql::branch_schema), table_id_condition(required_table_id_));
}

void AgentTables::register_resource(std::uint32_t cluster_id, std::int64_t id) {
  const std::string resource = sql::substitute(store_.syntax().text, sql::to_hex(resource_));
  const std::string lookup = fmt::format("select scope from {} where name = {} and cluster_id = {} limit 1",
                                         store_.table(sql::resource_schema), resource, cluster_id);
  const std::string insert = fmt::format(
      "insert into {} (name, cluster_id, scope) select {}, {}, {} from {} where {}",
      store_.table(sql::resource_schema), resource, cluster_id, sql::scope_of(cluster_id, resource_),
      store_.table(sql::branch_schema), table_id_condition(id));

  bool is_registered = false;
  store_.if_table_exists(sql::resource_schema, [&](const sql::RunFunction& run, const std::string& /*name*/) {
    // Read first, because an insert would wait for the prepared InnoDB branches that have read the row.
    is_registered = !run(lookup).rows.empty();
    if (is_registered) return;

    try {
      is_registered = run(insert).affected_rows > 0;
    } catch (const sql::failure& cause) {
      // A violated constraint means that another agent was faster.
      if (!cause.info().sqlstate.starts_with("23")) throw;
      is_registered = !run(lookup).rows.empty();
    }
  });
  if (!is_registered) throw std::runtime_error("vow_resource is missing, or vow_branch has been replaced");
}

// Each new data directory makes a new development cluster, while a developer's databases stay. But the URL may
// also be that of production, whose binding must survive. An unbound outbox may be production's too, unless it is unused.
void AgentTables::bind_outbox_for_development(std::uint32_t cluster_id) {
  store_.with_table("binding the outbox", [&](const sql::RunFunction& run) {
    const sql::BindingRows rows(run, run, std::string(store_.syntax().now));
    const sql::OutboxBinding binding = rows.read();

    const auto is_unused = [&] {
      const std::string other_registration = fmt::format("select 1 from {} where cluster_id <> {} limit 1",
                                                         store_.table(sql::resource_schema), cluster_id);
      return !rows.has_had_relay() && run(other_registration).rows.empty() &&
             run("select 1 from vow_outbox limit 1").rows.empty();
    };

    const bool is_own = binding.cluster_id == cluster_id;
    const bool is_free = binding.cluster_id == 0 ? is_unused() : binding.is_development;
    if (is_own ? !binding.is_development : is_free) rows.bind(cluster_id, /*is_development=*/true);
  });
}

bool AgentTables::update_table_id_row(std::int64_t id) {
  bool is_updated = false;
  store_.if_table_exists(sql::branch_schema, [&](const sql::RunFunction& run, const std::string& name) {
    is_updated = change_table_id_row(run, name, id);
  });
  return is_updated;
}

bool AgentTables::has_marker_table() {
  bool exists = false;
  store_.if_table_exists(sql::marker_schema, [&](const sql::RunFunction& /*run*/,
                                                 const std::string& /*name*/) { exists = true; });
  return exists;
}

// All statements use one connection, and so one database.
record::store::identity AgentTables::advance_position(const wire::CheckDatabaseResponse& cluster) {
  const PositionRow row(store_.syntax(), resource_, static_cast<std::uint32_t>(cluster.cluster_id));
  const wire::DatabaseState& expected = cluster.expected;

  std::optional<record::store::identity> proven;
  store_.with_replicated_table("storing the position", [&](const sql::RunFunction& run) {
    record::store::identity found = row.read(run);

    const bool is_current = found.table_id == expected.table_id && found.position >= expected.position;
    if (is_current && cluster.next_position > found.position) {
      if (found.position == 0) run(row.insert_sql());
      run(row.raise_sql(cluster.next_position, expected.position));
      found.position = cluster.next_position;
    }

    // A read proves nothing. It may show a position that a failover can still lose, or come from a former primary, which
    // would look as if it had been restored. Neither server acknowledges a later write.
    if (change_table_id_row(run, "vow_branch", found.table_id)) proven = found;
  });
  if (!proven) throw std::runtime_error("its table vow_branch has been dropped or emptied");

  store_.read_role(*proven);
  return *proven;
}

// Neither old markers nor the expiry bound are evidence, because they outlive a move of the resource. A row with
// the nonce 0 is only the trace of a probe.
bool AgentTables::has_commits(std::uint32_t cluster_id) {
  return has_marker_where(fmt::format("scope = {} and deadline > (select {}) - {} and nonce <> 0",
                                      sql::scope_of(cluster_id, resource_), store_.syntax().now,
                                      recent_commit_ms));
}

bool AgentTables::has_marker(const preparation& id) {
  return has_marker_where(
      fmt::format("(scope, deadline, xid, branch) = ({}) and nonce <> 0", sql::marker_key(resource_, id)));
}

bool AgentTables::has_marker_where(const std::string& condition) {
  const std::string lookup =
      fmt::format("select 1 from {} where {} limit 1", store_.table(sql::marker_schema), condition);

  std::optional<bool> is_found;
  store_.with_table("reading vow_xa",
                    [&](const sql::RunFunction& run) { is_found = !run(lookup).rows.empty(); });
  if (!is_found) throw std::runtime_error("vow_xa has been dropped; run `vow doctor --fix`");
  return *is_found;
}

}  // namespace vow::agent

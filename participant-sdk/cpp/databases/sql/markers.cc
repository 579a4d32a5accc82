// Determines the outcome of a branch that is no longer prepared, with the tables vow_xa and vow_expiry.
//
// The database responds "no such branch" to a commit in two cases. An earlier attempt has committed the
// branch, and only its response was lost. Or the work is gone: an administrator has rolled it back, or a
// failover has promoted a standby that never received it. Reporting success in both cases would hide a
// transaction that has committed in its other databases and not in this one.
//
// Every branch therefore inserts a marker row before it is prepared, which commits if and only if the work
// does. The commit of a missing branch is confirmed only with its marker, and the rollback only without it.
// Markers are deleted eventually, so vow_expiry first records the bound below which a missing marker proves
// nothing, and a missing branch is confirmed unchecked.
// docs/internals/participant-sql.md specifies the statements.
#include <algorithm>
#include <stdexcept>

#include <fmt/format.h>

#include "common/errors/codes.h"
#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sql {
namespace {

txn::Xid xid_of(const preparation& id) {
  validate_name(id);
  return txn::parse_xid(id.xid).value();
}

}  // namespace

std::int64_t scope_of(std::uint32_t cluster_id, const std::string& resource) {
  return static_cast<std::int64_t>(fnv1a(fmt::format("{}.{}", cluster_id, resource)));
}

// Reads only the last row of each scope, because the table may have millions.
std::map<std::int64_t, std::string> recent_writers(const RunFunction& run, std::string_view now) {
  constexpr std::chrono::milliseconds max_age = std::chrono::minutes(5);

  std::map<std::int64_t, std::string> writers;
  std::string below;
  while (true) {
    const query_result last =
        run(fmt::format("select scope, xid, deadline - {} from vow_xa where nonce <> 0 {} order by scope "
                        "desc, deadline desc limit 1",
                        now, below));
    if (last.rows.empty()) return writers;

    const auto& row = last.rows[0];
    const std::int64_t scope = number(row.at(0));
    if (number(row.at(2)) > -max_age.count()) writers.emplace(scope, text(row.at(1)));
    below = fmt::format("and scope < {}", scope);
  }
}

std::string marker_key(const std::string& resource, const preparation& id) {
  const txn::Xid xid = xid_of(id);
  return fmt::format("{}, {}, '{}', '{}'", scope_of(xid.cluster_id, resource), xid.deadline_ms(), id.xid,
                     id.branch);
}

std::string Store::table(const TableSchema& schema) {
  const std::lock_guard lock(tables_mutex_);
  std::string& name = tables_[schema.name];
  if (name.empty()) name = create(schema);
  return name;
}

// A missing privilege would otherwise go unnoticed until a failover needs the probe.
void Store::require_marker_tables() {
  for (const TableSchema* schema : {&marker_schema, &expiry_schema}) {
    // The statement that locks the table may be waiting for prepared branches, which this process has to finish.
    if (is_locked(*schema)) continue;

    const std::string name = table(*schema);
    with_table("checking the table " + name, [&](const RunFunction& run) {
      run(substitute("insert into {0} select * from {0} where 1 = 0", name));
      run(substitute("update {} set deadline = deadline where 1 = 0", name));
      if (schema->privileges.ends_with("delete")) run(substitute("delete from {} where 1 = 0", name));
    });
  }
}

std::string Store::insert_marker_sql(const preparation& id, std::string_view nonce) {
  return fmt::format("insert into {} values ({}, {}, 0)", table(marker_schema), marker_key(resource_, id),
                     nonce);
}

void Store::confirm_missing(const preparation& id, bool is_commit, const RunFunction& run_replicated) {
  if (is_below_expiry_bound(id)) return;

  std::string key = marker_key(resource_, id);
  if (probe_scope_) key.replace(0, key.find(','), probe_scope_(xid_of(id).cluster_id));

  // Update the marker instead of reading it. The primary can show a commit that its standbys lack, and a
  // failover would then lose a branch that was already confirmed. An update returns only once the standbys
  // have it, and with it every earlier commit. The probe also waits for a marker that is still prepared. If
  // there is none, it inserts a row that keeps the branch from ever committing.
  const query_result probed =
      run_replicated(fmt::format(fmt::runtime(dialect_.probe), table(marker_schema), key));
  const std::uint64_t nonce =
      probed.rows.empty() ? probed.last_insert_id : static_cast<std::uint64_t>(number(probed.rows[0].at(0)));

  const bool has_committed = nonce == id.nonce;
  if (is_commit && !has_committed) throw sdk::branch_lost(id);
  if (!is_commit && has_committed) throw sdk::branch_committed_manually(id);
}

bool Store::is_below_expiry_bound(const preparation& id) {
  const txn::Xid xid = xid_of(id);
  const std::string sql =
      fmt::format("select 1 from {} where scope = {} and deadline > {}", table(expiry_schema),
                  scope_of(xid.cluster_id, resource_), xid.deadline_ms());
  bool is_below = false;
  with_table("reading vow_expiry", [&](const RunFunction& run) { is_below = !run(sql).rows.empty(); });
  return is_below;
}

std::int64_t Store::count_batch(const RunFunction& run, const std::string& name,
                                const std::string& condition) {
  const query_result counted =
      run(fmt::format("select count(*) from (select 1 from {} where {} limit {}) as expired", name, condition,
                      delete_batch_rows));
  return number(counted.rows.at(0).at(0));
}

std::int64_t Store::now_ms(const RunFunction& run) const {
  return number(run(fmt::format("select {}", dialect_.now)).rows.at(0).at(0));
}

std::int64_t Store::cutoff(const RunFunction& run, const expiry_scope& scope) const {
  return std::min(now_ms(run) - retention_.count(), scope.finished_before);
}

void Store::delete_below(std::uint32_t cluster_id, std::int64_t cutoff, const std::string& statement) {
  // Raise the expiry bound before the deletion, or the deleted rows would appear to be lost. One-phase
  // commits, which have the cluster ID 0, get no commands and need no bound.
  std::string raise_bound;
  if (cluster_id != 0) {
    raise_bound = fmt::format(fmt::runtime(dialect_.raise_bound), table(expiry_schema),
                              scope_of(cluster_id, resource_), cutoff);
  }

  bool has_bound = raise_bound.empty();
  with_table("removing expired rows", [&](const RunFunction& run) {
    if (!raise_bound.empty()) run(raise_bound);
    has_bound = true;
    run(statement);
  });
  if (!has_bound) throw std::runtime_error("vow_expiry has been dropped; run `vow doctor --fix`");
}

bool Store::remove_expired_markers(const expiry_scope& scope) {
  if (!has_standbys()) return false;
  const std::string markers = table(marker_schema);

  for (int i = 0; i < max_expiry_batches; ++i) {
    std::int64_t before = 0;
    std::int64_t count = 0;
    std::string is_expired;
    with_table("counting expired markers", [&](const RunFunction& run) {
      before = cutoff(run, scope);
      is_expired = fmt::format("scope = {} and deadline < {}", scope_of(scope.cluster_id, resource_), before);
      count = count_batch(run, markers, is_expired);
    });
    if (count == 0) return false;

    try {
      delete_below(scope.cluster_id, before,
                   fmt::format(fmt::runtime(dialect_.delete_oldest), markers, is_expired, "deadline", count));
    } catch (const error& cause) {
      // Ignore a lock timeout. It means that an old branch is still prepared, which the scan has reported.
      if (cause.code() != codes::mysql_lock_wait_timeout) throw;
      return false;
    }
    if (count < delete_batch_rows) return false;
  }
  return true;
}

}  // namespace vow::sql

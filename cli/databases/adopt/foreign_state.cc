#include "cli/databases/adopt/foreign_state.h"

#include <map>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/databases/outbox_binding.h"
#include "common/types/xid.h"

namespace vow::cli {
namespace {

const std::string permanent_rows = fmt::format("xid = '{}'", txn::to_string(txn::Xid()));

std::uint32_t cluster_of(const std::string& xid) {
  return txn::parse_xid(xid).value_or(txn::Xid()).cluster_id;
}

// Returns the cluster of each scope that has a recent commit.
std::map<std::int64_t, std::uint32_t> recent_scopes(ParticipantDatabase& database) {
  std::map<std::int64_t, std::uint32_t> clusters;
  if (database.server_syntax() == nullptr || !database.has_table("vow_xa")) return clusters;

  const auto query = [&](const std::string& statement) { return database.query(statement); };
  for (const auto& [scope, xid] : sql::recent_writers(query, database.server_syntax()->now))
    clusters[scope] = cluster_of(xid);
  return clusters;
}

// XA RECOVER lists the branches of the whole server, which may have the original beside the copy. A branch of this
// database has inserted its marker here, and that row is visible to a dirty read.
bool is_in_database(ParticipantDatabase& database, const PreparedBranch& branch) {
  if (database.kind() != DatabaseUrl::Kind::mysql || branch.is_record) return true;

  database.execute("SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED");
  const std::string lookup =
      fmt::format("select 1 from vow_xa where xid = '{}' and branch = '{}' and nonce = {} limit 1",
                  branch.id.xid, branch.id.branch, branch.id.nonce);
  return !database.query(lookup).rows.empty();
}

void discard_branch(ParticipantDatabase& database, const PreparedBranch& branch) {
  if (branch.is_record) {
    database.execute(fmt::format("delete from vow_branch where xid = '{}' and branch = '{}'", branch.id.xid,
                                 branch.id.branch));
  } else if (!database.roll_back(branch.id)) {
    throw std::runtime_error(branch.id.name() +
                             " cannot be rolled back from here; stop the process that holds it");
  }
}

}  // namespace

ForeignState find_foreign_state(ParticipantDatabase& database, const ClusterIds& own) {
  ForeignState state;
  const auto add_if_foreign = [&](std::uint32_t cluster_id) {
    const bool is_foreign = cluster_id != 0 && !own.contains(cluster_id);
    if (is_foreign) state.clusters.insert(cluster_id);
    return is_foreign;
  };

  const std::string positions = "select nonce from vow_branch where kind = 'position' and " + permanent_rows;
  for (const std::string& query : {std::string("select cluster_id from vow_resource"), positions}) {
    for (const auto& row : database.query(query).rows)
      add_if_foreign(static_cast<std::uint32_t>(sql::number(row.at(0))));
  }
  for (const auto& [scope, cluster_id] : recent_scopes(database)) add_if_foreign(cluster_id);

  for (PreparedBranch& branch : database.prepared()) {
    if (branch.is_undo_record() || !is_in_database(database, branch)) continue;
    if (add_if_foreign(cluster_of(branch.id.xid))) state.branches.push_back(std::move(branch));
  }

  // An outbox is unbound until its first relay starts, so its messages may be another cluster's even then.
  const std::uint32_t owner = binding_rows(database).read().cluster_id;
  const bool is_foreign_outbox = owner == 0 ? !state.clusters.empty() : add_if_foreign(owner);
  state.has_outbox = is_foreign_outbox && database.has_table("vow_outbox");
  if (state.has_outbox)
    state.messages = sql::number(database.query("select count(*) from vow_outbox").rows.at(0).at(0));
  return state;
}

std::string read_activity(ParticipantDatabase& database, const ClusterIds& clusters) {
  std::vector<std::string> queries{
      fmt::format("select sum(deadline) from vow_branch where kind = 'position' and {} and nonce in ({})",
                  permanent_rows, fmt::join(clusters, ", "))};
  for (const auto& [scope, cluster_id] : recent_scopes(database)) {
    if (clusters.contains(cluster_id))
      queries.push_back(fmt::format("select max(deadline) from vow_xa where scope = {}", scope));
  }

  std::string activity;
  for (const PreparedBranch& branch : database.prepared()) {
    if (clusters.contains(cluster_of(branch.id.xid)) && is_in_database(database, branch))
      activity += branch.id.name();
  }
  for (const std::string& query : queries) {
    for (const auto& row : database.query(query).rows) activity += row.at(0).value_or("") + " ";
  }
  return activity;
}

void discard(ParticipantDatabase& database, const ForeignState& state, std::uint32_t home_cluster_id) {
  // The prepared transactions come first in the listing, and the statements below may wait for their locks.
  for (const PreparedBranch& branch : state.branches) discard_branch(database, branch);

  if (state.has_outbox) {
    database.execute("delete from vow_outbox");
    if (database.has_table("vow_fence"))
      binding_rows(database).bind(home_cluster_id, /*is_development=*/false);
  }

  // The row 'key' is the secret with which the original's services sign their addresses.
  const std::string clusters = fmt::format("({})", fmt::join(state.clusters, ", "));
  if (database.has_table("vow_resource"))
    database.execute("delete from vow_resource where cluster_id in " + clusters);
  if (database.has_table("vow_branch")) {
    database.execute(fmt::format(
        "delete from vow_branch where {} and (branch = 'key' or kind = 'position' and nonce in {})",
        permanent_rows, clusters));
  }
}

}  // namespace vow::cli

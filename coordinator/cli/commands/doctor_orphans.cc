#include "coordinator/cli/commands/doctor_orphans.h"

#include <algorithm>
#include <limits>
#include <optional>

#include <Poco/JSON/Array.h>
#include <fmt/ostream.h>

#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"
#include "coordinator/cli/inspect/orphans.h"
#include "coordinator/common/base/units.h"

namespace vow::cli {
namespace {

std::uint32_t parse_cluster_id(const std::string& text) {
  const auto number = parse_number(text);
  if (number && *number > 0 && *number <= std::numeric_limits<std::uint32_t>::max())
    return static_cast<std::uint32_t>(*number);
  throw CommandFailed({fmt::format("invalid cluster ID '{}'", text), "--cluster-id",
                       "expected a positive integer",
                       "`vow doctor --orphans` shows the cluster ID of each branch.", "VOW-4005"});
}

// Connects to the cluster. If it is unreachable, a listing continues without it, but a rollback fails: the
// operator must confirm with --offline that no cluster is left.
std::optional<OutcomeQuerier> connect_to_cluster(const Context& context, bool rolling_back) {
  const Client client = context.client();
  try {
    return OutcomeQuerier(client.client_addresses("cannot query the cluster"));
  } catch (const CommandFailed& failed) {
    if (!rolling_back) {
      context.report(failed.diagnostic());
      return std::nullopt;
    }
    Diagnostic error_info = failed.diagnostic();
    error_info.remedy =
        "The cluster that owns these branches may still be running. Set --endpoints to a running cluster, or "
        "pass --offline if none is left.";
    throw CommandFailed(error_info);
  }
}

JsonObject to_json_object(const PreparedBranchInfo& orphan) {
  JsonObject object = json_object();
  object.set("database", orphan.database->redacted_url());
  object.set("name", orphan.branch.id.name());
  object.set("xid", orphan.branch.id.xid);
  object.set("branch", orphan.branch.id.branch);
  object.set("cluster_id", orphan.cluster_id);
  object.set("mode", orphan.branch.mode);
  if (orphan.branch.age)
    object.set("age_ms", static_cast<std::uint64_t>(orphan.branch.age->count()));
  else
    object.set("age_ms", Poco::Dynamic::Var());
  object.set("outcome", orphan.outcome ? std::string(name(*orphan.outcome)) : std::string());
  object.set("orphaned", orphan.is_orphaned);
  object.set("rolled_back", orphan.rolled_back);
  object.set("status", status_text(orphan));
  return object;
}

void print_json(const Context& context, const std::vector<PreparedBranchInfo>& orphans, const OutcomeQuerier* cluster) {
  Poco::JSON::Array list;
  for (const PreparedBranchInfo& orphan : orphans) list.add(to_json_object(orphan));
  JsonObject object = json_object();
  if (cluster != nullptr)
    object.set("cluster_id", cluster->cluster_id());
  else
    object.set("cluster_id", Poco::Dynamic::Var());
  object.set("prepared", list);
  context.out << pretty(object);
}

void print_text(const Context& context, const std::vector<PreparedBranchInfo>& orphans, const OutcomeQuerier* cluster,
                std::uint64_t now_ms) {
  if (cluster != nullptr) fmt::print(context.out, "Connected to cluster {}.\n", cluster->cluster_id());
  Table table({"NAME", "CLUSTER", "AGE", "MODE", "STATUS", "DATABASE"});
  for (const PreparedBranchInfo& orphan : orphans)
    table.row({orphan.branch.id.name(), std::to_string(orphan.cluster_id), format_age(orphan.branch, now_ms),
               orphan.branch.mode, status_text(orphan), orphan.database->redacted_url()});
  context.out << (table.is_empty() ? "No prepared branches found.\n" : table.text(context.color));
}

Exit rollback_exit_status(const std::vector<PreparedBranchInfo>& orphans, std::uint32_t lost_cluster_id) {
  const bool all_rolled_back = std::all_of(orphans.begin(), orphans.end(), [&](const PreparedBranchInfo& orphan) {
    return orphan.cluster_id != lost_cluster_id || orphan.rolled_back;
  });
  return all_rolled_back ? Exit::ok : Exit::error;
}

}  // namespace

Exit run_orphans_command(const Context& context, const DatabaseFlags& flags, const std::string& cluster_id,
                  bool offline) {
  const bool rolling_back = !cluster_id.empty();
  const std::uint32_t lost_cluster_id = rolling_back ? parse_cluster_id(cluster_id) : 0;
  if (rolling_back) context.require_reason("roll back orphaned branches");
  const Databases databases = open_databases(context, flags);
  std::optional<OutcomeQuerier> querier = offline ? std::nullopt : connect_to_cluster(context, rolling_back);
  OutcomeQuerier* const cluster = querier ? &*querier : nullptr;

  const std::uint64_t now_ms = cli::now_ms();
  std::vector<PreparedBranchInfo> orphans = find_orphans(databases, cluster, now_ms);
  if (rolling_back) roll_back_orphans(lost_cluster_id, cluster, orphans, now_ms);
  context.as_json() ? print_json(context, orphans, cluster) : print_text(context, orphans, cluster, now_ms);
  if (rolling_back) {
    context.report({fmt::format("rollback of the branches of cluster {} requested by {}: {}", lost_cluster_id,
                                operator_identity(), context.reason)});
    return rollback_exit_status(orphans, lost_cluster_id);
  }
  const bool has_orphans =
      std::any_of(orphans.begin(), orphans.end(), [](const PreparedBranchInfo& orphan) { return orphan.is_orphaned; });
  const bool is_conclusive = cluster != nullptr || orphans.empty() || offline;
  return has_orphans || !is_conclusive ? Exit::degraded : Exit::ok;
}

}  // namespace vow::cli

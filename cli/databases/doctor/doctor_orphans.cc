#include "cli/databases/doctor/doctor_orphans.h"

#include <algorithm>
#include <optional>

#include <Poco/JSON/Array.h>
#include <fmt/ostream.h>

#include "cli/client/history_query.h"
#include "cli/client/routing.h"
#include "cli/databases/orphans.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "database-tools/seata_branches.h"

namespace vow::cli {
namespace {

// Connects to the clusters. If none is reachable, a listing of all branches continues without them.
std::optional<OutcomeRouter> connect_to_clusters(const Context& context) {
  for (const Context& cluster : context.clusters()) {
    (void)cluster.client();  // invalid flags are always an error
  }

  try {
    return OutcomeRouter(context, "cannot query the cluster");
  } catch (const CommandFailed& failed) {
    if (!context.cluster.empty()) throw;  // its branches cannot be selected without its ID
    context.report(failed.diagnostic());
    return std::nullopt;
  }
}

// The commit of a transaction excludes its withdrawn XA branches, which only the transaction's details name.
void check_withdrawals(const Context& context, std::vector<PreparedBranchInfo>& orphans) {
  for (PreparedBranchInfo& orphan : orphans) {
    if (orphan.outcome != Outcome::committed || !is_seata_branch(orphan.branch.id) ||
        orphan.branch.is_record) {
      continue;
    }

    wire::TransactionInfo details;
    try {
      details = find_transaction(route_by_id(context, orphan.branch.id.xid), orphan.branch.id.xid).body;
    } catch (const CommandFailed& failed) {
      context.report(failed.diagnostic());
    }

    const Outcome of_branch = xa_branch_outcome(details, orphan.branch.id.branch);
    if (of_branch == Outcome::rolled_back || orphan.is_orphaned) orphan.outcome = of_branch;
  }
}

JsonObject to_json_object(const PreparedBranchInfo& orphan) {
  const auto& age = orphan.branch.age;
  return json_object({{"database", orphan.database->redacted_url()},
                      {"name", branch_label(orphan.branch.id)},
                      {"xid", orphan.branch.id.xid},
                      {"branch", orphan.branch.id.branch},
                      {"cluster_id", orphan.cluster_id},
                      {"mode", std::string(name(orphan.branch.mode))},
                      {"age_ms", age ? json::Value(static_cast<std::uint64_t>(age->count())) : json::Value()},
                      {"outcome", orphan.outcome ? std::string(name(*orphan.outcome)) : std::string()},
                      {"orphaned", orphan.is_orphaned},
                      {"statement", manual_statement(orphan)},
                      {"status", status_text(orphan)}});
}

std::vector<preparation> branch_ids(const std::vector<PreparedBranchInfo>& orphans) {
  std::vector<preparation> ids;
  for (const PreparedBranchInfo& orphan : orphans) ids.push_back(orphan.branch.id);
  return ids;
}

void print_json(const Context& context, const std::vector<PreparedBranchInfo>& orphans,
                const OutcomeRouter* clusters) {
  const bool has_several = clusters != nullptr && clusters->has_several();
  Poco::JSON::Array list;
  for (const PreparedBranchInfo& orphan : orphans) {
    JsonObject entry = to_json_object(orphan);
    if (has_several) entry.set("cluster", clusters->owner_name(orphan.branch.id));
    list.add(entry);
  }

  JsonObject result =
      json_object({{"cluster_id", clusters != nullptr ? clusters->only_cluster_id() : json::Value()},
                   {"prepared", list}});
  if (has_several) clusters->add_summary(result, branch_ids(orphans));
  context.out << pretty(result);
}

void print_text(const Context& context, const std::vector<PreparedBranchInfo>& orphans,
                const OutcomeRouter* clusters, std::uint64_t now_ms) {
  if (clusters != nullptr && clusters->has_several()) {
    context.out << clusters->summary_table(branch_ids(orphans)).text(context.color) << "\n";
  } else if (clusters != nullptr) {
    fmt::print(context.out, "Connected to cluster {}.\n", clusters->only_cluster_id().toString());
  }

  Table table({"NAME", "CLUSTER", "AGE", "MODE", "STATUS", "DATABASE"});
  for (const PreparedBranchInfo& orphan : orphans) {
    const std::string owner =
        clusters != nullptr ? clusters->owner_name(orphan.branch.id) : std::to_string(orphan.cluster_id);
    table.row({branch_label(orphan.branch.id), owner, format_age(orphan.branch, now_ms),
               std::string(name(orphan.branch.mode)), status_text(orphan), orphan.database->redacted_url()});
  }
  context.out << (table.is_empty() ? "No prepared branches found.\n" : table.text(context.color));

  std::string statements;
  for (const PreparedBranchInfo& orphan : orphans) {
    const std::string statement = manual_statement(orphan);
    if (statement.empty()) continue;
    statements += fmt::format("  {};  -- in {}\n", statement, sanitize(orphan.database->redacted_url()));
  }
  if (statements.empty()) return;
  context.out
      << "\nFinish the XA branches of Seata clients manually, once `vow tx show` no longer retries them.\n"
      << statements;
}

}  // namespace

Exit run_orphans_command(const Context& context, const DatabaseFlags& flags, bool offline) {
  if (!context.cluster.empty() && offline) {
    throw CommandFailed({"--cluster excludes --offline", "--cluster", "it selects a running cluster", "",
                         codes::invalid_arguments});
  }

  const Databases databases = open_databases(context, flags);
  std::optional<OutcomeRouter> router = offline ? std::nullopt : connect_to_clusters(context);
  OutcomeRouter* const clusters = router ? &*router : nullptr;

  const std::uint64_t now_ms = cli::now_ms();
  std::vector<PreparedBranchInfo> orphans = find_orphans(databases, clusters, now_ms);
  const bool is_truncated = report_truncated_tables(context, databases);
  check_withdrawals(context, orphans);

  if (context.as_json()) {
    print_json(context, orphans, clusters);
  } else {
    print_text(context, orphans, clusters, now_ms);
  }

  // Without a cluster, the result is conclusive only if there is no branch or the operator chose --offline.
  const bool has_orphans = std::ranges::any_of(orphans, &PreparedBranchInfo::is_orphaned);
  const bool has_outcomes = clusters != nullptr ? !clusters->is_partial() : orphans.empty() || offline;
  const bool is_conclusive = !is_truncated && has_outcomes;
  return has_orphans || !is_conclusive ? Exit::degraded : Exit::ok;
}

}  // namespace vow::cli

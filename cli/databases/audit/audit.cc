// vow audit
#include <memory>
#include <set>
#include <thread>

#include <Poco/JSON/Array.h>
#include <fmt/ostream.h>
#include <fmt/ranges.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/databases/audit/audit_rules.h"
#include "cli/databases/audit/lost_work.h"
#include "cli/databases/audit/restores.h"
#include "cli/databases/database_flags.h"
#include "cli/databases/outcome_router.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "database-tools/seata_branches.h"

namespace vow::cli {
namespace {

struct AuditFlags {
  DatabaseFlags databases;
  std::string grace_period = "5s";
  std::string since;
  std::vector<std::string> ignored_steps;
  std::size_t rows = 100'000;
};

template <class Branch>
std::vector<preparation> preparation_ids(const std::vector<Branch>& branches) {
  std::vector<preparation> ids;
  for (const Branch& branch : branches) ids.push_back(branch.id);
  return ids;
}

template <class Branch>
std::vector<Outcome> select_and_query(std::vector<Branch>& branches, OutcomeRouter& clusters) {
  std::erase_if(branches, [&](const Branch& branch) { return !clusters.is_selected(branch.id); });
  std::vector<Outcome> outcomes;
  for (const std::optional<Outcome> outcome : clusters.outcomes(preparation_ids(branches))) {
    outcomes.push_back(outcome.value_or(Outcome::undetermined));
  }
  return outcomes;
}

std::vector<preparation> audited_branches(const std::vector<DatabaseSnapshot>& snapshots) {
  std::vector<preparation> ids;
  for (const DatabaseSnapshot& snapshot : snapshots) {
    for (const PreparedBranch& branch : snapshot.prepared) ids.push_back(branch.id);
    for (const FinishedBranch& branch : snapshot.finished) ids.push_back(branch.id);
  }
  return ids;
}

// Returns the newest finished branches, and all that belong to a transaction with a forced outcome.
std::vector<FinishedBranch> read_audited_rows(ParticipantDatabase& database, const OutcomeRouter& clusters,
                                              const Restores& restores, std::size_t max_rows) {
  std::vector<FinishedBranch> rows =
      database.finished({.cluster_id = clusters.selected_id(), .limit = max_rows});

  const std::set<std::string> forced(restores.forced_xids().begin(), restores.forced_xids().end());
  std::erase_if(rows, [&](const FinishedBranch& row) { return forced.contains(row.id.xid); });
  for (FinishedBranch& row : look_up_finished(database, restores.forced_xids()))
    rows.push_back(std::move(row));
  return rows;
}

// Reads the databases before querying the coordinator, so that a branch that advances in between can only
// move toward the reported outcome.
std::vector<DatabaseSnapshot> take_snapshots(const Databases& databases, OutcomeRouter& clusters,
                                             const Restores& restores, std::size_t max_rows) {
  std::vector<DatabaseSnapshot> snapshots;
  std::set<std::string> seen;  // a server lists the branches of all its databases
  for (const auto& database : databases) {
    with_database("audit a database", *database, [&] {
      DatabaseSnapshot snapshot{.database = database->redacted_url(),
                                .prepared = {},
                                .finished = read_audited_rows(*database, clusters, restores, max_rows),
                                .leaked_locks = database->leaked_locks(),
                                .prepared_outcomes = {},
                                .finished_outcomes = {}};
      for (PreparedBranch& branch : database->prepared()) {
        const bool is_new = seen.insert(branch.id.name()).second;
        if (is_new) snapshot.prepared.push_back(std::move(branch));
      }
      snapshots.push_back(std::move(snapshot));
    });
  }

  for (DatabaseSnapshot& snapshot : snapshots) {
    snapshot.prepared_outcomes = select_and_query(snapshot.prepared, clusters);
    snapshot.finished_outcomes = select_and_query(snapshot.finished, clusters);
  }
  return snapshots;
}

JsonObject to_json_object(const Violation& violation) {
  return json_object({{"kind", std::string(name(violation.kind))},
                      {"code", error_code(violation.kind)},
                      {"database", violation.database},
                      {"xid", violation.id.xid},
                      {"branch", violation.id.branch},
                      {"name", violation.id.xid.empty() ? std::string() : branch_label(violation.id)},
                      {"message", violation.message},
                      {"remedy", violation.remedy}});
}

void print_json(const Context& context, const AuditResult& result, const LostWork& lost,
                const OutcomeRouter& clusters, const std::vector<preparation>& branches, bool passed) {
  const JsonObject checked = json_object({{"databases", result.counts.databases},
                                          {"transactions", result.counts.transactions},
                                          {"prepared", result.counts.prepared},
                                          {"finished", result.counts.finished},
                                          {"compacted", result.counts.compacted},
                                          {"in_flight", result.counts.in_flight},
                                          {"lost", result.counts.lost},
                                          {"unknown", result.counts.unknown},
                                          {"from_history", lost.checked},
                                          {"resources", json_array(lost.resources)}});

  Poco::JSON::Array violations;
  for (const Violation& violation : result.violations) {
    JsonObject entry = to_json_object(violation);
    if (clusters.has_several()) {
      entry.set("cluster", violation.id.xid.empty() ? "" : clusters.owner_name(violation.id));
    }
    violations.add(entry);
  }

  JsonObject report = json_object({{"passed", passed},
                                   {"cluster_id", clusters.only_cluster_id()},
                                   {"checked", checked},
                                   {"not_checked", json_array(lost.unchecked)},
                                   {"violations", violations}});
  if (clusters.has_several()) clusters.add_summary(report, branches);
  context.out << pretty(report);
}

void print_violation(const Context& context, const Violation& violation, const OutcomeRouter& clusters) {
  std::string branch_name;
  if (!violation.id.xid.empty()) {
    branch_name = " " + branch_label(violation.id);
    if (clusters.has_several()) branch_name += " of cluster " + clusters.owner_name(violation.id);
  }
  fmt::print(context.out, "FAIL {}{} in {}: {}\n      {} (vow explain {})\n", name(violation.kind),
             branch_name, sanitize(violation.database), sanitize(violation.message), violation.remedy,
             error_code(violation.kind));
}

void print_audit_counts(const Context& context, const AuditCounts& counts) {
  fmt::print(
      context.out,
      "Checked: databases {}, transactions {}, prepared branches {} (in flight {}), finished branches {}.\n",
      counts.databases, counts.transactions, counts.prepared, counts.in_flight, counts.finished);

  if (counts.compacted > 0) {
    fmt::print(context.out,
               "Finished branches checked only against their transaction's outcome, because the decision was "
               "compacted: {} (vow explain VOW-2113).\n",
               counts.compacted);
  }
  if (counts.unknown > 0) {
    fmt::print(context.out, "Branches with an unknown outcome: {} (vow explain VOW-2004).\n", counts.unknown);
  }
  if (counts.lost > 0) {
    fmt::print(context.out, "Finished branches without a decision, because their history was lost: {}.\n",
               counts.lost);
  }
}

void print_text(const Context& context, const AuditResult& result, const LostWork& lost,
                const OutcomeRouter& clusters, const std::vector<preparation>& branches, bool passed) {
  if (clusters.has_several()) context.out << clusters.summary_table(branches).text(context.color) << "\n";
  for (const Violation& violation : result.violations) print_violation(context, violation, clusters);
  print_audit_counts(context, result.counts);
  if (result.counts.is_empty() && result.violations.empty()) context.out << "No branch is left prepared.\n";

  if (lost.checked > 0) {
    fmt::print(context.out, "Checked for loss: {} branches and steps in {}; the oldest finished {}.\n",
               lost.checked, sanitize(fmt::to_string(fmt::join(lost.resources, ", "))), ago(lost.oldest_ms));
  }
  for (const std::string& unchecked : lost.unchecked) {
    fmt::print(context.out, "Not checked: {}.\n", sanitize(unchecked));
  }

  if (result.violations.empty()) {
    context.out << (passed ? "Audit passed.\n" : "The audit is inconclusive.\n");
  } else {
    fmt::print(context.out, "Violations: {}.\n", result.violations.size());
  }
}

Exit audit(const Context& context, const AuditFlags& flags) {
  const auto grace_period = parse_duration_flag("--grace-period", flags.grace_period);
  const std::int64_t since_ms =
      flags.since.empty() ? 0 : now_ms() - parse_duration_flag("--since", flags.since).count();

  const Databases databases = open_databases(context, flags.databases);
  OutcomeRouter clusters(context, "cannot audit");
  const Restores restores(clusters);
  std::vector<DatabaseSnapshot> snapshots = take_snapshots(databases, clusters, restores, flags.rows);
  AuditResult result = evaluate(snapshots, now_ms());

  // Repeat the audit during the grace period, and keep only the violations that persist. The databases are
  // not read at one instant, so a transaction in flight can look like a violation.
  const auto deadline = std::chrono::steady_clock::now() + grace_period;
  bool expired = false;
  while (!result.violations.empty() && !expired) {
    std::this_thread::sleep_for(grace_period / 8);
    expired = std::chrono::steady_clock::now() >= deadline;
    snapshots = take_snapshots(databases, clusters, restores, flags.rows);
    AuditResult recheck = evaluate(snapshots, now_ms());
    recheck.violations = persistent_violations(result.violations, recheck.violations);
    result = std::move(recheck);
  }

  LostWork lost = find_lost_work(context, databases, {since_ms, flags.rows, flags.ignored_steps});
  result.violations.insert(result.violations.end(), lost.violations.begin(), lost.violations.end());
  for (std::string& description : restores.unchecked(snapshots)) {
    lost.unchecked.push_back(std::move(description));
    lost.is_conclusive = false;
  }

  // Pass only if the audit was also complete. An incomplete one without violations counts as degraded.
  const bool is_truncated = report_truncated_tables(context, databases);
  const bool passed = result.violations.empty() && result.counts.unknown == 0 && !is_truncated &&
                      !clusters.is_partial() && lost.is_conclusive;

  const std::vector<preparation> branches = audited_branches(snapshots);
  if (context.as_json()) {
    print_json(context, result, lost, clusters, branches, passed);
  } else {
    print_text(context, result, lost, clusters, branches, passed);
  }

  if (!result.violations.empty()) return Exit::error;
  return passed ? Exit::ok : Exit::degraded;
}

}  // namespace

void add_audit(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<AuditFlags>();
  CLI::App* subcommand = add_subcommand(app, context, "audit",
                                        "Check participant databases against the cluster's decisions "
                                        "(exit 1 on violations, 2 if inconclusive)",
                                        "vow audit --db orders-db=postgresql://vow@db.example/orders "
                                        "--db stock-db=sqlite:/var/lib/shop/stock.db",
                                        [&context, flags] { return audit(context, *flags); });

  add_database_flags(*subcommand, flags->databases);
  subcommand
      ->add_option("--grace-period", flags->grace_period,
                   "How long a mismatch must persist to be reported (default: 5s)")
      ->option_text("DURATION");
  subcommand
      ->add_option("--since", flags->since,
                   "Look for lost work only in this recent period (default: the retention of the rows)")
      ->option_text("DURATION");
  subcommand
      ->add_option("--ignore-step", flags->ignored_steps,
                   "A saga step that writes no row, because it is external or a transaction; repeatable")
      ->allow_extra_args(false)
      ->option_text("RESOURCE/STEP");
  subcommand->add_option("--max-rows", flags->rows,
                         "Maximum number of finished branches to check per database (default: 100000)");
}

}  // namespace vow::cli

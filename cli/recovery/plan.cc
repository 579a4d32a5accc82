#include "cli/recovery/plan.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/types/xid.h"
#include "database-tools/participant_database.h"
#include "database-tools/seata_branches.h"

namespace vow::cli {
namespace {

using ResourcesByScope = std::map<std::int64_t, std::string>;

ResourcesByScope named_resources(const Evidence& evidence) {
  ResourcesByScope named;
  for (const DatabaseEvidence& database : evidence.databases) {
    for (const std::string& resource : database.resources) {
      named[sql::scope_of(evidence.cluster_id, resource)] = resource;
    }
  }
  return named;
}

bool has_scope(const DatabaseEvidence& database, std::int64_t scope) {
  return database.marker_scopes.contains(scope) || database.expiry_bounds.contains(scope);
}

// Returns true if the database's contents show that it belongs to the resource. Branches without a scope show
// that only if no other resource can have left them.
bool has_trace_of(std::int64_t scope, const DatabaseEvidence& database, const ResourcesByScope& named) {
  if (has_scope(database, scope)) return true;

  const bool has_other_resource =
      database.resources.size() > 1 ||
      std::ranges::any_of(named, [&](const auto& other) { return has_scope(database, other.first); });
  return database.has_unscoped_branches && !has_other_resource;
}

// Rule 1: compares the names that the operator has given to a database with its contents.
void check_resource_names(const DatabaseEvidence& database, const Evidence& evidence,
                          const Confirmations& confirmations, std::vector<std::string>& missing) {
  if (database.resources.empty()) {
    missing.push_back(fmt::format("the name of the resource in {}; pass --db RESOURCE=URL", database.url));
    return;
  }

  const ResourcesByScope named = named_resources(evidence);
  const bool has_unnamed_resource = std::ranges::any_of(database.marker_scopes, [&](const auto& entry) {
    return entry.second == evidence.cluster_id && !named.contains(entry.first);
  });
  if (has_unnamed_resource) {
    missing.push_back(
        fmt::format("the name of a resource that has markers in {}; check the spelling in --db, and pass the "
                    "URL once for each of its resources",
                    database.url));
  }

  if (!database.problems.empty()) return;  // it may not have been read
  for (const std::string& resource : database.resources) {
    if (is_seata_resource(resource) || std::ranges::count(confirmations.resources, resource) > 0) continue;
    if (has_trace_of(sql::scope_of(evidence.cluster_id, resource), database, named)) continue;
    missing.push_back(fmt::format(
        "any sign that {1} is the database of {0}; check the name, the URL and the cluster ID, and "
        "only if all are right, pass --confirm-resource {0}",
        resource, database.url));
  }
}

// Rule 1: the resources that the cluster knows can only add to the operator's list.
void check_known_resources(const Evidence& evidence, const Confirmations& confirmations,
                           std::vector<std::string>& missing) {
  std::set<std::string> known = evidence.backup_resources;
  known.insert(evidence.served_resources.begin(), evidence.served_resources.end());
  for (const auto& [scope, resource] : named_resources(evidence)) known.erase(resource);
  for (const std::string& resource : confirmations.resources) known.erase(resource);

  for (const std::string& resource : known) {
    missing.push_back(fmt::format(
        "the database of {0}, which {1}; pass --db {0}=URL, or --confirm-resource {0} if it has no database",
        resource,
        evidence.backup_resources.contains(resource) ? "the backup lists" : "a process has served"));
  }
}

std::vector<std::string> find_missing_evidence(const Evidence& evidence, const Confirmations& confirmations) {
  std::vector<std::string> missing;
  for (const DatabaseEvidence& database : evidence.databases) {
    for (const std::string& problem : database.problems) {
      missing.push_back(fmt::format("a complete search of {}: {}", database.url, problem));
    }
    check_resource_names(database, evidence, confirmations, missing);
  }
  check_known_resources(evidence, confirmations, missing);

  if (!confirmations.all_resources) {
    missing.emplace_back(
        "your confirmation that --db names every resource, including those whose services are down; pass "
        "--all-resources");
  }
  if (!confirmations.participants_restarted) {
    missing.emplace_back(
        "your confirmation that the old members are stopped, and that every participant process was "
        "restarted after that; pass --participants-restarted");
  }
  return missing;
}

// Rule 4: returns a database that may have deleted the rows of a transaction with this deadline, or null.
// A bound counts unless markers show that its scope belongs to another cluster.
const DatabaseEvidence* find_expired_rows(const Evidence& evidence, std::uint64_t deadline_ms) {
  for (const DatabaseEvidence& database : evidence.databases) {
    for (const auto& [scope, bound_ms] : database.expiry_bounds) {
      const auto owner = database.marker_scopes.find(scope);
      const bool is_foreign = owner != database.marker_scopes.end() && owner->second != evidence.cluster_id;
      if (!is_foreign && static_cast<std::int64_t>(deadline_ms) < bound_ms) return &database;
    }
  }
  return nullptr;
}

// Returns true if a branch of a native transaction can commit while its row stays prepared.
bool may_commit_without_row(BranchMode mode) {
  switch (mode) {
    case BranchMode::hooks:
      return true;
    case BranchMode::xa:
    case BranchMode::tcc:
    case BranchMode::onephase:
    case BranchMode::step:
    case BranchMode::at:
      break;
  }
  return false;
}

// Describes why even a complete search can miss a commit of this transaction, or returns an empty string.
std::string explain_undetectable_commit(const txn::Xid& xid, const TransactionEvidence& transaction,
                                        const Evidence& evidence) {
  if (const DatabaseEvidence* const database = find_expired_rows(evidence, xid.deadline_ms())) {
    return fmt::format("its rows in {} may have expired", database->url);
  }

  // Rule 5.
  if (xid.is_registered()) return "a registered transaction can commit without leaving a row";
  for (const FoundBranch& found : transaction.branches) {
    if (may_commit_without_row(found.mode) && found.state == record::state::prepared) {
      return fmt::format("the commit hook of branch {} may have run without leaving a row", found.id.branch);
    }
  }
  return {};
}

void plan_commit(const TransactionEvidence& transaction, bool is_search_complete, TransactionPlan& plan) {
  plan.evidence = commit_proof(transaction);
  auto preparations = preparations_to_commit(transaction, {}, is_search_complete);
  if (!preparations) {
    plan.evidence += ", but " + preparations.error();
    return;
  }

  plan.outcome = PlannedOutcome::commit;
  plan.preparations = *std::move(preparations);
  if (!transaction.logged_commit) {
    plan.evidence += "; every prepared branch commits, even if it never voted";
  }
}

TransactionPlan plan_transaction(const std::string& xid, const Evidence& evidence, bool is_search_complete) {
  const TransactionEvidence& transaction = evidence.transactions.at(xid);
  TransactionPlan plan{.xid = xid, .branches = transaction.branches};
  if (!commit_proof(transaction).empty()) {
    plan_commit(transaction, is_search_complete, plan);
    return plan;
  }

  if (!is_search_complete) {
    plan.evidence = "no commit was found, but the search is incomplete";
    return plan;
  }

  plan.evidence = rollback_proof(transaction);
  if (!plan.evidence.empty()) {
    plan.outcome = PlannedOutcome::rollback;
    return plan;
  }

  const std::string doubt = explain_undetectable_commit(txn::parse_xid(xid).value(), transaction, evidence);
  if (!doubt.empty()) {
    plan.evidence = "no commit was found, but " + doubt;
    return plan;
  }

  plan.outcome = PlannedOutcome::rollback;
  plan.evidence = "no branch has committed in any database";
  plan.is_presumed = true;
  return plan;
}

void review_forced_rollback(const std::string& xid, const TransactionEvidence& transaction,
                            RecoveryPlan& plan) {
  if (rollback_proof(transaction).empty()) plan.rolled_back.push_back(xid);

  const std::string proof = commit_proof(transaction);
  if (!proof.empty()) {
    plan.conflicts.push_back(fmt::format(
        "{} was forced to roll back, but {}; repair the data in the application's tables", xid, proof));
  }
}

// Returns the preparations that the admin, the cluster, the histories and the committed rows name, by branch.
// The first of these sources that names a branch wins.
std::map<std::string, preparation> proven_preparations(const TransactionEvidence& transaction,
                                                       const std::vector<preparation>& chosen) {
  std::map<std::string, preparation> named;
  const auto add = [&](const std::vector<preparation>& ids) {
    for (const preparation& id : ids) named.emplace(id.branch, id);
  };
  add(chosen);
  if (transaction.forced) add(transaction.forced->preparations);
  if (transaction.logged_forced_commit) add(*transaction.logged_forced_commit);
  if (transaction.logged_commit) add(*transaction.logged_commit);

  for (const FoundBranch& found : transaction.branches) {
    if (found.state == record::state::committed && !is_seata_branch(found.id)) add({found.id});
  }
  return named;
}

}  // namespace

bool RecoveryPlan::settles_everything() const {
  return missing.empty() && conflicts.empty() &&
         std::ranges::count(transactions, PlannedOutcome::in_doubt, &TransactionPlan::outcome) == 0;
}

PlannedOutcome RecoveryPlan::outcome_of(const preparation& id) const {
  const auto transaction = std::ranges::find(transactions, id.xid, &TransactionPlan::xid);
  if (transaction == transactions.end()) return PlannedOutcome::in_doubt;
  if (transaction->outcome != PlannedOutcome::commit) return transaction->outcome;

  const auto named = std::ranges::find(transaction->preparations, id.branch, &preparation::branch);
  if (named == transaction->preparations.end()) return PlannedOutcome::in_doubt;
  return *named == id ? PlannedOutcome::commit : PlannedOutcome::rollback;
}

RecoveryPlan plan_recovery(const Evidence& evidence, const Confirmations& confirmations) {
  RecoveryPlan plan{.missing = find_missing_evidence(evidence, confirmations)};
  for (const auto& [xid, transaction] : evidence.transactions) {
    if (transaction.forced && !transaction.forced->committed) {
      review_forced_rollback(xid, transaction, plan);
    } else {
      plan.transactions.push_back(plan_transaction(xid, evidence, plan.missing.empty()));
    }
  }
  return plan;
}

std::string commit_proof(const TransactionEvidence& transaction) {
  if (transaction.logged_commit) return "an old member's history has the commit";

  const auto committed =
      std::ranges::find(transaction.branches, record::state::committed, &FoundBranch::state);
  if (committed != transaction.branches.end()) {
    return fmt::format("branch {} has committed", committed->id.branch);
  }

  const bool is_forced =
      transaction.logged_forced_commit || (transaction.forced && transaction.forced->committed);
  return is_forced ? "the commit of other branches is already forced" : "";
}

// A cancelled branch of an SDK proves nothing, because it may be a preparation that the commit did not list.
std::string rollback_proof(const TransactionEvidence& transaction) {
  if (transaction.has_logged_rollback) return "an old member's history has the rollback";
  for (const FoundBranch& found : transaction.branches) {
    if (found.state == record::state::cancelled && is_seata_branch(found.id)) {
      return fmt::format("branch {} has rolled back", found.id.branch);
    }
  }
  return {};
}

Result<std::vector<preparation>, std::string> preparations_to_commit(const TransactionEvidence& transaction,
                                                                     const std::vector<preparation>& chosen,
                                                                     bool is_search_complete) {
  std::map<std::string, preparation> named = proven_preparations(transaction, chosen);

  // Without the logged list of branches, any other prepared branch commits, if it has only one candidate.
  std::map<std::string, preparation> assumed;
  for (const FoundBranch& found : transaction.branches) {
    if (transaction.logged_commit || found.state != record::state::prepared) continue;
    if (is_seata_branch(found.id) || named.contains(found.id.branch)) continue;

    const auto [other, is_first] = assumed.emplace(found.id.branch, found.id);
    if (!is_first) {
      return Failure{fmt::format("branch {} was prepared twice, as {} and {}, and only one may commit",
                                 found.id.branch, other->second.name(), found.id.name())};
    }
  }
  named.merge(assumed);

  // Exclude the remaining branches, such as an `attempting` row, which has never voted. That also rolls back
  // the other preparations of their names, so none of them may be hidden in another database.
  if (transaction.logged_commit || is_search_complete) {
    for (const FoundBranch& found : transaction.branches) {
      if (is_seata_branch(found.id) || found.state == record::state::cancelled) continue;
      named.emplace(found.id.branch, preparation{found.id.xid, found.id.branch, 0});
    }
  }

  std::vector<preparation> result;
  for (auto& [branch, id] : named) result.push_back(std::move(id));
  return result;
}

}  // namespace vow::cli

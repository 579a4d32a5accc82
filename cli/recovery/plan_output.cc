#include "cli/recovery/plan_output.h"

#include <algorithm>

#include <Poco/JSON/Array.h>
#include <fmt/format.h>

#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "common/types/xid.h"
#include "database-tools/seata_branches.h"

namespace vow::cli {
namespace {

std::string format_transaction_plan(const TransactionPlan& transaction) {
  const auto begin_ms = static_cast<std::int64_t>(txn::parse_xid(transaction.xid)->begin_ms);
  std::string text = fmt::format("Transaction {}, begun {}\n", transaction.xid, ago(begin_ms));

  for (const FoundBranch& found : transaction.branches) {
    const bool is_excluded = transaction.outcome == PlannedOutcome::commit && !is_seata_branch(found.id) &&
                             found.state != record::state::cancelled &&
                             std::ranges::count(transaction.preparations, found.id) == 0;
    text += fmt::format("  {:10}  {}  in {}{}\n", record::name(found.state), sanitize(branch_label(found.id)),
                        sanitize(found.database), is_excluded ? "  (not part of the commit)" : "");
  }

  const char* verb = "Leave in doubt";
  if (transaction.outcome == PlannedOutcome::commit) verb = "Commit";
  if (transaction.outcome == PlannedOutcome::rollback) verb = "Roll back";
  return text + fmt::format("  {}: {}.\n\n", verb, sanitize(transaction.evidence));
}

// Returns a heading with one indented line for each item, or nothing without items.
std::string format_section(const char* heading, const std::vector<std::string>& items) {
  if (items.empty()) return {};

  std::string text = fmt::format("{}:\n", heading);
  for (const std::string& item : items) text += fmt::format("  {}\n", sanitize(item));
  return text + "\n";
}

std::size_t count_planned(const RecoveryPlan& plan, PlannedOutcome outcome) {
  return static_cast<std::size_t>(std::ranges::count(plan.transactions, outcome, &TransactionPlan::outcome));
}

const char* next_recovery_step(const RecoveryPlan& plan, bool has_unfinished, bool is_applied) {
  const std::size_t in_doubt = count_planned(plan, PlannedOutcome::in_doubt);
  if (!plan.missing.empty()) return "Supply the missing evidence, and repeat this command.";
  if (!is_applied && plan.transactions.size() > in_doubt) {
    return "To execute this plan, repeat this command with --apply --reason TEXT.";
  }
  if (in_doubt > 0) {
    return "The databases cannot decide the remaining transactions. See \"Transactions that stay in doubt\" "
           "in docs/operate/runbooks/restore.md.";
  }
  if (has_unfinished) return "Repeat this command once those branches have finished.";
  if (!plan.conflicts.empty()) return "Repair the conflicts, and then run `vow recover finish`.";
  return "Nothing is left in doubt. `vow recover status` shows the remaining steps.";
}

JsonObject branch_to_json(const FoundBranch& found) {
  return json_object({{"name", branch_label(found.id)},
                      {"state", std::string(record::name(found.state))},
                      {"database", found.database}});
}

}  // namespace

std::string format_plan(const RecoveryPlan& plan, const std::vector<std::string>& notes) {
  std::string text;
  for (const TransactionPlan& transaction : plan.transactions) text += format_transaction_plan(transaction);
  text += format_section("Notes", notes);
  text += format_section("The search is incomplete, so nothing is rolled back. It lacks", plan.missing);
  return text + format_section("Conflicts", plan.conflicts);
}

std::string format_resolution(const RecoveryPlan& plan, const std::vector<UnfinishedBranch>& unfinished,
                              bool is_applied) {
  std::vector<std::string> waiting;
  for (const UnfinishedBranch& branch : unfinished) {
    waiting.push_back(fmt::format("{}. {}", describe_unfinished(branch), unfinished_remedy(branch)));
  }

  std::string text = format_section("Unfinished branches", waiting);
  text += format_section("Rolled back for lack of evidence, although a caller may have seen a commit",
                         plan.rolled_back);
  text +=
      fmt::format("{}: commit {}, roll back {}, leave in doubt {}.\n", is_applied ? "Applied" : "Plan",
                  count_planned(plan, PlannedOutcome::commit), count_planned(plan, PlannedOutcome::rollback),
                  count_planned(plan, PlannedOutcome::in_doubt));
  return text + next_recovery_step(plan, !unfinished.empty(), is_applied) + "\n";
}

JsonObject plan_to_json(const RecoveryPlan& plan, const std::vector<UnfinishedBranch>& unfinished,
                        const std::vector<std::string>& notes) {
  Poco::JSON::Array transactions;
  for (const TransactionPlan& transaction : plan.transactions) {
    Poco::JSON::Array branches;
    for (const FoundBranch& found : transaction.branches) branches.add(branch_to_json(found));
    transactions.add(json_object({{"xid", transaction.xid},
                                  {"plan", std::string(name(transaction.outcome))},
                                  {"evidence", transaction.evidence},
                                  {"branches", branches}}));
  }

  Poco::JSON::Array waiting;
  for (const UnfinishedBranch& entry : unfinished) waiting.add(branch_to_json(entry.branch));

  return json_object({{"transactions", transactions},
                      {"missing", json_array(plan.missing)},
                      {"rolled_back", json_array(plan.rolled_back)},
                      {"unfinished", waiting},
                      {"conflicts", json_array(plan.conflicts)},
                      {"notes", json_array(notes)}});
}

std::string describe_unfinished(const UnfinishedBranch& unfinished) {
  return fmt::format("{} must {}, but is still prepared in {}", branch_label(unfinished.branch.id),
                     unfinished.commits ? "commit" : "roll back", unfinished.branch.database);
}

std::string unfinished_remedy(const UnfinishedBranch& unfinished) {
  return is_seata_branch(unfinished.branch.id)
             ? "Start its service, or finish the branch manually (docs/operate/runbooks/seata.md)."
             : "Start its participant; if that is running, see `vow status`.";
}

}  // namespace vow::cli

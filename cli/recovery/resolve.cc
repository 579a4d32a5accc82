// vow recover resolve|force-outcome|finish
#include <algorithm>
#include <memory>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/format/table.h"
#include "cli/recovery/collect.h"
#include "cli/recovery/plan.h"
#include "cli/recovery/plan_output.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/types/xid.h"

namespace vow::cli {
namespace {

struct ResolveFlags {
  DatabaseFlags databases;
  std::vector<std::string> histories;
  Confirmations confirmations;
  std::string timeout = "60s";
  bool apply = false;

  std::string xid;
  bool commit = false;
  bool rollback = false;
  bool without_proof = false;
  std::vector<std::string> preparations;
  std::vector<std::string> excluded;

  bool holders_stopped = false;
};

// A transaction of the new load ends within seconds, and so does a commit on a healthy primary.
std::chrono::milliseconds database_timeout(const ResolveFlags& flags) {
  constexpr std::chrono::milliseconds limit{5'000};
  return std::min(limit, parse_duration_flag("--timeout", flags.timeout));
}

Evidence collect_evidence(const Context& context, const ResolveFlags& flags) {
  EvidenceCollector collector(context, open_databases(context, flags.databases));
  return collector.collect(flags.histories, database_timeout(flags));
}

Reply<wire::Empty> record_outcome(const Context& context, const std::string& xid, bool commit,
                                  const std::vector<preparation>& preparations) {
  auto request = context.admin_request<wire::ForceOutcomeRequest>("force an outcome");
  request.xid = xid;
  request.committed = commit;
  for (const preparation& id : preparations) {
    wire::Preparation& named = request.preparations.emplace_back();
    named.branch = id.branch;
    named.nonce = static_cast<std::int64_t>(id.nonce);
  }
  return context.client().call("cannot resolve " + xid, calls::force_outcome, request);
}

// Each outcome is one replicated record, so an interrupted run leaves a state from which the next continues.
void apply_plan(const Context& context, RecoveryPlan& plan) {
  for (const TransactionPlan& transaction : plan.transactions) {
    if (transaction.outcome == PlannedOutcome::in_doubt) continue;

    // JSON is printed only at the end, and another loss of the cluster would erase this xid's last trace.
    if (transaction.is_presumed && context.as_json())
      context.report({"rolling back for lack of evidence", transaction.xid});

    const bool commit = transaction.outcome == PlannedOutcome::commit;
    (void)record_outcome(context, transaction.xid, commit, transaction.preparations);
    if (transaction.is_presumed) plan.rolled_back.push_back(transaction.xid);
  }
}

// Returns the branches that are still prepared after `timeout`.
std::vector<UnfinishedBranch> wait_for_participants(EvidenceCollector& collector, const RecoveryPlan& applied,
                                                    std::chrono::milliseconds timeout) {
  constexpr std::chrono::milliseconds poll_interval{200};
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (true) {
    std::vector<UnfinishedBranch> unfinished = collector.list_unfinished(applied);
    if (unfinished.empty() || std::chrono::steady_clock::now() >= deadline) return unfinished;
    std::this_thread::sleep_for(poll_interval);
  }
}

Exit resolve_in_doubt(const Context& context, const ResolveFlags& flags) {
  if (flags.apply) context.require_reason("apply the plan");
  const std::chrono::milliseconds timeout = parse_duration_flag("--timeout", flags.timeout);

  EvidenceCollector collector(context, open_databases(context, flags.databases));
  const Evidence evidence = collector.collect(flags.histories, database_timeout(flags));
  RecoveryPlan plan = plan_recovery(evidence, flags.confirmations);
  if (!context.as_json()) context.out << format_plan(plan, evidence.notes) << std::flush;

  std::vector<UnfinishedBranch> unfinished = evidence.unfinished;
  if (flags.apply) {
    apply_plan(context, plan);
    unfinished = wait_for_participants(collector, plan, timeout);
  }

  context.print(plan_to_json(plan, unfinished, evidence.notes),
                format_resolution(plan, unfinished, flags.apply));
  const bool is_waiting = flags.apply && !unfinished.empty();
  return plan.settles_everything() && !is_waiting ? Exit::ok : Exit::degraded;
}

std::vector<preparation> chosen_preparations(const ResolveFlags& flags) {
  std::vector<preparation> chosen;
  for (const std::string& text : flags.preparations) {
    preparation& id = chosen.emplace_back();
    const bool is_parsed = preparation::parse(text, id);
    if (!is_parsed || id.xid != flags.xid) {
      throw CommandFailed({fmt::format("invalid preparation '{}'", text), "--preparation",
                           "expected a name of this transaction, as `vow recover resolve` shows it", "",
                           codes::invalid_arguments});
    }
  }
  for (const std::string& branch : flags.excluded) chosen.push_back({flags.xid, branch, 0});
  return chosen;
}

// Throws CommandFailed if the evidence proves the other outcome. No flag overrides that.
void reject_contradiction(const TransactionEvidence& transaction, bool commit,
                          const std::string& error_prefix) {
  const std::string for_commit = commit_proof(transaction);
  if (!commit && !for_commit.empty()) {
    throw CommandFailed({error_prefix, "", "it must not be rolled back, because " + for_commit,
                         "Run `vow recover resolve`.", codes::recovery_step_rejected});
  }

  const std::string for_rollback = rollback_proof(transaction);
  if (commit && for_commit.empty() && !for_rollback.empty()) {
    throw CommandFailed({error_prefix, "", "it must not be committed, because " + for_rollback,
                         "Run `vow recover resolve`.", codes::recovery_step_rejected});
  }
}

// Describes why the evidence does not justify the requested outcome, or returns an empty string.
std::string explain_lack_of_proof(const ResolveFlags& flags, const TransactionEvidence& transaction,
                                  const RecoveryPlan& plan) {
  if (flags.commit) {
    const bool is_proven = !commit_proof(transaction).empty();
    return is_proven ? "" : "nothing proves a commit, and another branch may have failed or rolled back";
  }

  const auto planned = std::ranges::find(plan.transactions, flags.xid, &TransactionPlan::xid);
  if (planned == plan.transactions.end() || planned->outcome == PlannedOutcome::rollback) return {};
  return planned->evidence;
}

void require_complete_search(const RecoveryPlan& plan, const std::string& error_prefix) {
  if (plan.missing.empty()) return;

  const std::string missing = fmt::to_string(fmt::join(plan.missing, ". It lacks "));
  throw CommandFailed({error_prefix, "", "the search is incomplete. It lacks " + sanitize(missing),
                       "See `vow recover resolve`.", codes::recovery_step_rejected});
}

std::string describe_forced_outcome(const std::string& xid, bool commit,
                                    const std::vector<preparation>& named) {
  std::string text = fmt::format("Transaction {} is {}.\n", xid, commit ? "committed" : "rolled back");
  for (const preparation& id : named) {
    text += id.nonce == 0 ? fmt::format("  excluded  branch {}\n", id.branch)
                          : fmt::format("  commits   {}\n", id.name());
  }
  if (commit) text += "Branches in other databases stay in doubt until `vow recover resolve` finds them.\n";

  const bool is_registered = txn::parse_xid(xid).value_or(txn::Xid()).is_registered();
  if (!is_registered) return text + "Participants finish their branches at their next recovery scan.\n";
  return text +
         "Vow finishes the branches that were registered in the backup. Finish later branches of "
         "Seata clients manually; `vow doctor --orphans` lists them.\n";
}

Exit force_transaction_outcome(const Context& context, const ResolveFlags& flags) {
  if (flags.commit == flags.rollback) {
    throw CommandFailed({"pass either --commit or --rollback", "", "", "", codes::invalid_arguments});
  }
  context.require_reason("force an outcome");
  const std::string error_prefix = fmt::format("cannot resolve {}", flags.xid);
  const std::vector<preparation> chosen = chosen_preparations(flags);

  const Evidence evidence = collect_evidence(context, flags);
  const RecoveryPlan plan = plan_recovery(evidence, flags.confirmations);
  for (const std::string& note : evidence.notes) context.report({sanitize(note)});
  const auto found = evidence.transactions.find(flags.xid);
  if (found == evidence.transactions.end()) {
    throw CommandFailed({error_prefix, "", "no branch of it that is in doubt was found in the databases",
                         "See `vow recover resolve` and `vow tx show`.", codes::recovery_step_rejected});
  }

  // Check the requested outcome against the evidence, because a forced outcome is permanent. No flag excuses
  // an incomplete search, because a database that was left out may prove the other outcome.
  const TransactionEvidence& transaction = found->second;
  reject_contradiction(transaction, flags.commit, error_prefix);
  const std::string doubt = sanitize(explain_lack_of_proof(flags, transaction, plan));
  if (!doubt.empty()) require_complete_search(plan, error_prefix);
  if (!doubt.empty() && !flags.without_proof) {
    throw CommandFailed(
        {error_prefix, "", doubt,
         "Pass --without-proof only if the application's own data shows the outcome, because a wrong one "
         "leaves half of the transaction.",
         codes::recovery_step_rejected});
  }

  std::vector<preparation> to_commit;
  if (flags.commit) {
    auto named = preparations_to_commit(transaction, chosen, plan.missing.empty());
    if (!named) {
      throw CommandFailed({error_prefix, "", named.error(),
                           "Choose one with --preparation NAME. The other then rolls back.",
                           codes::recovery_step_rejected});
    }
    to_commit = *std::move(named);
  }

  if (!doubt.empty()) context.report({"forcing an outcome without proof", flags.xid, doubt});
  const auto reply = record_outcome(context, flags.xid, flags.commit, to_commit);
  context.print(reply.json, describe_forced_outcome(flags.xid, flags.commit, to_commit));
  return Exit::ok;
}

// Throws CommandFailed unless every branch from before the restore has finished. The end of recovery mode
// lets participants delete the evidence. It also admits new lock holders and resumed sagas, which must not
// run before those branches have committed.
void require_all_finished(const Evidence& evidence, const RecoveryPlan& plan,
                          const std::string& error_prefix) {
  require_complete_search(plan, error_prefix);
  if (!plan.transactions.empty()) {
    throw CommandFailed({error_prefix, "",
                         fmt::format("transactions are still in doubt: {}", plan.transactions.size()),
                         "Run `vow recover resolve`.", codes::recovery_step_rejected});
  }
  if (!evidence.unfinished.empty()) {
    const UnfinishedBranch& first = evidence.unfinished.front();
    throw CommandFailed({error_prefix, "", sanitize(describe_unfinished(first)), unfinished_remedy(first),
                         codes::recovery_step_rejected});
  }
}

Exit finish_recovery(const Context& context, const ResolveFlags& flags) {
  auto request = context.admin_request<wire::FinishRecoveryRequest>("leave recovery mode");
  request.holders_stopped = flags.holders_stopped;
  const std::string error_prefix = "cannot leave recovery mode";

  // An old process can commit only a prepared branch, and this command requires that none is left.
  Confirmations confirmations = flags.confirmations;
  confirmations.participants_restarted = true;

  const Evidence evidence = collect_evidence(context, flags);
  const RecoveryPlan plan = plan_recovery(evidence, confirmations);
  for (const std::string& note : evidence.notes) context.report({sanitize(note)});
  require_all_finished(evidence, plan, error_prefix);

  // A conflict is permanent, so it cannot be a reason to stay in recovery mode.
  for (const std::string& conflict : plan.conflicts) context.report({sanitize(conflict)});

  const auto reply = context.client().call(error_prefix, calls::finish_recovery, request);
  context.print(
      reply.json,
      "The cluster has left recovery mode and grants locks again. Check it with `vow audit`, and its "
      "sagas with `vow recover list`. Then take a backup.\n");
  return Exit::ok;
}

void add_search_flags(CLI::App& subcommand, ResolveFlags& flags) {
  add_database_flags(subcommand, flags.databases);
  subcommand.add_flag(
      "--all-resources", flags.confirmations.all_resources,
      "Confirm that --db RESOURCE=URL names every resource, even those whose services are down");
  subcommand
      .add_option(
          "--confirm-resource", flags.confirmations.resources,
          "Confirm that this resource has no database, or that its URL is right although no row shows "
          "that; repeatable")
      ->allow_extra_args(false)
      ->option_text("RESOURCE");
}

void add_deciding_flags(CLI::App& subcommand, ResolveFlags& flags) {
  subcommand.add_flag("--participants-restarted", flags.confirmations.participants_restarted,
                      "Confirm that the old members are stopped, and that every participant process was "
                      "restarted after that");
  subcommand
      .add_option("--history", flags.histories,
                  "Data directory of an old member to search for commits; repeatable")
      ->allow_extra_args(false)
      ->option_text("DIRECTORY");
}

void add_outcome_flags(CLI::App& subcommand, ResolveFlags& flags) {
  subcommand.add_option("xid", flags.xid, "Transaction ID")->required()->option_text("XID");
  CLI::Option* commit =
      subcommand.add_flag("--commit", flags.commit, "Commit its branches in the given databases");
  subcommand.add_flag("--rollback", flags.rollback, "Roll back all of its branches");
  subcommand.add_flag("--without-proof", flags.without_proof,
                      "Accept an outcome that a complete search neither proves nor contradicts");

  subcommand
      .add_option("--preparation", flags.preparations,
                  "Commit this preparation, and no other of its branch; repeatable")
      ->allow_extra_args(false)
      ->needs(commit)
      ->option_text("NAME");
  subcommand
      .add_option("--exclude", flags.excluded,
                  "Roll back this branch although the transaction commits; repeatable")
      ->allow_extra_args(false)
      ->needs(commit)
      ->option_text("BRANCH");
}

void add_apply_flags(CLI::App& subcommand, ResolveFlags& flags) {
  subcommand.add_flag("--apply", flags.apply,
                      "Force the planned outcomes permanently, and wait until their branches have finished");
  subcommand
      .add_option("--timeout", flags.timeout,
                  "How long to wait for the participants, and at most for a database (default: 60s)")
      ->option_text("DURATION");
}

}  // namespace

void add_resolving_commands(CLI::App& group, Context& context) {
  const auto flags = std::make_shared<ResolveFlags>();
  const auto add_command = subcommand_adder(group, context, flags);

  CLI::App* resolve = add_command(
      "resolve", "Settle the transactions in doubt from the evidence in the databases (exit 2 if any remain)",
      "vow recover resolve --db orders-db=postgresql://vow@db.example/orders --db stock-db=sqlite:stock.db "
      "--all-resources --participants-restarted",
      resolve_in_doubt);
  CLI::App* force_outcome = add_command(
      "force-outcome", "Force the outcome of a transaction that `resolve` leaves in doubt, permanently",
      "vow recover force-outcome 0p3k2e00001g8002nq4v6s1f00g000001000000a --commit --without-proof --db "
      "orders-db=postgresql://vow@db.example/orders --all-resources --participants-restarted "
      "--reason 'the provider has charged the card'",
      force_transaction_outcome);
  CLI::App* finish = add_command("finish", "Leave recovery mode, so that locks are granted again",
                                 "vow recover finish --db orders-db=postgresql://vow@db.example/orders "
                                 "--all-resources --reason 'resolved'",
                                 finish_recovery);

  for (CLI::App* subcommand : {resolve, force_outcome, finish}) {
    add_search_flags(*as_admin_action(subcommand, context), *flags);
  }
  for (CLI::App* subcommand : {resolve, force_outcome}) add_deciding_flags(*subcommand, *flags);
  add_apply_flags(*resolve, *flags);
  add_outcome_flags(*force_outcome, *flags);
  finish->add_flag(
      "--holders-stopped", flags->holders_stopped,
      "Confirm that all processes that held locks have stopped, instead of waiting for their leases");
}

}  // namespace vow::cli

// vow recover status|list|force-outcome|finish
#include <algorithm>
#include <memory>

#include <Poco/JSON/Array.h>
#include <fmt/format.h>

#include "coordinator/cli/backup/evidence.h"
#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"
#include "coordinator/cli/inspect/seata_branches.h"
#include "coordinator/state/saga/records.h"

namespace vow::cli {
namespace {

struct RecoverFlags {
  DatabaseFlags databases;
  std::vector<std::string> histories;
  std::string xid;
  bool commit = false;
  bool rollback = false;
  std::vector<std::string> preparations;
  std::vector<std::string> excluded;
  bool holders_stopped = false;
};

// Returns the registered transactions that were open in the backup.
std::vector<std::string> frozen_transactions(const Client& client) {
  std::vector<std::string> frozen;
  wire::ListTransactionsRequest request;
  request.__set_state("in_doubt");
  request.unfinished = true;
  request.limit = 1'000;

  while (true) {
    const auto page = client.call_leader("cannot list transactions", calls::list_transactions, request);
    for (const wire::TransactionInfo& transaction : page->transactions) frozen.push_back(transaction.xid);
    if (!page->__isset.next_cursor) return frozen;
    request.__set_after(page->next_cursor);
  }
}

Evidence find_evidence(const Context& context, const RecoverFlags& flags) {
  const Databases databases = open_databases(context, flags.databases);
  const Client client = context.client();
  OutcomeQuerier cluster(client.client_addresses("cannot query the cluster"), client.credentials());
  Evidence evidence = collect_evidence(databases, flags.histories, frozen_transactions(client), cluster);

  // The rows that were not read may belong to further transactions in doubt.
  evidence.is_truncated = report_truncated_tables(context, databases);
  for (const std::string& gap : evidence.gaps) {
    context.report({"the evidence is incomplete", "", gap, "", "VOW-4034"});
  }
  return evidence;
}

Exit show_recovery(const Context& context, const RecoverFlags&) {
  const auto info = context.client().call("cannot query the recovery", calls::show_recovery);
  if (info->restored_ms == 0) {
    context.print(info.json, "This cluster was never restored.\n");
    return Exit::ok;
  }

  std::string text = fmt::format(
      "Restored {} by {}: {}\nThe restored state is from {}; later decisions were lost.\n"
      "Forced outcomes: {}. Suspended sagas: {}.\n",
      ago(info->restored_ms), sanitize(info->operator_name), sanitize(info->reason),
      info->backup_ms == 0 ? "before the first transaction" : ago(info->backup_ms), info->forced_outcomes,
      info->suspended_sagas);

  if (info->recovering) {
    std::string when;
    if (info->leases_expire_in_ms != 0) {
      when = fmt::format(" in {}, when the old leases have expired",
                         humanize_duration(static_cast<std::uint64_t>(info->leases_expire_in_ms)));
    }
    text += fmt::format(
        "\nThe cluster is in recovery mode: new transactions commit, but no lock is granted. Next:\n"
        "  1. Restart all participant processes. A paused one may still hold a commit command.\n"
        "  2. Run `vow recover list --db URL...` with every participant database.\n"
        "  3. Resolve each transaction in doubt, and resume each suspended saga.\n"
        "  4. Run `vow recover finish --db URL...`{}.\n",
        when);
  }

  context.print(info.json, text);
  return info->recovering || info->suspended_sagas > 0 ? Exit::degraded : Exit::ok;
}

// Returns the lines by which an operator finds a saga in its services, and the signals that it still waits
// for.
std::string identify_saga(const wire::SagaInfo& saga) {
  std::string text;
  if (!saga.key.empty() && !saga.generated_key) text += fmt::format("  Key: {}\n", sanitize(saga.key));
  for (const std::string& label : saga.labels) text += fmt::format("  Label: {}\n", sanitize(label));
  for (const wire::StepInfo& step : saga.steps) {
    if (step.state == "awaiting_signal") {
      text += fmt::format("  Waits for the signal {}. If it was sent after the backup, send it again.\n",
                          sanitize(step.signal));
    }
  }
  return text;
}

// The text and JSON of `vow recover list`.
struct RecoveryListing {
  std::string text;
  Poco::JSON::Array transactions;
  Poco::JSON::Array sagas;

  Poco::JSON::Array add_rows(const std::vector<FoundBranch>& rows, const auto& label) {
    Poco::JSON::Array array;
    for (const FoundBranch& row : rows) {
      text += fmt::format("  {:9}  {}  in {}\n", row.state, sanitize(label(row.id)), sanitize(row.database));
      array.add(json_object({{"name", label(row.id)}, {"state", row.state}, {"database", row.database}}));
    }
    return array;
  }

  void add_transaction(const std::string& xid, const InDoubt& transaction) {
    const bool commits = !transaction.commit_evidence().empty();
    const std::string proof = commits ? transaction.commit_evidence() : transaction.rollback_evidence();

    text += fmt::format("Transaction {}, begun {}\n", xid,
                        ago(static_cast<std::int64_t>(txn::parse_xid(xid)->begin_ms)));
    if (transaction.is_frozen) {
      text += "  It was open in the backup. `vow tx show` lists its branches at that time.\n";
    }
    const auto rows = add_rows(transaction.branches, branch_label);

    std::string conclusion;
    if (proof.empty()) {
      conclusion = "no_proof";
      text +=
          "  No proof of a commit. Make sure that --db lists every database before you roll "
          "back (docs/runbooks/restore.md).\n\n";
    } else {
      conclusion = commits ? "commit" : "rollback";
      text += fmt::format("  {}: {}.\n\n", commits ? "Commit it" : "Roll it back", proof);
    }
    transactions.add(
        json_object({{"xid", xid}, {"conclusion", conclusion}, {"evidence", proof}, {"branches", rows}}));
  }

  // `info` is null for a saga that the cluster has lost.
  void add_saga(const std::string& saga, const wire::SagaInfo* info, const std::vector<FoundBranch>& steps) {
    if (info != nullptr) {
      text += fmt::format("Saga {} ({}), {} at the backup\n", saga, sanitize(info->name), info->state);
      text += identify_saga(*info);
    } else {
      text += fmt::format("Saga {}, started after the backup\n", saga);
    }

    const auto rows = add_rows(steps, [&](const preparation& id) {
      const std::size_t step = sagas::parse_step_name(*txn::BranchName::parse(id.branch)).step;
      return info != nullptr && step < info->steps.size() ? info->steps[step].name
                                                          : fmt::format("step {}", step);
    });

    text += info != nullptr
                ? "  Skip the steps that have completed since (`vow saga skip`), then run `vow saga resume`. "
                  "Only steps with rows are shown. A saga that is written as code may have added steps "
                  "(docs/runbooks/restore.md).\n\n"
                : "  The cluster has lost it. If it did not finish, complete or compensate it manually.\n\n";
    sagas.add(json_object(
        {{"saga", saga}, {"state", std::string(info != nullptr ? "suspended" : "lost")}, {"steps", rows}}));
  }
};

std::vector<wire::SagaInfo> suspended_sagas(const Client& client) {
  std::vector<wire::SagaInfo> suspended;
  wire::ListSagasRequest request;
  request.unfinished = true;
  request.limit = 1'000;

  while (true) {
    const auto page = client.call_leader("cannot list sagas", calls::list_sagas, request);
    std::ranges::copy_if(page->sagas, std::back_inserter(suspended), &wire::SagaInfo::suspended);
    if (!page->__isset.next_cursor) return suspended;
    request.__set_after(page->next_cursor);
  }
}

Exit list_in_doubt(const Context& context, const RecoverFlags& flags) {
  Evidence evidence = find_evidence(context, flags);
  const std::vector<wire::SagaInfo> suspended = suspended_sagas(context.client());

  RecoveryListing listing;
  for (const auto& [xid, transaction] : evidence.transactions) listing.add_transaction(xid, transaction);
  for (const wire::SagaInfo& saga : suspended) {
    listing.add_saga(saga.saga, &saga, evidence.saga_steps[saga.saga]);
  }
  for (const std::string& saga : evidence.lost_sagas) {
    listing.add_saga(saga, nullptr, evidence.saga_steps[saga]);
  }

  listing.text += fmt::format("Transactions in doubt: {}. Suspended sagas: {}. Lost sagas: {}.\n",
                              evidence.transactions.size(), suspended.size(), evidence.lost_sagas.size());
  if (!evidence.transactions.empty()) {
    listing.text +=
        "Resolve each with: vow recover force-outcome XID --commit|--rollback --db URL... --reason TEXT\n";
  }
  context.print(json_object({{"transactions", listing.transactions}, {"sagas", listing.sagas}}),
                listing.text);

  const bool is_clear =
      evidence.transactions.empty() && suspended.empty() && !evidence.is_truncated && evidence.gaps.empty();
  return is_clear ? Exit::ok : Exit::degraded;
}

std::vector<preparation> chosen_preparations(const RecoverFlags& flags) {
  std::vector<preparation> chosen;
  for (const std::string& text : flags.preparations) {
    preparation& id = chosen.emplace_back();
    const bool is_parsed = preparation::parse(text, id);
    if (!is_parsed || id.xid != flags.xid) {
      throw CommandFailed({fmt::format("invalid preparation '{}'", text), "--preparation",
                           "expected a name of this transaction, as `vow recover list` shows it", "",
                           "VOW-4005"});
    }
  }
  for (const std::string& branch : flags.excluded) chosen.push_back({flags.xid, branch, 0});
  return chosen;
}

// Throws CommandFailed if the evidence contradicts the requested outcome. Proof of a commit takes precedence.
void require_consistent_outcome(const InDoubt& transaction, bool commit, const std::string& error_prefix) {
  const std::string commit_proof = transaction.commit_evidence();
  if (!commit && !commit_proof.empty()) {
    throw CommandFailed({error_prefix, "", "it must not be rolled back, because " + commit_proof,
                         "Resolve it with --commit.", "VOW-4034"});
  }

  const std::string rollback_proof = transaction.rollback_evidence();
  if (commit && commit_proof.empty() && !rollback_proof.empty()) {
    throw CommandFailed({error_prefix, "", "it must not be committed, because " + rollback_proof,
                         "Resolve it with --rollback.", "VOW-4034"});
  }
}

std::string describe_forced_outcome(const std::string& xid, bool commit,
                                    const std::vector<preparation>& named) {
  std::string text = fmt::format("Transaction {} is {}.\n", xid, commit ? "committed" : "rolled back");
  for (const preparation& id : named) {
    text += id.nonce == 0 ? fmt::format("  excluded  branch {}\n", id.branch)
                          : fmt::format("  commits   {}\n", id.name());
  }
  if (commit) text += "Branches in other databases stay in doubt until you repeat this command with them.\n";

  const bool is_registered = txn::parse_xid(xid).value_or(txn::Xid()).is_registered();
  if (!is_registered) return text + "Participants finish their branches at their next recovery scan.\n";
  return text +
         "Vow finishes the branches that were registered in the backup. Finish later branches of "
         "Seata clients manually; `vow doctor --orphans` lists them.\n";
}

Exit force_transaction_outcome(const Context& context, const RecoverFlags& flags) {
  if (flags.commit == flags.rollback) {
    throw CommandFailed({"pass either --commit or --rollback", "", "", "", "VOW-4005"});
  }
  auto request = context.admin_request<wire::ForceOutcomeRequest>("force an outcome");
  const std::string error_prefix = fmt::format("cannot resolve {}", flags.xid);
  const std::vector<preparation> chosen = chosen_preparations(flags);

  // Check the requested outcome against the evidence in the databases, because a forced outcome is permanent.
  // An admin who names the preparations needs no access to the databases.
  const bool is_manual =
      !chosen.empty() && flags.databases.urls.empty() && context.variable("VOW_DB").empty();
  const InDoubt transaction = is_manual ? InDoubt() : find_evidence(context, flags).transactions[flags.xid];
  if (transaction.branches.empty() && chosen.empty() && !transaction.is_frozen) {
    throw CommandFailed({error_prefix, "", "the databases hold no branch of it that is in doubt",
                         "See `vow recover list` and `vow tx show`.", "VOW-4034"});
  }
  require_consistent_outcome(transaction, flags.commit, error_prefix);

  request.xid = flags.xid;
  request.committed = flags.commit;
  std::vector<preparation> to_commit;
  if (flags.commit) to_commit = transaction.preparations_to_commit(chosen);
  for (const preparation& id : to_commit) {
    wire::Preparation& named = request.preparations.emplace_back();
    named.branch = id.branch;
    named.nonce = static_cast<std::int64_t>(id.nonce);
  }

  const std::string text = describe_forced_outcome(flags.xid, flags.commit, to_commit);
  const auto reply = context.client().call(error_prefix, calls::force_outcome, request);
  context.print(reply.json, text);
  return Exit::ok;
}

Exit finish_recovery(const Context& context, const RecoverFlags& flags) {
  auto request = context.admin_request<wire::FinishRecoveryRequest>("leave recovery mode");
  request.holders_stopped = flags.holders_stopped;
  const std::string error_prefix = "cannot leave recovery mode";

  const Evidence evidence = find_evidence(context, flags);
  const std::size_t count = evidence.transactions.size();
  if (count > 0) {
    throw CommandFailed({error_prefix, "", fmt::format("transactions are still in doubt: {}", count),
                         "See `vow recover list`.", "VOW-4034"});
  }
  if (evidence.is_truncated) {
    throw CommandFailed({error_prefix, "", "the rows that were not read may belong to transactions in doubt",
                         "Finish or delete the table's obsolete prepared rows, and retry.", "VOW-4034"});
  }

  // Require the transactions from before the restore to have finished. The restore has dropped their named
  // locks, so a new holder could otherwise run before their branches have committed.
  const std::int64_t restored_ms = context.client().call(error_prefix, calls::show_recovery)->restored_ms;
  const auto require_finished = [&](const std::vector<preparation>& ids, const char* outcome) {
    for (const preparation& id : ids) {
      if (static_cast<std::int64_t>(txn::parse_xid(id.xid)->begin_ms) >= restored_ms) continue;
      throw CommandFailed(
          {error_prefix, "", fmt::format("{} must {}, but is still prepared", branch_label(id), outcome),
           is_seata_branch(id) ? "Start its service, or finish the branch manually (docs/runbooks/seata.md)."
                               : "Start its participant, and retry after its next recovery scan.",
           "VOW-4034"});
    }
  };
  require_finished(evidence.committing, "commit");
  // Wait for rollbacks too. An AT branch that was registered after the backup has lost its row locks, and
  // cannot roll back once another transaction has changed its rows.
  require_finished(evidence.rolling_back, "roll back");

  const auto reply = context.client().call(error_prefix, calls::finish_recovery, request);
  context.print(reply.json,
                "The cluster has left recovery mode and grants locks again. Check it with `vow audit`.\n");
  return Exit::ok;
}

void add_outcome_flags(CLI::App& subcommand, RecoverFlags& flags) {
  subcommand.add_option("xid", flags.xid, "Transaction ID")->required()->option_text("XID");
  CLI::Option* commit =
      subcommand.add_flag("--commit", flags.commit, "Commit its branches in the given databases");
  subcommand.add_flag("--rollback", flags.rollback, "Roll back all of its branches");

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

}  // namespace

void add_recover(CLI::App& app, Context& context) {
  CLI::App* group = add_group(app, "recover", "Resolve the work whose history a restore has lost");
  const auto flags = std::make_shared<RecoverFlags>();
  const auto add_command = subcommand_adder(*group, context, flags);

  add_command("status", "Show the latest restore and the remaining steps (exit 2 if there are any)",
              "vow recover status", show_recovery);
  CLI::App* list = add_command(
      "list", "List the transactions and sagas in doubt, with the evidence (exit 2 if there are any)",
      "vow recover list --db postgresql://vow@db.example/orders", list_in_doubt);

  CLI::App* force_outcome = as_admin_action(
      add_command("force-outcome", "Force the outcome of a transaction in doubt, permanently",
                  "vow recover force-outcome 0p3k2e00001g8002nq4v6s1f00g000001000000a --commit --db "
                  "postgresql://vow@db.example/orders --reason 'the payment has committed'",
                  force_transaction_outcome),
      context);
  add_outcome_flags(*force_outcome, *flags);

  CLI::App* finish = as_admin_action(
      add_command("finish", "Leave recovery mode, so that locks are granted again",
                  "vow recover finish --db postgresql://vow@db.example/orders --reason 'all resolved'",
                  finish_recovery),
      context);
  finish->add_flag(
      "--holders-stopped", flags->holders_stopped,
      "Confirm that all processes that held locks have stopped, instead of waiting for their leases");

  for (CLI::App* subcommand : {list, force_outcome, finish})
    add_database_flags(*subcommand, flags->databases);
  for (CLI::App* subcommand : {list, force_outcome}) {
    subcommand
        ->add_option("--history", flags->histories,
                     "Data directory of an old member to search for commits; repeatable")
        ->allow_extra_args(false)
        ->option_text("DIRECTORY");
  }
}

}  // namespace vow::cli

// vow tx list|show|watch|retry|rollback|force-branch
#include "cli/format/tx.h"

#include <chrono>
#include <memory>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "cli/client/history_query.h"
#include "cli/client/ids.h"
#include "cli/client/search.h"
#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/errors/catalog.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/types/wire_states.h"

namespace vow::cli {
namespace {

using std::chrono::milliseconds;

struct TransactionFlags {
  std::string xid;
  std::string branch;
  std::string state;
  std::string resource;
  std::string label;
  std::int32_t limit = 100;
  std::string timeout = "60s";
  std::string interval = "500ms";
  bool committed = false;
  bool rolled_back = false;
};

Listing list(const Context& context, const TransactionFlags& flags) {
  wire::ListTransactionsRequest request;
  request.limit = flags.limit;
  if (!flags.state.empty()) request.__set_state(flags.state);
  if (!flags.resource.empty()) request.__set_resource(flags.resource);
  if (!flags.label.empty()) request.__set_label(flags.label);

  const Client client = context.client();
  std::vector<std::string> warnings;
  auto reply = search_transactions(client, request, warnings);

  // Look up the missing names, because the leader does not keep those of committed transactions.
  add_names(client, reply.node, reply.body.transactions);
  for (unsigned i = 0; i < reply->transactions.size(); ++i) {
    const std::string& found = reply->transactions[i].name;
    if (!found.empty()) reply.json->getArray("transactions")->getObject(i)->set("name", found);
  }

  Table table({"XID", "NAME", "STATE", "STARTED", "BRANCHES", "BLOCKED ON"});
  for (const wire::TransactionInfo& transaction : reply->transactions) {
    table.row({transaction.xid, transaction.name, transaction.state, ago(transaction.start_time_ms),
               std::to_string(transaction.branches.size()), transaction.blocked_on});
  }

  if (!reply->is_leader) {
    warnings.push_back(
        fmt::format("partial list: the node at {} is not the leader and does not see open transactions",
                    to_string(reply.node)));
  }
  return {reply.json, {table}, "No transactions found.\n", "", report_warnings(context, warnings)};
}

Exit show(const Context& context, const TransactionFlags& flags) {
  const auto [xid, owner] = resolve_xid(context, flags.xid, IdUse::query);
  const auto transaction = find_transaction(owner, xid);
  std::string text = describe(transaction.body, now_ms(), context.color);
  if (!context.as_json()) {
    text += describe_attempts(find_attempts(context, transaction.body), now_ms(), context.color);
  }
  context.print(transaction.json, text);
  return transaction->state == name(wire::TransactionState::unknown) ? Exit::unknown : Exit::ok;
}

// Returns the fields whose change `watch` reports. Times are excluded because they always change.
std::string watched_fields(const wire::TransactionInfo& transaction) {
  std::string fields = transaction.state;
  for (const wire::BranchInfo& branch : transaction.branches) {
    fields += fmt::format("\n{} {} {}", branch.state, branch.attempts, branch.last_error);
  }
  return fields;
}

// Prints one line per change until the transaction finishes.
Exit watch(const Context& context, const TransactionFlags& flags) {
  const auto [xid, owner] = resolve_xid(context, flags.xid, IdUse::query);
  wire::ShowTransactionRequest request;
  request.xid = xid;
  const Client client = owner.client();
  const auto deadline = std::chrono::steady_clock::now() + parse_duration_flag("--timeout", flags.timeout);
  const milliseconds interval = parse_duration_flag("--interval", flags.interval);

  std::string last;
  while (true) {
    const auto reply =
        client.call_leader("cannot watch transaction " + request.xid, calls::show_transaction, request);
    const std::string fields = watched_fields(reply.body);
    if (fields != last) {
      last = fields;
      const std::string waiting =
          reply->blocked_on.empty() ? "" : ": waiting for " + sanitize(reply->blocked_on);
      context.print(reply.json, reply->state + waiting + "\n");
      context.out.flush();
    }

    if (is_finished(reply.body)) return Exit::ok;
    if (std::chrono::steady_clock::now() + interval > deadline) {
      context.report({fmt::format("transaction {} has not finished after {}", request.xid, flags.timeout)});
      return is_decided(reply->state) ? Exit::degraded : Exit::unknown;
    }
    std::this_thread::sleep_for(interval);
  }
}

Exit retry(const Context& context, const TransactionFlags& flags) {
  auto request = context.admin_request<wire::RetryRequest>("retry a transaction's branches");
  const auto [xid, owner] = resolve_xid(context, flags.xid, IdUse::admin_action);
  request.xid = xid;

  const auto reply =
      owner.client().call("cannot retry transaction " + request.xid, calls::retry_branches, request);
  context.print(reply.json, fmt::format("Retry scheduled. See: vow tx watch {}\n", request.xid));
  return Exit::ok;
}

CommandFailed rollback_error(const std::string& error_prefix, const std::string& xid,
                             const wire::TransactionResponse& response) {
  const std::string remedy = "See: vow tx show " + xid;
  if (response.reason == wire::Reason::history_lost) {
    return CommandFailed({error_prefix, "", "a restore has lost its outcome", "See: vow recover resolve",
                          codes::history_lost});
  }

  switch (response.verdict) {
    case wire::Verdict::committed:
      return CommandFailed({error_prefix, "", "it is already committed", remedy, codes::api_invalid});
    case wire::Verdict::nothing_to_commit:
      return CommandFailed(
          {error_prefix, "", "it was read-only and has already finished", remedy, codes::api_invalid});
    case wire::Verdict::pending:
    case wire::Verdict::unknown:
      return CommandFailed({error_prefix, "", "its outcome is not known yet, and it may still commit",
                            "See: vow tx watch " + xid, error_code(txn::Verdict::unknown)},
                           Exit::unknown);
    default:
      return CommandFailed({error_prefix, "",
                            fmt::format("the cluster responded with `{}`", to_string(response.verdict)),
                            remedy, error_code(static_cast<txn::Verdict>(response.verdict))});
  }
}

Exit roll_back(const Context& context, const TransactionFlags& flags) {
  auto request = context.admin_request<wire::AdminRollbackRequest>("roll back a transaction");
  const auto [xid, owner] = resolve_xid(context, flags.xid, IdUse::admin_action);
  wire::OutcomeRequest query;
  query.xid = xid;
  const std::string error_prefix = "cannot roll back transaction " + query.xid;
  const Client client = owner.client();

  // A rollback is idempotent, so only a prior query shows whether the transaction was already rolled back.
  auto reply = client.call(error_prefix, calls::outcome, query);
  const bool was_open = reply->verdict == wire::Verdict::open;
  if (was_open) {
    request.xid = query.xid;
    reply = client.call(error_prefix, calls::admin_rollback, request);
  }
  if (reply->verdict != wire::Verdict::rolled_back) throw rollback_error(error_prefix, query.xid, reply.body);

  std::string text =
      fmt::format("Transaction {} {} rolled back.\n", query.xid, was_open ? "is" : "was already");
  if (reply->unfinished > 0) {
    text += fmt::format("Unconfirmed branches: {}. See: vow tx watch {}\n", reply->unfinished, query.xid);
  }
  context.print(reply.json, text);
  return Exit::ok;
}

Exit force_branch(const Context& context, const TransactionFlags& flags) {
  if (flags.committed == flags.rolled_back) {
    throw CommandFailed({"cannot force a branch without an outcome", "",
                         "exactly one of --committed and --rolled-back must be given",
                         "Check the branch's database first; this command only records the outcome.",
                         codes::invalid_arguments});
  }

  auto request = context.admin_request<wire::ForceBranchRequest>("force a branch");
  const auto [xid, owner] = resolve_xid(context, flags.xid, IdUse::admin_action);
  request.xid = xid;
  request.branch = flags.branch;
  request.committed = flags.committed;

  const std::string error_prefix =
      fmt::format("cannot force branch {} of transaction {}", flags.branch, request.xid);
  const auto reply = owner.client().call(error_prefix, calls::force_branch, request);
  context.print(
      reply.json,
      fmt::format("Branch {} of {} is recorded as {}, forced by {}.\n"
                  "This releases no lock: a branch that is still prepared in its database stays prepared.\n",
                  flags.branch, request.xid, flags.committed ? "committed" : "rolled back",
                  request.operator_name));
  return Exit::ok;
}

}  // namespace

void add_transactions(CLI::App& app, Context& context) {
  CLI::App* tx = add_group(app, "tx", "Inspect and manage transactions");
  const auto flags = std::make_shared<TransactionFlags>();
  const auto add_command = subcommand_adder(*tx, context, flags);
  const auto with_xid = [&](CLI::App* added) {
    added->add_option("xid", flags->xid, "Transaction ID or a unique suffix")->required()->option_text("XID");
    return added;
  };

  CLI::App* list_command =
      add_command("list", "List transactions, open ones first", "vow tx list --state committing", list);
  list_command->add_option("--state", flags->state,
                           "Filter by state: open, preparing, deciding, committing, committed, rolling_back, "
                           "rolled_back or in_doubt");
  list_command->add_option("--resource", flags->resource, "Filter by the resource of a branch");
  list_command->add_option("--label", flags->label,
                           "Filter by a label such as order=4711; also searches the history");
  list_command->add_option("--limit", flags->limit, "Maximum number of transactions (default: 100)");

  with_xid(add_command("show", "Show a transaction's state, branches and errors",
                       "vow tx show 0p3k2e00001g8002nq4v6s1f00g000001000000a", show));
  CLI::App* watch_command =
      with_xid(add_command("watch", "Print state changes until a transaction finishes",
                           "vow tx watch 0p3k2e00001g8002nq4v6s1f00g000001000000a --timeout 5m", watch));
  watch_command->add_option("--timeout", flags->timeout,
                            "Maximum time to watch; then exit 2 if decided, 3 if not (default: 60s)");
  watch_command->add_option("--interval", flags->interval, "Polling interval (default: 500ms)");

  CLI::App* retry_command = with_xid(
      add_command("retry", "Retry failing branches immediately",
                  "vow tx retry 0p3k2e00001g8002nq4v6s1f00g000001000000a --reason 'disk replaced'", retry));
  as_admin_action(retry_command, context);

  CLI::App* rollback_command = with_xid(add_command(
      "rollback", "Roll back an open transaction (exit 0 only if it is rolled back)",
      "vow tx rollback 0p3k2e00001g8002nq4v6s1f00g000001000000a --reason 'client hangs'", roll_back));
  as_admin_action(rollback_command, context);

  CLI::App* force_command = with_xid(add_command(
      "force-branch", "Record the outcome of a lost or manually finished branch; this releases no lock",
      "vow tx force-branch 0p3k2e00001g8002nq4v6s1f00g000001000000a 2 --committed --reason 'applied'",
      force_branch));
  force_command
      ->add_option("branch", flags->branch,
                   "Branch name or ID, as shown by `vow tx show`; put -- before the xid if it starts with -")
      ->required()
      ->option_text("BRANCH");
  force_command->add_flag("--committed", flags->committed, "The branch's changes are in the database");
  force_command->add_flag("--rolled-back", flags->rolled_back,
                          "The branch's changes are not in the database");
  as_admin_action(force_command, context);
}

}  // namespace vow::cli

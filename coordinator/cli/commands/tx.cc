// vow tx list|show|watch|retry|rollback|resolve
#include "coordinator/cli/format/tx.h"

#include <chrono>
#include <memory>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "coordinator/cli/client/history_query.h"
#include "coordinator/cli/client/ids.h"
#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/cli/errors/catalog.h"
#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"

namespace vow::cli {
namespace {

using std::chrono::milliseconds;

struct TransactionFlags {
  std::string xid;
  std::string branch;
  std::string state;
  std::string resource;
  std::int32_t limit = 100;
  std::string timeout = "60s";
  std::string interval = "500ms";
  bool committed = false;
  bool rolled_back = false;
};

Exit list(const Context& context, const TransactionFlags& flags) {
  wire::ListTransactions request;
  request.limit = flags.limit;
  if (!flags.state.empty()) request.__set_state(flags.state);
  if (!flags.resource.empty()) request.__set_resource(flags.resource);
  const Client client = context.client();
  auto reply = client.call_leader("cannot list transactions", calls::list_transactions, request);
  add_names(client, reply.node, reply.body.transactions);
  Table table({"XID", "NAME", "STATE", "STARTED", "BRANCHES", "BLOCKED ON"});
  for (const wire::TransactionShown& each : reply->transactions)
    table.row({each.xid, each.name, each.state, ago(each.begun_ms), std::to_string(each.branches.size()),
               each.waiting_for});
  context.print(reply.json, table.is_empty() ? "No transactions found.\n" : table.text(context.colour));
  if (reply->leading) return Exit::ok;
  context.report(
      {fmt::format("partial list: the node at {} is not the leader and does not see open transactions",
                   to_string(reply.node))});
  return Exit::degraded;
}

Exit show(const Context& context, const TransactionFlags& flags) {
  const auto transaction = find_transaction(context, resolve_xid(context, flags.xid, IdUse::query));
  context.print(transaction.json, describe(transaction.body, now_ms(), context.colour));
  return transaction->state == "unknown" ? Exit::unknown : Exit::ok;
}

// Returns the fields whose change `watch` reports. Times are excluded because they always change.
std::string news_of(const wire::TransactionShown& transaction) {
  std::string news = transaction.state;
  for (const wire::BranchShown& branch : transaction.branches)
    news += fmt::format("\n{} {} {}", branch.standing, branch.attempts, branch.last_error);
  return news;
}

// Prints one line per change until the transaction finishes.
Exit watch(const Context& context, const TransactionFlags& flags) {
  wire::Transaction request;
  request.xid = resolve_xid(context, flags.xid, IdUse::query);
  const Client client = context.client();
  const auto end = std::chrono::steady_clock::now() + duration_of("--timeout", flags.timeout);
  const milliseconds interval = duration_of("--interval", flags.interval);
  std::string last;
  while (true) {
    const auto reply =
        client.call_leader("cannot watch transaction " + request.xid, calls::show_transaction, request);
    if (const std::string news = news_of(reply.body); std::exchange(last, news) != news) {
      const std::string waiting =
          reply->waiting_for.empty() ? "" : ": waiting for " + cleaned(reply->waiting_for);
      context.print(reply.json, reply->state + waiting + "\n");
      context.out.flush();
    }
    if (is_over(reply.body)) return Exit::ok;
    if (std::chrono::steady_clock::now() + interval > end) {
      context.report({fmt::format("transaction {} has not finished after {}", request.xid, flags.timeout)});
      return is_decided(reply->state) ? Exit::degraded : Exit::unknown;
    }
    std::this_thread::sleep_for(interval);
  }
}

Exit retry(const Context& context, const TransactionFlags& flags) {
  auto request = context.admin_request<wire::Retry>("retry a transaction's branches");
  request.xid = resolve_xid(context, flags.xid, IdUse::admin_action);
  context.print(
      context.client().call("cannot retry transaction " + request.xid, calls::retry_branches, request).json,
      fmt::format("Retry scheduled. See: vow tx watch {}\n", request.xid));
  return Exit::ok;
}

CommandFailed not_rolled_back(const std::string& what, const std::string& xid, const wire::Answer& answer) {
  const std::string remedy = "See: vow tx show " + xid;
  switch (answer.verdict) {
    case wire::Verdict::committed:
      return CommandFailed({what, "", "it is already committed", remedy, "VOW-3004"});
    case wire::Verdict::nothing_to_commit:
      return CommandFailed({what, "", "it was read-only and has already finished", remedy, "VOW-3004"});
    case wire::Verdict::pending:
    case wire::Verdict::unknown:
      return CommandFailed({what, "", "its outcome is not known yet, and it may still commit",
                            "See: vow tx watch " + xid, code_of(txn::Verdict::unknown)},
                           Exit::unknown);
    default:
      return CommandFailed({what, "",
                            fmt::format("the cluster responded with `{}`", to_string(answer.verdict)), remedy,
                            code_of(static_cast<txn::Verdict>(answer.verdict))});
  }
}

Exit roll_back(const Context& context, const TransactionFlags& flags) {
  context.require_reason("roll back a transaction");
  wire::Question question;
  question.xid = resolve_xid(context, flags.xid, IdUse::admin_action);
  const std::string what = "cannot roll back transaction " + question.xid;
  const Client client = context.client();
  // A rollback is idempotent, so only a prior query shows whether the transaction was already rolled back.
  auto reply = client.call(what, calls::outcome, question);
  const bool was_open = reply->verdict == wire::Verdict::open;
  if (was_open) {
    wire::Rollback request;
    request.xid = question.xid;
    request.__set_why(fmt::format("{} (operator {})", context.reason, who_am_i()));
    reply = client.call(what, calls::rollback, request);
  }
  if (reply->verdict != wire::Verdict::rolled_back) throw not_rolled_back(what, question.xid, reply.body);
  std::string text =
      fmt::format("Transaction {} {} rolled back.\n", question.xid, was_open ? "is" : "was already");
  if (reply->unfinished > 0)
    text += fmt::format("Unconfirmed branches: {}. See: vow tx watch {}\n", reply->unfinished, question.xid);
  context.print(reply.json, text);
  return Exit::ok;
}

Exit resolve_branch(const Context& context, const TransactionFlags& flags) {
  if (flags.committed == flags.rolled_back) {
    throw CommandFailed({"cannot resolve a branch without an outcome", "",
                         "exactly one of --committed and --rolled-back must be given",
                         "Check the branch's database first; this command only records the outcome.",
                         "VOW-4005"});
  }
  auto request = context.admin_request<wire::Force>("resolve a branch");
  request.xid = resolve_xid(context, flags.xid, IdUse::admin_action);
  request.branch = flags.branch;
  request.committed = flags.committed;
  const std::string what =
      fmt::format("cannot resolve branch {} of transaction {}", flags.branch, request.xid);
  context.print(context.client().call(what, calls::force, request).json,
                fmt::format("Branch {} of {} is recorded as {}, forced by {}.\n", flags.branch, request.xid,
                            flags.committed ? "committed" : "rolled back", request.who));
  return Exit::ok;
}

}  // namespace

void add_transactions(CLI::App& app, Context& context) {
  CLI::App* tx = add_group(app, "tx", "Inspect and manage transactions");
  const auto flags = std::make_shared<TransactionFlags>();
  const auto verb = [&](const char* name, const char* help, const char* example,
                        Exit (*run)(const Context&, const TransactionFlags&)) {
    return add_verb(*tx, context, name, help, example,
                    [&context, flags, run] { return run(context, *flags); });
  };
  const auto with_xid = [&](CLI::App* added) {
    added->add_option("xid", flags->xid, "Transaction ID or a unique suffix")
        ->required()
        ->option_text("XID");
    return added;
  };

  CLI::App* listed =
      verb("list", "List transactions, open ones first", "vow tx list --state committing", list);
  listed->add_option(
      "--state", flags->state,
      "Filter by state: open, preparing, deciding, committing, committed, rolling_back or rolled_back");
  listed->add_option("--resource", flags->resource, "Filter by the resource of a branch");
  listed->add_option("--limit", flags->limit, "Maximum number of transactions (default: 100)");

  with_xid(verb("show", "Show a transaction's state, branches and errors",
                "vow tx show 0p3k2e00001g8002nq4v6s1f00g000001000000a", show));
  CLI::App* watched =
      with_xid(verb("watch", "Print state changes until a transaction finishes",
                    "vow tx watch 0p3k2e00001g8002nq4v6s1f00g000001000000a --timeout 5m", watch));
  watched->add_option("--timeout", flags->timeout,
                      "Maximum time to watch; then exit 2 if decided, 3 if not (default: 60s)");
  watched->add_option("--interval", flags->interval, "Polling interval (default: 500ms)");

  CLI::App* retried =
      with_xid(verb("retry", "Retry failing branches immediately",
                    "vow tx retry 0p3k2e00001g8002nq4v6s1f00g000001000000a --reason 'disk replaced'", retry));
  as_admin_action(retried, context);

  CLI::App* rolled_back = with_xid(
      verb("rollback", "Roll back an open transaction (exit 1 if it is already committed)",
           "vow tx rollback 0p3k2e00001g8002nq4v6s1f00g000001000000a --reason 'client hangs'", roll_back));
  as_admin_action(rolled_back, context);

  CLI::App* resolved = with_xid(verb(
      "resolve", "Record the outcome of a stuck branch after finishing it manually in its database",
      "vow tx resolve 0p3k2e00001g8002nq4v6s1f00g000001000000a 2 --committed --reason 'applied manually'",
      resolve_branch));
  resolved->add_option("branch", flags->branch, "Branch name, as shown by `vow tx show`")
      ->required()
      ->option_text("BRANCH");
  resolved->add_flag("--committed", flags->committed, "The branch's changes are in the database");
  resolved->add_flag("--rolled-back", flags->rolled_back, "The branch's changes are not in the database");
  as_admin_action(resolved, context);
}

}  // namespace vow::cli

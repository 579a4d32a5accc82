// vow history
#include <memory>

#include <fmt/ostream.h>

#include "coordinator/cli/client/history_query.h"
#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"

namespace vow::cli {
namespace {

struct HistoryFlags {
  std::string name;
  std::string state;
  std::string resource;
  std::string text;
  std::string since;
  std::string until;
  std::int32_t limit = 100;
  bool only_transactions = false;
  bool only_sagas = false;
};

std::int64_t timestamp_ago(const char* flag, const std::string& age) {
  return now_ms() - parse_duration_flag(flag, age).count();
}

wire::SearchHistoryRequest make_query(const HistoryFlags& flags) {
  wire::SearchHistoryRequest query;
  query.limit = flags.limit;
  if (!flags.name.empty()) query.__set_name(flags.name);
  if (!flags.state.empty()) query.__set_state(flags.state);
  if (!flags.resource.empty()) query.__set_resource(flags.resource);
  if (!flags.text.empty()) query.__set_text(flags.text);
  if (!flags.since.empty()) query.since_ms = timestamp_ago("--since", flags.since);
  if (!flags.until.empty()) query.until_ms = timestamp_ago("--until", flags.until);
  if (flags.only_sagas != flags.only_transactions)
    query.__set_kind(flags.only_sagas ? wire::HistoryKind::saga : wire::HistoryKind::transaction);
  return query;
}

std::string reason_text(const wire::TransactionInfo& transaction) {
  if (!transaction.forced.empty()) {
    const wire::ForcedBranchInfo& forced = transaction.forced.front();
    return fmt::format("forced by {}: {}", forced.operator_name, forced.reason);
  }
  return transaction.message.empty() ? transaction.reason : transaction.message;
}

std::string reason_text(const wire::SagaInfo& saga) {
  if (!saga.reason.empty() || saga.attempts.empty()) return saga.reason;
  const wire::AttemptInfo& last = saga.attempts.back();
  return fmt::format("{}: {}", last.step, last.error);
}

// Lists transactions and sagas together, newest first.
Table history_table(const wire::SearchHistoryResponse& entries) {
  Table table({"ENDED", "KIND", "ID", "NAME", "STATE", "REASON"});
  auto transaction = entries.transactions.begin();
  auto saga = entries.sagas.begin();
  while (transaction != entries.transactions.end() || saga != entries.sagas.end()) {
    const bool is_saga = transaction == entries.transactions.end() ||
                         (saga != entries.sagas.end() &&
                          (saga->end_time_ms == 0 || saga->end_time_ms > transaction->end_time_ms));
    if (is_saga) {
      table.row({saga->end_time_ms == 0 ? "" : ago(saga->end_time_ms), "saga", saga->saga, saga->name,
                 saga->state, reason_text(*saga)});
      ++saga;
    } else {
      table.row({ago(transaction->end_time_ms), "transaction", transaction->xid, transaction->name,
                 transaction->state, reason_text(*transaction)});
      ++transaction;
    }
  }
  return table;
}

Exit search(const Context& context, const HistoryFlags& flags) {
  const HistoryResult result =
      query_history(context.client(), "cannot search the history", make_query(flags));
  if (context.as_json()) {
    context.out << pretty(parse_json(api::to_json(result.entries)));
  } else {
    const Table table = history_table(result.entries);
    context.out << (table.is_empty() ? "No history entries found.\n" : table.text(context.color));
    if (result.entries.since_ms != 0)
      fmt::print(context.out, "History of rollbacks and sagas starts {}", ago(result.entries.since_ms));
    if (result.entries.since_ms != 0 && result.entries.commits_since_ms != 0)
      fmt::print(context.out, "; history of commits starts {}", ago(result.entries.commits_since_ms));
    if (result.entries.since_ms != 0) context.out << ".\n";
  }
  for (const std::string& warning : result.warnings) context.report({warning});
  return result.warnings.empty() ? Exit::ok : Exit::degraded;
}

}  // namespace

void add_history(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<HistoryFlags>();
  CLI::App* subcommand =
      add_subcommand(app, context, "history", "Search finished transactions and sagas on all members",
                     "vow history --name order --state rolled_back --since 24h",
                     [&context, flags] { return search(context, *flags); });
  subcommand->add_option("--name", flags->name, "Filter by name");
  subcommand->add_option(
      "--state", flags->state,
      "Filter by final state: committed, rolled_back or forced; for sagas completed, compensated or forced");
  subcommand->add_option("--resource", flags->resource, "Filter by the resource of a branch or step");
  subcommand->add_option("--text", flags->text, "Filter by text in an error, input or output");
  subcommand->add_option("--since", flags->since, "Show entries newer than this duration, such as 24h");
  subcommand->add_option("--until", flags->until, "Show entries older than this duration");
  subcommand->add_option("--limit", flags->limit, "Maximum number of entries (default: 100)");
  subcommand->add_flag("--transactions", flags->only_transactions, "Show only transactions");
  subcommand->add_flag("--sagas", flags->only_sagas, "Show only sagas");
}

}  // namespace vow::cli

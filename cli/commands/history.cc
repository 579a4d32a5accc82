// vow history, vow search
#include <algorithm>
#include <memory>

#include <fmt/format.h>

#include "cli/client/history_query.h"
#include "cli/client/search.h"
#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/format/saga.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/types/labels.h"

namespace vow::cli {
namespace {

struct HistoryFlags {
  std::string name;
  std::string state;
  std::string resource;
  std::string text;
  std::string key;
  std::string label;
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
  if (!flags.key.empty()) query.__set_key(flags.key);
  if (!flags.label.empty()) query.__set_label(flags.label);
  if (!flags.since.empty()) query.since_ms = timestamp_ago("--since", flags.since);
  if (!flags.until.empty()) query.until_ms = timestamp_ago("--until", flags.until);
  if (flags.only_sagas != flags.only_transactions) {
    query.__set_kind(flags.only_sagas ? wire::HistoryKind::saga : wire::HistoryKind::transaction);
  }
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
    // A saga that has only attempts has not ended, and comes first.
    const bool has_both = transaction != entries.transactions.end() && saga != entries.sagas.end();
    const bool is_saga = has_both ? saga->end_time_ms == 0 || saga->end_time_ms > transaction->end_time_ms
                                  : saga != entries.sagas.end();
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

Listing search(const Context& context, const HistoryFlags& flags) {
  const HistoryResult result =
      query_history(context.client(), "cannot search the history", make_query(flags));

  std::string notes;
  if (result.entries.since_ms != 0) {
    notes = "History of rollbacks and sagas starts " + ago(result.entries.since_ms);
    if (result.entries.commits_since_ms != 0) {
      notes += "; history of commits starts " + ago(result.entries.commits_since_ms);
    }
    notes += ".\n";
  }

  return {parse_json(api::to_json(result.entries)),
          {history_table(result.entries)},
          "No history entries found.\n",
          notes,
          report_warnings(context, result.warnings)};
}

struct SearchFlags {
  std::string term;
  std::int32_t limit = 100;
};

// Finds the sagas whose key is the term, and the transactions and sagas that have it as a label.
wire::SearchHistoryResponse find_term(const Client& client, const SearchFlags& flags,
                                      std::vector<std::string>& warnings) {
  wire::SearchHistoryResponse found;
  wire::ListSagasRequest by_key;
  by_key.limit = flags.limit;
  by_key.__set_key(flags.term);
  found.sagas = search_sagas(client, by_key, warnings).body.sagas;
  if (!is_valid_label(flags.term)) return found;

  wire::ListSagasRequest by_label;
  by_label.limit = flags.limit;
  by_label.__set_label(flags.term);
  const auto labeled = search_sagas(client, by_label, warnings);
  for (const wire::SagaInfo& saga : labeled->sagas) {
    if (std::ranges::find(found.sagas, saga.saga, &wire::SagaInfo::saga) == found.sagas.end()) {
      found.sagas.push_back(saga);
    }
  }

  wire::ListTransactionsRequest transactions;
  transactions.limit = flags.limit;
  transactions.__set_label(flags.term);
  found.transactions = search_transactions(client, transactions, warnings).body.transactions;
  return found;
}

Listing search_term(const Context& context, const SearchFlags& flags) {
  std::vector<std::string> warnings;
  const wire::SearchHistoryResponse found = find_term(context.client(), flags, warnings);

  Table table({"STARTED", "KIND", "ID", "NAME", "STATE", "DETAILS"});
  for (const wire::TransactionInfo& entry : found.transactions) {
    table.row({ago(entry.start_time_ms), "transaction", entry.xid, entry.name, entry.state,
               entry.blocked_on.empty() ? reason_text(entry) : "waiting for " + entry.blocked_on});
  }
  for (const wire::SagaInfo& entry : found.sagas) {
    table.row({ago(entry.start_time_ms), "saga", entry.saga, entry.name, display_state(entry),
               entry.blocked_on.empty() ? entry.reason : "waiting for " + entry.blocked_on});
  }

  return {parse_json(fmt::format(R"({{"transactions":{},"sagas":{}}})", api::to_json(found.transactions),
                                 api::to_json(found.sagas))),
          {table},
          "No transaction or saga has this label or key.\n",
          "",
          report_warnings(context, warnings)};
}

}  // namespace

void add_search(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<SearchFlags>();
  CLI::App* subcommand = subcommand_adder(app, context, flags)(
      "search", "Find running and finished transactions and sagas by label or key", "vow search order=4711",
      search_term);
  subcommand->add_option("term", flags->term, "Label, or the idempotency key of a saga")
      ->required()
      ->option_text("LABEL|KEY");
  subcommand->add_option("--limit", flags->limit, "Maximum number of entries of each kind (default: 100)");
}

void add_history(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<HistoryFlags>();
  CLI::App* subcommand = subcommand_adder(app, context, flags)(
      "history", "Search finished transactions and sagas on all members",
      "vow history --name order --state rolled_back --since 24h", search);

  subcommand->add_option("--name", flags->name, "Filter by name");
  subcommand->add_option(
      "--state", flags->state,
      "Filter by final state: committed, rolled_back or forced; for sagas completed, compensated or forced");
  subcommand->add_option("--resource", flags->resource, "Filter by the resource of a branch or step");
  subcommand->add_option("--text", flags->text, "Filter by text in an error, input or output");
  subcommand->add_option("--key", flags->key, "Filter by the idempotency key of a saga");
  subcommand->add_option("--label", flags->label, "Filter by a label such as order=4711");

  subcommand->add_option("--since", flags->since, "Show entries newer than this duration, such as 24h");
  subcommand->add_option("--until", flags->until, "Show entries older than this duration");
  subcommand->add_option("--limit", flags->limit, "Maximum number of entries (default: 100)");
  subcommand->add_flag("--transactions", flags->only_transactions, "Show only transactions");
  subcommand->add_flag("--sagas", flags->only_sagas, "Show only sagas");
}

}  // namespace vow::cli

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

std::int64_t moment_of(const char* flag, const std::string& ago) {
  return now_ms() - duration_of(flag, ago).count();
}

wire::SearchHistory question_of(const HistoryFlags& flags) {
  wire::SearchHistory about;
  about.limit = flags.limit;
  if (!flags.name.empty()) about.__set_name(flags.name);
  if (!flags.state.empty()) about.__set_state(flags.state);
  if (!flags.resource.empty()) about.__set_resource(flags.resource);
  if (!flags.text.empty()) about.__set_text(flags.text);
  if (!flags.since.empty()) about.since_ms = moment_of("--since", flags.since);
  if (!flags.until.empty()) about.until_ms = moment_of("--until", flags.until);
  if (flags.only_sagas != flags.only_transactions)
    about.__set_kind(flags.only_sagas ? wire::Kind::saga : wire::Kind::transaction);
  return about;
}

std::string why_of(const wire::TransactionShown& transaction) {
  if (!transaction.forced.empty()) {
    const wire::Forced& forced = transaction.forced.front();
    return fmt::format("forced by {}: {}", forced.who, forced.why);
  }
  return transaction.why.empty() ? transaction.reason : transaction.why;
}

std::string why_of(const wire::SagaShown& saga) {
  if (!saga.reason.empty() || saga.attempts.empty()) return saga.reason;
  const wire::AttemptShown& last = saga.attempts.back();
  return fmt::format("{}: {}", last.step, last.text);
}

// Lists transactions and sagas together, newest first.
Table table_of(const wire::History& found) {
  Table table({"ENDED", "KIND", "ID", "NAME", "STATE", "REASON"});
  auto transaction = found.transactions.begin();
  auto saga = found.sagas.begin();
  while (transaction != found.transactions.end() || saga != found.sagas.end()) {
    const bool is_saga =
        transaction == found.transactions.end() ||
        (saga != found.sagas.end() && (saga->ended_ms == 0 || saga->ended_ms > transaction->ended_ms));
    if (is_saga) {
      table.row({saga->ended_ms == 0 ? "" : ago(saga->ended_ms), "saga", saga->saga, saga->name, saga->state,
                 why_of(*saga)});
      ++saga;
    } else {
      table.row({ago(transaction->ended_ms), "transaction", transaction->xid, transaction->name,
                 transaction->state, why_of(*transaction)});
      ++transaction;
    }
  }
  return table;
}

Exit search(const Context& context, const HistoryFlags& flags) {
  const Past past = ask_for_past(context.client(), "cannot search the history", question_of(flags));
  if (context.as_json()) {
    context.out << pretty(parse_json(api::to_json(past.found)));
  } else {
    const Table table = table_of(past.found);
    context.out << (table.is_empty() ? "No history entries found.\n" : table.text(context.colour));
    if (past.found.since_ms != 0)
      fmt::print(context.out, "History of rollbacks and sagas starts {}", ago(past.found.since_ms));
    if (past.found.since_ms != 0 && past.found.commits_since_ms != 0)
      fmt::print(context.out, "; history of commits starts {}", ago(past.found.commits_since_ms));
    if (past.found.since_ms != 0) context.out << ".\n";
  }
  for (const std::string& each : past.remarks) context.report({each});
  return past.remarks.empty() ? Exit::ok : Exit::degraded;
}

}  // namespace

void add_history(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<HistoryFlags>();
  CLI::App* verb = add_verb(app, context, "history",
                            "Search finished transactions and sagas on all members",
                            "vow history --name order --state rolled_back --since 24h",
                            [&context, flags] { return search(context, *flags); });
  verb->add_option("--name", flags->name, "Filter by name");
  verb->add_option(
      "--state", flags->state,
      "Filter by final state: committed, rolled_back or forced; for sagas completed, compensated or forced");
  verb->add_option("--resource", flags->resource, "Filter by the resource of a branch or step");
  verb->add_option("--text", flags->text,
                   "Filter by text in an error, input or output");
  verb->add_option("--since", flags->since, "Show entries newer than this duration, such as 24h");
  verb->add_option("--until", flags->until, "Show entries older than this duration");
  verb->add_option("--limit", flags->limit, "Maximum number of entries (default: 100)");
  verb->add_flag("--transactions", flags->only_transactions, "Show only transactions");
  verb->add_flag("--sagas", flags->only_sagas, "Show only sagas");
}

}  // namespace vow::cli

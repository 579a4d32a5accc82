#include "coordinator/cli/format/tx.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/cli/errors/catalog.h"
#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"

namespace vow::cli {
namespace {

struct Sentence {
  std::string_view state;
  std::string_view says;
};
constexpr Sentence sentences[] = {
    {"open", "State: open (not decided yet)"},
    {"preparing", "State: preparing (commit requested; shared branches are preparing)"},
    {"deciding",
     "State: deciding (all branches have voted; the decision is being replicated)"},
    {"committing", "State: committing (the commit is final; not all branches have confirmed it)"},
    {"committed", "State: committed (final)"},
    {"rolling_back",
     "State: rolling_back (the rollback is final; not all branches have confirmed it)"},
    {"rolled_back", "State: rolled_back (final)"},
    {"nothing_to_commit", "State: nothing_to_commit (all branches were read-only)"},
    {"forgotten", "State: forgotten (the outcome is no longer retained)"},
    {"unknown",
     "State: unknown (the commit was proposed and may still succeed; query again)"},
};

std::string sentence_of(const std::string& state) {
  for (const Sentence& each : sentences) {
    if (each.state == state) return std::string(each.says);
  }
  return fmt::format("State: {}", cleaned(state));
}

std::string times_of(const wire::TransactionShown& transaction, std::int64_t now_ms) {
  const std::int64_t begun = transaction.begun_ms;
  const std::int64_t deadline = transaction.deadline_ms;
  const std::string age = now_ms > begun ? about(now_ms - begun) + " ago" : "just now";
  return deadline > now_ms ? fmt::format("Started {}; deadline in {}.", age, about(deadline - now_ms))
                           : fmt::format("Started {}; deadline passed {} ago.", age, about(now_ms - deadline));
}

std::string name_in_title(const wire::TransactionShown& transaction) {
  const std::string name = cleaned(transaction.name);
  return name.empty() ? name : ": " + name;
}

std::string reason_of(const wire::TransactionShown& transaction) {
  const std::string reason = transaction.reason;
  if (reason.empty() || reason == "none") return {};
  const Explanation* entry = find_explanation(reason);
  if (entry == nullptr) return fmt::format("Reason: {}\n", cleaned(reason));
  return fmt::format("Reason: {}. {} (vow explain {})\n", reason, entry->meaning, entry->code);
}

std::string branches_of(const wire::TransactionShown& transaction, bool colour) {
  Table table({"BRANCH", "RESOURCE", "STATE", "ATTEMPTS", "RETRY IN", "LAST ERROR", "NONCE"});
  for (const wire::BranchShown& branch : transaction.branches) {
    const std::int64_t next = branch.next_attempt_in_ms;
    table.row({branch.branch, branch.resource, branch.standing, std::to_string(branch.attempts),
               next == 0 ? "" : about(next), branch.last_error, std::to_string(branch.nonce)});
  }
  return table.is_empty() ? std::string() : "\n" + table.text(colour);
}

std::string forced_of(const wire::TransactionShown& transaction, std::int64_t now_ms) {
  std::string text;
  for (const wire::Forced& forced : transaction.forced) {
    text += fmt::format("\nBranch {} was resolved by {} as {} {}: {}\n", cleaned(forced.branch),
                        cleaned(forced.who), forced.committed ? "committed" : "rolled back",
                        ago(forced.at_ms, now_ms), cleaned(forced.why));
  }
  return text;
}

// Returns recovery instructions if a branch of a decided transaction is failing.
std::string advice_of(const wire::TransactionShown& transaction, const std::string& xid) {
  const std::string state = transaction.state;
  if (!is_decided(state)) return {};
  for (const wire::BranchShown& branch : transaction.branches) {
    if (branch.last_error.empty() || branch.standing != "prepared") continue;
    const bool committed = state == "committing" || state == "committed";
    return fmt::format(
        "\nThe branch is retried automatically. To retry immediately: vow tx retry {0} --reason ...\n"
        "If it can never succeed, finish it manually in its database, then run:\n"
        "  vow tx resolve {0} {1} {2} --reason ...\n",
        xid, branch.branch, committed ? "--committed" : "--rolled-back");
  }
  return {};
}

}  // namespace

bool is_decided(std::string_view state) {
  constexpr std::string_view undecided[] = {"open", "preparing", "deciding", "unknown"};
  return std::find(std::begin(undecided), std::end(undecided), state) == std::end(undecided);
}

bool is_over(const wire::TransactionShown& transaction) {
  const std::string state = transaction.state;
  if (!is_decided(state) || state == "committing" || state == "rolling_back") return false;
  return transaction.waiting_for.empty();
}

std::string describe(const wire::TransactionShown& transaction, std::int64_t now_ms, bool colour) {
  const std::string xid = cleaned(transaction.xid);
  const std::string state = transaction.state;
  std::string text = fmt::format("Transaction {}{}\n{}\n{}\n", xid, name_in_title(transaction),
                                 sentence_of(state), times_of(transaction, now_ms));
  const std::string waiting_for = cleaned(transaction.waiting_for);
  if (!waiting_for.empty()) text += fmt::format("Blocked on: {}\n", waiting_for);
  text += reason_of(transaction);
  if (const std::string why = cleaned(transaction.why); !why.empty())
    text += fmt::format("Message: {}\n", why);
  text += branches_of(transaction, colour);
  text += forced_of(transaction, now_ms);
  text += advice_of(transaction, xid);
  return text;
}

}  // namespace vow::cli

#include "cli/format/tx.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/errors/catalog.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "common/types/wire_states.h"
#include "coordinator/state/registered/records.h"

namespace vow::cli {
namespace {

using wire::TransactionState;

std::string format_state(const std::string& state) {
  static const std::map<TransactionState, std::string> meanings{
      {TransactionState::open, "not decided yet"},
      {TransactionState::preparing, "commit requested; shared branches are preparing"},
      {TransactionState::deciding, "all branches have voted; the decision is being replicated"},
      {TransactionState::committing, "the commit is final; not all branches have confirmed it"},
      {TransactionState::committed, "final"},
      {TransactionState::in_doubt, "it was open in a restored backup; see `vow recover resolve`"},
      {TransactionState::rolling_back, "the rollback is final; not all branches have confirmed it"},
      {TransactionState::rolled_back, "final"},
      {TransactionState::nothing_to_commit, "all branches were read-only"},
      {TransactionState::forgotten, "the outcome is no longer retained"},
      {TransactionState::unknown, "the commit was proposed and may still succeed; query again"}};
  const auto known = parse_name<TransactionState>(state);
  return "State: " + sanitize(state) + (known ? " (" + meanings.at(*known) + ")" : "");
}

std::string format_times(const wire::TransactionInfo& transaction, std::int64_t now_ms) {
  const std::int64_t start_ms = transaction.start_time_ms;
  const std::int64_t deadline = transaction.deadline_ms;
  const std::string age = now_ms > start_ms ? humanize_duration(now_ms - start_ms) + " ago" : "just now";
  return deadline > now_ms
             ? fmt::format("Started {}; deadline in {}.", age, humanize_duration(deadline - now_ms))
             : fmt::format("Started {}; deadline passed {} ago.", age, humanize_duration(now_ms - deadline));
}

std::string format_reason(const wire::TransactionInfo& transaction) {
  const std::string reason = transaction.reason;
  if (reason.empty() || reason == "none") return {};
  const Explanation* entry = find_explanation(reason);
  if (entry == nullptr) return fmt::format("Reason: {}\n", sanitize(reason));
  return fmt::format("Reason: {}. {} (vow explain {})\n", reason, entry->summary, entry->code);
}

// Resources, rows and errors are long, so each has a line below the table.
std::string format_registered_branches(const wire::TransactionInfo& transaction, bool color) {
  Table table({"BRANCH", "MODE", "APPLICATION", "STATE", "ATTEMPTS", "RETRY IN", "RESOURCE"});
  std::string details;
  for (const wire::BranchInfo& branch : transaction.branches) {
    const std::int64_t next = branch.next_attempt_in_ms;
    table.row({branch.branch, branch.protocol, branch.application, branch.state,
               std::to_string(branch.attempts), next == 0 ? "" : humanize_duration(next), branch.resource});

    const std::string subject = "Branch " + sanitize(branch.branch);
    if (branch.nonce != 0) details += fmt::format("{} has the nonce {}\n", subject, branch.nonce);
    if (branch.locked_rows > 0) {
      details += fmt::format("{} locks {} {}: {}\n", subject, branch.locked_rows,
                             branch.locked_rows == 1 ? "row" : "rows", sanitize(branch.row_summary));
    }
    if (!branch.last_error.empty()) {
      details += fmt::format("{} failed: {}\n", subject, sanitize(branch.last_error));
    }
  }
  return "\n" + table.text(color) + (details.empty() ? "" : "\n") + details;
}

std::string format_branches(const wire::TransactionInfo& transaction, bool color) {
  if (std::ranges::any_of(transaction.branches,
                          [](const auto& branch) { return !branch.protocol.empty(); })) {
    return format_registered_branches(transaction, color);
  }

  Table table({"BRANCH", "RESOURCE", "STATE", "ATTEMPTS", "RETRY IN", "LAST ERROR", "NONCE"});
  for (const wire::BranchInfo& branch : transaction.branches) {
    const std::int64_t next = branch.next_attempt_in_ms;
    table.row({branch.branch, branch.resource, branch.state, std::to_string(branch.attempts),
               next == 0 ? "" : humanize_duration(next), branch.last_error, std::to_string(branch.nonce)});
  }
  return table.is_empty() ? std::string() : "\n" + table.text(color);
}

std::string format_forced_branches(const wire::TransactionInfo& transaction, std::int64_t now_ms) {
  std::string text;
  for (const wire::ForcedBranchInfo& forced : transaction.forced) {
    text += fmt::format("\nBranch {} was forced by {} as {} {}: {}\n", sanitize(forced.branch),
                        sanitize(forced.operator_name), forced.committed ? "committed" : "rolled back",
                        ago(forced.at_ms, now_ms), sanitize(forced.reason));
  }
  return text;
}

// Returns the command that records the outcome of a branch.
std::string force_command(const std::string& xid, const std::string& branch, bool committed) {
  const char* const outcome = committed ? "--committed" : "--rolled-back";

  // The name of a `tcc` or `hooks` branch starts with a hyphen, and would be parsed as a flag.
  if (branch.starts_with('-')) {
    return fmt::format("vow tx force-branch {} --reason ... -- {} {}", outcome, xid, branch);
  }
  return fmt::format("vow tx force-branch {} {} {} --reason ...", xid, branch, outcome);
}

// Returns recovery instructions if a branch of a decided transaction is failing.
std::string transaction_remedy(const wire::TransactionInfo& transaction, const std::string& xid) {
  const std::string state = transaction.state;
  if (!is_decided(state)) return {};

  for (const wire::BranchInfo& branch : transaction.branches) {
    if (branch.last_error.empty() || branch.state != name(wire::BranchState::prepared)) continue;

    // No command exists for a branch that only a recovery scan has found.
    if (branch.attempts == 0)
      return "\nFix the cause of the error. The service retries the branch in each recovery scan.\n";

    const bool committed = has_committed(state);
    const char* const changed_row =
        branch.protocol == name(registered::Protocol::at) && !committed
            ? "\nIf a row was changed outside the transaction, repair it first (vow explain branch_blocked)."
            : "";
    return fmt::format(
        "{1}\nThe branch is retried automatically. To retry immediately: vow tx retry {0} --reason ...\n"
        "If it can never succeed, {2} manually in its database. Once it is no longer prepared there, run:\n"
        "  {3}\n",
        xid, changed_row, committed ? "commit it" : "roll it back",
        force_command(xid, branch.branch, committed));
  }
  return {};
}

}  // namespace

bool has_committed(std::string_view state) {
  return state == name(TransactionState::committing) || state == name(TransactionState::committed);
}

bool is_decided(std::string_view state) {
  switch (parse_name<TransactionState>(state).value_or(TransactionState::unknown)) {
    case TransactionState::committing:
    case TransactionState::rolling_back:
    case TransactionState::committed:
    case TransactionState::rolled_back:
    case TransactionState::nothing_to_commit:
    case TransactionState::forgotten:
      return true;
    case TransactionState::open:
    case TransactionState::preparing:
    case TransactionState::deciding:
    case TransactionState::in_doubt:
    case TransactionState::unknown:
      break;
  }
  return false;
}

bool is_finished(const wire::TransactionInfo& transaction) {
  const auto state = parse_name<TransactionState>(transaction.state);
  if (state == TransactionState::committing || state == TransactionState::rolling_back) return false;
  return is_decided(transaction.state) && transaction.blocked_on.empty();
}

std::string describe(const wire::TransactionInfo& transaction, std::int64_t now_ms, bool color) {
  const std::string xid = sanitize(transaction.xid);
  const std::string name = transaction.name.empty() ? "" : ": " + sanitize(transaction.name);
  std::string text = fmt::format("Transaction {}{}\n{}\n{}\n", xid, name, format_state(transaction.state),
                                 format_times(transaction, now_ms));

  if (!transaction.blocked_on.empty()) {
    text += fmt::format("Blocked on: {}\n", sanitize(transaction.blocked_on));
  }
  if (!transaction.labels.empty()) {
    text += sanitize(fmt::format("Labels: {}", fmt::join(transaction.labels, ", "))) + "\n";
  }
  text += format_reason(transaction);
  if (!transaction.message.empty()) text += fmt::format("Message: {}\n", sanitize(transaction.message));

  text += format_branches(transaction, color);
  text += format_forced_branches(transaction, now_ms);
  text += transaction_remedy(transaction, xid);
  return text;
}

std::string describe_attempts(const std::vector<wire::TransactionInfo>& attempts, std::int64_t now_ms,
                              bool color) {
  if (attempts.size() < 2) return {};
  Table table({"STARTED", "XID", "STATE", "REASON"});
  for (const wire::TransactionInfo& attempt : attempts) {
    const bool has_only_reason = attempt.message.empty() && attempt.reason != "none";
    const std::string& reason = has_only_reason ? attempt.reason : attempt.message;
    table.row({ago(attempt.start_time_ms, now_ms), attempt.xid, attempt.state, reason});
  }
  return "\nAttempts of the same run():\n" + table.text(color);
}

}  // namespace vow::cli

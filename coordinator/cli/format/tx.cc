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
    {"open", "It is open: nothing is decided yet."},
    {"preparing", "Commit was asked for; branches that several calls share are being told to prepare."},
    {"deciding",
     "Commit was asked for and every branch has voted; the decision is on its way to the nodes' disks."},
    {"committing", "It is committed, for good; not every branch has confirmed it yet."},
    {"committed", "It is committed."},
    {"rolling_back",
     "It is rolled back and can never commit; not every branch has confirmed that it undid its work."},
    {"rolled_back", "It is rolled back: it can never commit."},
    {"nothing_to_commit", "It is over: all of its branches only read, and there was nothing to commit."},
    {"forgotten", "It is too old: nobody remembers what became of it."},
    {"unknown",
     "It may be committed or not: the decision was proposed, and its fate is not known yet. Ask again."},
};

std::string sentence_of(const std::string& state) {
  for (const Sentence& each : sentences) {
    if (each.state == state) return std::string(each.says);
  }
  return fmt::format("It is {}.", cleaned(state));
}

std::string times_of(const wire::TransactionShown& transaction, std::int64_t now_ms) {
  const std::int64_t begun = transaction.begun_ms;
  const std::int64_t deadline = transaction.deadline_ms;
  const std::string age = now_ms > begun ? about(now_ms - begun) + " ago" : "just now";
  return deadline > now_ms ? fmt::format("Begun {}; its deadline is in {}.", age, about(deadline - now_ms))
                           : fmt::format("Begun {}; its deadline was {} ago.", age, about(now_ms - deadline));
}

std::string name_in_title(const wire::TransactionShown& transaction) {
  const std::string name = cleaned(transaction.name);
  return name.empty() ? name : ": " + name;
}

std::string reason_of(const wire::TransactionShown& transaction) {
  const std::string reason = transaction.reason;
  if (reason.empty() || reason == "none") return {};
  const Explanation* entry = find_explanation(reason);
  if (entry == nullptr) return fmt::format("Reason: {}.\n", cleaned(reason));
  return fmt::format("Reason: {} {} (vow explain {})\n", reason, entry->meaning, entry->code);
}

std::string branches_of(const wire::TransactionShown& transaction, bool colour) {
  Table table({"BRANCH", "RESOURCE", "STANDING", "ATTEMPTS", "NEXT IN", "LAST ERROR", "NONCE"});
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
    text += fmt::format("\nBranch {} was forced: {} said that it {}, {}: {}\n", cleaned(forced.branch),
                        cleaned(forced.who), forced.committed ? "committed" : "rolled back",
                        ago(forced.at_ms, now_ms), cleaned(forced.why));
  }
  return text;
}

// Gives advice only if a branch fails, and names the outcome that the branch must get.
std::string advice_of(const wire::TransactionShown& transaction, const std::string& xid) {
  const std::string state = transaction.state;
  if (!is_decided(state)) return {};
  for (const wire::BranchShown& branch : transaction.branches) {
    if (branch.last_error.empty() || branch.standing != "prepared") continue;
    const bool committed = state == "committing" || state == "committed";
    return fmt::format(
        "\nIt is tried again by itself. Once the cause is mended, `vow tx retry {0} --reason ...` does so at "
        "once.\n"
        "A branch that can never finish is ended in its database by hand, and then here:\n"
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
  if (!waiting_for.empty()) text += fmt::format("It is waiting for {}.\n", waiting_for);
  text += reason_of(transaction);
  if (const std::string why = cleaned(transaction.why); !why.empty())
    text += fmt::format("Whoever asked for it said: {}\n", why);
  text += branches_of(transaction, colour);
  text += forced_of(transaction, now_ms);
  text += advice_of(transaction, xid);
  return text;
}

}  // namespace vow::cli

#include "cli/recovery/old_history.h"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "cli/errors/error.h"
#include "common/types/verdict.h"
#include "common/types/xid.h"
#include "coordinator/history/entries.h"
#include "coordinator/history/files.h"
#include "storage/disk/posix_disk.h"

namespace vow::cli {
namespace {

// Adds the evidence of one history entry. `has_decisions` is true for the series of commits.
void add_logged_outcome(const wire::TransactionInfo& info, bool has_decisions,
                        TransactionEvidence& transaction) {
  // Only the rollback of a registered transaction is a replicated decision.
  const bool is_registered = txn::parse_xid(info.xid)->is_registered();
  if (is_registered && info.state == "rolled_back") transaction.has_logged_rollback = true;
  if (info.state != "committed") return;

  const bool is_forced = info.reason == txn::name(txn::Reason::forced);
  if (!is_forced && !has_decisions && !is_registered) return;

  auto& named = is_forced ? transaction.logged_forced_commit : transaction.logged_commit;
  if (!named) named.emplace();
  for (const wire::BranchInfo& branch : info.branches) {
    // In a forced outcome, the nonce 0 excludes a branch. Otherwise it identifies one of Seata's.
    if (branch.nonce != 0 || (is_forced && branch.protocol.empty())) {
      named->push_back({info.xid, branch.branch, static_cast<std::uint64_t>(branch.nonce)});
    }
  }
}

void add_logged_outcomes(std::string_view entries, bool has_decisions, Evidence& evidence) {
  for (const history::Entry& entry : history::parse_entries(entries)) {
    const auto decoded = history::decode_entry(entry);
    const auto* const info = decoded ? std::get_if<wire::TransactionInfo>(&*decoded) : nullptr;
    if (info == nullptr) continue;

    const auto found = evidence.transactions.find(info->xid);
    if (found != evidence.transactions.end()) add_logged_outcome(*info, has_decisions, found->second);
  }
}

storage::Result<void> search_history_files(const std::string& directory, Evidence& evidence) {
  // Allows for the tolerated skew of a begin time.
  constexpr std::uint64_t slack_ms = 60'000;
  const auto disk = storage::PosixDisk::open_directory(directory + "/history");
  if (!disk) return Failure{disk.error()};

  // No decision precedes the begin of the oldest transaction in doubt.
  std::uint64_t since_ms = std::numeric_limits<std::uint64_t>::max();
  for (const auto& [xid, transaction] : evidence.transactions) {
    since_ms = std::min(since_ms, txn::parse_xid(xid)->begin_ms);
  }

  for (const bool has_decisions : {true, false}) {
    const auto damaged = history::FileSeries::salvage(
        **disk, has_decisions ? "commits" : "others", since_ms - std::min(since_ms, slack_ms),
        [&](std::string_view entries) { add_logged_outcomes(entries, has_decisions, evidence); });
    if (!damaged) return Failure{damaged.error()};
    for (const std::string& file : *damaged) {
      evidence.notes.push_back(
          fmt::format("{}/history/{} is damaged, and was searched only in part", directory, file));
    }
  }
  return {};
}

}  // namespace

void search_old_history(const std::string& directory, Evidence& evidence) {
  if (const auto searched = search_history_files(directory, evidence); !searched) {
    throw CommandFailed({"cannot read the history", directory, searched.error().message,
                         "Pass the data directory of a stopped member.", "VOW-4005"});
  }
}

}  // namespace vow::cli

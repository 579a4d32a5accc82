#include "cli/recovery/old_history.h"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "cli/errors/error.h"
#include "common/errors/codes.h"
#include "common/types/verdict.h"
#include "common/types/wire_states.h"
#include "common/types/xid.h"
#include "coordinator/history/entries.h"
#include "coordinator/history/files.h"
#include "storage/disk/posix_disk.h"

namespace vow::cli {
namespace {

void add_logged_commit(const wire::TransactionInfo& info, bool has_decisions,
                       TransactionEvidence& transaction) {
  const bool is_registered = txn::parse_xid(info.xid)->is_registered();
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

// Adds the evidence of one history entry. `has_decisions` is true for the series of commits.
void add_logged_outcome(const wire::TransactionInfo& info, bool has_decisions,
                        TransactionEvidence& transaction) {
  if (info.state.empty()) return;  // the record of a forced branch

  // This release has decoded the entry, so it knows the state.
  switch (parse_name<wire::TransactionState>(info.state).value()) {
    case wire::TransactionState::committed:
      add_logged_commit(info, has_decisions, transaction);
      break;
    case wire::TransactionState::rolled_back:
      // Only the rollback of a registered transaction is a replicated decision.
      if (txn::parse_xid(info.xid)->is_registered()) transaction.has_logged_rollback = true;
      break;
    case wire::TransactionState::open:
    case wire::TransactionState::preparing:
    case wire::TransactionState::deciding:
    case wire::TransactionState::in_doubt:
    case wire::TransactionState::committing:
    case wire::TransactionState::rolling_back:
    case wire::TransactionState::nothing_to_commit:
    case wire::TransactionState::forgotten:
    case wire::TransactionState::unknown:
      break;  // the history records none of these
  }
}

// Returns the number of entries that this release cannot decode.
std::size_t add_logged_outcomes(std::string_view entries, bool has_decisions, Evidence& evidence) {
  std::size_t unknown = 0;
  for (const history::Entry& entry : history::parse_entries(entries)) {
    const auto decoded = history::decode_entry(entry);
    if (!decoded && entry.kind != history::Kind::gap) ++unknown;

    const auto* const info = decoded ? std::get_if<wire::TransactionInfo>(&*decoded) : nullptr;
    if (info == nullptr) continue;

    const auto found = evidence.transactions.find(info->xid);
    if (found != evidence.transactions.end()) add_logged_outcome(*info, has_decisions, found->second);
  }
  return unknown;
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

  std::size_t unknown = 0;
  for (const bool has_decisions : {true, false}) {
    const auto damaged = history::FileSeries::salvage(
        **disk, has_decisions ? "commits" : "others", since_ms - std::min(since_ms, slack_ms),
        [&](std::string_view entries) { unknown += add_logged_outcomes(entries, has_decisions, evidence); });
    if (!damaged) return Failure{damaged.error()};
    for (const std::string& file : *damaged) {
      evidence.notes.push_back(
          fmt::format("{}/history/{} is damaged, and was searched only in part", directory, file));
    }
  }

  if (unknown > 0) {
    evidence.notes.push_back(fmt::format(
        "{}/history has entries that this release cannot read ({}); use the release that wrote them",
        directory, unknown));
  }
  return {};
}

}  // namespace

void search_old_history(const std::string& directory, Evidence& evidence) {
  if (const auto searched = search_history_files(directory, evidence); !searched) {
    throw CommandFailed({"cannot read the history", directory, searched.error().message,
                         "Pass the data directory of a stopped member.", codes::invalid_arguments});
  }
}

}  // namespace vow::cli

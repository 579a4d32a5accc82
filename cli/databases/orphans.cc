#include "cli/databases/orphans.h"

#include <set>

#include <fmt/format.h>

#include "cli/format/table.h"
#include "common/types/verdict.h"
#include "common/types/wire_states.h"
#include "common/types/xid.h"
#include "database-tools/seata_branches.h"

namespace vow::cli {
namespace {

constexpr std::uint64_t orphan_age_ms = 60'000;

// Returns true if the branch has outlived phase two and recovery, or if this cluster will never finish it.
bool is_left_behind(const PreparedBranchInfo& orphan, std::uint64_t now_ms) {
  if (!orphan.outcome) return false;
  const bool is_expired = orphan.deadline_ms + orphan_age_ms < now_ms;
  if (*orphan.outcome == Outcome::committed || *orphan.outcome == Outcome::rolled_back) {
    const auto& age = orphan.branch.age;
    return age ? static_cast<std::uint64_t>(age->count()) > orphan_age_ms : is_expired;
  }
  return *orphan.outcome != Outcome::open && is_expired;
}

// Returns the outcome of a branch of a committed transaction.
Outcome outcome_in_commit(const wire::BranchInfo& branch) {
  const auto state = parse_name<wire::BranchState>(branch.state);
  if (!state) return Outcome::transaction_committed;  // a state from a newer release may be a withdrawal

  switch (*state) {
    case wire::BranchState::withdrawn:
      return Outcome::rolled_back;
    case wire::BranchState::prepared:
    case wire::BranchState::finished:
    case wire::BranchState::committed:
    case wire::BranchState::unconfirmed:
    case wire::BranchState::forced:
      return Outcome::committed;
    case wire::BranchState::enlisted:
    case wire::BranchState::preparing:
    case wire::BranchState::read_only:
    case wire::BranchState::refused:
    case wire::BranchState::excluded:
      break;  // no registered branch has these states
  }
  return Outcome::transaction_committed;
}

}  // namespace

std::vector<PreparedBranchInfo> find_orphans(const Databases& databases, OutcomeRouter* clusters,
                                             std::uint64_t now_ms) {
  std::vector<PreparedBranchInfo> orphans;
  std::set<std::string> seen;  // a server lists the branches of all its databases
  for (const auto& database : databases) {
    auto prepared = with_database("list prepared branches", *database, [&] { return database->prepared(); });
    for (PreparedBranch& branch : prepared) {
      const auto xid = txn::parse_xid(branch.id.xid);
      if (!xid) continue;
      const bool is_new = seen.insert(branch.id.name()).second;
      if (!is_new) continue;
      if (clusters != nullptr && !clusters->is_selected(branch.id)) continue;
      orphans.push_back({.database = database.get(),
                         .branch = std::move(branch),
                         .cluster_id = xid->cluster_id,
                         .deadline_ms = xid->deadline_ms()});
    }
  }
  if (clusters == nullptr || orphans.empty()) return orphans;

  std::vector<preparation> ids;
  for (const PreparedBranchInfo& orphan : orphans) ids.push_back(orphan.branch.id);
  const std::vector<std::optional<Outcome>> outcomes = clusters->outcomes(ids);
  for (std::size_t i = 0; i < orphans.size(); ++i) {
    orphans[i].outcome = outcomes[i];
    orphans[i].is_orphaned = is_left_behind(orphans[i], now_ms);
  }

  // The undo record of a committed transaction leaves no work.
  std::erase_if(orphans, [](const PreparedBranchInfo& orphan) {
    return orphan.branch.is_undo_record() && orphan.outcome == Outcome::committed;
  });
  return orphans;
}

Outcome xa_branch_outcome(const wire::TransactionInfo& details, const std::string& branch_id) {
  for (const wire::BranchInfo& listed : details.branches) {
    if (listed.protocol.empty()) return Outcome::transaction_committed;  // only the ids are retained
    if (listed.branch == branch_id) return outcome_in_commit(listed);
  }
  // A forced commit also covers the branches that were registered after the backup.
  return details.reason == txn::name(txn::Reason::forced) ? Outcome::committed
                                                          : Outcome::transaction_committed;
}

std::string manual_statement(const PreparedBranchInfo& orphan) {
  const bool is_final = orphan.outcome == Outcome::committed || orphan.outcome == Outcome::rolled_back;
  if (!orphan.is_orphaned || !is_final || !is_seata_branch(orphan.branch.id) || orphan.branch.is_record) {
    return {};
  }
  return seata_xa_statement(orphan.database->kind(), orphan.branch.id, orphan.outcome == Outcome::committed);
}

std::string status_text(const PreparedBranchInfo& orphan) {
  if (!orphan.outcome) return "outcome not queried";

  const std::string owner = fmt::format("belongs to cluster {}", orphan.cluster_id);
  switch (*orphan.outcome) {
    case Outcome::open:
      return "in flight: not decided yet";
    case Outcome::wrong_cluster:
      return orphan.is_orphaned ? owner + ": orphaned (VOW-2010)" : owner;
    case Outcome::transaction_committed:
      if (is_seata_branch(orphan.branch.id)) {
        return "transaction committed, but the branch may be withdrawn (docs/operate/runbooks/seata.md)";
      }
      return "transaction committed, but its list of branches was compacted (VOW-2113)";
    case Outcome::history_lost:
      return "in doubt: see `vow recover resolve` (VOW-2117)";
    case Outcome::unknown:
    case Outcome::undetermined:
      return "outcome unknown (VOW-2004)";
    default:
      return fmt::format("{}: {}", name(*orphan.outcome), orphan.is_orphaned ? "orphaned" : "finishing");
  }
}

}  // namespace vow::cli

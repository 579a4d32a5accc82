#include "cli/databases/audit/restores.h"

#include <fmt/format.h>

#include "common/types/xid.h"

namespace vow::cli {

std::vector<wire::ForcedOutcomeInfo> list_forced_outcomes(const Client& client) {
  std::vector<wire::ForcedOutcomeInfo> outcomes;
  wire::ListForcedOutcomesRequest request;
  while (true) {
    const auto page = client.call("cannot list the forced outcomes", calls::list_forced_outcomes, request);
    outcomes.insert(outcomes.end(), page->outcomes.begin(), page->outcomes.end());
    if (!page->__isset.next_cursor) return outcomes;
    request.__set_after(page->next_cursor);
  }
}

Restores::Restores(const OutcomeRouter& clusters) {
  for (const auto& [cluster_id, context] : clusters.responding()) {
    try {
      add_cluster(cluster_id, context.client());
    } catch (const CommandFailed& failed) {
      unchecked_clusters_.push_back(
          fmt::format("the restores of cluster {}: {}", cluster_id, failed.diagnostic().cause));
    }
  }
}

void Restores::add_cluster(std::uint32_t cluster_id, const Client& client) {
  const auto recovery = client.call("cannot query the recovery", calls::show_recovery);
  if (recovery->recovering) {
    unchecked_clusters_.push_back(fmt::format(
        "the work whose history a restore of cluster {} has lost; see `vow recover status`", cluster_id));
  } else if (recovery->restored_ms != 0) {
    restored_ms_[cluster_id] = static_cast<std::uint64_t>(recovery->restored_ms);
  }

  if (recovery->forced_outcomes == 0) return;
  for (const wire::ForcedOutcomeInfo& forced : list_forced_outcomes(client))
    forced_xids_.push_back(forced.xid);
}

bool Restores::is_checked(const preparation& id) const {
  // Tolerated skew between the lost leader and the machine that ran the restore.
  constexpr std::uint64_t skew_ms = 60'000;
  const txn::Xid xid = txn::parse_xid(id.xid).value();
  const auto restored = restored_ms_.find(xid.cluster_id);
  return restored != restored_ms_.end() && xid.begin_ms < restored->second + skew_ms;
}

std::vector<std::string> Restores::unchecked(const std::vector<DatabaseSnapshot>& snapshots) const {
  std::size_t rows = 0;
  for (const DatabaseSnapshot& snapshot : snapshots) {
    for (std::size_t i = 0; i < snapshot.finished.size(); ++i) {
      const bool is_lost = snapshot.finished_outcomes[i] == Outcome::history_lost;
      if (is_lost && !is_checked(snapshot.finished[i].id)) ++rows;
    }
  }

  std::vector<std::string> descriptions = unchecked_clusters_;
  if (rows > 0) {
    descriptions.push_back(
        fmt::format("{} finished branches whose history was lost, until `vow recover finish` has succeeded "
                    "after a restore; if it has, check that no old member is running (vow explain VOW-2117)",
                    rows));
  }
  return descriptions;
}

}  // namespace vow::cli

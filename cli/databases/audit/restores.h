// Reads what the clusters know about their restores, for `vow audit` and `vow recover`.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cli/databases/audit/audit_rules.h"
#include "cli/databases/outcome_router.h"

namespace vow::cli {

// Returns all outcomes that admins have forced. Throws CommandFailed.
[[nodiscard]] std::vector<wire::ForcedOutcomeInfo> list_forced_outcomes(const Client& client);

// A finished row whose history was lost has no decision to be compared with. `vow recover finish` checks
// such rows instead: it searches every resource, and succeeds only if no branch from before the restore is
// left that could end differently.
class Restores {
 public:
  explicit Restores(const OutcomeRouter& clusters);

  [[nodiscard]] const std::vector<std::string>& forced_xids() const { return forced_xids_; }
  // Describes the work of lost history that no finished recovery has checked.
  [[nodiscard]] std::vector<std::string> unchecked(const std::vector<DatabaseSnapshot>& snapshots) const;

 private:
  void add_cluster(std::uint32_t cluster_id, const Client& client);
  [[nodiscard]] bool is_checked(const preparation& id) const;

  std::vector<std::string> forced_xids_;
  std::map<std::uint32_t, std::uint64_t> restored_ms_;  // of each cluster that has finished a recovery
  std::vector<std::string> unchecked_clusters_;         // descriptions
};

}  // namespace vow::cli

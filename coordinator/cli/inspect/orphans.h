// Finds branches that Vow has prepared in participant databases, and rolls back those of a lost cluster.
//
// An xid identifies its cluster. Branches of a connected cluster are never modified, because its
// participants eventually finish them. Branches of another cluster are rolled back only if the operator names
// that cluster and gives a reason: it may still be running elsewhere and may have decided to commit.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/cli/inspect/database_flags.h"
#include "coordinator/cli/inspect/outcome_router.h"
#include "thrift/gen/client/client_types.h"

namespace vow::cli {

struct PreparedBranchInfo {
  ParticipantDatabase* database = nullptr;
  PreparedBranch branch;
  std::uint32_t cluster_id = 0;      // of the cluster that began the transaction
  std::uint64_t deadline_ms = 0;     // of the transaction
  std::optional<Outcome> outcome{};  // unset if its cluster may be one that was not queried
  // True if the outcome is final and the branch was prepared over a minute ago, or if the branch belongs to
  // an unlisted cluster and its deadline has passed.
  bool is_orphaned = false;
  // Description of the rollback attempt, if there was one.
  std::string rollback_result{};
  bool rolled_back = false;
};

// Returns all prepared branches without duplicates. `clusters` is null if there is no cluster to query.
[[nodiscard]] std::vector<PreparedBranchInfo> find_orphans(const Databases& databases,
                                                           OutcomeRouter* clusters, std::uint64_t now_ms);
// Returns the outcome of a Seata client's XA branch in a committed transaction. It is `transaction_committed`
// if the details do not show whether the branch was withdrawn.
[[nodiscard]] Outcome xa_branch_outcome(const wire::TransactionInfo& details, const std::string& branch_id);
// Returns the statement that finishes an orphaned XA branch of a Seata client, which has no recovery scan.
// Returns an empty string for all other branches.
[[nodiscard]] std::string manual_statement(const PreparedBranchInfo& orphan);
// Returns the text of the STATUS column.
[[nodiscard]] std::string status_text(const PreparedBranchInfo& orphan);

// Rolls back the expired branches of cluster `lost_cluster_id` and records the result in each. `clusters` is
// null with --offline. Throws CommandFailed if one of them is, or may be, the cluster declared lost.
void roll_back_orphans(std::uint32_t lost_cluster_id, const OutcomeRouter* clusters,
                       std::vector<PreparedBranchInfo>& orphans, std::uint64_t now_ms);

}  // namespace vow::cli

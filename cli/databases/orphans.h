// Finds the branches that Vow has prepared in participant databases, with their clusters and outcomes.
//
// It never finishes a branch. The outcome depends on all databases of the transaction, so the branches of a
// lost cluster need a restore and `vow recover resolve`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/databases/database_flags.h"
#include "cli/databases/outcome_router.h"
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

}  // namespace vow::cli

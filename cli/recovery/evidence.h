// The evidence for the outcomes of the transactions whose history a restore has lost. These are plain values:
// collect.h fills them in, and plan.h draws the conclusions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "database-tools/branch_mode.h"

#include "vow/branch.h"
#include "vow/record.h"

namespace vow::cli {

// A prepared branch, a marker, or a row of vow_branch or of Seata's tables.
struct FoundBranch {
  preparation id;
  record::state state = record::state::prepared;
  BranchMode mode = BranchMode::xa;
  std::string database{};
};

// An outcome that an admin has forced.
struct ForcedOutcome {
  bool committed = false;
  std::vector<preparation> preparations{};  // the nonce 0 excludes a branch
};

struct TransactionEvidence {
  std::vector<FoundBranch> branches{};
  std::optional<ForcedOutcome> forced{};  // since the restore, or in the backup

  // From the histories of old members.
  std::optional<std::vector<preparation>> logged_commit{};
  std::optional<std::vector<preparation>> logged_forced_commit{};  // after an earlier restore
  bool has_logged_rollback = false;                                // of a registered transaction
};

struct DatabaseEvidence {
  std::string url;
  std::vector<std::string> resources{};  // as the operator has named them
  std::vector<std::string> problems{};   // the reasons why this database may hide a commit

  std::map<std::int64_t, std::uint32_t> marker_scopes{};  // the cluster of each scope in vow_xa
  std::map<std::int64_t, std::int64_t> expiry_bounds{};   // vow_expiry, by scope
  bool has_unscoped_branches = false;                     // of this cluster; they name no resource
};

// A branch from before the restore that is still prepared, although its outcome is known.
struct UnfinishedBranch {
  FoundBranch branch;
  bool commits = false;
};

struct Evidence {
  std::uint32_t cluster_id = 0;
  // By xid: the transactions in doubt, and those that this recovery has forced to roll back.
  std::map<std::string, TransactionEvidence> transactions{};
  std::vector<DatabaseEvidence> databases{};
  std::set<std::string> backup_resources{};
  std::set<std::string> served_resources{};
  std::vector<UnfinishedBranch> unfinished{};
  std::vector<std::string> notes{};  // observations that do not affect the plan
};

}  // namespace vow::cli

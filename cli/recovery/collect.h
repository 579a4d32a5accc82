// Collects the evidence from the cluster, the participants' databases and the histories of old members.
//
// The order of the reads matters. A branch is prepared, then has its row, and then falls below the expiry
// bound. Reading in the same order cannot miss a branch that advances in between:
//
//    1. Wait for the old sessions, and commit an acknowledged write. Every earlier commit is now visible.
//    2. List the prepared branches, and query their outcomes.
//    3. Look up the finished rows of the transactions in doubt.
//    4. Read the expiry bounds.
//
// A database that fails is recorded as a problem, so that the others can still prove commits.
#pragma once

#include <chrono>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "cli/databases/database_flags.h"
#include "cli/databases/outcome_query.h"
#include "cli/recovery/evidence.h"
#include "cli/recovery/plan.h"

namespace vow::cli {

// Returns the registered transactions that were open in the backup. Throws CommandFailed if an unfinished
// transaction has a state that this release does not know.
[[nodiscard]] std::vector<std::string> frozen_transactions(const Client& client);

// All methods throw CommandFailed if the cluster is unavailable.
class EvidenceCollector {
 public:
  EvidenceCollector(const Context& context, Databases databases);

  // `histories` are the data directories of stopped members. `timeout` limits each wait of step 1.
  [[nodiscard]] Evidence collect(const std::vector<std::string>& histories,
                                 std::chrono::milliseconds timeout);
  // Repeats step 2 after a plan was applied, for the databases that could be read.
  [[nodiscard]] std::vector<UnfinishedBranch> list_unfinished(const RecoveryPlan& applied);

 private:
  struct Source {
    ParticipantDatabase& database;
    DatabaseEvidence evidence;
    bool is_readable = true;
  };
  struct ListedBranch {
    FoundBranch branch;
    Outcome outcome = Outcome::undetermined;
  };

  // Runs `read` on each readable database. An exception makes that database unreadable.
  void for_each_source(const std::function<void(Source&)>& read);
  [[nodiscard]] std::vector<FoundBranch> list_prepared(Source& source) const;
  [[nodiscard]] std::vector<ListedBranch> query_outcomes(std::vector<FoundBranch> branches);
  [[nodiscard]] std::vector<UnfinishedBranch> select_unfinished(
      const std::vector<ListedBranch>& listed) const;
  void add_transactions(const std::vector<ListedBranch>& listed, Evidence& evidence);
  void add_forced_outcomes(std::int64_t backup_ms, Evidence& evidence);

  const Databases databases_;
  const Client client_;
  OutcomeQuerier cluster_;
  std::vector<Source> sources_;
  std::int64_t restored_ms_ = 0;
  std::set<std::string> lost_xids_;  // in doubt, or with a forced outcome
};

}  // namespace vow::cli

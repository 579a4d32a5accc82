// Decides the transactions in doubt from the evidence. Pure.
//
//    evidence                                                      plan
//    a committed branch, or a commit that is logged or forced      commit
//    none, and the search was complete                             roll back
//    anything else                                                 leave in doubt
//
// Evidence of a commit is valid wherever it was found. Its absence counts only under the rules in
// docs/protocol.md ("Resolving lost transactions"), to which the comments refer by number.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/recovery/evidence.h"
#include "common/base/result.h"
#include "common/types/named_enum.h"

namespace vow::cli {

// The operator's statements about facts that no query can establish.
struct Confirmations {
  bool all_resources = false;
  bool participants_restarted = false;
  std::vector<std::string> resources{};  // each has no database, or has the right URL
};

VOW_NAMED_ENUM(PlannedOutcome, commit, rollback, in_doubt);

struct TransactionPlan {
  std::string xid;
  PlannedOutcome outcome = PlannedOutcome::in_doubt;
  std::string evidence{};
  std::vector<FoundBranch> branches{};
  std::vector<preparation> preparations{};  // to name in a forced commit
  bool is_presumed = false;                 // a rollback for lack of evidence
};

struct RecoveryPlan {
  std::vector<TransactionPlan> transactions{};
  std::vector<std::string> missing{};      // the reasons why the search is incomplete, with their remedies
  std::vector<std::string> rolled_back{};  // the xids that were already rolled back without a proof
  std::vector<std::string> conflicts{};    // forced rollbacks that the evidence contradicts

  // Returns true if the search was complete, and every transaction has one outcome.
  [[nodiscard]] bool settles_everything() const;
  // Returns the outcome that applying the plan gives to a preparation.
  [[nodiscard]] PlannedOutcome outcome_of(const preparation& id) const;
};

[[nodiscard]] RecoveryPlan plan_recovery(const Evidence& evidence, const Confirmations& confirmations);

// Both describe the proof of the outcome, or return an empty string. The proof of a commit takes precedence.
[[nodiscard]] std::string commit_proof(const TransactionEvidence& transaction);
[[nodiscard]] std::string rollback_proof(const TransactionEvidence& transaction);

// Returns the preparations to name in a forced commit, which never include Seata's branches. `chosen`
// overrides the evidence for its branches. Returns an error message if a branch has several candidates.
[[nodiscard]] Result<std::vector<preparation>, std::string> preparations_to_commit(
    const TransactionEvidence& transaction, const std::vector<preparation>& chosen, bool is_search_complete);

}  // namespace vow::cli

// Finds the work whose history a restore has lost, and the evidence for its outcome.
//
//    evidence                                            conclusion
//    the history of an old member has the commit         commit exactly its preparations
//    another branch has committed, or a commit is forced commit
//    Seata: a branch was cancelled, or the history has   roll back
//    the rollback
//    none, or another branch was cancelled               no proof
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/cli/inspect/database_flags.h"
#include "coordinator/cli/inspect/outcome_query.h"

namespace vow::cli {

struct FoundBranch {
  preparation id;
  std::string state;  // prepared, committed or cancelled
  std::string database;
  bool is_undo_record = false;
};

// A transaction of unknown outcome that has a prepared branch, or that was open in the backup.
struct InDoubt {
  std::vector<FoundBranch> branches;
  bool is_forced_commit = false;                      // an admin has forced other branches to commit
  std::optional<std::vector<preparation>> decided{};  // from a history
  std::vector<preparation> forced{};                  // from the history of an earlier restore
  bool is_frozen = false;                             // a registered transaction that was open in the backup
  bool has_logged_rollback = false;  // a history has the rollback of a registered transaction

  // Describes the proof of a commit, or returns an empty string.
  [[nodiscard]] std::string commit_evidence() const;
  // Describes the proof of a rollback, or returns an empty string.
  [[nodiscard]] std::string rollback_evidence() const;
  // Returns the preparations to name in a forced commit, which never include Seata's branches. `chosen`
  // overrides the evidence for its branches. Throws CommandFailed if a branch has several candidates.
  [[nodiscard]] std::vector<preparation> preparations_to_commit(const std::vector<preparation>& chosen) const;
};

struct Evidence {
  std::map<std::string, InDoubt> transactions;                 // by xid
  std::map<std::string, std::vector<FoundBranch>> saga_steps;  // the rows of vow_branch, by saga id
  std::vector<preparation> committing;                         // prepared branches of committed transactions
  std::vector<preparation> rolling_back;  // prepared Seata branches of transactions that rolled back
  std::vector<std::string> gaps;          // describes the evidence that could not be searched
  std::vector<std::string> lost_sagas;    // sagas that started after the backup
  bool is_truncated = false;              // a database has more prepared branches than were read
};

// Reads the databases, and the histories in the data directories of stopped members. `frozen` lists the
// registered transactions that the cluster holds in doubt.
[[nodiscard]] Evidence collect_evidence(const Databases& databases,
                                        const std::vector<std::string>& directories,
                                        const std::vector<std::string>& frozen, OutcomeQuerier& cluster);

}  // namespace vow::cli

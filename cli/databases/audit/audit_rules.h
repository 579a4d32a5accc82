// Pure rules that compare the coordinator's decisions with the state of participant databases.
// audit.cc collects the input.
//
//    State in the database            Outcome                  Result
//    prepared                         open                     in flight
//    prepared                         committed, rolled back   orphan; partial_commit if another committed
//    undo record                      committed                consistent; the client deletes it later
//    prepared                         history lost             orphan
//    finished record                  history lost             counted; see restores.h
//    prepared, past its deadline      of another cluster       orphan
//    committed record                 open, rolled back        outcome_mismatch
//    cancelled record                 committed                outcome_mismatch
//    lock without a prepared branch   -                        leaked_lock
//
// Soon after the deadline a decision is compacted: the coordinator knows that the transaction committed, but
// not with which preparations. A committed record is consistent with that. A cancelled record is consistent
// if another record of the same branch is committed, because the branch was then prepared twice. Otherwise
// the result is unknown.
//
// Transactions advance during an audit, so only a violation that persists across passes is reported.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/databases/outcome_query.h"
#include "common/types/named_enum.h"
#include "database-tools/participant_database.h"

namespace vow::cli {

// The state of one database, and the outcomes that the coordinator reported afterwards.
struct DatabaseSnapshot {
  std::string database;
  std::vector<PreparedBranch> prepared;
  std::vector<FinishedBranch> finished;
  std::vector<std::string> leaked_locks;
  std::vector<Outcome> prepared_outcomes;  // parallel to `prepared`
  std::vector<Outcome> finished_outcomes;  // parallel to `finished`
};

VOW_NAMED_ENUM(ViolationKind, orphan, partial_commit, leaked_lock, outcome_mismatch, lost_branch);

struct Violation {
  using Kind = ViolationKind;
  Kind kind = Kind::orphan;
  std::string database;
  preparation id;  // empty for a leaked lock
  std::string message;
  std::string remedy;
};
[[nodiscard]] std::string error_code(Violation::Kind kind);

struct AuditCounts {
  std::uint64_t databases = 0;
  std::uint64_t transactions = 0;  // distinct transactions among the branches
  std::uint64_t prepared = 0;
  std::uint64_t finished = 0;   // records that were compared with their outcome
  std::uint64_t compacted = 0;  // subset of `finished` whose decision was compacted
  std::uint64_t in_flight = 0;  // subset of `prepared`
  std::uint64_t lost = 0;       // finished records whose history a restore has lost
  std::uint64_t unknown = 0;    // the outcome is forgotten or could not be determined

  [[nodiscard]] bool is_empty() const { return prepared + finished == 0; }
};

struct AuditResult {
  std::vector<Violation> violations;
  AuditCounts counts;
};

[[nodiscard]] AuditResult evaluate(const std::vector<DatabaseSnapshot>& snapshots, std::uint64_t now_ms);
// Returns the violations of the second pass that also occurred in the first.
[[nodiscard]] std::vector<Violation> persistent_violations(const std::vector<Violation>& first,
                                                           const std::vector<Violation>& second);

}  // namespace vow::cli

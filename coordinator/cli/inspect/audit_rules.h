// Pure rules that compare the coordinator's decisions with the state of participant databases.
// commands/audit.cc collects the input.
//
//    State in the database            Outcome                  Result
//    prepared                         open                     in flight
//    prepared                         committed, rolled back   orphan; partial_commit if another branch committed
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

#include "coordinator/cli/inspect/outcome_query.h"
#include "coordinator/cli/inspect/participant_database.h"

namespace vow::cli {

// The state of one database, and the outcomes that the coordinator reported afterwards.
struct LookedAt {
  std::string database;
  std::vector<PreparedBranch> prepared;
  std::vector<EndedBranch> ended;
  std::vector<std::string> leaked_locks;
  std::vector<Outcome> of_prepared;  // parallel to `prepared`
  std::vector<Outcome> of_ended;     // parallel to `finished`
};

struct Fault {
  enum class Kind : std::uint8_t { orphan, half_done, leaked_lock, disagreement };
  Kind kind = Kind::orphan;
  std::string database;
  preparation which;  // empty for a leaked lock
  std::string what;
  std::string todo;

  // Returns true if both concern the same branch or lock, even if the kind changed between passes.
  [[nodiscard]] bool is_about_the_same(const Fault& other) const {
    return database == other.database && which == other.which &&
           (kind == Kind::leaked_lock) == (other.kind == Kind::leaked_lock);
  }
};
[[nodiscard]] const char* name(Fault::Kind kind);
[[nodiscard]] std::string code_of(Fault::Kind kind);

struct AuditCounts {
  std::uint64_t databases = 0;
  std::uint64_t transactions = 0;  // distinct transactions among the branches
  std::uint64_t prepared = 0;
  std::uint64_t ended = 0;           // records that were compared with their outcome
  std::uint64_t by_transaction = 0;  // subset of `finished` whose decision was compacted
  std::uint64_t at_work = 0;         // subset of `prepared`
  std::uint64_t not_known = 0;       // the outcome is forgotten or could not be determined

  [[nodiscard]] bool is_nothing() const { return prepared + ended == 0; }
};

struct AuditResult {
  std::vector<Fault> faults;
  AuditCounts counts;
};

[[nodiscard]] AuditResult judge(const std::vector<LookedAt>& all, std::uint64_t now_ms);
// Returns the violations of the second pass that also occurred in the first.
[[nodiscard]] std::vector<Fault> in_both(const std::vector<Fault>& first, const std::vector<Fault>& second);

}  // namespace vow::cli

// Compares what the coordinator decided with what participants' databases have. These functions are pure:
// audit.cc does the looking.
//
//   found in a database                      the coordinator says             so
//   prepared                                 open                             at work: no fault
//   prepared, still so at the second look    committed, rolled back           orphan; half-done, if another
//                                                                             branch of it is committed
//   prepared, past its deadline              not this cell's                  orphan: its cell is not known
//   a row committed                          open, rolled back                effects disagree
//   a row cancelled                          committed                        effects disagree
//   a lock of ours, and nothing prepared     -                                leaked lock
//
// Soon after a transaction's deadline, the coordinator only remembers that it was committed, not with which
// preparations. A committed row agrees with that. A cancelled row does if the same branch is committed in
// another row, since it was then prepared twice. Otherwise nobody can say.
//
// A transaction in flight moves on while it is looked at, so only a fault that is found twice counts as one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "coordinator/cli/inspect/outcome_query.h"
#include "coordinator/cli/inspect/participant_database.h"

namespace vow::cli {

// What one look at one database found, and what the coordinator said about it afterwards.
struct LookedAt {
  std::string database;
  std::vector<PreparedBranch> prepared;
  std::vector<EndedBranch> ended;
  std::vector<std::string> leaked_locks;
  std::vector<Outcome> of_prepared;  // as many as `prepared`
  std::vector<Outcome> of_ended;     // as many as `ended`
};

struct Fault {
  enum class Kind : std::uint8_t { orphan, half_done, leaked_lock, disagreement };
  Kind kind = Kind::orphan;
  std::string database;
  preparation which;  // of a leaked lock: none
  std::string what;
  std::string todo;

  // Whether both are the same fault, even if its kind has changed between two looks.
  [[nodiscard]] bool is_about_the_same(const Fault& other) const {
    return database == other.database && which == other.which &&
           (kind == Kind::leaked_lock) == (other.kind == Kind::leaked_lock);
  }
};
[[nodiscard]] const char* name(Fault::Kind kind);
[[nodiscard]] std::string code_of(Fault::Kind kind);

struct AuditCounts {
  std::uint64_t databases = 0;
  std::uint64_t transactions = 0;  // distinct ones of those below
  std::uint64_t prepared = 0;
  std::uint64_t ended = 0;           // rows that were compared with their outcome
  std::uint64_t by_transaction = 0;  // of them, those compared with their transaction's outcome alone
  std::uint64_t at_work = 0;         // of the prepared ones
  std::uint64_t not_known = 0;       // nobody remembers, or nobody could say

  [[nodiscard]] bool is_nothing() const { return prepared + ended == 0; }
};

struct AuditResult {
  std::vector<Fault> faults;
  AuditCounts counts;
};

[[nodiscard]] AuditResult judge(const std::vector<LookedAt>& all, std::uint64_t now_ms);
// The faults of the second look that were also found at the first one.
[[nodiscard]] std::vector<Fault> in_both(const std::vector<Fault>& first, const std::vector<Fault>& second);

}  // namespace vow::cli

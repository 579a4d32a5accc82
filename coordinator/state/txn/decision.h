// What the replicated state knows of one committed transaction.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "coordinator/common/base/small_vector.h"
#include "coordinator/common/types/branch.h"
#include "coordinator/common/types/xid.h"

namespace vow::txn {

// A branch in a decision as it is proposed.
struct NamedBranch {
  Preparation preparation;
  std::string resource;

  bool operator==(const NamedBranch&) const = default;
};

// The record "commit xid, with these branches".
struct Decide {
  std::uint64_t stamp_ms = 0;  // the leader's term clock
  Xid xid;
  std::vector<NamedBranch> branches;

  bool operator==(const Decide&) const = default;
};

// Every branch of these transactions has confirmed. The record is written lazily: if it is lost, some
// commands are repeated, and that is all.
struct Finish {
  std::uint64_t stamp_ms = 0;
  std::vector<Xid> xids;

  bool operator==(const Finish&) const = default;
};

// Moves the log's time forward, so that decisions which are due can be dropped, and raises the horizon.
struct Advance {
  std::uint64_t stamp_ms = 0;
  std::uint64_t horizon_ms = 0;

  bool operator==(const Advance&) const = default;
};

// Sets the log's time back, because the time that earlier leaders stamped was wrong. It is the first command
// of its term, before any transaction of that term begins.
struct SetTime {
  std::uint64_t stamp_ms = 0;

  bool operator==(const SetTime&) const = default;
};

// An operator ended a branch that could not finish. It neither adds a decision nor changes one.
struct Force {
  std::uint64_t stamp_ms = 0;
  Xid xid;
  BranchName branch;
  bool committed = false;  // the outcome of the branch, as the operator states it
  std::string who;
  std::string why;

  bool operator==(const Force&) const = default;
};

// One branch of a decision on record.
struct DecidedBranch {
  Preparation preparation;
  ResourceNumber resource{};
  bool forced = false;
};

// A decision on record. It is kept while a branch is unfinished, and then until its deadline and a grace are
// past.
struct Decision {
  Xid xid;
  std::uint64_t decided_ms = 0;
  Few<DecidedBranch, 3> branches;
  std::uint64_t finished_nth = 0;  // its place in the order of finishing; 0: a branch has not confirmed

  [[nodiscard]] bool is_finished() const { return finished_nth != 0; }
  [[nodiscard]] bool names(const Preparation& preparation) const {
    for (const DecidedBranch& branch : branches) {
      if (branch.preparation == preparation) return true;
    }
    return false;
  }
};

}  // namespace vow::txn

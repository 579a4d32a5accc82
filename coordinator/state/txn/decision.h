// Transaction commands, and the replicated decision of a committed transaction.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/containers/small_vector.h"
#include "common/types/branch.h"
#include "common/types/xid.h"

namespace vow::txn {

// A branch in a proposed decision.
struct ProposedBranch {
  Preparation preparation;
  std::string resource;

  bool operator==(const ProposedBranch&) const = default;
};

// The command that commits a transaction with exactly these branches.
struct Decide {
  std::uint64_t timestamp_ms = 0;  // the leader's term clock
  Xid xid;
  std::vector<ProposedBranch> branches;

  bool operator==(const Decide&) const = default;
};

// Records that all branches of these transactions have confirmed. It is proposed lazily: losing it only
// causes phase-two commands to be repeated.
struct Finish {
  std::uint64_t timestamp_ms = 0;
  std::vector<Xid> xids;

  bool operator==(const Finish&) const = default;
};

// Advances the replicated time, which drops expired decisions, and raises the horizon.
struct AdvanceTime {
  std::uint64_t timestamp_ms = 0;
  std::uint64_t horizon_ms = 0;

  bool operator==(const AdvanceTime&) const = default;
};

// Sets the replicated time back after earlier leaders wrote wrong timestamps. It is the first command of its
// term, and precedes every transaction of that term.
struct ResetTime {
  std::uint64_t timestamp_ms = 0;

  bool operator==(const ResetTime&) const = default;
};

// Records that an operator finished a branch manually. It neither adds nor changes a decision.
struct ForceBranch {
  std::uint64_t timestamp_ms = 0;
  Xid xid;
  BranchName branch;
  bool committed = false;  // the outcome of the branch, as stated by the operator
  std::string operator_name;
  std::string reason;

  bool operator==(const ForceBranch&) const = default;
};

// A branch of an applied decision.
struct DecidedBranch {
  Preparation preparation;
  ResourceNumber resource_index{};
  bool forced = false;
};

// An applied decision. It is retained while any branch is unfinished, and until its deadline plus the grace
// period has passed.
struct Decision {
  Xid xid;
  std::uint64_t decided_ms = 0;
  SmallVector<DecidedBranch, 3> branches;
  std::uint64_t finish_order = 0;  // 0 until all branches have confirmed

  [[nodiscard]] bool is_finished() const { return finish_order != 0; }
  [[nodiscard]] bool includes(const Preparation& preparation) const {
    for (const DecidedBranch& branch : branches) {
      if (branch.preparation == preparation) return true;
    }
    return false;
  }
};

}  // namespace vow::txn

// The outcomes that admins have given to transactions whose history was lost.
//
// An outcome never changes. Unlike a decision, a forced commit says nothing about the branches that it does
// not name: the admin may have overlooked a database, whose branch must not roll back. A later command can
// add them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/types/branch.h"
#include "common/types/verdict.h"
#include "common/types/xid.h"

namespace vow::txn {

// Both the command and the stored outcome.
struct ForceOutcome {
  std::uint64_t timestamp_ms = 0;
  Xid xid;
  bool committed = false;
  // For a commit: at most one for each branch. Other preparations of a named branch roll back, so the nonce 0
  // excludes a branch.
  std::vector<Preparation> preparations;
  std::string operator_name;
  std::string reason;

  bool operator==(const ForceOutcome&) const = default;

  [[nodiscard]] const Preparation* find(const BranchName& branch) const;
};

class ForcedOutcomes {
 public:
  // Both are fixed because all replicas must agree. Beyond `max_outcomes`, the oldest xid becomes unknown
  // again.
  static constexpr std::size_t max_outcomes = 10'000;
  static constexpr std::size_t max_preparations = 256;

  // Stores the outcome, or adds preparations to it. Returns false, and changes nothing, if the command
  // contradicts itself or the stored outcome.
  bool add(const ForceOutcome& command);
  [[nodiscard]] const ForceOutcome* find(const Xid& xid) const {
    const auto it = outcomes_.find(xid);
    return it == outcomes_.end() ? nullptr : &it->second;
  }
  // Returns the outcome of a transaction whose history was lost, or of one of its preparations.
  [[nodiscard]] Response response(const Xid& xid, const std::optional<Preparation>& preparation) const;
  [[nodiscard]] std::size_t size() const { return outcomes_.size(); }
  [[nodiscard]] std::vector<ForceOutcome> all() const;
  [[nodiscard]] const std::map<Xid, ForceOutcome>& by_xid() const { return outcomes_; }

 private:
  std::map<Xid, ForceOutcome> outcomes_;
};

}  // namespace vow::txn

// Checks what holds and `completions` claim about phase two, against the log and the databases:
//
// - The snapshots of an intact hold contain every `xa` branch of every commit that precedes the release in
//   the log. No database commits a branch without a decision, so they show the same prefix of the log.
// - A grant lists only branches that their databases have reported as unknown.
// - Only the leader of the latest term calls a hold intact.
// - A complete transaction has committed all of its `xa` branches.
//
// Forced branches, and the commits before the last restore, are exempt.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/registered/registered_checker.h"

namespace vow::sim::coordinator {

class HoldChecker {
 public:
  HoldChecker(const OutcomeChecker& outcomes, const RegisteredChecker& registered_checker)
      : outcomes_(outcomes), registered_(registered_checker) {}

  // Follows the log. Must be called after the other checkers.
  void apply(storage::LogPosition at, const machine::Command& command);
  void restored();

  // The contents of a database at one moment.
  struct Snapshot {
    std::string resource;
    std::set<std::size_t> branches;  // the committed ones, as indexes into `branches_`
  };
  [[nodiscard]] Snapshot take_snapshot(const std::string& resource) const;

  // The committed log at one moment.
  struct Prefix {
    Term term;
    std::size_t branches = 0;
  };
  [[nodiscard]] Prefix prefix() const { return {term_, branches_.size()}; }

  // Checks a hold that the leader of `term` has called intact. Its release was sent at `released`.
  void check_intact(const wire::Hold& hold, Term term, const std::vector<Snapshot>& snapshots,
                    const Prefix& released) const;

  // Returns the transactions of the latest `count` branches.
  [[nodiscard]] std::vector<txn::Xid> recent_commits(std::size_t count) const;
  void check_complete(const txn::Xid& xid) const;

 private:
  // An `xa` branch of a commit. Those of Seata have an id instead of a preparation.
  struct XaBranch {
    txn::Xid xid{};
    std::optional<txn::Preparation> preparation{};
    std::uint64_t id = 0;
    std::string resource{};
  };

  void add(XaBranch branch);
  [[nodiscard]] static std::string describe(const XaBranch& branch);
  [[nodiscard]] bool is_committed(const XaBranch& branch) const;
  [[nodiscard]] bool is_exempt(const XaBranch& branch) const;
  [[nodiscard]] bool was_unknown(const XaBranch& branch) const;

  const OutcomeChecker& outcomes_;
  const RegisteredChecker& registered_;
  Term term_;  // of the last committed command
  std::set<txn::Xid> commits_;
  std::vector<XaBranch> branches_;  // in the order of the log
  std::size_t first_branch_ = 0;    // after the last restore
};

}  // namespace vow::sim::coordinator

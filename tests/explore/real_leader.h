// A driver that feeds inputs for one transaction to the production code of one leader.
#pragma once

#include <optional>
#include <string>

#include "coordinator/state/txn/decisions.h"
#include "coordinator/state/txn/open_transactions.h"
#include "tests/explore/input.h"
#include "tests/explore/leader_cache.h"

namespace vow::explore {

inline constexpr std::uint32_t cluster_id = 7;
inline constexpr std::uint32_t incarnation = 3;

[[nodiscard]] txn::Xid xid_of_term(std::uint8_t term);
[[nodiscard]] txn::Preparation preparation_of(std::uint8_t preparation);

class RealLeader {
 public:
  RealLeader(const Scope& scope, std::uint8_t own_term);

  // Applies the input and returns its output, without setting `next`. Throws CheckFailed if an assertion
  // fails.
  Transition feed(Input input);
  // Returns a key that is equal for two leaders only if they behave identically on all future inputs.
  [[nodiscard]] std::string key() const;
  [[nodiscard]] std::string describe() const;
  [[nodiscard]] bool is_idle() const;
  [[nodiscard]] const txn::Decisions& decisions() const { return decisions_; }
  [[nodiscard]] const txn::Xid& xid() const { return xid_; }

 private:
  [[nodiscard]] txn::Response handle_request(Input input);
  void advance_time(InputKind kind);
  void apply(Input input);
  void resume_decisions();
  [[nodiscard]] txn::Vote vote_of(std::uint8_t preparation, txn::VoteKind vote_kind) const;
  void take_output(Transition& transition);

  const Scope scope_;
  const std::uint8_t own_term_;
  const txn::Xid xid_;
  txn::Xid other_;
  txn::Xid other_open_;
  std::uint64_t now_ms_;
  bool ticked_past_ = false;
  txn::Decisions decisions_;
  std::optional<txn::OpenTransactions> table_;
};

}  // namespace vow::explore

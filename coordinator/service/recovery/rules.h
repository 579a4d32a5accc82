// The rules of recovery: the action for each branch that a participant finds in its database. Pure.
//
//    found       outcome                                           action
//    any         the name is not one of Vow's                      keep
//    prepared    committed                                         commit, once the branch is due
//    prepared    committed for another resource (access control)   keep
//    prepared    rolled back                                       rollback, once the branch is due
//    prepared    forgotten                                         needs_operator
//    prepared    of another cluster, a minute after its deadline   needs_operator
//    prepared    its xid has never been issued, and it is old      needs_operator
//    finished    past its deadline, and no saga can still run      delete_rows
//    otherwise                                                     keep
//
// A branch is due if it has the minimum age and the reporting process is not using it.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>

#include "coordinator/service/types/requests.h"

namespace vow::services {

// The reason why a prepared branch counts as stuck.
struct StuckCause {
  enum class Kind : std::uint8_t {
    finish_failed,   // the participant has failed to commit or roll back the branch
    overdue,         // the transaction is no longer open, and the branch is old
    foreign,         // the same, but the decision lists it for another resource
    needs_operator,  // the cluster cannot determine the outcome
  };
  Kind kind = Kind::overdue;
  std::string_view reason{};  // for needs_operator: the name of a txn::Reason or txn::Verdict
  bool is_barrier = false;    // set in reports, because an agent cannot finish barrier rows

  auto operator<=>(const StuckCause&) const = default;
};

struct Ruling {
  wire::RecoveryAction::type action = wire::RecoveryAction::keep;
  txn::Response outcome{txn::Verdict::invalid};
  std::optional<StuckCause> stuck{};
  txn::Xid xid{};
  std::uint64_t age_ms = 0;  // at least the time since the deadline
  // The branch is prepared, this resource may have to finish it, and the reporting process is not doing so.
  bool is_unattended = false;
  bool needs_service = false;  // it is a barrier row, and the reporting process is an agent
};

// The leader's state, as far as the rules depend on it.
class RecoveryState {
 public:
  virtual ~RecoveryState() = default;
  // See TxnApi::outcome(). A query with the role `involved` may roll back the transaction.
  [[nodiscard]] virtual txn::Response outcome(const txn::Xid& xid,
                                              const std::optional<txn::Preparation>& preparation,
                                              txn::CallerRole role) = 0;
  [[nodiscard]] virtual bool has_sagas(const txn::Xid& xid) const = 0;
  // Returns true if the session in which the transaction has begun is open.
  [[nodiscard]] virtual bool has_live_initiator(const txn::Xid& xid) const = 0;
  [[nodiscard]] virtual std::uint64_t clock_ms() const = 0;
};

// The age at which a branch of a decided transaction is reported, even without an error.
inline constexpr std::uint64_t overdue_branch_ms = 10'000;
// The time that another cluster, which may share the database, has to finish a branch after its deadline.
inline constexpr std::uint64_t foreign_branch_grace_ms = 60'000;

// Returns the ruling for one of the branches in `request`.
[[nodiscard]] Ruling reconcile_branch(const wire::FoundBranch& found, const ReconcileRequest& request,
                                      RecoveryState& state);

}  // namespace vow::services

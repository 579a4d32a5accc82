// The rules that depend on names and owners (docs/operate/security/access-control.md). The caller's role is already
// checked.
//
// authorize() runs on the leader's loop immediately before the handler, and only if authentication is
// enabled. It may change the request, to record its principal or to remove a part that the caller has no
// right to. Other nodes need no check, because these calls have no effect there.
//
// Every call that a participant or initiator can make without being a viewer needs an overload, or it does
// not compile.
#pragma once

#include <optional>
#include <string>

#include "coordinator/api/calls/wire.h"
#include "coordinator/service/types/interfaces.h"

namespace vow::api {

// The error message if the request is forbidden.
using Denial = std::optional<std::string>;

struct Authorizer {
  services::AccessApi& state;
  const access::Grant& grant;  // of the caller

  [[nodiscard]] Denial authorize(wire::OpenSessionRequest& request) const;
  [[nodiscard]] Denial authorize(wire::CloseSessionRequest& request) const;
  [[nodiscard]] Denial authorize(services::PollRequest& request) const;
  [[nodiscard]] Denial authorize(Reports& request) const;
  [[nodiscard]] Denial authorize(wire::FindDeadlocksRequest& request) const;

  [[nodiscard]] Denial authorize(txn::Enlistment& request) const;
  [[nodiscard]] Denial authorize(txn::Vote& request) const;
  [[nodiscard]] Denial authorize(services::CommitRequest& request) const;
  [[nodiscard]] Denial authorize(services::RollbackRequest& request) const;
  [[nodiscard]] Denial authorize(OutcomeQuery& request) const;
  [[nodiscard]] Denial authorize(services::ReconcileRequest& request) const;
  [[nodiscard]] Denial authorize(services::CheckDatabaseRequest& request) const;

  [[nodiscard]] Denial authorize(wire::RegisterBranchRequest& request) const;
  [[nodiscard]] Denial authorize(wire::UpdateBranchRequest& request) const;
  [[nodiscard]] Denial authorize(wire::QueryRowsRequest& request) const;
  [[nodiscard]] Denial authorize(wire::ConcludeRequest& request) const;

  [[nodiscard]] Denial authorize(services::StartSagaRequest& request) const;
  [[nodiscard]] Denial authorize(services::SignalRequest& request) const;
  [[nodiscard]] Denial authorize(wire::AddStepRequest& request) const;
  [[nodiscard]] Denial authorize(wire::EndSagaRequest& request) const;
  [[nodiscard]] Denial authorize(wire::AwaitSagaRequest& request) const;

  [[nodiscard]] Denial authorize(wire::LeaseRequest& request) const;
  [[nodiscard]] Denial authorize(wire::AcquireLockRequest& request) const;
  [[nodiscard]] Denial authorize(wire::ReleaseLockRequest& request) const;

  [[nodiscard]] Denial authorize(wire::AcquireHoldRequest& request) const;
  [[nodiscard]] Denial authorize(wire::ReleaseHoldRequest& request) const;

  // The role suffices for these requests.
  [[nodiscard]] static Denial authorize(wire::BeginRequest&) { return {}; }
  [[nodiscard]] static Denial authorize(wire::BeginRegisteredRequest&) { return {}; }
  [[nodiscard]] static Denial authorize(wire::OpenLeaseRequest&) { return {}; }

 private:
  [[nodiscard]] Denial check_owner(services::Owner owner, std::string_view kind) const;
  [[nodiscard]] Denial check_session(txn::SessionNumber session) const;
  [[nodiscard]] Denial check_saga(const std::string& saga) const;
  [[nodiscard]] Denial check_defines(const sagas::Definition* saga) const;
  [[nodiscard]] Denial check_serves(const std::string& resource) const;
  [[nodiscard]] Denial check_call(const std::string& call) const;
  [[nodiscard]] Denial check_step(const sagas::Step& step) const;
  // Checks the name and all calls of a new saga, and sets its principal.
  [[nodiscard]] Denial check_start(sagas::Definition& saga) const;
  [[nodiscard]] Denial check_branch(const txn::Xid& xid, const txn::BranchName& branch,
                                    const std::string& resource, txn::SessionNumber session) const;
  // Records a denial, because the caller has a reason to prevent a commit that can now happen.
  [[nodiscard]] Denial check_registered_rollback(const txn::Xid& xid) const;
  // Returns true if the caller may roll back the transaction as its initiator or as a possible participant.
  [[nodiscard]] bool may_abort(const txn::Xid& xid) const;
  // Returns the grant of a transaction's owner, which is empty if the owner has none.
  [[nodiscard]] const access::Grant& grant_of(std::string_view owner) const;
};

}  // namespace vow::api

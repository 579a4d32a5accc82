// Conversions between IDL structs and internal types. They run off the event loop.
#pragma once

#include <string>
#include <vector>

#include "coordinator/service/types/requests.h"

namespace vow::api {

struct Reports {
  txn::SessionNumber session;
  std::vector<services::Report> reports;
};
struct OutcomeQuery {
  txn::Xid xid;
  std::optional<txn::Preparation> preparation;
  txn::CallerRole caller = txn::CallerRole::watcher;
};

// Convert a validated request, possibly moving from it. They fail on errors that the IDL cannot express.
Result<txn::Vote, std::string> from_wire(wire::Vote& from);
Result<txn::Enlistment, std::string> from_wire(wire::Enlistment& from);
Result<services::CommitRequest, std::string> from_wire(wire::CommitRequest& from);
Result<services::RollbackRequest, std::string> from_wire(wire::RollbackRequest& from);
Result<OutcomeQuery, std::string> from_wire(wire::OutcomeRequest& from);
Result<services::PollRequest, std::string> from_wire(wire::PollRequest& from);
Result<Reports, std::string> from_wire(wire::ReportRequest& from);
Result<services::ReconcileRequest, std::string> from_wire(wire::ReconcileRequest& from);
Result<services::CheckDatabaseRequest, std::string> from_wire(wire::CheckDatabaseRequest& from);
Result<services::StartSagaRequest, std::string> from_wire(wire::StartSagaRequest& from);
Result<services::SignalRequest, std::string> from_wire(wire::SignalSagaRequest& from);
Result<services::SignalRequest, std::string> from_wire(wire::SignalSagaByKeyRequest& from);
Result<wire::RegisterBranchRequest, std::string> from_wire(wire::RegisterBranchRequest& from);
Result<wire::QueryRowsRequest, std::string> from_wire(wire::QueryRowsRequest& from);
Result<wire::ForceBranchRequest, std::string> from_wire(wire::ForceBranchRequest& from);

// The type that the handler of a request receives. A request without from_wire() is passed unchanged.
template <class WireRequest>
struct Converted {
  using Type = WireRequest;
};
template <class WireRequest>
  requires requires(WireRequest request) { api::from_wire(request); }
struct Converted<WireRequest> {
  using Type = std::remove_cvref_t<decltype(*from_wire(std::declval<WireRequest&>()))>;
};

wire::PollResponse to_wire(const services::PollResponse& from);

// The arguments must have been validated.
txn::Xid to_xid(const std::string& text);
txn::SessionNumber to_session(std::int64_t number);

}  // namespace vow::api

#include "coordinator/service/router/txn_router.h"

#include <utility>

namespace vow::services {

Result<BeginResponse, Error> TxnRouter::begin(std::uint32_t timeout_s, const std::string& principal) {
  return native_.begin(timeout_s, principal);
}

txn::Response TxnRouter::enlist(const txn::Enlistment& enlistment) {
  return enlistment.xid.is_registered() ? not_for_registered : native_.enlist(enlistment);
}

txn::Response TxnRouter::vote(const txn::Vote& vote, const DeferOutcome& defer) {
  if (!vote.xid.is_registered()) return native_.vote(vote);
  if (!defer || vote.vote_kind == txn::VoteKind::withdrawn) return not_for_registered;

  registered_.register_vote(vote, defer());
  return {txn::Verdict::pending};
}

void TxnRouter::commit(CommitRequest commit, OutcomeCallback done) {
  if (commit.xid.is_registered())
    registered_.commit(commit, std::move(done));
  else
    native_.commit(std::move(commit), std::move(done));
}

void TxnRouter::rollback(RollbackRequest rollback, OutcomeCallback done) {
  if (rollback.xid.is_registered())
    registered_.rollback(std::move(rollback), std::move(done));
  else
    native_.rollback(std::move(rollback), std::move(done));
}

txn::Response TxnRouter::outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                                 txn::CallerRole role) {
  if (xid.is_registered()) return registered_.replicated_outcome(xid, preparation);
  return native_.outcome(xid, preparation, role);
}

// A deposed leader does not know the transactions of its successor, and would call them complete. The results
// are valid if a majority confirms the leadership afterwards, because no successor existed when they were read.
// Reading first also keeps the work in the caller's turn on the loop.
void TxnRouter::completions(const wire::CompletionRequest& request, Callback<wire::CompletionResponse> done) {
  wire::CompletionResponse response;
  response.results.reserve(request.xids.size());
  for (const std::string& xid : request.xids) response.results.push_back(completion(*txn::parse_xid(xid)));

  leader_.read_confirmed(std::move(done), [response = std::move(response)] { return response; });
}

wire::Completion::type TxnRouter::completion(const txn::Xid& xid) const {
  if (!leader_.machine.decisions().is_local(xid)) return wire::Completion::other_cluster;
  // After a restore, an unknown transaction may have prepared branches that await an operator.
  if (leader_.machine.restore_info().is_recovering) return wire::Completion::incomplete;

  const bool is_waiting = xid.is_registered() ? registered_.awaits_commit(xid) : native_.awaits_commit(xid);
  return is_waiting ? wire::Completion::incomplete : wire::Completion::complete;
}

void TxnRouter::force_branch(const wire::ForceBranchRequest& request, Callback<void> done) {
  if (txn::parse_xid(request.xid)->is_registered())
    registered_.force_branch(request, std::move(done));
  else
    native_.force_branch(request, std::move(done));
}

txn::Response TxnRouter::peek_outcome(const txn::Xid& xid) {
  if (xid.is_registered()) return registered_.replicated_outcome(xid, std::nullopt);
  return native_.peek_outcome(xid);
}

const std::string* TxnRouter::branch_resource(const txn::Xid& xid, const txn::BranchName& branch) const {
  if (xid.is_registered()) return command_resource(xid, txn::Preparation{branch, {}});

  const txn::Transaction* const transaction = native_.open().find(xid);
  if (transaction == nullptr) return nullptr;
  for (const txn::OpenBranch& candidate : transaction->branches)
    if (candidate.preparation.branch == branch) return &candidate.resource;
  return nullptr;
}

const std::string* TxnRouter::command_resource(const txn::Xid& xid, const WorkKey& key) const {
  if (!xid.is_registered()) return leader_.delivery.find_resource(xid, key);

  // Delivery knows only the route of a registered branch.
  const registered::Transaction* const entry = leader_.machine.registered().find(xid);
  const registered::Branch* const branch = entry != nullptr ? find_branch(*entry, key) : nullptr;
  return branch != nullptr ? &branch->resource : nullptr;
}

void TxnRouter::attach_details(std::vector<Command>& commands) {
  registered_.phase_two().attach_tasks(commands);
  native_.attach_traces(commands);
}

void TxnRouter::on_report(txn::SessionNumber session, const Report& report) {
  if (report.xid.is_registered()) registered_.phase_two().on_report(session, report);
}

void TxnRouter::on_confirmed(const Delivery::Confirmed& confirmed) {
  if (confirmed.xid.is_registered())
    registered_.phase_two().on_confirmed(confirmed);
  else
    native_.on_confirmed(confirmed);
}

}  // namespace vow::services

// Passes each call or event about a transaction to the service for its kind, which the xid determines.
//
// TxnService keeps a native transaction in memory until its decision. RegisteredService replicates every step
// of a registered one. Neither service forwards a call to the other.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "coordinator/service/registered/registered_service.h"
#include "coordinator/service/txn/txn_service.h"

namespace vow::services {

class TxnRouter final : public TxnApi {
 public:
  // The arguments must outlive this object.
  TxnRouter(const LeaderContext& leader, TxnService& native, RegisteredService& registered)
      : leader_(leader), native_(native), registered_(registered) {}

  Result<BeginResponse, Error> begin(std::uint32_t timeout_s, const std::string& principal) override;
  txn::Response enlist(const txn::Enlistment& enlistment) override;
  txn::Response vote(const txn::Vote& vote, const DeferOutcome& defer) override;
  void commit(CommitRequest commit, OutcomeCallback done) override;
  void rollback(RollbackRequest rollback, OutcomeCallback done) override;
  txn::Response outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                        txn::CallerRole role) override;
  void completions(const wire::CompletionRequest& request, Callback<wire::CompletionResponse> done) override;
  void force_branch(const wire::ForceBranchRequest& request, Callback<void> done) override;

  [[nodiscard]] const txn::OpenTransactions& open() const { return native_.open(); }
  // Returns the outcome for an observer. Unlike a participant's query, this never causes a rollback.
  [[nodiscard]] txn::Response peek_outcome(const txn::Xid& xid);
  // Return the resource of a branch or of a command, or null. See AccessApi.
  [[nodiscard]] const std::string* branch_resource(const txn::Xid& xid, const txn::BranchName& branch) const;
  [[nodiscard]] const std::string* command_resource(const txn::Xid& xid, const WorkKey& key) const;

  // Adds the data of each branch to the commands of a poll response. Requeues the commands that do not fit.
  void attach_details(std::vector<Command>& commands);
  // Must precede Delivery::report(). `session` is a term-local number.
  void on_report(txn::SessionNumber session, const Report& report);
  void on_confirmed(const Delivery::Confirmed& confirmed);

 private:
  [[nodiscard]] wire::Completion::type completion(const txn::Xid& xid) const;

  const LeaderContext& leader_;
  TxnService& native_;
  RegisteredService& registered_;
};

}  // namespace vow::services

// Serves transaction requests on a node that is not the leader. It responds with outcomes that are final in
// the replicated state, and redirects all other requests to the leader.
#pragma once

#include "coordinator/service/context/node_context.h"
#include "coordinator/service/types/interfaces.h"

namespace vow::services {

class FollowerTxnService final : public TxnApi {
 public:
  explicit FollowerTxnService(const NodeContext& local) : local_(local) {}

  Result<BeginResponse, Error> begin(std::uint32_t, const std::string&) override {
    return Failure{local_.not_leader_error()};
  }
  txn::Response enlist(const txn::Enlistment& enlistment) override {
    const txn::Response response = local_.replicated_outcome(enlistment.xid);
    // Only the leader may know which enlistments were committed.
    return response.verdict == txn::Verdict::committed ? txn::Response{txn::Verdict::not_leader} : response;
  }
  txn::Response vote(const txn::Vote& vote, const DeferOutcome&) override {
    return local_.replicated_outcome(vote.xid, vote.preparation);
  }
  void commit(CommitRequest commit, OutcomeCallback done) override {
    const auto decision = local_.machine().decisions().find(commit.xid);
    if (!decision || decision->is_finished()) return done(concluded_outcome(commit.xid));

    // Only the leader learns when each branch finishes.
    if (commit.wait_finished_ms > 0) return done({txn::Verdict::not_leader});
    txn::Response response = concluded_outcome(commit.xid);
    response.unfinished = static_cast<std::uint32_t>(decision->branches.size());
    done(response);
  }
  void rollback(RollbackRequest rollback, OutcomeCallback done) override {
    done(concluded_outcome(rollback.xid));
  }
  txn::Response outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                        txn::CallerRole) override {
    return local_.replicated_outcome(xid, preparation);
  }
  void completions(const wire::CompletionRequest&, Callback<wire::CompletionResponse> done) override {
    done(Failure{local_.not_leader_error()});
  }
  void force_branch(const wire::ForceBranchRequest&, Callback<void> done) override {
    done(Failure{local_.not_leader_error()});
  }

 private:
  // Leaves a registered transaction to the leader until it has finished.
  [[nodiscard]] txn::Response concluded_outcome(const txn::Xid& xid) const {
    if (local_.machine().registered().find(xid) != nullptr) return {txn::Verdict::not_leader};
    return local_.replicated_outcome(xid);
  }

  const NodeContext& local_;
};

}  // namespace vow::services

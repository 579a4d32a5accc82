// Executes admin actions on the leader: on transactions, on sagas, and on the cluster's membership.
#pragma once

#include "coordinator/service/saga/saga_service.h"

namespace vow::services {

class AdminService final : public AdminApi {
 public:
  AdminService(LeaderContext& leader, const TxnService& transactions, SagaService& sagas)
      : leader_(leader), transactions_(transactions), sagas_(sagas) {}

  Result<void, Problem> retry(const txn::Xid& xid) override;
  Result<void, Problem> retry(const sagas::SagaId& saga) override;
  void force(const txn::Xid& xid, txn::BranchName branch, bool committed, OperatorWord word,
             Done<void> done) override;
  void act(const sagas::SagaId& saga, sagas::Act act, const std::string& step, Done<void> done) override;
  void add_member(NodeId node, MemberAddresses addresses, Done<void> done) override;
  void promote_member(NodeId node, Done<void> done) override;
  void remove_member(NodeId node, Done<void> done) override;
  Result<void, Problem> transfer_leadership(NodeId to) override;

  // Replicates a member's addresses unless they are unchanged.
  void set_addresses(NodeId node, const MemberAddresses& addresses);

 private:
  LeaderContext& leader_;
  const TxnService& transactions_;
  SagaService& sagas_;
};

}  // namespace vow::services

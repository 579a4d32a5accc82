// Reports the owners of sessions, transactions, leases, sagas and holds on the leader, and ends the sessions
// whose credentials or rights have ended. The rules that use the owners are in api/calls/authorization.cc.
#pragma once

#include "coordinator/service/router/txn_router.h"
#include "coordinator/service/snapshot_hold/hold_service.h"

namespace vow::services {

// A request to roll back a registered transaction, which access control has denied.
struct DeniedRollback {
  txn::Xid xid{};
  std::string principal{};
  std::uint64_t expiry_ms = 0;  // of the finding, on the monotonic clock
};

class AccessService final : public AccessApi {
 public:
  AccessService(std::size_t max_closed_sessions, std::vector<std::string> admins, LeaderContext& leader,
                TxnService& transactions, const TxnRouter& router, const HoldService& holds)
      : max_closed_sessions_(max_closed_sessions),
        admins_(std::move(admins)),
        leader_(leader),
        transactions_(transactions),
        router_(router),
        holds_(holds) {}

  const access::AccessTable& table() const override { return *leader_.machine.access(); }
  std::vector<std::string> configured_admins() const override { return admins_; }
  Owner session_owner(txn::SessionNumber session) const override;
  Owner transaction_owner(const txn::Xid& xid) const override;
  Owner lease_owner(std::int64_t lease) const override;
  Owner hold_owner(const std::string& hold) const override { return holds_.owner(hold); }
  Owner saga_owner(const sagas::SagaId& saga) const override;
  const sagas::Definition* saga_definition(const sagas::SagaId& saga) const override;
  std::optional<sagas::SagaId> keyed_saga(const std::string& principal,
                                          const sagas::Digest& key_hash) const override;
  const std::string* branch_resource(const txn::Xid& xid, const txn::BranchName& branch) const override;
  const std::string* committed_resource(const txn::Xid& xid, const txn::BranchName& branch) const override;
  const std::string* command_resource(const txn::Xid& xid, const WorkKey& key) const override;
  const std::string* step_resource(const sagas::SagaId& saga, std::size_t step) const override;
  void record_denied_rollback(const txn::Xid& xid, const std::string& principal) override;

  // Returns the latest denial of the last hour.
  [[nodiscard]] const std::optional<DeniedRollback>& denied_rollback() const { return denied_rollback_; }

  // Closes the sessions that their principals may no longer hold, and retires those that closed long ago.
  void check_sessions();
  // Calls check_sessions() once a second.
  void tick();

 private:
  [[nodiscard]] bool may_keep_session(const Caller& caller) const;

  const std::size_t max_closed_sessions_;
  const std::vector<std::string> admins_;
  LeaderContext& leader_;
  TxnService& transactions_;
  const TxnRouter& router_;
  const HoldService& holds_;
  std::uint64_t next_check_ms_ = 0;
  std::optional<DeniedRollback> denied_rollback_;
};

}  // namespace vow::services

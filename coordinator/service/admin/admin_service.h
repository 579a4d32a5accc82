// Executes admin actions on the leader: on transactions, on sagas, on resources, on the cluster's membership, and on grants
// and tokens.
#pragma once

#include "coordinator/service/membership/membership_service.h"
#include "coordinator/service/recovery/recovery_service.h"
#include "coordinator/service/saga/saga_service.h"

namespace vow::services {

class AdminService final : public AdminApi {
 public:
  AdminService(LeaderContext& leader, SagaService& sagas, MembershipService& membership,
               RecoveryService& recovery)
      : leader_(leader), sagas_(sagas), membership_(membership), recovery_(recovery) {}

  Result<void, Error> retry(const txn::Xid& xid) override;
  Result<void, Error> retry(const sagas::SagaId& saga) override;
  void manage_saga(const sagas::SagaId& id, sagas::AdminAction action, const std::string& step,
                   Callback<void> done) override;
  void retire_resource(const std::string& resource, Callback<void> done) override {
    recovery_.retire(resource, std::move(done));
  }
  void adopt_database(const wire::AdoptDatabaseRequest& request,
                      Callback<wire::AdoptDatabaseResponse> done) override {
    recovery_.adopt(request, std::move(done));
  }
  void acknowledge_findings(const std::string& resource, Callback<void> done) override {
    recovery_.acknowledge(resource, std::move(done));
  }
  void set_members(machine::DeclareMembers declared, Callback<void> done) override;
  void add_member(NodeId node, const std::string& address, Callback<void> done) override;
  Result<void, Error> transfer_leadership(NodeId target) override;
  void set_drained(bool drained, Callback<void> done) override;
  void finalize(Callback<void> done) override;
  void change_access(access::Record record, Callback<void> done) override;

  // Replicates a member's addresses unless they are unchanged.
  void set_addresses(NodeId node, const MemberAddresses& addresses);

 private:
  // Replicates a new_key action, and holds the step back until the action is applied.
  void change_key(const sagas::SagaId& id, sagas::AdminAction action, Callback<void> done);

  LeaderContext& leader_;
  SagaService& sagas_;
  MembershipService& membership_;
  RecoveryService& recovery_;
};

}  // namespace vow::services

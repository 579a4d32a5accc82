// Serves named locks on the leader. The lock table itself is replicated (state/lock/lock_table.h).
// lock_service.cc handles requests. waiters_and_expiry.cc notifies waiters, expires leases, and releases
// locks that were revoked or whose transaction has finished.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/txn/deadlock_detector.h"
#include "coordinator/service/txn/txn_service.h"
#include "coordinator/state/lock/leases.h"

namespace vow::services {

struct LockOptions {
  std::size_t max_requests = 100'000;  // held or waiting
  std::size_t max_leases = 10'000;
  // One record ends a lease, and every node removes all of its requests in one step.
  std::size_t max_lease_requests = 10'000;
};

class LockService final : public LockApi {
 public:
  // `leader` and `transactions` must outlive this object.
  LockService(LeaderContext& leader, TxnService& transactions);

  void open_lease(const wire::OpenLeaseRequest& request, Callback<wire::Lease> done) override;
  void renew_lease(const wire::LeaseRequest& request, Callback<wire::Lease> done) override;
  void close_lease(const wire::LeaseRequest& request, Callback<wire::Empty> done) override;
  void acquire_lock(const wire::AcquireLockRequest& request,
                    Callback<wire::AcquireLockResponse> done) override;
  void release_lock(const wire::ReleaseLockRequest& request, Callback<wire::Empty> done) override;
  void revoke_lock(const wire::RevokeLockRequest& request, Callback<wire::Empty> done) override;

  void on_applied(const locks::Record& record, const locks::Effect& effect);
  // Releases the locks of a transaction whose branches have all finished.
  void on_transaction_finished(const txn::Xid& xid);
  void tick();
  void shutdown();

  struct Counters {
    std::uint64_t granted = 0;
    std::uint64_t deadlocks = 0;
    std::uint64_t expired = 0;  // leases that expired with held or waiting requests
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] const RecentDeadlocks& deadlocks() const { return deadlocks_; }

 private:
  struct Waiter {
    std::uint64_t deadline_ms = 0;
    Callback<wire::AcquireLockResponse> done;
  };

  [[nodiscard]] const locks::LockTable& table() const { return leader_.machine.locks(); }
  [[nodiscard]] wire::AcquireLockResponse make_response(const locks::Request& request) const;
  // Replicates the record, then calls `on_applied` with its effect and `done`. Reports a failure to `done`
  // directly. `reservation` is held until then.
  template <class Response, class OnApplied>
  void replicate(locks::Record record, Callback<Response> done, OnApplied on_applied,
                 Charge reservation = {});
  // Admits and charges another request of this lease.
  [[nodiscard]] Result<Charge, Error> reserve_request(locks::LeaseId lease);
  void respond_to_acquire(const locks::AcquireLock& acquire, const locks::Effect& effect,
                          std::uint32_t wait_ms, Callback<wire::AcquireLockResponse> done);
  // Responds once the request stops waiting, or after `wait_ms`. Completes an earlier call for the same
  // request.
  void await(const locks::Request& request, std::uint32_t wait_ms, Callback<wire::AcquireLockResponse> done);
  void notify_waiter(locks::Request request);
  void check_entry(const locks::Entry& entry);
  void release(const locks::Request& request);
  // Updates the charges of a lease after it or its requests have changed.
  void update_charges(locks::LeaseId id);

  LeaderContext& leader_;
  TxnService& transactions_;
  locks::LeaseTracker leases_;
  std::map<locks::Request, Waiter> waiters_;
  std::map<locks::Request, std::uint64_t> revoked_at_ms_;  // when this leader first saw the revocation
  std::set<locks::Request> releasing_;                     // release proposed but not yet applied
  std::size_t next_slot_ = 0;                              // cursor of the incremental scan in tick()
  // An entry stays while transactions hold locks of an ended lease.
  struct LeaseCharges {
    Account* owner = nullptr;
    std::shared_ptr<Account> account;  // below the owner's, because the share rule also applies among leases
    Charge lease;
    Charge requests;
  };
  std::map<locks::LeaseId, LeaseCharges> charges_;
  Counters counters_;
  RecentDeadlocks deadlocks_;
};

// Formats a holder or waiter for display.
[[nodiscard]] wire::LockRequestInfo to_info(const locks::Entry& entry, const locks::LockTable& table);

}  // namespace vow::services

// A leader's part for named locks. The locks themselves are replicated (lock/lock_table.h). This part tells those who wait,
// and ends what nobody else will: leases that expire, locks whose transaction is over, and locks that were revoked.
// What clients ask is in lock_service.cc.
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
  std::size_t requests_max = 100'000;  // that hold a lock or wait for one
  std::size_t leases_max = 10'000;
};

class LockManager {
 public:
  // `leader` and `transactions` must outlive this object.
  LockManager(LeaderContext& leader, Transactions& transactions);

  // Answers once the request does not wait any more, or after `wait_ms`. An earlier call for it is answered now.
  void await(const locks::Request& request, std::uint32_t wait_ms, Done<wire::LockAnswer> done);
  // A majority must have confirmed this leader since the renewal arrived. False: the lease has expired.
  [[nodiscard]] bool renew(const locks::Lease& lease) { return leases_.renew(lease, leader_.monotonic_ms()); }

  void applied(const locks::Record& record, const locks::Effect& effect);
  // The transaction has ended, and so have all of its branches.
  void finished(const txn::Xid& xid);
  void tick();
  void end();

  struct Counters {
    std::uint64_t granted = 0;
    std::uint64_t deadlocks = 0;
    std::uint64_t expired = 0;  // leases that still had locks or requests
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] const RecentDeadlocks& deadlocks() const { return deadlocks_; }

 private:
  struct Waiter {
    std::uint64_t until_ms = 0;
    Done<wire::LockAnswer> done;
  };

  [[nodiscard]] const locks::Locks& all() const { return leader_.machine.locks(); }
  [[nodiscard]] wire::LockAnswer answer_to(const locks::Request& request) const;
  void tell(locks::Request request);
  void look_at(const locks::Entry& entry);
  void release(const locks::Request& request);

  LeaderContext& leader_;
  Transactions& transactions_;
  locks::Leases leases_;
  std::map<locks::Request, Waiter> waiters_;
  std::set<std::pair<std::uint64_t, locks::Request>> due_;  // of the waiters
  std::map<locks::Request, std::uint64_t> revoked_at_ms_;   // when this leader first saw that
  std::set<locks::Request> releasing_;                      // their records are on their way
  std::size_t next_slot_ = 0;                               // each tick looks at some entries, from here on
  Counters counters_;
  RecentDeadlocks deadlocks_;
};

// A holder or a waiter, for people.
[[nodiscard]] wire::LockRequestShown shown(const locks::Entry& entry, const locks::Locks& among);

}  // namespace vow::services

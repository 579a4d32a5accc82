// Named locks, as every replica holds them. Only applied records change them. PURE.
//
//           Acquire             nobody is in the way           Release, EndLease
//   (none) ─────────▶ waiting ────────────────────────▶ held ─────────────────────▶ (none)
//                        │                                                             ▲
//                        └────────────────────── Release, EndLease ────────────────────┘
//
// A request comes last in the queue of its name. The first one holds the lock. If that one is shared, all behind it hold
// the lock too, up to the first exclusive one.
//
// What holds:
//   - A holder has a higher token than all who held that name before. Those who share a lock have the same token.
//   - A request takes effect once. If it is released before it has arrived, it never does.
//   - Requests end with their lease, except for locks that a transaction holds.
//   - A name that nobody holds takes no memory: all names draw their tokens from one counter.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/common/base/paged_array.h"
#include "coordinator/state/lock/records.h"
#include "coordinator/state/lock/sequence_set.h"

namespace vow::locks {

// A request in the queue of its lock.
struct Entry : Acquire {
  std::uint64_t place = 0;  // later requests have higher ones
  std::uint64_t token = 0;  // 0: it waits
  std::string revoked{};    // by whom and why; empty: it is not

  [[nodiscard]] bool is_held() const { return token != 0; }
  [[nodiscard]] bool is_held_by_transaction() const { return is_held() && transaction; }
};

struct Lease {
  LeaseId id;
  std::uint32_t ttl_ms = 0;
  std::string process;
  UsedNumbers used{};
};

// What a record did.
struct Effect {
  enum class Kind : std::uint8_t {
    nothing,   // it is a repetition, or came too late
    done,      //
    no_lease,  // the lease has ended, or was never opened
    busy,      // the request would have to wait, and does not want to
    deadlock,  // the request would wait for its own caller
  };
  Kind kind = Kind::nothing;
  LeaseId opened{};
  std::vector<Request> changed{};    // these were granted, revoked or removed
  std::vector<std::string> cycle{};  // deadlock: a holder of each of these locks waits for the next one
};

class Locks {
 public:
  using Entries = Pages<Entry, 16>;
  using Queue = std::map<std::uint64_t, Entries::Slot>;  // by place
  using Queues = std::map<std::string, Queue, std::less<>>;

  // `term` is that of the log entry which carries the record.
  Effect apply(const Record& record, Term term);

  [[nodiscard]] const Entry* find(const Request& request) const;
  [[nodiscard]] const Lease* find(LeaseId lease) const;
  // The first of those who hold the lock; null if it is free.
  [[nodiscard]] const Entry* holder_of(std::string_view name) const;
  [[nodiscard]] std::vector<Request> requests_of(const txn::Xid& transaction) const;
  [[nodiscard]] std::vector<std::uint64_t> revoked_of(LeaseId lease) const;
  [[nodiscard]] std::size_t count_of(LeaseId lease) const;
  [[nodiscard]] std::size_t held() const { return held_; }

  [[nodiscard]] const Queues& queues() const { return queues_; }
  [[nodiscard]] const Entries& entries() const { return entries_; }
  [[nodiscard]] const Pages<Lease, 16>& leases() const { return leases_; }
  [[nodiscard]] std::uint64_t counter() const { return counter_; }

  // For snapshots.
  struct Frozen {
    std::uint64_t counter = 0;
    Pages<Lease, 16>::Frozen leases;
    Entries::Frozen entries;
  };
  [[nodiscard]] Frozen freeze() { return {counter_, leases_.freeze(), entries_.freeze()}; }
  void restore_counter(std::uint64_t counter) { counter_ = counter; }
  // False if it is there already.
  bool add(Lease lease);
  bool add(Entry entry);

 private:
  Effect take(const OpenLease& open);
  Effect take(const EndLease& end);
  Effect take(const Acquire& acquire);
  Effect take(const Release& release);
  Effect take(const Revoke& revoke);
  [[nodiscard]] std::uint64_t draw(std::uint64_t stamp_ms);
  void remove(Request request, Effect& effect);
  // Grants the lock to those from `from` on who have nobody in their way.
  void grant(const Queue& queue, Queue::const_iterator from, Effect& effect);
  // Empty if the request may wait.
  [[nodiscard]] std::vector<std::string> cycle_of(const Acquire& acquire) const;
  [[nodiscard]] std::vector<const Entry*> awaited_by(const Entry& holder, std::size_t& steps_left) const;

  std::uint64_t counter_ = 0;  // the last id of a lease, or place of a request
  Pages<Lease, 16> leases_;
  Entries entries_;

  // The rest follows from these.
  std::map<LeaseId, Entries::Slot> by_lease_;
  std::map<LeaseId, std::map<std::uint64_t, Entries::Slot>> by_request_;
  Queues queues_;
  std::set<std::pair<txn::Xid, Request>> by_transaction_;
  std::set<std::pair<LeaseId, Request>> waiting_with_locks_;  // their callers are holding others
  std::set<Request> revoked_;
  std::size_t held_ = 0;
};

}  // namespace vow::locks

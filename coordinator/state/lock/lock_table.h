// The replicated table of named locks. Only applied commands change it.
//
//           Acquire             no conflict is ahead           Release, EndLease
//   (none) ─────────▶ waiting ────────────────────────▶ held ─────────────────────▶ (none)
//                        │                                                             ▲
//                        └────────────────────── Release, EndLease ────────────────────┘
//
// A request joins the end of its lock's queue. The first request holds the lock. If it is shared, so do the
// following requests up to the first exclusive one.
//
// Invariants:
//   - A holder's token is higher than those of all earlier holders of the name. Shared holders have one
//     token.
//   - A request takes effect at most once, and not at all if its release arrives first.
//   - Requests end with their lease, except for locks that a transaction holds.
//   - A free lock uses no memory, because one counter provides the tokens for all names.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/containers/paged_array.h"
#include "coordinator/state/lock/records.h"
#include "coordinator/state/lock/sequence_set.h"

namespace vow::locks {

// A request in the queue of its lock.
struct Entry : AcquireLock {
  std::uint64_t position = 0;       // increases with each request
  std::uint64_t token = 0;          // the fencing token; 0 while waiting
  std::string revocation_reason{};  // empty unless revoked

  [[nodiscard]] bool is_held() const { return token != 0; }
  [[nodiscard]] bool is_held_by_transaction() const { return is_held() && xid; }
};

struct Lease {
  LeaseId lease_id;
  std::uint32_t ttl_ms = 0;
  std::string process;
  SequenceSet used_request_ids{};
  std::string principal{};
};

// The result of applying a command.
struct Effect {
  enum class Kind : std::uint8_t {
    ignored,  // the command is a duplicate or obsolete
    applied,
    no_lease,  // the lease has ended, or was never opened
    busy,      // the lock is held, and the request does not wait
    deadlock,  // the request would wait for its own caller
  };
  Kind kind = Kind::ignored;
  LeaseId opened{};
  std::vector<Request> changed{};    // requests that were granted, revoked or removed
  std::vector<std::string> cycle{};  // for deadlock: a holder of each lock waits for the next one
};

class LockTable {
 public:
  using Entries = PagedArray<Entry, 16>;
  using Queue = std::map<std::uint64_t, Entries::Slot>;  // keyed by position
  using Queues = std::map<std::string, Queue, std::less<>>;

  // `term` is the term of the command's log entry.
  Effect apply(const Record& record, Term term);

  [[nodiscard]] const Entry* find(const Request& request) const;
  [[nodiscard]] const Lease* find(LeaseId lease) const;
  // Returns the first holder of the lock, or null if it is free.
  [[nodiscard]] const Entry* first_holder(std::string_view name) const;
  [[nodiscard]] std::vector<Request> transaction_requests(const txn::Xid& transaction) const;
  [[nodiscard]] bool has_transaction_requests(const txn::Xid& transaction) const;
  [[nodiscard]] std::vector<std::uint64_t> revoked_request_ids(LeaseId lease) const;
  [[nodiscard]] std::size_t request_count(LeaseId lease) const;
  [[nodiscard]] std::size_t held_count() const { return held_count_; }

  // Upper bounds on the memory of a lease and of a request, with their index entries and the leader's data.
  static constexpr std::size_t lease_bytes = 1'024 + 2 * SequenceSet::max_ranges * sizeof(SequenceSet::Range);
  static constexpr std::size_t request_bytes = 2'048;
  [[nodiscard]] std::size_t bytes() const {
    return leases_.size() * lease_bytes + entries_.size() * request_bytes;
  }

  [[nodiscard]] const Queues& queues() const { return queues_; }
  [[nodiscard]] const Entries& entries() const { return entries_; }
  [[nodiscard]] const PagedArray<Lease, 16>& leases() const { return leases_; }
  [[nodiscard]] std::uint64_t counter() const { return counter_; }

  // For snapshots.
  struct Frozen {
    std::uint64_t counter = 0;
    PagedArray<Lease, 16>::Frozen leases;
    Entries::Frozen entries;
  };
  [[nodiscard]] Frozen freeze() { return {counter_, leases_.freeze(), entries_.freeze()}; }
  void restore_counter(std::uint64_t counter) { counter_ = counter; }
  // Returns false if the lease or request already exists.
  bool add(Lease lease);
  bool add(Entry entry);

 private:
  Effect execute(const OpenLease& open);
  Effect execute(const EndLease& end);
  Effect execute(const AcquireLock& acquire);
  Effect execute(const ReleaseLock& release);
  Effect execute(const RevokeLock& revoke);
  [[nodiscard]] std::uint64_t next_counter(std::uint64_t timestamp_ms);
  void remove(Request request, Effect& effect);
  // Grants the lock to the waiters from `from` on, up to the first conflict.
  void grant(const Queue& queue, Queue::const_iterator from, Effect& effect);
  // Returns the locks of the cycle that the request would close by waiting, or an empty list.
  [[nodiscard]] std::vector<std::string> find_cycle(const AcquireLock& acquire) const;
  [[nodiscard]] std::vector<const Entry*> awaited_locks(const Entry& holder,
                                                        std::size_t& remaining_steps) const;

  std::uint64_t counter_ = 0;  // the latest lease id or request position
  PagedArray<Lease, 16> leases_;
  Entries entries_;

  // Indexes derived from the state above.
  std::map<LeaseId, Entries::Slot> by_lease_;
  std::map<LeaseId, std::map<std::uint64_t, Entries::Slot>> by_request_;
  Queues queues_;
  std::set<std::pair<txn::Xid, Request>> by_transaction_;
  std::set<std::pair<LeaseId, Request>> waiting_with_locks_;  // waiters whose callers hold other locks
  std::set<Request> revoked_;
  std::size_t held_count_ = 0;
};

}  // namespace vow::locks

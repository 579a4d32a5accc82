// The table of pending commands: one record for each branch or saga step with an unconfirmed command.
//
// Records are stored in pages and never move, so a slot is valid until it is erased. The hash index has many
// shards that grow independently, so no call rehashes millions of records. A record takes about 140 bytes in
// total. Memory is reused and never released.
//
// The records of a transaction form a list. The index has the first one under the hash of the xid, and the
// others under the hash of the xid and the key. One index therefore finds both a transaction and a record in
// constant time, however many records the transaction has.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "coordinator/service/types/work_key.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::services {

using Slot = std::uint32_t;
inline constexpr Slot no_slot = ~Slot{0};

// Links of an intrusive list (intrusive_list.h).
struct Links {
  Slot prev = no_slot;
  Slot next = no_slot;
};

// The state of a record, which determines the list that contains it. See the diagram in delivery.h.
enum class CommandState : std::uint8_t {
  waiting,      // in its resource's queue, because no instance has capacity
  queued,       // in a session's queue
  in_flight,    // sent to a session, which has not reported yet
  backing_off,  // the last attempt failed; the next is at `state_time_ms`
};

struct PendingCommand {
  txn::Xid xid;
  WorkKey key;
  std::uint64_t enqueued_ms = 0;       // time of enqueue
  std::uint64_t state_time_ms = 0;     // queued or in flight: start time; backing off: end time
  std::unique_ptr<std::string> error;  // set if the last attempt failed
  txn::Action action = txn::Action::commit;
  CommandState state = CommandState::waiting;
  std::uint8_t failures = 0;    // failed attempts, saturating at 255
  bool reassigned : 1 = false;  // has used its one immediate reassignment
  bool is_stuck : 1 = false;    // its branch is still prepared, and keeps failing
  bool is_hedged : 1 = false;   // has been taken from a slow agent
  std::uint32_t voter = 0;      // preferred session, or 0 for any instance
  std::uint32_t holder = 0;     // current or previous session; 0 if none or if it has ended
  std::uint32_t resource = 0;
  std::uint32_t attempts = 0;  // number of dispatches
  Links state_links;
  Links age_links;
  Links transaction_links;
  Slot next_in_bucket = no_slot;
};
static_assert(sizeof(PendingCommand) <= 128, "an outage can leave millions of records pending");

class PendingCommandTable {
 public:
  // Clients choose the keys. A secret `seed` keeps them from choosing keys that share a bucket.
  explicit PendingCommandTable(std::uint64_t seed = 0) : seed_(seed) {}

  [[nodiscard]] PendingCommand& operator[](Slot slot) {
    return pages_[slot / page_records][slot % page_records];
  }
  [[nodiscard]] const PendingCommand& operator[](Slot slot) const {
    return pages_[slot / page_records][slot % page_records];
  }

  // Returns no_slot if there is no such record.
  [[nodiscard]] Slot find(const txn::Xid& xid, const WorkKey& key) const;
  // Requires that there is no such record.
  Slot add(const txn::Xid& xid, const WorkKey& key);
  void erase(Slot slot);
  // Visits the transaction's records. `visit` may erase only the record that it receives.
  template <class Visitor>
  void for_each_in_transaction(const txn::Xid& xid, Visitor visit) {
    for (Slot current = find_first(xid, std::hash<txn::Xid>{}(xid)); current != no_slot;) {
      const Slot next = (*this)[current].transaction_links.next;
      visit(current);
      current = next;
    }
  }
  // Visits all records in unspecified order.
  template <class Visitor>
  void for_each(Visitor visit) const {
    for (const Shard& shard : shards_) {
      for (Slot current : shard.buckets) {
        for (; current != no_slot; current = (*this)[current].next_in_bucket)
          visit(current, (*this)[current]);
      }
    }
  }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  static constexpr std::size_t page_records = 1024;
  static constexpr std::size_t shard_count = 1024;
  struct Shard {
    std::vector<Slot> buckets;  // the size is a power of two
    std::size_t size = 0;
  };

  [[nodiscard]] Slot find_first(const txn::Xid& xid, std::size_t xid_hash) const;
  [[nodiscard]] std::size_t key_hash(std::size_t xid_hash, const WorkKey& key) const;
  // Returns the hash under which the index has the record.
  [[nodiscard]] std::size_t record_hash(std::size_t xid_hash, const PendingCommand& record) const;
  void add_to_index(Slot slot, std::size_t xid_hash);
  void remove_from_index(Slot slot, std::size_t xid_hash);
  [[nodiscard]] Slot bucket_head(std::size_t hash) const;
  static Slot& bucket(Shard& shard, std::size_t hash) {
    return shard.buckets[hash & (shard.buckets.size() - 1)];
  }
  void grow(Shard& shard);
  Slot allocate();

  std::uint64_t seed_;
  std::vector<std::unique_ptr<PendingCommand[]>> pages_;
  Slot free_ = no_slot;  // head of the free list, linked by next_in_bucket
  std::array<Shard, shard_count> shards_;
  std::size_t size_ = 0;
};

}  // namespace vow::services

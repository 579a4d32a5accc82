#include "coordinator/service/delivery/pending_commands.h"

#include <utility>

namespace vow::services {
namespace {

// The shard and the bucket are selected by different hash bits.
constexpr unsigned shard_shift = 40;

}  // namespace

Slot PendingCommandTable::bucket_head(std::size_t hash) const {
  const Shard& shard = shards_[(hash >> shard_shift) % shard_count];
  return shard.buckets.empty() ? no_slot : shard.buckets[hash & (shard.buckets.size() - 1)];
}

Slot PendingCommandTable::find(const txn::Xid& xid, const WorkKey& key) const {
  for (Slot current = bucket_head(std::hash<txn::Xid>{}(xid)); current != no_slot;
       current = (*this)[current].next_in_bucket) {
    const PendingCommand& record = (*this)[current];
    if (record.xid == xid && record.key == key) return current;
  }
  return no_slot;
}

Slot PendingCommandTable::add(const txn::Xid& xid, const WorkKey& key) {
  const std::size_t hash = std::hash<txn::Xid>{}(xid);
  Shard& shard = shards_[(hash >> shard_shift) % shard_count];
  if (shard.size == shard.buckets.size()) grow(shard);
  const Slot slot = allocate();
  PendingCommand& record = (*this)[slot];
  record = PendingCommand();
  record.xid = xid;
  record.key = key;
  record.next_in_bucket = std::exchange(bucket(shard, hash), slot);
  ++shard.size;
  ++size_;
  return slot;
}

void PendingCommandTable::erase(Slot slot) {
  PendingCommand& record = (*this)[slot];
  const std::size_t hash = std::hash<txn::Xid>{}(record.xid);
  Shard& shard = shards_[(hash >> shard_shift) % shard_count];
  Slot* current = &bucket(shard, hash);
  while (*current != slot) {
    VOW_CHECK(*current != no_slot, "slot {} is missing from the index", slot);
    current = &(*this)[*current].next_in_bucket;
  }
  *current = record.next_in_bucket;
  record.error.reset();
  record.next_in_bucket = std::exchange(free_, slot);
  --shard.size;
  --size_;
}

void PendingCommandTable::grow(Shard& shard) {
  const std::vector<Slot> old = std::exchange(shard.buckets, {});
  shard.buckets.assign(old.empty() ? 4 : old.size() * 2, no_slot);
  for (Slot current : old) {
    while (current != no_slot) {
      PendingCommand& record = (*this)[current];
      Slot& head = bucket(shard, std::hash<txn::Xid>{}(record.xid));
      const Slot next = std::exchange(record.next_in_bucket, head);
      head = current;
      current = next;
    }
  }
}

Slot PendingCommandTable::allocate() {
  if (free_ == no_slot) {
    const std::size_t first = pages_.size() * page_records;
    VOW_CHECK(first + page_records < no_slot, "{} records exhaust the slot numbers", first);
    pages_.push_back(std::make_unique<PendingCommand[]>(page_records));
    for (std::size_t i = page_records; i-- > 0;) {
      pages_.back()[i].next_in_bucket = free_;
      free_ = static_cast<Slot>(first + i);
    }
  }
  const Slot slot = free_;
  free_ = (*this)[slot].next_in_bucket;
  return slot;
}

}  // namespace vow::services

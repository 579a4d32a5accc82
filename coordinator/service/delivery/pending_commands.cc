#include "coordinator/service/delivery/pending_commands.h"

#include <string_view>
#include <utility>

namespace vow::services {
namespace {

// The shard and the bucket are selected by different hash bits.
constexpr unsigned shard_shift = 40;

// Returns a hash in which every bit depends on all bits of both arguments.
std::uint64_t combine_hash(std::uint64_t hash, std::uint64_t value) {
  constexpr std::uint64_t multiplier = 0xd6e8feb86659fd93ull;
  hash ^= value;
  hash = (hash ^ hash >> 32) * multiplier;
  hash = (hash ^ hash >> 32) * multiplier;
  return hash ^ hash >> 32;
}

}  // namespace

Slot PendingCommandTable::bucket_head(std::size_t hash) const {
  const Shard& shard = shards_[(hash >> shard_shift) % shard_count];
  return shard.buckets.empty() ? no_slot : shard.buckets[hash & (shard.buckets.size() - 1)];
}

std::size_t PendingCommandTable::key_hash(std::size_t xid_hash, const WorkKey& key) const {
  const std::uint64_t hash = combine_hash(seed_, xid_hash);
  if (key.is_registered_branch()) return combine_hash(hash, key.branch_id());
  // The attempts of a step, and the runs of a saga, are pending one after another.
  if (key.is_run()) return combine_hash(hash, key.run().saga);
  if (key.is_step()) return combine_hash(combine_hash(hash, key.step().saga), key.step().step);

  const txn::Preparation preparation = key.preparation();
  const std::size_t name_hash = std::hash<std::string_view>{}(preparation.branch.view());
  return combine_hash(combine_hash(hash, name_hash), preparation.nonce.value());
}

std::size_t PendingCommandTable::record_hash(std::size_t xid_hash, const PendingCommand& record) const {
  const bool is_first = record.transaction_links.prev == no_slot;
  return is_first ? xid_hash : key_hash(xid_hash, record.key);
}

Slot PendingCommandTable::find_first(const txn::Xid& xid, std::size_t xid_hash) const {
  for (Slot slot = bucket_head(xid_hash); slot != no_slot; slot = (*this)[slot].next_in_bucket) {
    const PendingCommand& record = (*this)[slot];
    if (record.xid == xid && record.transaction_links.prev == no_slot) return slot;
  }
  return no_slot;
}

Slot PendingCommandTable::find(const txn::Xid& xid, const WorkKey& key) const {
  const std::size_t xid_hash = std::hash<txn::Xid>{}(xid);
  const Slot first = find_first(xid, xid_hash);
  if (first == no_slot || (*this)[first].key == key) return first;
  if ((*this)[first].transaction_links.next == no_slot) return no_slot;

  for (Slot slot = bucket_head(key_hash(xid_hash, key)); slot != no_slot;
       slot = (*this)[slot].next_in_bucket) {
    const PendingCommand& record = (*this)[slot];
    if (record.xid == xid && record.key == key) return slot;
  }
  return no_slot;
}

Slot PendingCommandTable::add(const txn::Xid& xid, const WorkKey& key) {
  const Slot slot = allocate();
  PendingCommand& record = (*this)[slot];
  record = PendingCommand();
  record.xid = xid;
  record.key = key;

  // The record becomes the second of its transaction, so that the first keeps its place in the index.
  const std::size_t xid_hash = std::hash<txn::Xid>{}(xid);
  if (const Slot first = find_first(xid, xid_hash); first != no_slot) {
    const Slot next = std::exchange((*this)[first].transaction_links.next, slot);
    record.transaction_links = {.prev = first, .next = next};
    if (next != no_slot) (*this)[next].transaction_links.prev = slot;
  }

  add_to_index(slot, xid_hash);
  ++size_;
  return slot;
}

void PendingCommandTable::erase(Slot slot) {
  PendingCommand& record = (*this)[slot];
  const std::size_t xid_hash = std::hash<txn::Xid>{}(record.xid);
  remove_from_index(slot, xid_hash);

  const Links links = record.transaction_links;
  if (links.prev != no_slot) {
    (*this)[links.prev].transaction_links.next = links.next;
    if (links.next != no_slot) (*this)[links.next].transaction_links.prev = links.prev;
  } else if (links.next != no_slot) {
    // The next record becomes the first, which changes its hash.
    remove_from_index(links.next, xid_hash);
    (*this)[links.next].transaction_links.prev = no_slot;
    add_to_index(links.next, xid_hash);
  }

  record.error.reset();
  record.next_in_bucket = std::exchange(free_, slot);
  --size_;
}

void PendingCommandTable::add_to_index(Slot slot, std::size_t xid_hash) {
  const std::size_t hash = record_hash(xid_hash, (*this)[slot]);
  Shard& shard = shards_[(hash >> shard_shift) % shard_count];
  if (shard.size == shard.buckets.size()) grow(shard);

  (*this)[slot].next_in_bucket = std::exchange(bucket(shard, hash), slot);
  ++shard.size;
}

void PendingCommandTable::remove_from_index(Slot slot, std::size_t xid_hash) {
  const std::size_t hash = record_hash(xid_hash, (*this)[slot]);
  Shard& shard = shards_[(hash >> shard_shift) % shard_count];

  Slot* link = &bucket(shard, hash);
  while (*link != slot) {
    VOW_CHECK(*link != no_slot, "slot {} is missing from the index", slot);
    link = &(*this)[*link].next_in_bucket;
  }
  *link = (*this)[slot].next_in_bucket;
  --shard.size;
}

void PendingCommandTable::grow(Shard& shard) {
  const std::vector<Slot> old = std::exchange(shard.buckets, {});
  shard.buckets.assign(old.empty() ? 4 : old.size() * 2, no_slot);

  for (Slot current : old) {
    while (current != no_slot) {
      PendingCommand& record = (*this)[current];
      Slot& head = bucket(shard, record_hash(std::hash<txn::Xid>{}(record.xid), record));
      const Slot next = record.next_in_bucket;
      record.next_in_bucket = head;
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

#include "coordinator/state/txn/committed_bits.h"

#include <algorithm>

namespace vow::txn {
namespace {

std::uint32_t bit_index(const Xid& xid) { return xid.sequence % CommittedBits::chunk_bits; }

// Returns the index of the word that holds the xid's bit within its chunk.
std::uint32_t bit_word(const Xid& xid) { return bit_index(xid) / 64; }

std::uint64_t bit_mask(const Xid& xid) { return std::uint64_t{1} << (bit_index(xid) % 64); }

}  // namespace

CommittedBits::Key CommittedBits::make_key(const Xid& xid) {
  return {.term = xid.term,
          .position = static_cast<std::uint64_t>(xid.session) << 32 | xid.sequence / chunk_bits};
}

void CommittedBits::set(const Xid& xid, std::uint64_t expiry_ms) {
  const auto [it, is_new] = index_.try_emplace(make_key(xid), 0);
  if (is_new) {
    Chunk chunk;
    chunk.term = xid.term;
    chunk.session = xid.session;
    chunk.index = xid.sequence / chunk_bits;
    it->second = chunks_.insert(chunk);
  }

  Chunk& chunk = chunks_.edit(it->second);
  chunk.bits[bit_word(xid)] |= bit_mask(xid);

  // The histogram counts the chunk under the minute of its latest deadline.
  const std::uint64_t previous_ms = chunk.max_deadline_ms;
  chunk.max_deadline_ms = std::max(previous_ms, expiry_ms);
  if (!is_new && previous_ms / minute_ms == chunk.max_deadline_ms / minute_ms) return;
  if (!is_new) remove_from_histogram(previous_ms);
  add_to_histogram(chunk.max_deadline_ms);
}

bool CommittedBits::contains(const Xid& xid) const {
  const auto it = index_.find(make_key(xid));
  if (it == index_.end()) return false;
  const Chunk& chunk = *chunks_.at(it->second);
  return (chunk.bits[bit_word(xid)] & bit_mask(xid)) != 0;
}

void CommittedBits::cap_expiry(std::uint64_t ms) {
  for (const auto& [key, slot] : index_) {
    const std::uint64_t max_deadline_ms = chunks_.at(slot)->max_deadline_ms;
    if (max_deadline_ms <= ms) continue;
    remove_from_histogram(max_deadline_ms);
    add_to_histogram(ms);
    chunks_.edit(slot).max_deadline_ms = ms;
  }
}

void CommittedBits::drop_before(std::uint64_t horizon_ms) {
  for (auto it = index_.begin(); it != index_.end();) {
    const std::uint64_t max_deadline_ms = chunks_.at(it->second)->max_deadline_ms;
    if (max_deadline_ms < horizon_ms) {
      remove_from_histogram(max_deadline_ms);
      chunks_.erase(it->second);
      it = index_.erase(it);
    } else {
      ++it;
    }
  }
}

std::uint64_t CommittedBits::median_expiry_ms() const {
  std::size_t remaining = (index_.size() + 1) / 2;
  for (const auto& [minute, count] : by_minute_) {
    if (count >= remaining) return (minute + 1) * minute_ms;
    remaining -= count;
  }
  return 0;
}

void CommittedBits::remove_from_histogram(std::uint64_t max_deadline_ms) {
  const auto it = by_minute_.find(max_deadline_ms / minute_ms);
  --it->second;
  if (it->second == 0) by_minute_.erase(it);
}

void CommittedBits::restore(const Chunk& chunk) {
  const Key key{.term = chunk.term,
                .position = static_cast<std::uint64_t>(chunk.session) << 32 | chunk.index};
  if (index_.contains(key)) return;
  index_.emplace(key, chunks_.insert(chunk));
  add_to_histogram(chunk.max_deadline_ms);
}

}  // namespace vow::txn

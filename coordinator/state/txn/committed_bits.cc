#include "coordinator/state/txn/committed_bits.h"

#include <algorithm>
#include <string_view>

#include "coordinator/common/base/checksum.h"

namespace vow::txn {
namespace {

std::uint32_t bit_of(const Xid& xid) { return xid.sequence % CommittedBits::chunk_bits; }

}  // namespace

CommittedBits::Key CommittedBits::key_of(const Xid& xid) {
  return {.generation = static_cast<std::uint64_t>(xid.incarnation) << 32 | xid.term,
          .place = static_cast<std::uint64_t>(xid.session) << 32 | xid.sequence / chunk_bits};
}

void CommittedBits::set(const Xid& xid, std::uint64_t past_ms) {
  const auto [at, is_new] = index_.try_emplace(key_of(xid), 0);
  if (is_new) {
    Chunk chunk;
    chunk.incarnation = xid.incarnation;
    chunk.term = xid.term;
    chunk.session = xid.session;
    chunk.nth = xid.sequence / chunk_bits;
    at->second = chunks_.insert(chunk);
  }
  Chunk& chunk = chunks_.edit(at->second);
  chunk.bits[bit_of(xid) / 64] |= std::uint64_t{1} << bit_of(xid) % 64;
  const std::uint64_t before_ms = chunk.last_deadline_ms;
  chunk.last_deadline_ms = std::max(before_ms, past_ms);
  if (!is_new && before_ms / minute_ms == chunk.last_deadline_ms / minute_ms) return;
  if (!is_new) discount(before_ms);
  count(chunk.last_deadline_ms);
}

bool CommittedBits::has(const Xid& xid) const {
  const auto at = index_.find(key_of(xid));
  if (at == index_.end()) return false;
  return (chunks_.at(at->second)->bits[bit_of(xid) / 64] >> bit_of(xid) % 64 & 1) != 0;
}

void CommittedBits::past_from(std::uint64_t ms) {
  for (const auto& [key, slot] : index_) {
    const std::uint64_t last_deadline_ms = chunks_.at(slot)->last_deadline_ms;
    if (last_deadline_ms <= ms) continue;
    discount(last_deadline_ms);
    count(ms);
    chunks_.edit(slot).last_deadline_ms = ms;
  }
}

void CommittedBits::drop_before(std::uint64_t horizon_ms) {
  for (auto at = index_.begin(); at != index_.end();) {
    const std::uint64_t last_deadline_ms = chunks_.at(at->second)->last_deadline_ms;
    if (last_deadline_ms < horizon_ms) {
      discount(last_deadline_ms);
      chunks_.erase(at->second);
      at = index_.erase(at);
    } else {
      ++at;
    }
  }
}

std::uint64_t CommittedBits::past_older_half_ms() const {
  std::size_t left = (index_.size() + 1) / 2;
  for (const auto& [minute, count] : by_minute_) {
    if (count >= left) return (minute + 1) * minute_ms;
    left -= count;
  }
  return 0;
}

void CommittedBits::discount(std::uint64_t last_deadline_ms) {
  const auto at = by_minute_.find(last_deadline_ms / minute_ms);
  if (--at->second == 0) by_minute_.erase(at);
}

std::uint64_t CommittedBits::digest() const {
  std::uint64_t sum = 0;
  for (const auto& [key, slot] : index_) {
    const Chunk& chunk = *chunks_.at(slot);
    const std::array<std::uint64_t, 3> head{key.generation, key.place, chunk.last_deadline_ms};
    const std::string_view words(reinterpret_cast<const char*>(chunk.bits.data()), sizeof(chunk.bits));
    sum += checksum(words, checksum({reinterpret_cast<const char*>(head.data()), sizeof(head)}));
  }
  return sum;
}

void CommittedBits::restore(const Chunk& chunk) {
  const Key key{.generation = static_cast<std::uint64_t>(chunk.incarnation) << 32 | chunk.term,
                .place = static_cast<std::uint64_t>(chunk.session) << 32 | chunk.nth};
  const bool is_new = index_.try_emplace(key, chunks_.insert(chunk)).second;
  VOW_CHECK(is_new, "duplicate chunk {} for session {}", chunk.nth, chunk.session);
  count(chunk.last_deadline_ms);
}

}  // namespace vow::txn

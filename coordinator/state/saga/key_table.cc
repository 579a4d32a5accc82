#include "coordinator/state/saga/key_table.h"

#include <utility>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "common/base/checksum.h"

namespace vow::sagas {
namespace {

// An ExpireKeys command ends with the second in which it reaches this many keys, which takes a few
// milliseconds to apply.
constexpr std::size_t keys_per_expiry = 4'096;

std::size_t key_entry_bytes(const KeyTable::Entry& entry) {
  const auto heap = [](const std::string& text) { return text.size() < 16 ? 0 : text.size() + 24; };
  // The slot has a flag, and places in the list of free slots and in a queue.
  constexpr std::size_t slot_bytes = 24;
  return sizeof(entry) + slot_bytes + 2 * SlotIndex::entry_bytes + heap(entry.principal) + heap(entry.detail);
}

std::size_t saga_id_hash(const SagaId& saga) { return std::hash<txn::Xid>{}(saga.xid); }

}  // namespace

const KeyTable::Entry* KeyTable::find(std::string_view principal, const Digest& key_hash) const {
  return entries_.at(by_key_.find(keyed_hash(key_hash[0]), [&](Slot slot) {
    const Entry& entry = *entries_.at(slot);
    return entry.key_hash == key_hash && entry.principal == principal;
  }));
}

KeyTable::Slot KeyTable::slot_of(const SagaId& saga) const {
  return by_saga_.find(saga_id_hash(saga), [&](Slot slot) { return entries_.at(slot)->saga == saga; });
}

bool KeyTable::insert(Entry entry) {
  if (find(entry.principal, entry.key_hash) != nullptr || find(entry.saga) != nullptr) return false;

  const Slot slot = entries_.insert(std::move(entry));
  by_key_.insert(keyed_hash(entries_.at(slot)->key_hash[0]), slot);
  by_saga_.insert(saga_id_hash(entries_.at(slot)->saga), slot);
  track(slot);
  return true;
}

void KeyTable::finish(const SagaId& id, const Saga& saga, std::uint64_t now_ms) {
  const Slot slot = saga.definition().key ? slot_of(id) : SlotIndex::no_slot;
  if (slot == SlotIndex::no_slot || entries_.at(slot)->is_finished()) return;

  // The size changes, so the entry is charged again.
  Entry& entry = entries_.edit(slot);
  uncharge(entry);
  entry.outcome = saga.state();
  entry.finished_ms = now_ms;
  entry.detail = saga.state() == State::completed ? saga.result().text : format_abort_reason(saga);
  entry.is_result_unusable = saga.is_result_unusable();
  track(slot);
}

void KeyTable::track(Slot slot) {
  const Entry& entry = *entries_.at(slot);
  entry_bytes_ += key_entry_bytes(entry);
  by_principal_[entry.principal] += key_entry_bytes(entry);
  if (entry.is_finished()) queues_[entry.is_generated ? 1 : 0][entry.finished_ms / 1'000].push_back(slot);
}

void KeyTable::uncharge(const Entry& entry) {
  entry_bytes_ -= key_entry_bytes(entry);
  const auto principal = by_principal_.find(entry.principal);
  principal->second -= key_entry_bytes(entry);
  if (principal->second == 0) by_principal_.erase(principal);
}

void KeyTable::erase(Slot slot) {
  const Entry& entry = *entries_.at(slot);
  uncharge(entry);
  by_key_.erase(keyed_hash(entry.key_hash[0]), slot);
  by_saga_.erase(saga_id_hash(entry.saga), slot);
  entries_.erase(slot);
}

// The order within a second differs between replicas, so a command removes whole seconds.
bool KeyTable::expire(const ExpireKeys& command) {
  const std::size_t size_before = size();
  const std::array before_ms{command.chosen_before_ms, command.generated_before_ms};
  for (std::size_t kind = 0; kind < queues_.size(); ++kind) {
    Queue& queue = queues_[kind];
    while (!queue.empty() && queue.begin()->first < before_ms[kind] / 1'000) {
      for (const Slot slot : queue.begin()->second) erase(slot);
      queue.erase(queue.begin());
    }
  }
  return size() < size_before;
}

void KeyTable::reset_time(std::uint64_t now_ms) {
  for (Queue& queue : queues_) {
    // The entries that finished in the future join the current second.
    std::vector<Slot> moved;
    for (auto it = queue.lower_bound(now_ms / 1'000); it != queue.end(); it = queue.erase(it))
      moved.insert(moved.end(), it->second.begin(), it->second.end());

    for (const Slot slot : moved) {
      if (entries_.at(slot)->finished_ms > now_ms) entries_.edit(slot).finished_ms = now_ms;
    }
    if (!moved.empty()) queue[now_ms / 1'000] = std::move(moved);
  }
}

std::optional<ExpireKeys> KeyTable::next_expiry(std::uint64_t now_ms, std::size_t target_bytes) const {
  std::size_t count = 0;
  std::size_t remaining_bytes = bytes();

  // Both queues share the batch. Generated keys go first, which may bring the table below its target.
  const auto expire_before_ms = [&](bool is_generated) {
    std::uint64_t before_ms = 0;
    for (const auto& [second, slots] : queues_[is_generated ? 1 : 0]) {
      const std::uint64_t end_ms = (second + 1) * 1'000;
      std::uint64_t retention_ms =
          is_generated || remaining_bytes > target_bytes ? min_retention_ms : max_retention_ms;
      if (VOW_INJECTED_BUG(saga_key_expires_early)) retention_ms = 0;
      if (count >= keys_per_expiry || end_ms + retention_ms > now_ms) break;

      before_ms = end_ms;
      count += slots.size();
      for (const Slot slot : slots) remaining_bytes -= key_entry_bytes(*entries_.at(slot));
    }
    return before_ms;
  };

  const ExpireKeys command{.generated_before_ms = expire_before_ms(/*is_generated=*/true),
                           .chosen_before_ms = expire_before_ms(/*is_generated=*/false)};
  return count > 0 ? std::optional(command) : std::nullopt;
}

std::size_t KeyTable::bytes() const {
  constexpr std::size_t map_node_bytes = 112;
  return entry_bytes_ + (queues_[0].size() + queues_[1].size() + by_principal_.size()) * map_node_bytes;
}

void KeyTable::check_invariants() const {
  std::size_t total_bytes = 0;
  std::map<std::string, std::size_t, std::less<>> principals;
  for (std::size_t slot = 0; slot < entries_.slots(); ++slot) {
    const Entry* const entry = entries_.at(slot);
    if (entry == nullptr) continue;
    VOW_CHECK(entry->detail.size() <= max_output_bytes, "the key of saga {} keeps {} bytes",
              to_string(entry->saga), entry->detail.size());
    total_bytes += key_entry_bytes(*entry);
    principals[entry->principal] += key_entry_bytes(*entry);
  }

  VOW_CHECK(total_bytes == entry_bytes_ && principals == by_principal_,
            "the keys take {} bytes, but {} are charged", total_bytes, entry_bytes_);
}

std::size_t KeyTable::principal_bytes(std::string_view principal) const {
  const auto it = by_principal_.find(principal);
  return it == by_principal_.end() ? 0 : it->second;
}

}  // namespace vow::sagas

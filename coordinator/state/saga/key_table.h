// The replicated table of idempotency keys, with the outcomes of their sagas.
//
//              the saga starts            the saga finishes             ExpireKeys
//    (absent) ────────────────▶ running ────────────────────▶ finished ────────────▶ (absent)
//
// A key is unique for its principal and saga name. The table stores only hashes of the key and of the
// request.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/containers/paged_array.h"
#include "common/containers/slot_index.h"
#include "coordinator/state/saga/records.h"

namespace vow::sagas {

// The command that removes the keys whose sagas finished before these times, rounded down to seconds.
struct ExpireKeys {
  std::uint64_t generated_before_ms = 0;
  std::uint64_t chosen_before_ms = 0;  // for keys that an application chose

  bool operator==(const ExpireKeys&) const = default;
};

class KeyTable {
 public:
  // Ten minutes, and a margin for the time between the stamp of a saga's last command and its commit.
  static constexpr std::uint64_t min_retention_ms = 620'000;
  static constexpr std::uint64_t max_retention_ms = 24 * 3'600'000;

  struct Entry {
    std::string principal{};
    Digest key_hash{};
    Digest content_hash{};
    SagaId saga{};
    bool is_generated = false;
    State outcome = State::running;   // `running` until the saga has finished
    bool is_result_unusable = false;  // `detail` holds the reason
    std::uint64_t finished_ms = 0;
    std::string detail{};  // the result of a completed saga; otherwise the reason for the abort

    [[nodiscard]] bool is_finished() const { return outcome != State::running; }
  };

  // Both return null if there is no entry. The pointer is valid until the table changes.
  [[nodiscard]] const Entry* find(std::string_view principal, const Digest& key_hash) const;
  [[nodiscard]] const Entry* find(const SagaId& saga) const { return entries_.at(slot_of(saga)); }

  // Returns false, and changes nothing, if the key or the saga already has an entry.
  bool insert(Entry entry);
  // Stores the outcome of a finished saga, if it has an entry.
  void finish(const SagaId& id, const Saga& saga, std::uint64_t now_ms);
  // Returns whether a key was removed.
  bool expire(const ExpireKeys& command);
  // Adjusts the finish times after the replicated time was set back.
  void reset_time(std::uint64_t now_ms);

  // Returns the command that removes the next batch of expired keys, if there are any. After
  // `min_retention_ms`, a key expires if it is generated or if the table exceeds `target_bytes`. Otherwise it
  // expires after `max_retention_ms`.
  [[nodiscard]] std::optional<ExpireKeys> next_expiry(std::uint64_t now_ms, std::size_t target_bytes) const;

  [[nodiscard]] std::size_t size() const { return entries_.size(); }
  // Both return an upper estimate of the memory.
  [[nodiscard]] std::size_t bytes() const;
  [[nodiscard]] std::size_t principal_bytes(std::string_view principal) const;

  // Checks that no result exceeds its maximum size, and that the byte counts match the entries.
  void check_invariants() const;

  // For snapshots.
  using Storage = PagedArray<Entry, 32>;
  [[nodiscard]] const Storage& entries() const { return entries_; }
  [[nodiscard]] Storage::Frozen freeze() { return entries_.freeze(); }

 private:
  using Slot = Storage::Slot;
  // The finished entries, by the second of their finish.
  using Queue = std::map<std::uint64_t, std::vector<Slot>>;

  [[nodiscard]] Slot slot_of(const SagaId& saga) const;
  // Add the entry to the byte counts and its queue, or subtract it from the byte counts.
  void track(Slot slot);
  void uncharge(const Entry& entry);
  void erase(Slot slot);

  Storage entries_;
  SlotIndex by_key_;
  SlotIndex by_saga_;
  std::array<Queue, 2> queues_;  // indexed by Entry::is_generated
  std::size_t entry_bytes_ = 0;
  std::map<std::string, std::size_t, std::less<>> by_principal_;  // the parts of entry_bytes_
};

}  // namespace vow::sagas

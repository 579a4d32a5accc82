// A hash map with stable value addresses and incremental growth (slot_index.h).
//
// erase() calls the value's clear() instead of destroying it, so the next value in that slot reuses its
// memory.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "common/containers/slot_index.h"

namespace vow {

template <class Key, class Value>
class SlotMap {
 public:
  using Slot = SlotIndex::Slot;

  // Returns null if the key is absent.
  [[nodiscard]] Value* find(const Key& key) {
    const Slot slot = find_slot(key, std::hash<Key>{}(key));
    return slot == SlotIndex::no_slot ? nullptr : &record(slot).value;
  }
  [[nodiscard]] const Value* find(const Key& key) const { return const_cast<SlotMap*>(this)->find(key); }
  // Inserts an empty value if the key is absent.
  [[nodiscard]] Value& operator[](const Key& key) { return *insert(key).second; }
  // Inserts an empty value if the key is absent. Returns the key's slot, which is reused after erase(), and
  // its value.
  std::pair<Slot, Value*> insert(const Key& key) {
    const std::size_t hash = std::hash<Key>{}(key);
    Slot slot = find_slot(key, hash);
    if (slot == SlotIndex::no_slot) {
      slot = allocate_slot();
      record(slot).key = key;
      record(slot).is_used = true;
      index_.insert(hash, slot);
    }
    return {slot, &record(slot).value};
  }
  // Returns the key that occupies a slot from insert() now, and its value, or two null pointers.
  [[nodiscard]] std::pair<const Key*, Value*> at(Slot slot) {
    Record& entry = record(slot);
    if (!entry.is_used) return {nullptr, nullptr};
    return {&entry.key, &entry.value};
  }
  // `key` may refer to the key that is erased.
  bool erase(const Key& key) {
    const std::size_t hash = std::hash<Key>{}(key);
    const Slot slot = find_slot(key, hash);
    if (slot == SlotIndex::no_slot) return false;

    index_.erase(hash, slot);
    record(slot).value.clear();
    record(slot).is_used = false;
    free_.push_back(slot);
    return true;
  }
  [[nodiscard]] std::size_t size() const { return index_.size(); }

  // Calls `visit(key, value)` for every entry, in unspecified order.
  template <class Visitor>
  void for_each(Visitor visit) const {
    for (std::size_t page = 0; page < page_count(); ++page) for_each_in_page(page, visit);
  }
  // Returns the number of pages, for incremental iteration with for_each_in_page().
  [[nodiscard]] std::size_t page_count() const { return pages_.size(); }
  template <class Visitor>
  void for_each_in_page(std::size_t page, Visitor visit) const {
    for (std::size_t i = 0; i < page_records; ++i) {
      const Record& entry = pages_[page][i];
      if (entry.is_used) visit(entry.key, entry.value);
    }
  }

 private:
  static constexpr std::size_t page_records = 256;
  struct Record {
    Key key;
    bool is_used = false;
    Value value;
  };

  [[nodiscard]] Record& record(Slot slot) { return pages_[slot / page_records][slot % page_records]; }
  [[nodiscard]] Slot find_slot(const Key& key, std::size_t hash) {
    return index_.find(hash, [&](Slot slot) { return record(slot).key == key; });
  }
  [[nodiscard]] Slot allocate_slot() {
    if (free_.empty()) {
      const auto first = static_cast<Slot>(pages_.size() * page_records);
      pages_.push_back(std::make_unique<Record[]>(page_records));
      for (std::size_t i = page_records; i-- > 0;) free_.push_back(first + static_cast<Slot>(i));
    }

    const Slot slot = free_.back();
    free_.pop_back();
    return slot;
  }

  SlotIndex index_;
  std::vector<std::unique_ptr<Record[]>> pages_;
  std::vector<Slot> free_;
};

}  // namespace vow

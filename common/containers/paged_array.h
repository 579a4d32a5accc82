// An array of small records in copy-on-write pages, with cheap immutable views.
//
// freeze() copies one pointer per page and no records. The first write to a page after a freeze copies that
// page, which spreads the cost of a snapshot over time.
//
// A view may be read on another thread. The array itself is not thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "common/base/check.h"

namespace vow {

template <class Record, std::size_t page_records = 128>
class PagedArray {
  struct Page {
    std::array<std::optional<Record>, page_records> records;
  };

 public:
  using Slot = std::uint32_t;

  // An immutable view of the records at the time of freeze().
  class Frozen {
   public:
    [[nodiscard]] std::size_t slots() const { return pages_.size() * page_records; }
    // Returns null if the slot is empty.
    [[nodiscard]] const Record* at(std::size_t slot) const {
      const auto& record = pages_[slot / page_records]->records[slot % page_records];
      return record ? &*record : nullptr;
    }

   private:
    friend class PagedArray;
    std::vector<std::shared_ptr<const Page>> pages_;
  };

  Slot insert(Record record) {
    if (free_.empty()) add_page();
    const Slot slot = free_.back();
    free_.pop_back();
    mutable_slot(slot).emplace(std::move(record));
    ++size_;
    return slot;
  }
  void erase(Slot slot) {
    VOW_CHECK(at(slot) != nullptr, "slot {} is empty", slot);
    mutable_slot(slot).reset();
    free_.push_back(slot);
    --size_;
  }
  // Returns null if the slot is empty.
  [[nodiscard]] const Record* at(std::size_t slot) const {
    if (slot / page_records >= pages_.size()) return nullptr;
    const auto& record = pages_[slot / page_records].page->records[slot % page_records];
    return record ? &*record : nullptr;
  }
  // Returns a mutable reference, copying the page if a view may share it.
  [[nodiscard]] Record& edit(Slot slot) {
    VOW_CHECK(at(slot) != nullptr, "slot {} is empty", slot);
    return *mutable_slot(slot);
  }

  [[nodiscard]] std::size_t size() const { return size_; }
  // Returns an exclusive upper bound on the slots in use.
  [[nodiscard]] std::size_t slots() const { return pages_.size() * page_records; }

  [[nodiscard]] Frozen freeze() {
    ++freezes_;
    Frozen frozen;
    frozen.pages_.reserve(pages_.size());
    for (const PageRef& ref : pages_) frozen.pages_.push_back(ref.page);
    return frozen;
  }

 private:
  struct PageRef {
    std::shared_ptr<Page> page;
    // freezes_ when the page was created. After a later freeze() a view may share it, so a write copies it.
    std::uint64_t generation = 0;
  };

  void add_page() {
    const auto first = static_cast<Slot>(slots());
    pages_.push_back({std::make_shared<Page>(), freezes_});
    for (std::size_t i = page_records; i-- > 0;) free_.push_back(first + static_cast<Slot>(i));
  }
  std::optional<Record>& mutable_slot(Slot slot) {
    PageRef& ref = pages_[slot / page_records];
    if (ref.generation != freezes_) ref = {std::make_shared<Page>(*ref.page), freezes_};
    return ref.page->records[slot % page_records];
  }

  std::vector<PageRef> pages_;
  std::vector<Slot> free_;
  std::size_t size_ = 0;
  std::uint64_t freezes_ = 0;
};

}  // namespace vow

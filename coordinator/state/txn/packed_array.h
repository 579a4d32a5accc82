// An array of byte strings of any size, packed into copy-on-write pages. It complements PagedArray, whose
// records have a fixed size and whose pages are never released.
//
// A page holds the strings of 64 slots without gaps, so a string costs about six bytes in addition to its
// size. A view from freeze() may be read on another thread. The array itself is not thread-safe.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/check.h"

namespace vow::txn {

class PackedArray {
  static constexpr std::size_t page_slots = 64;
  struct Page {
    std::uint64_t generation =
        0;                   // freezes_ when the page was created; after a later freeze(), a write copies it
    std::uint64_t used = 0;  // one bit for each slot
    std::array<std::uint32_t, page_slots + 1> offsets{};
    std::string bytes;

    [[nodiscard]] bool is_full() const { return used == ~std::uint64_t{0}; }
    void assign(std::size_t index, std::string_view value) {
      const std::uint32_t size = offsets[index + 1] - offsets[index];
      bytes.replace(offsets[index], size, value);
      const std::uint32_t growth =
          static_cast<std::uint32_t>(value.size()) - size;  // wraps around if negative
      for (std::size_t i = index + 1; i < offsets.size(); ++i) offsets[i] += growth;
      used = (used & ~(std::uint64_t{1} << index)) | std::uint64_t{!value.empty()} << index;
    }
  };

 public:
  using Slot = std::uint32_t;

  // Returns an upper bound on the memory for a string of this size, provided that most slots are in use.
  [[nodiscard]] static constexpr std::size_t bytes_for(std::size_t size) { return size + size / 8 + 7; }

  class View {
   public:
    // Returns an exclusive upper bound on the slots in use.
    [[nodiscard]] std::size_t slots() const { return pages_.size() * page_slots; }
    // Returns an empty string if the slot is empty.
    [[nodiscard]] std::string_view at(std::size_t slot) const {
      const Page* const page = slot < slots() ? pages_[slot / page_slots].get() : nullptr;
      if (page == nullptr) return {};
      const std::uint32_t begin = page->offsets[slot % page_slots];
      return {page->bytes.data() + begin, page->offsets[slot % page_slots + 1] - begin};
    }

   private:
    friend class PackedArray;
    std::vector<std::shared_ptr<Page>> pages_;  // null if all slots of the page are empty
  };

  [[nodiscard]] const View& view() const { return view_; }
  // Returns a view that later changes do not affect. It copies one pointer per page.
  [[nodiscard]] View freeze() {
    ++freezes_;
    return view_;
  }

  // `value` must not be empty.
  Slot insert(std::string_view value) {
    if (filling_ == no_page && unfilled_.empty()) {
      filling_ = view_.pages_.size();
      view_.pages_.emplace_back();
    } else if (filling_ == no_page) {
      filling_ = unfilled_.back();
      unfilled_.pop_back();
    }
    Page& page = mutable_page(filling_);
    const auto index = static_cast<std::size_t>(std::countr_one(page.used));
    const auto slot = static_cast<Slot>(filling_ * page_slots + index);
    page.assign(index, value);
    if (page.is_full()) {
      page.bytes.shrink_to_fit();
      filling_ = no_page;
    }
    return slot;
  }
  // Replaces a string. An empty value frees the slot.
  void assign(Slot slot, std::string_view value) {
    VOW_CHECK(!view_.at(slot).empty(), "slot {} is empty", slot);
    const std::size_t number = slot / page_slots;
    Page& page = mutable_page(number);
    if (page.is_full() && value.empty()) unfilled_.push_back(number);
    page.assign(slot % page_slots, value);
    if (page.used == 0) {
      view_.pages_[number].reset();
    } else if (number != filling_ && page.bytes.capacity() > page.bytes.size() + page.bytes.size() / 8) {
      page.bytes.shrink_to_fit();
    }
  }
  // Returns the bytes of a string, for changes that keep its size.
  [[nodiscard]] char* edit(Slot slot) {
    VOW_CHECK(!view_.at(slot).empty(), "slot {} is empty", slot);
    Page& page = mutable_page(slot / page_slots);
    return page.bytes.data() + page.offsets[slot % page_slots];
  }

 private:
  static constexpr std::size_t no_page = ~std::size_t{0};

  Page& mutable_page(std::size_t number) {
    std::shared_ptr<Page>& page = view_.pages_[number];
    if (page && page->generation == freezes_) return *page;
    page = page ? std::make_shared<Page>(*page) : std::make_shared<Page>();
    page->generation = freezes_;
    return *page;
  }

  View view_;
  std::size_t filling_ =
      no_page;  // takes all insertions until it is full; only this page has much spare capacity
  std::vector<std::size_t> unfilled_;  // the other pages with an empty slot
  std::uint64_t freezes_ = 0;
};

}  // namespace vow::txn

// A vector of trivially copyable values that stores up to `inline_capacity` elements without allocating.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>

namespace vow {

template <class Value, std::size_t inline_capacity>
class SmallVector {
  static_assert(std::is_trivially_copyable_v<Value>, "Value must be trivially copyable");

 public:
  using value_type = Value;
  using const_iterator = const Value*;

  SmallVector() = default;
  SmallVector(const SmallVector& other) { *this = other; }
  SmallVector(SmallVector&& other) noexcept { *this = std::move(other); }
  SmallVector& operator=(const SmallVector& other) {
    if (this == &other) return *this;

    clear();
    reserve(other.size_);
    std::copy(other.begin(), other.end(), data());
    size_ = other.size_;
    return *this;
  }
  SmallVector& operator=(SmallVector&& other) noexcept {
    inline_ = other.inline_;
    heap_ = std::move(other.heap_);
    size_ = std::exchange(other.size_, 0);
    capacity_ = std::exchange(other.capacity_, inline_capacity);
    return *this;
  }
  ~SmallVector() = default;

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] const Value& operator[](std::size_t index) const { return data()[index]; }
  [[nodiscard]] Value* begin() { return data(); }
  [[nodiscard]] Value* end() { return data() + size_; }
  [[nodiscard]] const Value* begin() const { return data(); }
  [[nodiscard]] const Value* end() const { return data() + size_; }

  void push_back(const Value& value) {
    const Value copy = value;  // `value` may alias an element
    if (size_ == capacity_) reserve(std::size_t{capacity_} * 2);
    data()[size_++] = copy;
  }
  void reserve(std::size_t count) {
    if (count <= capacity_) return;

    auto grown = std::make_unique<Value[]>(count);
    std::copy(begin(), end(), grown.get());
    heap_ = std::move(grown);
    capacity_ = static_cast<std::uint32_t>(count);
  }
  // Retains the capacity.
  void clear() { size_ = 0; }

 private:
  [[nodiscard]] Value* data() { return heap_ ? heap_.get() : inline_.data(); }
  [[nodiscard]] const Value* data() const { return heap_ ? heap_.get() : inline_.data(); }

  std::array<Value, inline_capacity> inline_{};
  std::unique_ptr<Value[]> heap_;  // set once the size has exceeded the inline capacity
  std::uint32_t size_ = 0;
  std::uint32_t capacity_ = inline_capacity;
};

}  // namespace vow

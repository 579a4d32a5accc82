// The memory that a decoder may allocate for the lists of one untrusted message.
//
// An element can take one byte on the wire and hundreds in memory, and limits on single lists multiply when
// lists are nested. Strings need no allowance, because together they are no larger than the message.
#pragma once

#include <cstddef>

namespace vow::net {

class Allowance {
 public:
  // Suffices for a batch of 10,000 requests whose message is filled with the smallest valid elements.
  explicit Allowance(std::size_t message_bytes) : max_bytes_((std::size_t{8} << 20) + 3 * message_bytes) {}

  // Call this before allocating. Returns false if these or any earlier bytes did not fit.
  [[nodiscard]] bool charge(std::size_t bytes) {
    used_bytes_ += bytes;
    return !is_exceeded();
  }

  [[nodiscard]] bool is_exceeded() const { return used_bytes_ > max_bytes_; }
  [[nodiscard]] std::size_t max_bytes() const { return max_bytes_; }

 private:
  std::size_t max_bytes_;
  std::size_t used_bytes_ = 0;
};

}  // namespace vow::net

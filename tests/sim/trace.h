// The event trace of a run. The hash of all lines is the run's fingerprint, which must be the same for the
// same seed. The lines are not stored.
#pragma once

#include <cstdint>
#include <cstdio>
#include <iterator>

#include <fmt/format.h>

#include "common/base/checksum.h"
#include "tests/sim/event_queue.h"

namespace vow::sim {

class Trace {
 public:
  // Writes the lines to `out` unless it is null.
  Trace(const EventQueue& clock, std::FILE* out) : clock_(clock), out_(out) {}

  template <class... Args>
  void line(fmt::format_string<Args...> format, Args&&... args) {
    buffer_.clear();
    fmt::format_to(std::back_inserter(buffer_), "{:>4}.{:06} ", clock_.now() / second, clock_.now() % second);
    fmt::format_to(std::back_inserter(buffer_), format, std::forward<Args>(args)...);
    buffer_.push_back('\n');
    hash_ = checksum({buffer_.data(), buffer_.size()}, hash_);
    ++lines_;
    if (out_ != nullptr) std::fwrite(buffer_.data(), 1, buffer_.size(), out_);
  }

  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  [[nodiscard]] std::uint64_t lines() const { return lines_; }

 private:
  const EventQueue& clock_;
  std::FILE* out_;
  fmt::memory_buffer buffer_;
  std::uint64_t hash_ = 0;
  std::uint64_t lines_ = 0;
};

}  // namespace vow::sim

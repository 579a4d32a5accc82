// Measures the memory of the process, and keeps its resident memory close to the memory in use.
//
// glibc gives each thread an arena, and memory that is free in one arena cannot serve another. A state that
// the snapshot thread has loaded would otherwise stay resident long after the loop has replaced it.
#pragma once

#include <cstddef>

namespace vow::server {

[[nodiscard]] std::size_t resident_bytes();
// Returns the heap that is in use, including the allocator's overhead, or 0 under a sanitizer. Visits every
// free chunk while it locks the chunk's arena, which takes milliseconds on a fragmented heap.
[[nodiscard]] std::size_t allocated_bytes();

class HeapMonitor {
 public:
  // Configures the allocator, so it must be created before other threads.
  explicit HeapMonitor(std::size_t budget_bytes);
  // Measures the heap. Returns free pages to the kernel if the process uses more than half of its budget and
  // has grown since the last time. Must be called periodically.
  void tick();
  // Returns the allocated memory. Below half of the budget, it returns the resident memory, which is a
  // cheaper upper bound.
  [[nodiscard]] std::size_t heap_bytes() const { return heap_bytes_; }

 private:
  void measure(std::size_t resident);

  const std::size_t budget_bytes_;
  std::size_t trimmed_bytes_ = 0;  // the lowest resident size since the last trim
  std::size_t heap_bytes_ = 0;
  std::size_t resident_at_measurement_ = 0;
  int ticks_since_measurement_ = 0;
};

}  // namespace vow::server

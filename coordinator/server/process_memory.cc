#include "coordinator/server/process_memory.h"

#include <algorithm>
#include <fstream>

#include <malloc.h>
#include <unistd.h>

namespace vow::server {

std::size_t resident_bytes() {
  std::size_t total_pages = 0;
  std::size_t resident_pages = 0;
  std::ifstream("/proc/self/statm") >> total_pages >> resident_pages;
  return resident_pages * static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
}

std::size_t allocated_bytes() {
  const struct mallinfo2 heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;  // in the arenas, and mapped separately
}

HeapMonitor::HeapMonitor(std::size_t budget_bytes) : budget_bytes_(budget_bytes) {
  // By default, these thresholds adapt until each arena keeps 64 MiB of free memory.
  ::mallopt(M_MMAP_THRESHOLD, 2 << 20);
  ::mallopt(M_TRIM_THRESHOLD, 4 << 20);
}

void HeapMonitor::tick() {
  const std::size_t resident = resident_bytes();
  measure(resident);

  trimmed_bytes_ = std::min(trimmed_bytes_, resident);
  if (resident < budget_bytes_ / 2 || resident < trimmed_bytes_ + budget_bytes_ / 32) return;
  ::malloc_trim(0);
  trimmed_bytes_ = resident_bytes();
}

void HeapMonitor::measure(std::size_t resident) {
  // A measurement locks the arenas for milliseconds, so it is rare unless the process grows.
  constexpr int max_skipped_ticks = 10;
  const bool is_large = resident >= budget_bytes_ / 2;
  const bool has_grown = resident >= resident_at_measurement_ + budget_bytes_ / 64;
  if (is_large && !has_grown) {
    ++ticks_since_measurement_;
    if (ticks_since_measurement_ < max_skipped_ticks) return;
  }

  heap_bytes_ = is_large ? allocated_bytes() : resident;
  resident_at_measurement_ = resident;
  ticks_since_measurement_ = 0;
}

}  // namespace vow::server

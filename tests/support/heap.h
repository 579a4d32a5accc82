// Measures the memory that the process has allocated.
#pragma once

#include <cstddef>

#include <malloc.h>

namespace vow::testing {

// Includes the allocator's overhead. Returns 0 under a sanitizer, which replaces the allocator.
inline std::size_t heap_bytes() {
  const struct mallinfo2 info = ::mallinfo2();
  return info.uordblks + info.hblkhd;
}

}  // namespace vow::testing

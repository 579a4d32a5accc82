// Identifies an in-flight call on a server connection.
#pragma once

#include <cstdint>

namespace vow {

struct CallId {
  std::uint32_t io = 0;          // index of the I/O thread
  std::uint32_t connection = 0;  // connection slot in that thread
  std::uint64_t generation = 0;  // detects reuse of the slot
  std::int32_t seqid = 0;
};

}  // namespace vow

// One call of one connection, until it is answered.
#pragma once

#include <cstdint>

namespace vow {

struct CallId {
  std::uint32_t io = 0;          // which I/O thread
  std::uint32_t connection = 0;  // its slot there
  std::uint64_t generation = 0;  // of the slot
  std::int32_t seqid = 0;
};

}  // namespace vow

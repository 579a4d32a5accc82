// Divides `memory.budget` among everything that holds memory (docs/operate/memory.md).
//
//    1/3   the state quota
//    1/3   the second copy of the state, while a snapshot is written or installed
//    1/3   a fixed part for the binary, the disk and the peers, and the buffers below
#pragma once

#include <cstddef>

namespace vow::server {

inline constexpr std::size_t min_memory_budget_bytes = std::size_t{512} << 20;

// All values are in bytes.
struct MemoryShares {
  // The measured heap from which the leader rejects new work. The rest is for code, stacks, fragmentation and
  // the work that is already admitted.
  std::size_t heap = 0;

  std::size_t state = 0;
  // Limits within the state quota. They overlap, so their sum may exceed it.
  std::size_t open = 0;
  std::size_t undelivered = 0;
  std::size_t tombstones = 0;
  std::size_t sagas = 0;
  std::size_t keys = 0;
  std::size_t committed_bits = 0;

  std::size_t log = 0;
  std::size_t calls = 0;
  std::size_t client_requests = 0;   // that have not fully arrived
  std::size_t client_responses = 0;  // that the clients have not read
  std::size_t http_requests = 0;
  std::size_t http_responses = 0;
  std::size_t client_connections = 0;
  std::size_t http_connections = 0;
  std::size_t strangers = 0;  // of all three ports
  std::size_t step_connections = 0;
  std::size_t forward_connections = 0;
  std::size_t sessions = 0;
  std::size_t resources = 0;
  std::size_t recent = 0;
  std::size_t history = 0;
  // These are zero without the Seata listener.
  std::size_t seata_connections = 0;
  std::size_t seata_requests = 0;
  std::size_t seata_responses = 0;
  std::size_t seata_strangers = 0;
};

// `budget` must be at least min_memory_budget_bytes.
[[nodiscard]] constexpr MemoryShares divide_memory(std::size_t budget, bool has_seata = false) {
  constexpr std::size_t fixed_bytes = std::size_t{48} << 20;
  const std::size_t third = budget / 3;
  // The buffers take 100 parts in total, and those of the Seata listener 20 more.
  const std::size_t part = (third - fixed_bytes) / (has_seata ? 120 : 100);
  const std::size_t seata_part = has_seata ? part : 0;

  return {.heap = budget / 4 * 3,
          .state = third,
          .open = third / 8,
          .undelivered = third / 2,
          .tombstones = third / 4,
          .sagas = third / 2,
          .keys = third / 2,
          .committed_bits = third / 12,
          .log = 24 * part,
          .calls = 14 * part,
          .client_requests = 8 * part,
          .client_responses = 6 * part,
          .http_requests = 3 * part,
          .http_responses = 5 * part,
          .client_connections = 12 * part,
          .http_connections = 3 * part,
          .strangers = 7 * part,
          .step_connections = 5 * part,
          .forward_connections = 2 * part,
          .sessions = 2 * part,
          .resources = 2 * part,
          .recent = 4 * part,
          .history = 3 * part,
          .seata_connections = 9 * seata_part,
          .seata_requests = 5 * seata_part,
          .seata_responses = 4 * seata_part,
          .seata_strangers = 2 * seata_part};
}

// The memory of one item, from which a share yields a limit on their number.
namespace item_bytes {
inline constexpr std::size_t connection = 32u << 10;  // TLS state, and buffers below the size that is charged
inline constexpr std::size_t stranger = 96u << 10;    // a handshake, or TLS state and an incomplete request
// Includes the connection to the leader and one to the metadata port.
inline constexpr std::size_t seata_connection = 80u << 10;
inline constexpr std::size_t outgoing_connection = 128u << 10;
inline constexpr std::size_t session = 2u << 10;  // includes closed sessions whose principal is remembered
inline constexpr std::size_t resource = 640;
}  // namespace item_bytes

}  // namespace vow::server

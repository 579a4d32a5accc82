// Counts the round trips and statements between this process and its servers.
//
// The benchmark replaces libc's send() and recv(), through which both drivers and the SDK communicate. The counts
// therefore include the SDK's background queries, and need neither a proxy nor the SDK's cooperation.
#pragma once

#include <cstdint>

namespace vow::bench {

enum class Protocol : std::uint8_t { postgres, mysql, coordinator };

// A round trip is a read from a socket that follows a write to it.
struct Traffic {
  std::uint64_t database_round_trips = 0;
  std::uint64_t coordinator_round_trips = 0;
  std::uint64_t postgres_statements = 0;  // CommandComplete messages
};

// Count all connections to the peer of `socket`, or to a loopback port. Call them before other threads use sockets.
void watch_database(int socket, Protocol protocol);
void watch_coordinator(std::uint16_t port);

[[nodiscard]] Traffic observed_traffic();

}  // namespace vow::bench

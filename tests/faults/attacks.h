// Malicious and faulty clients.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>

#include "bench/processes.h"
#include "common/base/ids.h"

namespace vow::bench {

// The node under attack.
struct Target {
  std::uint16_t client_port = 0;
  std::uint16_t peer_port = 0;
  std::uint16_t http_port = 0;
  // The certificate of the attacking principal, and the settings of a client without one. Null without TLS.
  std::shared_ptr<tls::Context> principal{};
  std::shared_ptr<tls::Context> stranger{};
  std::atomic<bool> stopping{false};
  mutable std::atomic<std::uint64_t> handshakes{0};
};

struct Attack {
  const char* name;
  void (*run)(const Target& target);  // returns soon after `stopping` is set
  std::size_t threads = 1;
};

// Attacks that need no principal, and that a node without TLS must withstand.
[[nodiscard]] std::span<const Attack> anonymous_attacks();
// Attacks by a principal with all roles of a service, and by strangers on a node with TLS.
[[nodiscard]] std::span<const Attack> authenticated_attacks();
// Replays a ClientHello on all ports in turn, which costs the node a key exchange and a signature, and the attacker little.
void flood_handshakes(const Target& target);

}  // namespace vow::bench

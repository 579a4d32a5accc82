#include "bench/xa/traffic.h"

#include <array>
#include <atomic>
#include <bit>
#include <cstring>
#include <string_view>
#include <vector>

#include <arpa/inet.h>
#include <sys/socket.h>

namespace vow::bench {
namespace {

using SocketBytes = std::array<char, sizeof(sockaddr_storage)>;

SocketBytes peer_of(int socket) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  (void)::getpeername(socket, reinterpret_cast<sockaddr*>(&address), &size);
  return std::bit_cast<SocketBytes>(address);
}

struct WatchedServer {
  SocketBytes address;
  Protocol protocol;
};

std::vector<WatchedServer> watched_servers;
std::atomic<std::uint64_t> database_trips{0};
std::atomic<std::uint64_t> coordinator_trips{0};
std::atomic<std::uint64_t> statements_seen{0};

std::atomic<bool>& awaits_response(int socket) {
  static std::array<std::atomic<bool>, 1 << 16> flags{};
  return flags[static_cast<std::size_t>(socket) % flags.size()];
}

// A message is a type byte and a length that includes itself. PostgreSQL writes a response of up to 8 KiB in one
// piece, so a read starts with a message.
std::uint64_t count_command_completions(std::string_view messages) {
  std::uint64_t count = 0;
  for (std::size_t offset = 0; offset + 5 <= messages.size();) {
    if (messages[offset] == 'C') ++count;
    std::uint32_t length = 0;
    std::memcpy(&length, &messages[offset + 1], sizeof length);
    offset += std::size_t{1} + ntohl(length);
  }
  return count;
}

void count_response(int socket, std::string_view bytes) {
  const bool is_first_read = awaits_response(socket).exchange(false);
  const SocketBytes peer = peer_of(socket);
  for (const WatchedServer& server : watched_servers) {
    if (server.address != peer) continue;
    if (is_first_read) ++(server.protocol == Protocol::coordinator ? coordinator_trips : database_trips);
    if (server.protocol == Protocol::postgres) statements_seen += count_command_completions(bytes);
  }
}

}  // namespace

// The assembler names avoid a conflict with libc's inline wrappers.
[[gnu::visibility("default")]] ssize_t counted_send(int socket, const void* data, std::size_t size,
                                                    int flags) asm("send");
[[gnu::visibility("default")]] ssize_t counted_recv(int socket, void* data, std::size_t size,
                                                    int flags) asm("recv");

ssize_t counted_send(int socket, const void* data, std::size_t size, int flags) {
  awaits_response(socket) = true;
  return ::sendto(socket, data, size, flags, nullptr, 0);
}

ssize_t counted_recv(int socket, void* data, std::size_t size, int flags) {
  const ssize_t received = ::recvfrom(socket, data, size, flags, nullptr, nullptr);
  if (received > 0)
    count_response(socket, {static_cast<const char*>(data), static_cast<std::size_t>(received)});
  return received;
}

void watch_database(int socket, Protocol protocol) { watched_servers.push_back({peer_of(socket), protocol}); }

void watch_coordinator(std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  SocketBytes bytes{};
  std::memcpy(bytes.data(), &address, sizeof address);
  watched_servers.push_back({bytes, Protocol::coordinator});
}

Traffic observed_traffic() { return {database_trips, coordinator_trips, statements_seen}; }

}  // namespace vow::bench

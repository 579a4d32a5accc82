// An RAII socket and related helpers.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <sys/socket.h>

#include "common/base/endpoint.h"
#include "common/base/result.h"

namespace vow::net {

class Socket {
 public:
  Socket() = default;
  explicit Socket(int descriptor) : descriptor_(descriptor) {}
  Socket(Socket&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}
  Socket& operator=(Socket&& other) noexcept {
    std::swap(descriptor_, other.descriptor_);
    return *this;
  }
  ~Socket();
  [[nodiscard]] int get() const { return descriptor_; }
  [[nodiscard]] bool is_open() const { return descriptor_ >= 0; }

 private:
  int descriptor_ = -1;
};

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = 0;
};
using ResolveResult = Result<std::vector<SocketAddress>, std::string>;

// Returns at least one address. Uses the system's resolver, and may block for many seconds.
[[nodiscard]] ResolveResult resolve(const Endpoint& endpoint);
[[nodiscard]] bool is_ip_address(const std::string& host);
// Returns true if the host resolves only to loopback addresses.
[[nodiscard]] bool is_loopback(const std::string& host);

// Listens on `address` (IPv4, IPv6 or a host name), or returns an error message.
[[nodiscard]] Result<Socket, std::string> listen_tcp(const std::string& address, std::uint16_t port);
[[nodiscard]] std::uint16_t local_port(const Socket& socket);
// Returns the remote address, such as "127.0.0.1:5000" or "[::1]:5000".
[[nodiscard]] std::string remote_address(const Socket& socket);
// Returns the time since a connection last received data, or since it was established.
[[nodiscard]] std::uint64_t idle_ms(const Socket& socket);
// Ignores errors, because the options that Vow sets affect only latency.
void set_option(const Socket& socket, int level, int name, int value);
// Enables TCP_NODELAY, and keepalives to detect half-open connections.
void set_connection_options(const Socket& socket);

}  // namespace vow::net

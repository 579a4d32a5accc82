#include "common/net/socket.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

namespace vow::net {

namespace {

constexpr int backlog = 4096;

Result<Socket, std::string> listen_on(const SocketAddress& address) {
  Socket socket(::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket.is_open()) return Failure{std::string(std::strerror(errno))};

  set_option(socket, SOL_SOCKET, SO_REUSEADDR, 1);
  if (address.storage.ss_family == AF_INET6) set_option(socket, IPPROTO_IPV6, IPV6_V6ONLY, 1);

  if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address.storage), address.size) != 0) {
    return Failure{std::string(std::strerror(errno))};
  }
  if (::listen(socket.get(), backlog) != 0) return Failure{std::string(std::strerror(errno))};
  return socket;
}

// `get_name` is getsockname or getpeername. The endpoint is not set if the call fails.
Endpoint endpoint_of(const Socket& socket, decltype(::getsockname) get_name) {
  sockaddr_storage storage{};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  if (get_name(socket.get(), address, &size) != 0) return {};

  std::array<char, NI_MAXHOST> host{};
  if (::getnameinfo(address, size, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST) != 0) return {};
  // The port has the same offset in sockaddr_in6.
  return {host.data(), ntohs(reinterpret_cast<const sockaddr_in*>(address)->sin_port)};
}

bool is_loopback_address(const SocketAddress& address) {
  if (address.storage.ss_family == AF_INET6) {
    const auto* const v6 = reinterpret_cast<const sockaddr_in6*>(&address.storage);
    return IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr) != 0;
  }
  const auto* const v4 = reinterpret_cast<const sockaddr_in*>(&address.storage);
  return ntohl(v4->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

}  // namespace

Socket::~Socket() {
  if (is_open()) ::close(descriptor_);
}

ResolveResult resolve(const Endpoint& endpoint) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV;
  addrinfo* first = nullptr;
  const int error =
      ::getaddrinfo(endpoint.host.c_str(), std::to_string(endpoint.port).c_str(), &hints, &first);
  if (error != 0) {
    return Failure{fmt::format("cannot resolve host {}: {}", endpoint.host, ::gai_strerror(error))};
  }

  std::vector<SocketAddress> found;
  for (const addrinfo* entry = first; entry != nullptr; entry = entry->ai_next) {
    SocketAddress& next = found.emplace_back();
    std::memcpy(&next.storage, entry->ai_addr, entry->ai_addrlen);
    next.size = entry->ai_addrlen;
  }
  ::freeaddrinfo(first);
  return found;
}

bool is_ip_address(const std::string& host) {
  in6_addr parsed{};
  return ::inet_pton(AF_INET, host.c_str(), &parsed) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), &parsed) == 1;
}

bool is_loopback(const std::string& host) {
  const ResolveResult addresses = resolve({host, 0});
  return addresses && std::ranges::all_of(*addresses, is_loopback_address);
}

Result<Socket, std::string> listen_tcp(const std::string& address, std::uint16_t port) {
  const ResolveResult addresses = resolve({address, port});
  if (!addresses) {
    return Failure{fmt::format("cannot listen on {}: {}; use a local address", address, addresses.error())};
  }

  std::string reason;
  for (const SocketAddress& candidate : *addresses) {
    auto socket = listen_on(candidate);
    if (socket) return socket;
    reason = socket.error();
  }
  return Failure{
      fmt::format("cannot listen on {} port {}: {}; check that the port is free and the address is local",
                  address, port, reason)};
}

std::uint16_t local_port(const Socket& socket) { return endpoint_of(socket, ::getsockname).port; }

std::string remote_address(const Socket& socket) { return to_string(endpoint_of(socket, ::getpeername)); }

std::uint64_t idle_ms(const Socket& socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  ::getsockopt(socket.get(), IPPROTO_TCP, TCP_INFO, &info, &size);
  return info.tcpi_last_data_recv;
}

void set_option(const Socket& socket, int level, int name, int value) {
  ::setsockopt(socket.get(), level, name, &value, sizeof value);
}

void set_connection_options(const Socket& socket) {
  set_option(socket, IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, 30);
  set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, 10);
  set_option(socket, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

}  // namespace vow::net

// Raw loopback sockets, for tests that violate the protocol.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include "common/base/check.h"
#include "common/net/socket.h"
#include "tests/support/small_socket_buffer.h"

namespace vow::rpc {

class RawSocket {
 public:
  explicit RawSocket(net::Socket socket) : socket_(std::move(socket)) {}
  static RawSocket connect(std::uint16_t port) { return connect(port, 0); }
  // Connects with a small receive buffer, to simulate a client that does not read.
  static RawSocket connect_with_small_buffer(std::uint16_t port) { return connect(port, 4096); }
  // Also connects from 127.0.0.2, which a server counts as another host.
  static RawSocket connect_from_other_host(std::uint16_t port) {
    return connect(port, 4096, INADDR_LOOPBACK + 1);
  }

  // Returns false if the peer has closed the connection.
  bool send(std::string_view bytes) {
    while (!bytes.empty()) {
      const ssize_t written = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (written <= 0) return false;
      bytes.remove_prefix(static_cast<std::size_t>(written));
    }
    return true;
  }
  // Sends without blocking and returns the number of bytes written.
  std::size_t send_some(std::string_view bytes) {
    const ssize_t written = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    return written > 0 ? static_cast<std::size_t>(written) : 0;
  }
  // Returns the bytes received within `wait`, which may be none, or nullopt if the peer has closed.
  std::optional<std::string> receive(std::chrono::milliseconds wait = std::chrono::seconds(10)) {
    pollfd poll_fd{socket_.get(), POLLIN, 0};
    if (::poll(&poll_fd, 1, static_cast<int>(wait.count())) == 0) return "";
    std::string bytes(64u << 10, '\0');
    const ssize_t received = ::recv(socket_.get(), bytes.data(), bytes.size(), 0);
    if (received <= 0) return std::nullopt;
    bytes.resize(static_cast<std::size_t>(received));
    return bytes;
  }
  bool is_closed_within(std::chrono::milliseconds wait) {
    const auto deadline = std::chrono::steady_clock::now() + wait;
    while (std::chrono::steady_clock::now() < deadline) {
      const auto remaining =
          std::chrono::duration_cast<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
      if (!receive(std::max(remaining, std::chrono::milliseconds(1)))) return true;
    }
    return false;
  }
  [[nodiscard]] int descriptor() const { return socket_.get(); }

 private:
  static RawSocket connect(std::uint16_t port, int receive_bytes, in_addr_t source = INADDR_ANY) {
    net::Socket socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (receive_bytes > 0) testing::shrink_receive_buffer(socket.get(), receive_bytes);
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_addr.s_addr = htonl(source);
    VOW_CHECK(
        source == INADDR_ANY || ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0,
        "cannot bind the source address");
    to.sin_port = htons(port);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    VOW_CHECK(::connect(socket.get(), reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0,
              "cannot connect to port {}", port);
    return RawSocket(std::move(socket));
  }

  net::Socket socket_;
};

class RawListener {
 public:
  RawListener() {
    auto socket = net::listen_tcp("127.0.0.1", 0);
    VOW_CHECK(socket.ok(), "cannot listen on loopback");
    socket_ = std::move(*socket);
  }
  [[nodiscard]] std::uint16_t port() const { return net::local_port(socket_); }
  // Accepts the next connection, waiting up to ten seconds.
  RawSocket accept() {
    pollfd poll_fd{socket_.get(), POLLIN, 0};
    VOW_CHECK(::poll(&poll_fd, 1, 10'000) == 1, "timed out waiting for a connection");
    net::Socket accepted(::accept4(socket_.get(), nullptr, nullptr, SOCK_CLOEXEC));
    VOW_CHECK(accepted.is_open(), "cannot accept");
    return RawSocket(std::move(accepted));
  }
  bool has_connection_within(std::chrono::milliseconds wait) {
    pollfd poll_fd{socket_.get(), POLLIN, 0};
    return ::poll(&poll_fd, 1, static_cast<int>(wait.count())) == 1;
  }

 private:
  net::Socket socket_;
};

}  // namespace vow::rpc

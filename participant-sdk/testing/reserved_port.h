// A port of the loopback for a server that starts later, or again.
//
// A server that asks for any free port, stops and starts again may find that Linux has given its port to
// somebody's connection meanwhile. Here a socket is bound to the port and never listens: Linux gives the port
// to nobody else, and a server that reuses addresses (SO_REUSEADDR), as most do, may listen there.
#pragma once

#include <cstdint>
#include <stdexcept>

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

namespace vow::testing {

class HeldPort {
 public:
  HeldPort() : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    const int yes = 1;
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    const bool is_bound = ::setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
                          ::bind(socket_, any, size) == 0 && ::getsockname(socket_, any, &size) == 0;
    if (!is_bound) throw std::runtime_error("no port of the loopback is free");
    number_ = ntohs(address.sin_port);
  }
  ~HeldPort() { ::close(socket_); }
  HeldPort(const HeldPort&) = delete;
  HeldPort& operator=(const HeldPort&) = delete;

  [[nodiscard]] std::uint16_t number() const { return number_; }

 private:
  const int socket_;
  std::uint16_t number_ = 0;
};

}  // namespace vow::testing

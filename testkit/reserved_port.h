// Reserves a loopback port for a server that starts later or restarts.
//
// While a server is down, Linux may assign its ephemeral port to another connection. A bound socket that
// never listens prevents that, and still lets a server with SO_REUSEADDR listen on the port.
#pragma once

#include <cstdint>
#include <stdexcept>

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

namespace vow::testing {

class ReservedPort {
 public:
  ReservedPort() : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    const int enable = 1;
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);

    socklen_t size = sizeof address;
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    const bool is_bound = ::setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &enable, sizeof enable) == 0 &&
                          ::bind(socket_, any, size) == 0 && ::getsockname(socket_, any, &size) == 0;
    if (!is_bound) throw std::runtime_error("cannot reserve a loopback port");
    number_ = ntohs(address.sin_port);
  }
  ~ReservedPort() { ::close(socket_); }
  ReservedPort(const ReservedPort&) = delete;
  ReservedPort& operator=(const ReservedPort&) = delete;

  [[nodiscard]] std::uint16_t number() const { return number_; }

 private:
  const int socket_;
  std::uint16_t number_ = 0;
};

}  // namespace vow::testing

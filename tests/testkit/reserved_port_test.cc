#include "testkit/reserved_port.h"

#include <cerrno>

#include <gtest/gtest.h>

#include "common/net/socket.h"

namespace vow::testing {
namespace {

// Binds an ordinary socket to the port. Returns the errno, or 0 on success.
int bind_error(std::uint16_t port) {
  const net::Socket other(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return ::bind(other.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ? 0 : errno;
}

TEST(ReservedPort, StaysReservedWhileServerIsStopped) {
  const ReservedPort port;
  for (int start = 0; start < 2; ++start) {
    EXPECT_EQ(bind_error(port.number()), EADDRINUSE);
    const auto server = net::listen_tcp("127.0.0.1", port.number());
    EXPECT_TRUE(server.ok()) << server.error();
  }
}

}  // namespace
}  // namespace vow::testing

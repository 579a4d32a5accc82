// For a client that does not read what it is sent: the system takes a hundred kilobytes for it, not some megabytes.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace vow::testing {

// Before it connects.
inline void leave_little_room(int socket, int receive_bytes) {
  ::setsockopt(socket, SOL_SOCKET, SO_RCVBUF, &receive_bytes, sizeof receive_bytes);
  const int segment_bytes =
      536;  // the other side keeps room for ten, and those of the loopback interface are large
  ::setsockopt(socket, IPPROTO_TCP, TCP_MAXSEG, &segment_bytes, sizeof segment_bytes);
}

}  // namespace vow::testing

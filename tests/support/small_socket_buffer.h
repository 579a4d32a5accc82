// Limits kernel buffering to about 100 KB instead of megabytes, for clients that do not read.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace vow::testing {

// Must be called before connect().
inline void shrink_receive_buffer(int socket, int receive_bytes) {
  ::setsockopt(socket, SOL_SOCKET, SO_RCVBUF, &receive_bytes, sizeof receive_bytes);
  const int segment_bytes = 536;  // the sender buffers ten segments, and loopback segments are large
  ::setsockopt(socket, IPPROTO_TCP, TCP_MAXSEG, &segment_bytes, sizeof segment_bytes);
}

}  // namespace vow::testing

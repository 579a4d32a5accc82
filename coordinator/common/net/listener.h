// Accepts connections on one I/O thread, and distributes them among all I/O threads.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "coordinator/common/net/io_thread.h"

namespace vow::net {

class Listener {
 public:
  // Runs on `thread`, which must not be running when the listener is created or destroyed.
  Listener(ServerCore& core, Socket socket, IoThread& thread,
           const std::vector<std::shared_ptr<IoThread>>& io_threads);
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

 private:
  void accept_all();
  void admit(Socket accepted);
  void reject(std::string_view reason);

  ServerCore& core_;
  const Socket socket_;
  const std::vector<std::shared_ptr<IoThread>>& io_threads_;
  std::size_t next_ = 0;
  std::uint64_t rejected_ = 0;  // since the last log message
  std::uint64_t next_log_ms_ = 0;
  Event accept_event_;  // declared after socket_, so that it is freed before the socket is closed
  Event retry_;
};

}  // namespace vow::net

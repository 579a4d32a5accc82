// Accepts connections on one I/O thread, and distributes them among all I/O threads.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "coordinator/common/net/io_thread.h"

namespace vow::net {

class Listener {
 public:
  // Runs on `thread`, which must not be running when the listener is created or destroyed.
  Listener(ServerCore& core, Socket socket, IoThread& on, const std::vector<std::shared_ptr<IoThread>>& ios);
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

 private:
  void accept_all();
  void admit(Socket accepted);
  void refuse(std::string_view why);

  ServerCore& core_;
  const Socket socket_;
  const std::vector<std::shared_ptr<IoThread>>& ios_;
  std::size_t next_ = 0;
  std::uint64_t refused_ = 0;  // since the last log message
  std::uint64_t say_again_at_ms_ = 0;
  Event acceptable_;  // declared after socket_, so that it is freed before the socket is closed
  Event retry_;
};

}  // namespace vow::net

#include "coordinator/common/net/listener.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <sys/socket.h>

namespace vow::net {

namespace {

constexpr int max_accepts = 64;  // per iteration
constexpr std::uint64_t retry_ms = 100;
constexpr std::uint64_t log_interval_ms = 10'000;

}  // namespace

Listener::Listener(ServerCore& core, Socket socket, IoThread& thread,
                   const std::vector<std::shared_ptr<IoThread>>& io_threads)
    : core_(core),
      socket_(std::move(socket)),
      io_threads_(io_threads),
      accept_event_(thread.base(), socket_.get(), EV_READ | EV_PERSIST, [this] { accept_all(); }),
      retry_(thread.base(), -1, 0, [this] { accept_event_.enable(); }) {
  accept_event_.enable();
}

void Listener::accept_all() {
  for (int i = 0; i < max_accepts; ++i) {
    Socket accepted(::accept4(socket_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (accepted.is_open()) {
      admit(std::move(accepted));
      continue;
    }
    if (errno == EAGAIN) return;
    if (errno == EINTR || errno == ECONNABORTED || errno == EPROTO) continue;
    // Out of file descriptors or memory. An immediate retry would spin.
    core_.drop_log.write(
        fmt::format("cannot accept connections: {}; check the open file limit", std::strerror(errno)));
    accept_event_.disable();
    retry_.enable_after(retry_ms);
    return;
  }
}

void Listener::reject(std::string_view reason) {
  core_.rejected.fetch_add(1, std::memory_order_relaxed);
  ++rejected_;
  const std::uint64_t now_ms = steady_ms();
  if (now_ms < next_log_ms_) return;
  next_log_ms_ = now_ms + log_interval_ms;
  core_.drop_log.write(fmt::format("connections rejected: {}; {}", std::exchange(rejected_, 0), reason));
}

void Listener::admit(Socket accepted) {
  if (accepted.get() >= core_.options.max_descriptors) {
    return reject(fmt::format(
        "too many open files ({}); the remaining descriptors are reserved for the node: raise the "
        "limit (LimitNOFILE, ulimit -n)",
        accepted.get()));
  }
  if (core_.connections.fetch_add(1, std::memory_order_relaxed) >= core_.options.max_connections) {
    core_.connections.fetch_sub(1, std::memory_order_relaxed);
    return reject(fmt::format("the limit of {} connections is reached", core_.options.max_connections));
  }
  core_.accepted.fetch_add(1, std::memory_order_relaxed);
  set_connection_options(accepted);
  IoThread* io = io_threads_[next_++ % io_threads_.size()].get();
  // If the server stops before the task runs, destroying the task closes the socket.
  const auto shared_socket = std::make_shared<Socket>(std::move(accepted));
  io->post([io, shared_socket] { io->adopt(std::move(*shared_socket)); });
}

}  // namespace vow::net

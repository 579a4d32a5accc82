#include "coordinator/common/net/listener.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <sys/socket.h>

namespace vow::net {

namespace {

constexpr int accepts_max = 64;  // per iteration
constexpr std::uint64_t retry_ms = 100;
constexpr std::uint64_t between_lines_ms = 10'000;

}  // namespace

Listener::Listener(ServerCore& core, Socket socket, IoThread& on,
                   const std::vector<std::shared_ptr<IoThread>>& ios)
    : core_(core),
      socket_(std::move(socket)),
      ios_(ios),
      acceptable_(on.base(), socket_.get(), EV_READ | EV_PERSIST, [this] { accept_all(); }),
      retry_(on.base(), -1, 0, [this] { acceptable_.enable(); }) {
  acceptable_.enable();
}

void Listener::accept_all() {
  for (int i = 0; i < accepts_max; ++i) {
    Socket accepted(::accept4(socket_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (accepted.is_open()) {
      admit(std::move(accepted));
      continue;
    }
    if (errno == EAGAIN) return;
    if (errno == EINTR || errno == ECONNABORTED || errno == EPROTO) continue;
    // Out of file descriptors or memory. An immediate retry would spin.
    core_.drops.line(fmt::format("cannot accept connections: {}; check the open file limit",
                                 std::strerror(errno)));
    acceptable_.disable();
    retry_.enable_after(retry_ms);
    return;
  }
}

void Listener::refuse(std::string_view why) {
  core_.refused.fetch_add(1, std::memory_order_relaxed);
  ++refused_;
  const std::uint64_t now_ms = steady_ms();
  if (now_ms < say_again_at_ms_) return;
  say_again_at_ms_ = now_ms + between_lines_ms;
  core_.drops.line(fmt::format("connections rejected: {}; {}", std::exchange(refused_, 0), why));
}

void Listener::admit(Socket accepted) {
  if (accepted.get() >= core_.options.descriptors_max) {
    return refuse(
        fmt::format("too many open files ({}); the remaining descriptors are reserved for the node: raise the "
                    "limit (LimitNOFILE, ulimit -n)",
                    accepted.get()));
  }
  if (core_.connections.fetch_add(1, std::memory_order_relaxed) >= core_.options.connections_max) {
    core_.connections.fetch_sub(1, std::memory_order_relaxed);
    return refuse(fmt::format("the limit of {} connections is reached", core_.options.connections_max));
  }
  core_.accepted.fetch_add(1, std::memory_order_relaxed);
  set_connection_options(accepted);
  IoThread* io = ios_[next_++ % ios_.size()].get();
  // If the server stops before the task runs, destroying the task closes the socket.
  const auto carried = std::make_shared<Socket>(std::move(accepted));
  io->post([io, carried] { io->adopt(std::move(*carried)); });
}

}  // namespace vow::net

#include "coordinator/common/net/acceptor.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>

namespace vow::net {

Acceptor::Acceptor(const ListenOptions& options, Socket listening, Callbacks callbacks)
    : options_(options), socket_(std::move(listening)), callbacks_(std::move(callbacks)), log_(options.log) {
  loop_.post([this] { acceptable_.enable(); });
}

void Acceptor::accept() {
  constexpr std::uint64_t retry_ms = 100;
  Socket socket(::accept4(socket_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (!socket.is_open()) {
    if (errno == EAGAIN || errno == EINTR || errno == ECONNABORTED || errno == EPROTO) return;
    // The process is out of file descriptors or memory. An immediate retry would spin.
    reject(fmt::format("{}; check the open file limit", std::strerror(errno)));
    acceptable_.disable();
    return retry_.enable_after(retry_ms);
  }
  // An eviction frees a descriptor below the limit, to which the new connection moves.
  if (socket.get() >= options_.max_descriptors && callbacks_.evict())
    socket = Socket(::fcntl(socket.get(), F_DUPFD_CLOEXEC, 0));
  if (!socket.is_open() || socket.get() >= options_.max_descriptors) {
    return reject(
        "too many open files; the remaining descriptors are reserved for the node: raise the limit "
        "(LimitNOFILE, "
        "ulimit -n)");
  }
  set_connection_options(socket);
  Peer peer{.address = remote_address(socket)};
  Transport transport{.socket = std::move(socket), .peer = std::move(peer)};
  options_.tls ? start_handshake(std::move(transport)) : admit(std::move(transport));
}

void Acceptor::start_handshake(Transport transport) {
  // The three listeners of a node leave most descriptors to established connections.
  if (handshakes_.size() >=
      std::min<std::size_t>(options_.max_handshakes, options_.max_descriptors / 8 + 1)) {
    handshakes_.pop_front();
    reject("too many TLS handshakes are in progress, so the oldest was closed");
  }
  const auto entry = handshakes_.emplace(handshakes_.end());
  auto done = [this, entry, address = transport.peer.address](Result<Transport, std::string> result) {
    handshakes_.erase(entry);
    if (result) return admit(*std::move(result));
    if (result.error().empty()) return;
    ++handshake_failures_;
    options_.on_handshake_failure(address, result.error());
  };
  entry->emplace(loop_, *options_.tls, std::move(transport),
                 Handshake::Options{.requires_node = options_.requires_node,
                                    .timeout_ms = options_.handshake_timeout_ms},
                 std::move(done));
}

void Acceptor::admit(Transport transport) {
  if (open() >= options_.max_connections && !callbacks_.evict())
    return reject(fmt::format("the limit of {} connections is reached", options_.max_connections));
  ++accepted_;
  transport.slot = slot_;
  callbacks_.on_accept(std::make_shared<Transport>(std::move(transport)));
}

void Acceptor::reject(std::string_view reason) {
  ++rejected_;
  log_(fmt::format("rejected a connection to port {}: {}", local_port(socket_), reason));
}

}  // namespace vow::net

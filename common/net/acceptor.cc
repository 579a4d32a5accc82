#include "common/net/acceptor.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>

namespace vow::net {

namespace {

// The listeners of a node share its file descriptors.
ConnectionTable::Limits table_limits(const ListenOptions& options) {
  const auto descriptors = static_cast<std::size_t>(options.max_descriptors);
  return {.connections = std::min(options.max_connections, descriptors / 2),
          .strangers = std::min(options.max_strangers, descriptors / 8 + 1),
          .bytes = {options.max_total_partial_bytes, options.max_total_unsent_bytes}};
}

}  // namespace

Acceptor::Acceptor(const ListenOptions& options, Socket listening, Callbacks callbacks)
    : options_(options),
      socket_(std::move(listening)),
      callbacks_(std::move(callbacks)),
      log_(options.log),
      table_(std::make_shared<ConnectionTable>(table_limits(options))) {
  loop_.post([this] { acceptable_.enable(); });
}

void Acceptor::accept() {
  constexpr std::uint64_t retry_ms = 100;
  Socket socket(::accept4(socket_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (!socket.is_open()) {
    if (errno == EAGAIN || errno == EINTR || errno == ECONNABORTED || errno == EPROTO) return;
    // Stop accepting for a while, because the process is out of file descriptors or memory. The connection
    // stays queued, so an immediate retry would spin.
    reject(fmt::format("{}; check the open file limit", std::strerror(errno)));
    acceptable_.disable();
    retry_.enable_after(retry_ms);
    return;
  }

  // Keep the descriptors from the limit on free for the node's own files. If the new connection has one of
  // them, evict another connection, and move the new one to the descriptor that this frees.
  if (socket.get() >= options_.max_descriptors && callbacks_.evict()) {
    socket = Socket(::fcntl(socket.get(), F_DUPFD_CLOEXEC, 0));
  }
  if (!socket.is_open() || socket.get() >= options_.max_descriptors) {
    reject(
        "too many open files; the remaining descriptors are reserved for the node: "
        "raise the limit (LimitNOFILE, ulimit -n)");
    return;
  }

  if (options_.tls && should_shed(socket)) {
    reject("TLS handshakes arrive faster than this node completes them; give the node more CPU time");
    return;
  }

  // Check admission and capacity now if the peer's identity cannot change. With TLS, both are checked after
  // the handshake.
  set_connection_options(socket);
  Peer peer{.address = remote_address(socket)};
  if (!options_.tls && !options_.admits(peer)) {
    ++rejected_;
    return;
  }
  const bool is_stranger = options_.tls || options_.requires_authentication;
  if (!is_stranger && !has_capacity()) return;

  auto slot = std::make_shared<ConnectionSlot>(table_, socket.get(), peer.address, is_stranger);
  Transport transport{.socket = std::move(socket), .peer = std::move(peer), .slot = std::move(slot)};
  if (options_.tls) {
    start_handshake(std::move(transport));
  } else {
    admit(std::move(transport));
  }
}

// The kernel queues connections in order of arrival. If the queue outlasts the clients' connect timeout, every
// handshake is computed for a client that has left, and their retries keep the queue that long forever.
bool Acceptor::should_shed(const Socket& socket) {
  constexpr std::uint64_t max_wait_ms = 1'000;  // half of the SDKs' connect timeout
  constexpr std::size_t tolerated = 8;          // a pause of the process alone does not mean overload

  const bool is_late = idle_ms(socket) > max_wait_ms;
  consecutive_late_connections_ = is_late ? consecutive_late_connections_ + 1 : 0;
  return consecutive_late_connections_ > tolerated;
}

void Acceptor::start_handshake(Transport transport) {
  const auto entry = handshakes_.emplace(handshakes_.end());
  auto done = [this, entry, address = transport.peer.address](Result<Transport, std::string> result) {
    handshakes_.erase(entry);
    if (!result) {
      if (!result.error().empty()) options_.on_handshake_failure(address, result.error());
      return;
    }
    if (!options_.admits(result->peer)) {
      ++rejected_;
      return;
    }

    // A connection that must still authenticate remains a stranger.
    result->slot->end_silence();
    if (!options_.requires_authentication || result->peer.is_node) {
      if (!has_capacity()) return;
      result->slot->trust();
    }
    admit(*std::move(result));
  };

  const Handshake::Options options{.requires_node = options_.requires_node,
                                   .timeout_ms = options_.handshake_timeout_ms,
                                   .on_hello = [slot = transport.slot.get()] { slot->end_silence(); }};
  entry->emplace(loop_, *options_.tls, std::move(transport), options, std::move(done));
}

bool Acceptor::has_capacity() {
  if (table_->stats().admitted.connections < options_.max_connections) return true;
  const bool evicted = callbacks_.evict();
  if (evicted) return true;

  reject(fmt::format("the limit of {} connections is reached", options_.max_connections));
  return false;
}

void Acceptor::admit(Transport transport) {
  ++accepted_;
  callbacks_.on_accept(std::make_shared<Transport>(std::move(transport)));
}

void Acceptor::reject(std::string_view reason) {
  ++rejected_;
  log_(fmt::format("rejected a connection to port {}: {}", local_port(socket_), reason));
}

}  // namespace vow::net

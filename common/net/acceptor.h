// Accepts the connections of one listening socket, within limits on their number. It performs TLS handshakes
// on its own thread, so that they never delay established connections.
#pragma once

#include <atomic>
#include <functional>
#include <limits>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/log_line.h"
#include "common/net/connection_table.h"
#include "common/net/handshake.h"
#include "common/net/throttled_log.h"

namespace vow::net {

struct ListenOptions {
  std::string address = "127.0.0.1";  // IPv4, IPv6 or a host name
  std::uint16_t port = 0;             // 0 selects a free port
  std::size_t max_connections = 10'000;
  // Connections with a file descriptor at or above this number are rejected, which reserves the remaining
  // descriptors. The kernel assigns the lowest free descriptor, so this also limits the open files.
  int max_descriptors = std::numeric_limits<int>::max();

  std::shared_ptr<const tls::Context> tls;  // null for plain connections
  bool requires_node = false;               // with TLS, only members of the cluster may connect
  std::uint64_t handshake_timeout_ms = 10'000;
  // If set, a connection is a stranger until the server assigns it to a principal; otherwise until its
  // handshake ends.
  bool requires_authentication = false;
  std::size_t max_strangers = 512;
  std::size_t max_total_partial_bytes = 64u << 20;  // requests that have not fully arrived
  std::size_t max_total_unsent_bytes = 256u << 20;
  // Runs on the acceptor's thread. It is not called for a client that disconnects without sending anything.
  std::function<void(const std::string& address, const std::string& reason)> on_handshake_failure =
      [](const std::string&, const std::string&) {};
  // Returns false to close a new connection, after its handshake if any. Runs on the acceptor's thread.
  std::function<bool(const Peer&)> admits = [](const Peer&) { return true; };

  // Receives rate-limited warnings, on any thread.
  LogSink log = [](const LogLine&) {};
};

class Acceptor {
 public:
  // Both run on the acceptor's thread.
  struct Callbacks {
    std::function<void(std::shared_ptr<Transport>)> on_accept;
    // Closes a connection to make room for a new one. Returns false if none may be closed.
    std::function<bool()> evict = [] { return false; };
  };

  Acceptor(const ListenOptions& options, Socket listening, Callbacks callbacks);
  ~Acceptor() { stop(); }

  // Stops accepting. No callback runs afterwards.
  void stop() { loop_.stop(); }

  // These functions are thread-safe.
  [[nodiscard]] ConnectionTable::Stats connections() const { return table_->stats(); }
  [[nodiscard]] std::uint64_t accepted() const { return accepted_; }
  [[nodiscard]] std::uint64_t rejected() const { return rejected_; }

 private:
  void accept();
  // Returns true if a new TLS connection must be closed, because handshakes arrive faster than they finish.
  [[nodiscard]] bool should_shed(const Socket& socket);
  void start_handshake(Transport transport);
  // Returns false, and counts a rejection, if no further connection may be trusted.
  [[nodiscard]] bool has_capacity();
  void admit(Transport transport);
  void reject(std::string_view reason);

  const ListenOptions options_;
  const Socket socket_;
  const Callbacks callbacks_;
  ThrottledLog log_;
  const std::shared_ptr<ConnectionTable> table_;
  std::atomic<std::uint64_t> accepted_ = 0;
  std::atomic<std::uint64_t> rejected_ = 0;
  EventLoop loop_{"vow-accept"};
  std::list<std::optional<Handshake>> handshakes_;  // oldest first
  std::size_t consecutive_late_connections_ = 0;
  Event acceptable_{loop_, socket_.get(), EV_READ, [this] { accept(); }};
  Event retry_{loop_, [this] { acceptable_.enable(); }};
};

}  // namespace vow::net

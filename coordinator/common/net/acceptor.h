// Accepts the connections of one listening socket, within limits on their number. It performs TLS handshakes on its own
// thread, so that they never delay established connections.
#pragma once

#include <atomic>
#include <functional>
#include <limits>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "coordinator/common/net/handshake.h"
#include "coordinator/common/net/throttled_log.h"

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
  // A further connection closes the oldest handshake, so strangers cannot occupy the slots by staying silent.
  std::size_t max_handshakes = 512;
  // Runs on the acceptor's thread. It is not called for a client that disconnects without sending anything.
  std::function<void(const std::string& address, const std::string& reason)> on_handshake_failure =
      [](const std::string&, const std::string&) {};

  // Receives rate-limited warnings, on any thread.
  std::function<void(const std::string&)> log = [](const std::string&) {};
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

  // These counters are thread-safe.
  [[nodiscard]] std::size_t open() const { return static_cast<std::size_t>(slot_.use_count() - 1); }
  [[nodiscard]] std::uint64_t accepted() const { return accepted_; }
  [[nodiscard]] std::uint64_t rejected() const { return rejected_; }
  [[nodiscard]] std::uint64_t handshake_failures() const { return handshake_failures_; }

 private:
  void accept();
  void start_handshake(Transport transport);
  void admit(Transport transport);
  void reject(std::string_view reason);

  const ListenOptions options_;
  const Socket socket_;
  const Callbacks callbacks_;
  ThrottledLog log_;
  const std::shared_ptr<void> slot_ = std::make_shared<char>();  // each open connection holds a reference
  std::atomic<std::uint64_t> accepted_ = 0;
  std::atomic<std::uint64_t> rejected_ = 0;
  std::atomic<std::uint64_t> handshake_failures_ = 0;
  EventLoop loop_{"vow-accept"};
  std::list<std::optional<Handshake>> handshakes_;  // oldest first
  Event acceptable_{loop_, socket_.get(), EV_READ, [this] { accept(); }};
  Event retry_{loop_, [this] { acceptable_.enable(); }};
};

}  // namespace vow::net

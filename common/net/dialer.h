// Opens one outgoing connection: resolves the host name, tries its addresses in turn, and performs the TLS
// handshake.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/net/handshake.h"

namespace vow::net {

struct DialOptions {
  Endpoint endpoint;
  // Includes name resolution. Each address gets an equal share of the remaining time, so that one that drops
  // packets does not starve the others.
  std::uint64_t timeout_ms = 5'000;
  std::size_t first_address = 0;              // modulo the number of addresses
  std::shared_ptr<const tls::Context> tls{};  // null for a plain connection
  bool requires_node = false;                 // with TLS, the server must be a member of the cluster
  // May block, so it runs on a thread of its own.
  std::function<ResolveResult(const Endpoint&)> resolve_name = resolve;
};

struct DialError {
  std::string message;
  bool is_refused = false;     // nothing listens at any of the addresses
  bool is_unresolved = false;  // the host name has no address
};

class Dialer {
 public:
  using Done = std::function<void(Result<Transport, DialError>)>;

  // Calls `done` once, later, on the loop. `done` may destroy the dialer. Destroying it earlier cancels the
  // attempt.
  Dialer(EventLoop& loop, DialOptions options, Done done);

  Dialer(const Dialer&) = delete;
  Dialer& operator=(const Dialer&) = delete;

 private:
  void on_resolved(const ResolveResult& addresses);
  void try_next_address();
  void on_connect_result(int error);
  void on_connected();
  [[nodiscard]] std::uint64_t remaining_ms() const;
  void finish(Result<Transport, DialError> result);

  EventLoop& loop_;
  const DialOptions options_;
  Done done_;
  const std::uint64_t deadline_ms_;
  std::shared_ptr<void> lookup_ =
      std::make_shared<char>();  // the result of the lookup is wanted while this exists
  std::vector<SocketAddress> addresses_;
  std::size_t attempts_ = 0;
  bool is_refused_ = true;
  Socket socket_;
  Event connected_;
  Event timer_;
  std::optional<Handshake> handshake_;
};

}  // namespace vow::net

// Performs the TLS handshake of one accepted or dialed connection, without blocking.
#pragma once

#include <functional>
#include <string>

#include "common/net/stream.h"
#include "common/tls/context.h"

namespace vow::net {

class Handshake {
 public:
  struct Options {
    std::string host{};          // the name that the server's certificate must have; empty on the server
    bool requires_node = false;  // the peer must present the certificate of a node
    std::uint64_t timeout_ms = 0;
    std::function<void()> on_hello{};  // called while the handshake continues after this side's first message
  };
  // On the server, the error is empty if the client disconnected without sending, as a TCP health check does.
  using Done = std::function<void(Result<Transport, std::string>)>;

  // Calls `done` once, later, on the loop. `done` may destroy this object. `context` must outlive it.
  Handshake(EventLoop& loop, const tls::Context& context, Transport transport, const Options& options,
            Done done);

  Handshake(const Handshake&) = delete;
  Handshake& operator=(const Handshake&) = delete;

 private:
  void proceed();
  void finish(Result<Transport, std::string> result);

  const tls::Context& context_;
  const Options options_;
  Transport transport_;
  Done done_;
  Event readable_;
  Event writable_;
  Event timer_;
};

}  // namespace vow::net

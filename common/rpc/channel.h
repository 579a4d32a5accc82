// A thread-safe RPC channel that multiplexes calls over one connection.
//
// - Each call completes exactly once, by its deadline, whatever the server does. Late responses are dropped.
// - An exception or an unexpected response affects no other call.
// - The caller never blocks on the network.
//
//                a call                      connected                       error or end of stream
//    down ─────────────────▶ connecting ───────────────▶ up ──────────────────────────────────────▶ down
//                                │ error, or connect_timeout_ms
//                                ▼
//                            backoff ──a call after the backoff──▶ connecting
//
//    down        idle; the next call connects
//    connecting  calls are queued
//    up          calls are sent immediately
//    backoff     calls fail immediately as `unsent`, so that the caller can try another address. Also entered
//                when the server closes a connection without having responded
//
// When the connection fails, calls with no bytes sent fail as `unsent`, and the others as `no_response`.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/base/random.h"
#include "common/net/event_loop.h"
#include "common/rpc/caller.h"
#include "common/tls/context.h"

namespace vow::rpc {

struct ChannelOptions {
  std::string host = "127.0.0.1";  // IPv4, IPv6 or a name
  std::uint16_t port = 0;
  net::MessageLimits limits{};
  std::uint32_t max_frame_bytes = 16u << 20;
  // Above these limits, calls fail immediately as `unsent`.
  std::size_t max_calls_in_flight = 65'536;
  std::size_t max_unsent_bytes = 64u << 20;
  std::uint64_t connect_timeout_ms = 5'000;
  // Bounds of the exponential reconnect backoff (base/backoff.h).
  std::uint64_t initial_backoff_ms = 20;
  std::uint64_t max_backoff_ms = 2'000;
  std::uint64_t seed = 1;
  std::size_t first_address = 0;  // which of the host's addresses to try first, modulo their number

  std::shared_ptr<const tls::Context> tls{};  // null for a plain connection
  bool requires_node = false;                 // with TLS, the server must be a member of the cluster
  // A frame with a negative seqid that is sent first on every connection, such as a call that presents a
  // token. Its response is dropped.
  std::string greeting{};
};

class Channel final : public Caller {
 public:
  // `loop` must outlive the channel.
  Channel(net::EventLoop& loop, const ChannelOptions& options);
  // Calls close().
  ~Channel() override;

  // Fails pending calls, as on a connection failure, and all later ones as `unsent`. Idempotent. Must not be
  // called from a callback of this channel.
  void close();

  // `done` runs on the loop, or immediately on this thread if the call cannot be sent. It may make
  // further calls, but must not block.
  void call(CallFrame& frame, CallTimeout timeout, CallCallback done) override;
  // Must not be called on the loop.
  void call_and_wait(CallFrame& frame, CallTimeout timeout, const CallCallback& done) override;

  struct Stats {
    std::uint64_t calls = 0;
    std::uint64_t connects = 0;         // successful ones
    std::uint64_t failed_connects = 0;  // includes connections closed without a response
    std::uint64_t late_responses = 0;
    std::size_t in_flight = 0;
  };
  [[nodiscard]] Stats stats() const;

 private:
  class Link;
  net::EventLoop& loop_;
  const std::shared_ptr<Link> link_;
};

}  // namespace vow::rpc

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

#include "coordinator/common/base/random.h"
#include "coordinator/common/rpc/caller.h"
#include "coordinator/common/rpc/reactor.h"

namespace vow::rpc {

struct ChannelOptions {
  std::string host = "127.0.0.1";  // IPv4, IPv6 or a name
  std::uint16_t port = 0;
  net::MessageLimits limits{};
  std::uint32_t frame_bytes_max = 16u << 20;
  // Above these limits, calls fail immediately as `unsent`.
  std::size_t calls_in_flight_max = 65'536;
  std::size_t unsent_bytes_max = 64u << 20;
  std::uint64_t connect_ms_max = 5'000;
  // Bounds of the exponential reconnect backoff (base/backoff.h).
  std::uint64_t back_off_ms = 20;
  std::uint64_t back_off_ms_max = 2'000;
  std::uint64_t seed = 1;
};

class Channel final : public Caller {
 public:
  // `reactor` must outlive the channel.
  Channel(Reactor& reactor, const ChannelOptions& options);
  // Fails pending calls, as on a connection failure. Must not be called from a callback.
  ~Channel() override;

  // `done` runs on the reactor thread, or immediately on this thread if the call cannot be sent. It may make
  // further calls, but must not block.
  void call(CallFrame& frame, CallTimeout timeout, CallDone done) override;
  // Must not be called on the reactor thread.
  void call_and_wait(CallFrame& frame, CallTimeout timeout, const CallDone& done) override;

  struct Figures {
    std::uint64_t calls = 0;
    std::uint64_t connects = 0;         // successful ones
    std::uint64_t failed_connects = 0;  // includes connections closed without a response
    std::uint64_t late_answers = 0;
    std::size_t in_flight = 0;
  };
  [[nodiscard]] Figures figures() const;

 private:
  class Link;
  Reactor& reactor_;
  const std::unique_ptr<Link> link_;
};

}  // namespace vow::rpc

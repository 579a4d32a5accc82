// A server for framed protocols, by default Thrift's binary protocol, on a few libevent I/O threads.
//
// - Calls on a connection are pipelined. Responses are sent as they become ready, matched by seqid.
// - No thread blocks on a call. Responses may come from any thread and are sent in batches.
// - The options bound memory use, whatever clients do. Memory is never allocated for a declared length.
// - A misbehaving client affects only its own connection. Disconnects are logged, with rate limiting.
//
// A connection is paused while it has max_calls_in_flight calls or max_unsent_bytes of output. It is closed
// if:
// - a frame or message is malformed or too large;
// - a frame stays incomplete for frame_timeout_ms;
// - the first call does not arrive within first_call_timeout_ms;
// - the client reads no pending output for write_timeout_ms;
// - it is idle for idle_timeout_ms; or
// - it would exceed a limit of connection_table.h.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/net/acceptor.h"
#include "common/net/frame_reader.h"
#include "common/net/service.h"

namespace vow::net {

struct ServerOptions : ListenOptions {
  std::size_t io_threads = 2;
  std::string thread_name = "vow-rpc";  // at most 12 characters; an index is appended

  // The service limits the strings and containers within a frame.
  std::uint32_t max_frame_bytes = 1u << 20;
  // With another format than the default, the service uses Io::send() and Io::end_call() to respond.
  FrameFormat frame_format{};

  // Per-connection limits.
  std::size_t max_calls_in_flight = 1024;
  std::size_t max_unsent_bytes = 1u << 20;  // pauses; four times this plus one response closes
  std::uint64_t write_timeout_ms = 10'000;
  std::uint64_t idle_timeout_ms = 300'000;
  std::uint64_t frame_timeout_ms = 10'000;
  std::uint64_t first_call_timeout_ms = 30'000;
};

// Cumulative counters, except for the gauges `connections`, `calls_in_flight`, `partial_bytes` and
// `unsent_bytes`.
struct ServerStats {
  std::uint64_t connections = 0;
  std::uint64_t accepted = 0;
  std::uint64_t rejected = 0;  // over max_connections, max_descriptors or max_strangers
  std::uint64_t dropped = 0;   // closed by the server for misbehavior
  std::uint64_t calls = 0;
  std::uint64_t calls_in_flight = 0;
  std::uint64_t pauses = 0;  // times that backpressure paused a connection
  std::uint64_t bytes_in = 0;
  std::uint64_t bytes_out = 0;
  std::uint64_t partial_bytes = 0;
  std::uint64_t unsent_bytes = 0;
};

class Server {
 public:
  Server(const ServerOptions& options, std::shared_ptr<Service> service);
  // Calls stop().
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // Starts listening. Returns the port or an error message.
  [[nodiscard]] Result<std::uint16_t, std::string> start();
  // Closes all connections and joins the threads. Pending calls receive no response.
  void stop();

  // Thread-safe between start() and stop().
  [[nodiscard]] ServerStats stats() const;

 private:
  class Impl;
  ServerOptions options_;
  std::shared_ptr<Service> service_;
  std::unique_ptr<Impl> impl_;
};

}  // namespace vow::net

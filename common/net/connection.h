// A server connection, owned by one I/O thread.
//
//             too many calls in flight, or too many unsent bytes
//    reading ───────────────────────────────────────────────────▶ paused
//       │    ◀───────────────────────────────────────────────────    │
//       │                 down to half of the limits                 │
//       └──────────────▶ closed ◀────────────────────────────────────┘
//           end of stream, I/O error, protocol violation, timeout
//
//    reading   input is split into frames, and each frame is dispatched as a call
//    paused    nothing is read; undispatched input (at most one read and one frame) stays buffered
//    closed    final; the I/O thread destroys the connection at the end of the iteration
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/net/frame_reader.h"
#include "common/net/server.h"
#include "common/net/stream.h"

namespace vow::net {

class IoThread;

// State shared by the I/O threads of a server.
struct ServerCore {
  ServerCore(const ServerOptions& server_options, Service& server_service)
      : options(server_options), service(server_service), log(options.log, 5, 1'000) {}

  const ServerOptions options;
  Service& service;
  ThrottledLog log;
};

class Connection final : private Stream::Handler {
 public:
  // `id` identifies the connection in its calls.
  Connection(ServerCore& core, IoThread& io, Transport transport, const CallId& id);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Closes the connection. A non-empty `reason` describes client misbehavior and is logged.
  void close(std::string_view reason = {});

  [[nodiscard]] const Peer& peer() const { return stream_.peer(); }
  [[nodiscard]] ConnectionSlot& slot() const { return stream_.slot(); }

  // Starts a response frame and returns the output buffer.
  [[nodiscard]] std::string& begin_response();
  void end_response();
  void end_call();
  void send(std::string_view frame);
  // Sends as much buffered output as the socket accepts.
  void flush();
  // Returns true if the connection is paused and usage has fallen to half of the limits.
  [[nodiscard]] bool can_resume() const;
  // Dispatches buffered input and resumes reading.
  void resume();
  // Closes the connection if one of its timeouts has expired.
  void check_timeouts(std::uint64_t now_ms);
  // Whether the connection is scheduled for a flush at the end of the iteration.
  bool is_scheduled = false;

 private:
  enum class State : std::uint8_t { reading, paused, closed };

  void on_data(Bytes input) override;
  void on_sent() override;
  void on_end(const std::string&) override { close(); }
  void dispatch(Bytes input);
  [[nodiscard]] bool is_full() const;
  void pause();
  [[nodiscard]] std::size_t unsent() const { return stream_.unsent(); }

  ServerCore& core_;
  IoThread& io_;
  const CallId id_;
  State state_ = State::reading;
  Stream stream_;

  FrameReader frame_reader_;
  std::size_t calls_in_flight_ = 0;
  bool has_received_call_ = false;  // whether any call has arrived

  std::size_t frame_begin_ = 0;
  std::size_t last_response_bytes_ = 0;

  // When the partial frame started, when the client last accepted output, and when any I/O last occurred.
  std::uint64_t partial_since_ms_ = 0;
  std::uint64_t last_write_ms_ = 0;
  std::uint64_t last_activity_ms_ = 0;
};

}  // namespace vow::net

// The interface between a server and its service.
//
//    any connection ──frame──▶ Service::call()           on the connection's I/O thread
//                              Service::on_batch_end()   on that thread, after all received calls
//    any thread ────────────▶ Io::post()                 returns responses to that thread
//    I/O thread ────────────▶ Io::begin_response()       buffers them until the end of the iteration
//
// The service chooses where calls execute. None of its methods may block.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/call_id.h"
#include "common/net/connection_table.h"
#include "common/net/event_loop.h"
#include "common/net/peer.h"

namespace vow::net {

// A service's view of an I/O thread.
class Io {
 public:
  virtual ~Io() = default;
  // Returns the thread's index, as in CallId::io.
  [[nodiscard]] virtual std::uint32_t index() const = 0;

  [[nodiscard]] virtual EventLoop& loop() = 0;

  // Runs `task` on the I/O thread, in FIFO order. Thread-safe. Tasks posted together share one wakeup. Tasks
  // posted after the server has stopped are dropped.
  virtual void post(std::function<void()> task) = 0;

  // The methods below must be called on the I/O thread. Each call is completed exactly once, by
  // end_response() or end_call(). They do nothing if the connection has closed.

  // Returns the buffer to append the response message to before end_response(), or null if the connection has
  // closed.
  [[nodiscard]] virtual std::string* begin_response(const CallId& call) = 0;
  virtual void end_response(const CallId& call) = 0;
  // Completes a call without sending anything.
  virtual void end_call(const CallId& call) = 0;
  // Buffers a whole frame until the end of the iteration. The frame completes no call.
  virtual void send(const CallId& connection, std::string_view frame) = 0;

  // Calls Service::on_batch_end() after this delay, even if no call arrives. Replaces an earlier request.
  virtual void wake_after(std::uint64_t ms) = 0;

  // These two functions return null if the connection has closed.
  [[nodiscard]] virtual const Peer* peer(const CallId& connection) = 0;
  [[nodiscard]] virtual ConnectionSlot* slot(const CallId& connection) = 0;
  // Sends the buffered responses that the socket accepts, and closes the connection. A non-empty `reason` is
  // logged.
  virtual void close(const CallId& connection, std::string_view reason) = 0;
};

class Service {
 public:
  virtual ~Service() = default;
  // Called once, before the first call.
  virtual void on_start(const std::vector<std::shared_ptr<Io>>& io_threads) = 0;
  // Handles one message, as delimited by the server's FrameFormat, which is valid until this method returns.
  // The service reads the seqid from the message; `id.seqid` is unset. Returns an empty string, or an error
  // message if the call is malformed, which closes the connection.
  [[nodiscard]] virtual std::string call(Io& io, CallId id, std::span<const std::uint8_t> message) = 0;
  // Called before the first call of a connection, and when it has closed.
  virtual void on_open(Io&, const CallId& /*connection*/) {}
  virtual void on_close(Io&, const CallId& /*connection*/) {}
  // Called on each I/O thread after it has dispatched all received calls.
  virtual void on_batch_end(Io& io) = 0;
};

}  // namespace vow::net

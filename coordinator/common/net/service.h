// What a server serves, and how answers find their way back.
//
//   any connection ──frame──▶ Service::call()          on the I/O thread of that connection
//                             Service::end_of_burst()  there, when all that had arrived was handed over
//   any thread ────────────▶ Io::post()                takes answers back to that thread
//   I/O thread ────────────▶ Io::begin_answer()        writes them; they leave when the burst ends
//
// A service decides itself where calls are carried out. It must not block in any of its functions.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/common/base/call_id.h"

namespace vow::net {

// One I/O thread, as services see it.
class Io {
 public:
  virtual ~Io() = default;
  // As in CallId::io.
  [[nodiscard]] virtual std::uint32_t index() const = 0;

  // From any thread: runs `task` on the I/O thread, soon and in order. All tasks that were posted since that
  // thread last looked share one wake-up. After the server has stopped, tasks are dropped.
  virtual void post(std::function<void()> task) = 0;

  // The functions below are for the I/O thread alone. Each call is ended once: by an answer, by
  // end_silently() or by drop(). If its connection is gone, nothing happens.

  // Returns the text to which the answer's message is to be appended before end_answer() is called. Null if
  // the connection is gone.
  [[nodiscard]] virtual std::string* begin_answer(const CallId& call) = 0;
  virtual void end_answer(const CallId& call) = 0;
  // Ends a call that needs no answer.
  virtual void end_silently(const CallId& call) = 0;
  // Closes the connection: `why` goes to the log.
  virtual void drop(const CallId& call, std::string_view why) = 0;
};

class Service {
 public:
  virtual ~Service() = default;
  // Before the first call.
  virtual void attached(const std::vector<std::shared_ptr<Io>>& ios) = 0;
  // Takes one complete Thrift message, without the length of its frame. `id.seqid` is not set yet: it is to
  // be read from the message, which is valid until this returns. If the message is malformed, this returns
  // why, and the connection is closed; otherwise it returns an empty text.
  [[nodiscard]] virtual std::string call(Io& io, CallId id, std::span<const std::uint8_t> message) = 0;
  // The connection has closed: no more calls of it will come.
  virtual void closed(Io&, const CallId& /*of the connection; no call of it*/) {}
  // On each I/O thread, after it has handed over all calls that had arrived.
  virtual void end_of_burst(Io& io) = 0;
};

}  // namespace vow::net

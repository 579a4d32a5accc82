// One connection of a server, on its I/O thread.
//
//            too many calls in flight, or too many unsent bytes
//   reading ───────────────────────────────────────────────────▶ paused
//      │    ◀───────────────────────────────────────────────────    │
//      │                    half of the limits                      │
//      └──────────────▶ closed ◀────────────────────────────────────┘
//          end of the stream, an error, misbehaviour, silence
//
//   reading   whatever arrives is cut into frames, and each is a call
//   paused    nothing is read. Bytes not yet handed over are kept: at most one read and a frame
//   closed    final; the I/O thread destroys the connection at the end of its turn
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "coordinator/common/net/events.h"
#include "coordinator/common/net/frame_reader.h"
#include "coordinator/common/net/server_core.h"
#include "coordinator/common/net/socket.h"

namespace vow::net {

class IoThread;

class Connection {
 public:
  // `id` identifies the connection in its calls.
  Connection(ServerCore& core, IoThread& io, Socket socket, const CallId& id);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  [[nodiscard]] bool is_closed() const { return state_ == State::closed; }
  // Closes the connection. `why` is given, and logged, if the client has misbehaved.
  void close(std::string_view why = {});

  // The buffer in which the answers of this turn are collected.
  [[nodiscard]] std::string& begin_answer();
  void end_answer();
  // One of the calls in flight has ended.
  void ended_call();
  // Sends the collected answers, as far as the socket accepts them.
  void flush();
  // The connection is paused, but has fallen to half of the limits.
  [[nodiscard]] bool can_resume() const;
  // Hands over what was kept, then reads again.
  void resume();
  // Closes the connection if one of its time limits has passed.
  void sweep(std::uint64_t now_ms);
  // Whether it is in the I/O thread's list of connections that have work at the end of the turn.
  bool is_listed = false;

 private:
  enum class State : std::uint8_t { reading, paused, closed };

  void readable();
  void hand_over(Bytes arrived);
  [[nodiscard]] bool is_full() const;
  void pause();
  [[nodiscard]] std::size_t unsent() const { return out_.size() - sent_; }

  ServerCore& core_;
  IoThread& io_;
  const Socket socket_;
  const CallId id_;
  State state_ = State::reading;
  Event readable_;
  Event writable_;

  FrameCutter cutter_;
  std::size_t partial_charged_ = 0;
  std::size_t calls_in_flight_ = 0;
  bool called_ = false;  // whether a first call has arrived

  std::string out_;
  std::size_t sent_ = 0;  // of out_
  std::size_t frame_begin_ = 0;
  std::size_t last_answer_bytes_ = 0;
  std::size_t unsent_charged_ = 0;

  // When the incomplete frame began, when the client last took answers, and when anything last happened.
  std::uint64_t partial_since_ms_ = 0;
  std::uint64_t taken_ms_ = 0;
  std::uint64_t active_ms_ = 0;
};

}  // namespace vow::net

// The inside of a channel: what all threads share, under a mutex, and what belongs to the reactor's thread.
#pragma once

#include <mutex>
#include <string>

#include "coordinator/common/net/frame_reader.h"
#include "coordinator/common/net/socket.h"
#include "coordinator/common/rpc/channel.h"
#include "coordinator/common/rpc/pending_calls.h"

struct addrinfo;

namespace vow::rpc {

class Channel::Link final : public Reactor::Member {
 public:
  Link(Reactor& reactor, const ChannelOptions& options);

  void call(CallFrame& frame, CallTimeout timeout, CallDone done);
  [[nodiscard]] Figures figures() const;

  // What follows is for the reactor's thread alone.
  void end_of_turn() override;
  // Closes the channel for ever.
  void close();
  // The name has been resolved. If it could not be, `found` is null and `why` says why.
  void resolved(const addrinfo* found, const std::string& why);

 private:
  struct Resolving;
  enum class State : std::uint8_t { down, connecting, up, waiting, closed };

  // A call that was made on the reactor's thread, such as by a callback. All such calls of a turn are added
  // together at its end, under one lock. Their frames are in `staged_bytes_`.
  struct Staged {
    std::uint64_t deadline_ms = 0;
    std::size_t bytes = 0;
    std::size_t seqid_at = 0;
    CallDone done;
  };

  // Why no call can be accepted now; empty if one can. The reactor's thread may call the first function
  // without the mutex, because no other thread changes what it reads.
  [[nodiscard]] std::string objection(std::uint64_t now_ms) const;
  [[nodiscard]] std::string objection_to_more() const;
  void stage(const CallFrame& frame, std::uint64_t deadline_ms, CallDone done);
  void take_staged();
  // Gives the call a seqid. The caller holds the mutex, and adds the call's frame next.
  [[nodiscard]] std::int32_t add(std::uint64_t deadline_ms, std::size_t bytes, CallDone done);
  void resolve();
  void connect(const addrinfo& to);
  void writable();
  void connected();
  void send();
  void readable();
  // False if one of the messages that arrived is not an answer.
  [[nodiscard]] bool give_answers();
  void broke(const std::string& why);
  void expire();
  void arm_timer();
  [[nodiscard]] std::string where() const;

  Reactor& reactor_;
  const ChannelOptions options_;

  mutable std::mutex mutex_;  // guards what follows
  State state_ = State::down;
  PendingCalls pending_;
  std::string out_;             // frames that were not handed to the socket yet
  std::uint64_t position_ = 0;  // where `out_` ends, in the stream of all bytes for this connection
  bool listed_ = false;
  std::string why_down_;
  std::uint64_t waits_until_ms_ = 0;
  std::uint64_t earliest_deadline_ms_ = 0;  // no call's deadline is earlier than this; 0: no call waits
  Figures figures_;

  // Used by the reactor's thread alone, which is also the only one that changes `state_`.
  std::vector<Staged> staged_;
  std::string staged_bytes_;
  std::vector<net::Bytes> arrived_;
  struct Answered {
    AnswerHead head;
    CallDone done;
  };
  std::vector<Answered> answered_;
  Random random_;
  net::Socket socket_;
  net::Event readable_;
  net::Event writable_;
  net::Event timer_;
  std::uint64_t timer_at_ms_ = 0;  // 0: not running
  std::uint64_t connect_by_ms_ = 0;
  net::FrameCutter cutter_;
  net::MessageReader reader_;
  std::string sending_;
  std::size_t taken_ = 0;   // bytes of sending_ that the socket has accepted
  std::uint64_t sent_ = 0;  // bytes that it has accepted in this connection
  bool any_answer_ = false;
  unsigned failures_ = 0;           // since the last answer
  Resolving* resolving_ = nullptr;  // owned by the look-up that is in progress
};

}  // namespace vow::rpc

// The implementation of Channel. Its state is either guarded by a mutex or confined to the reactor thread.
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

  // The remaining methods must be called on the reactor thread.
  void end_of_turn() override;
  // Closes the channel permanently.
  void close();
  // Handles the result of name resolution. On failure, `found` is null and `reason` is set.
  void resolved(const addrinfo* found, const std::string& why);

 private:
  struct Resolving;
  enum class State : std::uint8_t { down, connecting, up, waiting, closed };

  // A call made on the reactor thread, typically from a callback. Staged calls are queued together at the end
  // of the iteration, under one lock. Their frames are in `staged_bytes_`.
  struct Staged {
    std::uint64_t deadline_ms = 0;
    std::size_t bytes = 0;
    std::size_t seqid_at = 0;
    CallDone done;
  };

  // Return the reason why a call cannot be accepted, or an empty string. The reactor thread may call
  // check_state() without the mutex, because no other thread writes the fields that it reads.
  [[nodiscard]] std::string objection(std::uint64_t now_ms) const;
  [[nodiscard]] std::string objection_to_more() const;
  void stage(const CallFrame& frame, std::uint64_t deadline_ms, CallDone done);
  void take_staged();
  // Registers a call and returns its seqid. The caller holds the mutex and must append the frame next.
  [[nodiscard]] std::int32_t add(std::uint64_t deadline_ms, std::size_t bytes, CallDone done);
  void resolve();
  void connect(const addrinfo& to);
  void writable();
  void connected();
  void send();
  void readable();
  // Completes the calls whose responses have arrived. Returns false if a message is not a response.
  [[nodiscard]] bool give_answers();
  void broke(const std::string& why);
  void expire();
  void arm_timer();
  [[nodiscard]] std::string where() const;

  Reactor& reactor_;
  const ChannelOptions options_;

  mutable std::mutex mutex_;  // guards the members below
  State state_ = State::down;
  PendingCalls pending_;
  std::string out_;             // frames not yet passed to the socket
  std::uint64_t position_ = 0;  // stream offset of the end of `out_`
  bool listed_ = false;
  std::string why_down_;
  std::uint64_t waits_until_ms_ = 0;
  std::uint64_t earliest_deadline_ms_ = 0;  // lower bound on all deadlines; 0 if no call is pending
  Figures figures_;

  // Confined to the reactor thread, which is also the only writer of `state_`.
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
  std::uint64_t timer_at_ms_ = 0;  // 0 if not armed
  std::uint64_t connect_by_ms_ = 0;
  net::FrameCutter cutter_;
  net::MessageReader reader_;
  std::string sending_;
  std::size_t taken_ = 0;   // bytes of sending_ written to the socket
  std::uint64_t sent_ = 0;  // bytes written on this connection
  bool any_answer_ = false;
  unsigned failures_ = 0;           // since the last response
  Resolving* resolving_ = nullptr;  // owned by the pending lookup
};

}  // namespace vow::rpc

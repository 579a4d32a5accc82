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

class Channel::Link final : public Reactor::Handler {
 public:
  Link(Reactor& reactor, const ChannelOptions& options);

  void call(CallFrame& frame, CallTimeout timeout, CallCallback done);
  [[nodiscard]] Stats stats() const;

  // The remaining methods must be called on the reactor thread.
  void on_iteration_end() override;
  // Closes the channel permanently.
  void close();
  // Handles the result of name resolution. On failure, `found` is null and `reason` is set.
  void on_resolved(const addrinfo* found, const std::string& reason);

 private:
  struct Lookup;
  enum class State : std::uint8_t { down, connecting, up, backoff, closed };

  // A call made on the reactor thread, typically from a callback. Staged calls are queued together at the end
  // of the iteration, under one lock. Their frames are in `staged_bytes_`.
  struct StagedCall {
    std::uint64_t deadline_ms = 0;
    std::size_t bytes = 0;
    std::size_t seqid_offset = 0;
    CallCallback done;
  };

  // Return the reason why a call cannot be accepted, or an empty string. The reactor thread may call
  // check_state() without the mutex, because no other thread writes the fields that it reads.
  [[nodiscard]] std::string check_state(std::uint64_t now_ms) const;
  [[nodiscard]] std::string check_capacity() const;
  void stage(const CallFrame& frame, std::uint64_t deadline_ms, CallCallback done);
  void enqueue_staged();
  // Registers a call and returns its seqid. The caller holds the mutex and must append the frame next.
  [[nodiscard]] std::int32_t add(std::uint64_t deadline_ms, std::size_t bytes, CallCallback done);
  void resolve();
  void connect(const addrinfo& to);
  void on_writable();
  void on_connected();
  void send();
  void on_readable();
  // Completes the calls whose responses have arrived. Returns false if a message is not a response.
  [[nodiscard]] bool deliver_responses();
  void fail(const std::string& reason);
  void expire();
  void arm_timer();
  [[nodiscard]] std::string target_name() const;

  Reactor& reactor_;
  const ChannelOptions options_;

  mutable std::mutex mutex_;  // guards the members below
  State state_ = State::down;
  PendingCalls pending_;
  std::string out_;             // frames not yet passed to the socket
  std::uint64_t position_ = 0;  // stream offset of the end of `out_`
  bool scheduled_ = false;
  std::string last_error_;
  std::uint64_t backoff_until_ms_ = 0;
  std::uint64_t earliest_deadline_ms_ = 0;  // lower bound on all deadlines; 0 if no call is pending
  Stats stats_;

  // Confined to the reactor thread, which is also the only writer of `state_`.
  std::vector<StagedCall> staged_;
  std::string staged_bytes_;
  std::vector<net::Bytes> received_;
  struct CompletedCall {
    ResponseHeader header;
    CallCallback done;
  };
  std::vector<CompletedCall> completed_;
  Random random_;
  net::Socket socket_;
  net::Event readable_;
  net::Event writable_;
  net::Event timer_;
  std::uint64_t timer_deadline_ms_ = 0;  // 0 if not armed
  std::uint64_t connect_deadline_ms_ = 0;
  net::FrameReader frame_reader_;
  net::MessageReader reader_;
  std::string sending_;
  std::size_t sending_offset_ = 0;  // bytes of sending_ written to the socket
  std::uint64_t sent_ = 0;          // bytes written on this connection
  bool has_response_ = false;
  unsigned failures_ = 0;     // since the last response
  Lookup* lookup_ = nullptr;  // owned by the pending lookup
};

}  // namespace vow::rpc

// Makes calls one after another in one connection, on the caller's thread, with nothing but a socket. To be
// used by one thread alone. It connects at the first call, and again after the connection has broken.
#pragma once

#include <cstdint>
#include <string>

#include "coordinator/common/net/frame_reader.h"
#include "coordinator/common/net/socket.h"
#include "coordinator/common/rpc/caller.h"

namespace vow::rpc {

struct BlockingChannelOptions {
  std::string host = "127.0.0.1";  // IPv4, IPv6 or a name
  std::uint16_t port = 0;
  net::MessageLimits limits{};
  std::uint32_t frame_bytes_max = 16u << 20;
};

class BlockingChannel final : public Caller {
 public:
  explicit BlockingChannel(const BlockingChannelOptions& options);

  // As call_and_wait().
  void call(CallFrame& frame, CallTimeout timeout, CallDone done) override {
    call_and_wait(frame, timeout, done);
  }
  void call_and_wait(CallFrame& frame, CallTimeout timeout, const CallDone& done) override;

 private:
  // Each returns why it failed, or an empty text.
  [[nodiscard]] std::string connect(std::uint64_t deadline_ms);
  [[nodiscard]] std::string send(std::string_view bytes, std::uint64_t deadline_ms);
  // Reads until the answer has arrived. `is_done` is set once `done` has been called.
  [[nodiscard]] std::string receive(std::int32_t seqid, std::uint64_t deadline_ms, const CallDone& done,
                                    bool& is_done);
  [[nodiscard]] std::string wait_for(short what, std::uint64_t deadline_ms) const;
  void disconnect();

  const BlockingChannelOptions options_;
  net::Socket socket_;
  net::FrameCutter cutter_;
  net::MessageReader reader_;
  std::string buffer_;
  std::int32_t next_seqid_ = 1;
};

}  // namespace vow::rpc

// Interface through which a client sends its requests. Channel implements it; tests wrap a channel to inject faults.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "coordinator/common/net/message.h"

namespace vow::rpc {

// Why a call has no answer.
struct CallFailure {
  enum class Kind : std::uint8_t {
    // The call was certainly not carried out.
    unsent,   // it never left this process
    refused,  // the server does not know the call
    // It may have been carried out.
    unanswered,  // the deadline passed, or the connection broke
    garbled,     // what came back was no answer
  };
  Kind kind = Kind::unsent;
  std::string what;
};
[[nodiscard]] std::string_view name(CallFailure::Kind kind);

using CallTimeout = std::chrono::milliseconds;

// The encoded frame of a call. Only the seqid is missing; the sender fills it in.
class CallFrame {
 public:
  // Uses a frame that belongs to this thread. The next call of this function overwrites it.
  template <class Args>
  [[nodiscard]] static CallFrame& encode(std::string_view method, const Args& args) {
    CallFrame& frame = of_this_thread();
    frame.bytes_.clear();
    const std::size_t begin = net::begin_frame(frame.bytes_);
    frame.writer_.write(frame.bytes_, apache::thrift::protocol::T_CALL, method, 0, args);
    net::end_frame(frame.bytes_, begin);
    frame.seqid_at_ = begin + net::frame_header_bytes + 8 + method.size();
    return frame;
  }
  void set_seqid(std::int32_t seqid) {
    net::store_u32(bytes_.data() + seqid_at_, static_cast<std::uint32_t>(seqid));
  }
  [[nodiscard]] std::string_view bytes() const { return bytes_; }
  // The name stands after the frame's length, the version and its own length, and before the seqid.
  [[nodiscard]] std::string_view method() const {
    constexpr std::size_t at = net::frame_header_bytes + 8;
    return bytes().substr(at, seqid_at_ - at);
  }
  [[nodiscard]] std::size_t seqid_at() const { return seqid_at_; }

 private:
  static CallFrame& of_this_thread();

  net::MessageWriter writer_;
  std::string bytes_;
  std::size_t seqid_at_ = 0;
};

// An answer, to be read before the callback returns; or why there is none.
struct CallOutcome {
  net::MessageReader* answer = nullptr;
  const CallFailure* failure = nullptr;
};
using CallDone = std::function<void(const CallOutcome&)>;

class Caller {
 public:
  virtual ~Caller() = default;
  // Calls `done` exactly once, at the latest when `timeout` has passed; perhaps before it returns, perhaps on
  // another thread.
  virtual void call(CallFrame& frame, CallTimeout timeout, CallDone done) = 0;
  // The same, but returns only after `done` has been called.
  virtual void call_and_wait(CallFrame& frame, CallTimeout timeout, const CallDone& done) = 0;
};

// Reads the head of an answer. None if this is no answer: then the rest of the stream cannot be trusted.
struct AnswerHead {
  std::int32_t seqid = 0;
  bool is_exception = false;
};
[[nodiscard]] std::optional<AnswerHead> read_answer_head(net::MessageReader& reader, net::Bytes message);
// Calls `done` with the answer that follows the head; or with a failure, if it is an exception.
void give_answer(net::MessageReader& reader, const AnswerHead& head, const CallDone& done);

}  // namespace vow::rpc

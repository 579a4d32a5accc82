// Builders for raw call frames.
#pragma once

#include <cstdint>
#include <string>

#include "common/rpc/caller.h"
#include "thrift/gen/client/Coordinator.h"

namespace vow::rpc {

inline std::string ping_frame(std::int32_t seqid = 1) {
  const wire::Empty nothing;
  wire::Coordinator_ping_pargs args;
  args.request = &nothing;
  CallFrame& frame = CallFrame::encode("ping", args);
  frame.set_seqid(seqid);
  return std::string(frame.bytes());
}

inline std::string poll_frame(std::int32_t seqid = 1, std::int64_t session = 0) {
  wire::PollRequest poll;
  poll.session = session;
  wire::Coordinator_poll_pargs args;
  args.request = &poll;
  CallFrame& frame = CallFrame::encode("poll", args);
  frame.set_seqid(seqid);
  return std::string(frame.bytes());
}

inline std::string framed(const std::string& message) {
  std::string out;
  const std::size_t begin = net::begin_frame(out);
  out += message;
  net::end_frame(out, begin);
  return out;
}

// Returns a frame header without a body.
inline std::string frame_header(std::uint32_t bytes) {
  std::string out(4, '\0');
  net::store_u32(out.data(), bytes);
  return out;
}

// Returns a call of `method` with raw argument bytes.
inline std::string crafted_call(const std::string& method, const std::string& body) {
  struct Raw {
    const std::string& body;
    void write(apache::thrift::protocol::TProtocol* to) const {
      to->getTransport()->write(reinterpret_cast<const std::uint8_t*>(body.data()),
                                static_cast<std::uint32_t>(body.size()));
    }
  };
  return std::string(CallFrame::encode(method, Raw{body}).bytes());
}

// Returns the header of a list of structs in field 1, without elements.
inline std::string list_header(std::uint32_t elements) {
  using apache::thrift::protocol::T_LIST;
  using apache::thrift::protocol::T_STRUCT;
  return std::string{T_LIST, 0, 1, T_STRUCT} + frame_header(elements);
}

}  // namespace vow::rpc

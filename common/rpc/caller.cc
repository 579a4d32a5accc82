#include "common/rpc/caller.h"

#include <fmt/format.h>

namespace vow::rpc {

namespace protocol = apache::thrift::protocol;
using apache::thrift::TApplicationException;

std::string_view name(CallFailure::Kind kind) {
  switch (kind) {
    case CallFailure::Kind::unsent:
      return "unsent";
    case CallFailure::Kind::rejected:
      return "rejected";
    case CallFailure::Kind::no_response:
      return "no response";
    case CallFailure::Kind::malformed:
      return "malformed response";
  }
  return "?";
}

CallFrame& CallFrame::thread_instance() {
  thread_local CallFrame frame;
  return frame;
}

std::optional<ResponseHeader> read_response_header(net::MessageReader& reader, net::Bytes message) {
  const auto header = reader.begin(message);
  if (!header || (header->type != protocol::T_REPLY && header->type != protocol::T_EXCEPTION)) {
    return std::nullopt;
  }
  return ResponseHeader{header->seqid, header->type == protocol::T_EXCEPTION};
}

void deliver_response(net::MessageReader& reader, const ResponseHeader& header, const CallCallback& done) {
  if (!header.is_exception) {
    done({.response = &reader});
    return;
  }

  TApplicationException exception;
  CallFailure failure;
  if (const std::string reason = reader.read(exception); !reason.empty()) {
    failure = {CallFailure::Kind::malformed, "cannot decode the server's exception: " + reason};
  } else {
    const bool not_executed = exception.getType() == TApplicationException::UNKNOWN_METHOD;
    failure = {not_executed ? CallFailure::Kind::rejected : CallFailure::Kind::no_response,
               fmt::format("the server returned an exception: {}", exception.what())};
  }
  done({.failure = &failure});
}

}  // namespace vow::rpc

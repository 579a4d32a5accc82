/// @file
/// The server side of a Thrift call within a transaction.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <thrift/protocol/TBinaryProtocol.h>
#include <thrift/transport/TBufferTransports.h>
#include <vow_types.h>

#include "vow/call.h"
#include "vow/client.h"
#include "vow/error.h"
#include "vow/service.h"

namespace vow::thrift {

namespace detail {

using ::apache::thrift::protocol::TBinaryProtocol;
using ::apache::thrift::transport::TMemoryBuffer;

// Serializes a response, so that it can be cached for duplicate requests.
template <class Struct>
std::string serialize(const Struct& value) {
  const auto buffer = std::make_shared<TMemoryBuffer>();
  TBinaryProtocol protocol(buffer);
  value.write(&protocol);
  return buffer->getBufferAsString();
}

template <class Struct>
void deserialize(const std::string& bytes, Struct& out) {
  const auto buffer = std::make_shared<TMemoryBuffer>();
  buffer->write(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                static_cast<std::uint32_t>(bytes.size()));
  TBinaryProtocol protocol(buffer);
  out.read(&protocol);
}

}  // namespace detail

/// Runs `handler`, which fills in `response`, as part of the caller's transaction (see client::serve()). A
/// duplicate request gets the same response without running `handler`.
///
/// A vow::error from `handler` reaches the caller as vow.CallFailed. Other exceptions propagate.
template <class Request, class Response, blocking<tx&> Handler>
void serve(client& owner, std::string_view name, const Request& request, Response& response,
           Handler&& handler, const run_options& options = run_options{}) {
  const auto run_and_serialize = [&](tx& txn) {
    handler(txn);
    return detail::serialize(response);
  };

  try {
    headers propagated{{std::string(context_header), request.vow.context},
                       {std::string(seata_header), request.vow.tx_xid}};
    if (!request.vow.traceparent.empty()) propagated.emplace(traceparent_header, request.vow.traceparent);
    const reply served = owner.serve(name, propagated, run_and_serialize, options);
    if (served.replayed) detail::deserialize(served.body, response);

    Branches branches;
    branches.branches = served.headers.at(std::string(branches_header));
    response.__set_vow(branches);
  } catch (const error& cause) {
    const service::error_response failure = service::to_error_response(cause);
    CallFailed exception;
    exception.code = failure.code;
    exception.message = failure.message;
    exception.remedy = failure.remedy;
    exception.retryable = failure.retryable;
    throw exception;
  }
}

}  // namespace vow::thrift

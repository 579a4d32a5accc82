/// @file
/// The client side of a Thrift call within a transaction.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include <thrift/TApplicationException.h>
#include <thrift/protocol/TProtocolException.h>
#include <thrift/transport/TBufferTransports.h>
#include <thrift/transport/TSocket.h>
#include <thrift/transport/TTransport.h>
#include <vow_types.h>

#include "vow/call.h"
#include "vow/error.h"
#include "vow/retry.h"
#include "vow/service.h"
#include "vow/tx.h"

namespace vow::thrift {

/// Options for one call.
struct call_options {
  /// The I/O timeout per attempt, capped by the transaction's deadline. It applies if the transport is a
  /// TSocket, optionally buffered or framed.
  std::chrono::milliseconds timeout{5'000};
  vow::retry sendings = service::sent_thrice;
};

/// Returns the context to put in a request. Use it with complete() for methods whose signature call() does
/// not support.
[[nodiscard]] inline Context context_of(const vow::call& of) {
  Context context;
  context.context = of.headers().at(std::string(context_header));
  return context;
}
/// Completes a call with the branches from its response; see make_context().
inline void answered(vow::call& one, const Branches& with) {
  one.answered({{std::string(branches_header), with.branches}});
}

namespace detail {

using ::apache::thrift::TException;
using ::apache::thrift::transport::TTransport;

// Returns the underlying socket, or null for other kinds of transport.
inline ::apache::thrift::transport::TSocket* socket_of(TTransport& under) {
  using namespace ::apache::thrift::transport;
  if (auto* const buffered = dynamic_cast<TBufferedTransport*>(&under))
    return socket_of(*buffered->getUnderlyingTransport());
  if (auto* const framed = dynamic_cast<TFramedTransport*>(&under))
    return socket_of(*framed->getUnderlyingTransport());
  return dynamic_cast<TSocket*>(&under);
}

// Returns the peer's address for error messages.
inline std::string name_of(TTransport& transport) {
  const auto* const socket = socket_of(transport);
  if (socket == nullptr) return transport.getOrigin();
  return socket->getPath().empty() ? socket->getHost() + ":" + std::to_string(socket->getPort())
                                   : socket->getPath();
}

inline void open(TTransport& transport, std::chrono::milliseconds timeout) {
  if (auto* const socket = socket_of(transport)) {
    const int ms = static_cast<int>(std::clamp<std::int64_t>(timeout.count(), 1, 86'400'000));
    socket->setConnTimeout(ms);
    socket->setSendTimeout(ms);
    socket->setRecvTimeout(ms);
  }
  if (!transport.isOpen()) transport.open();
}

// Closes the transport, so that leftover bytes cannot corrupt the next call.
inline void close(TTransport& transport) noexcept {
  for (int attempt = 0; attempt < 2; ++attempt) {  // A failed flush empties the buffer.
    try {
      transport.close();
      return;
    } catch (const TException&) {
    }
  }
}

template <class Stub, class Method, class Answer, class Request>
void call_until_answered(service::sendings& sendings, Stub& stub, Method method, Answer& answer,
                         const Request& request, const call_options& how) {
  TTransport& transport = *stub.getInputProtocol()->getTransport();
  while (true) {
    const auto left = sendings.time_left();
    try {
      open(transport, std::min(left, how.timeout));
      (stub.*method)(answer, request);
      return;
    } catch (const ::apache::thrift::transport::TTransportException& lost) {
      close(transport);
      sendings.lost(lost.what());
    }
  }
}

}  // namespace detail

/// Calls `method` on a generated Thrift client as part of the transaction and returns the response. Opens the
/// transport if necessary.
///
/// If the connection fails or times out before the response arrives, reconnects and retries the call
/// according to `options` until the transaction's deadline.
///
/// Throws rolled_back if the service fails or does not respond; client::run() retries if the error is
/// retryable. Declared exceptions other than vow.CallFailed propagate.
template <class Stub, class Owner, class Answer, class Request>
Answer call(tx& in, Stub& stub, void (Owner::*method)(Answer&, const Request&), Request request,
            const call_options& how = {}) {
  vow::call one = in.call();
  request.vow = context_of(one);
  const auto transport = stub.getInputProtocol()->getTransport();
  const std::string where = "the service at " + detail::name_of(*transport);
  service::sendings sendings(in, where, how.sendings);
  Answer answer;
  service::statement said;
  try {
    detail::call_until_answered(sendings, stub, method, answer, request, how);
    answered(one, answer.vow);
    return answer;
  } catch (const CallFailed& why) {
    said = {.code = why.code, .why = why.message, .hint = why.remedy, .retryable = why.retryable};
  } catch (const ::apache::thrift::TApplicationException& why) {
    said.why = why.what();
  } catch (const ::apache::thrift::protocol::TProtocolException& why) {
    said.why = why.what();
  }
  // A response that failed to parse may be only partly consumed.
  if (said.code.empty()) detail::close(*transport);
  throw rolled_back(service::not_done(in, where, said));
}

}  // namespace vow::thrift

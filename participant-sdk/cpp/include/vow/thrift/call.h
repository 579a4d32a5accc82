/// @file
/// The client side of a Thrift call within a transaction.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <exception>
#include <optional>
#include <string>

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
  vow::retry retry = service::default_retry;
  /// Marks a service that takes part through a Seata client; see tx::seata_call(). Any result completes the
  /// call, and no exception does.
  bool seata = false;
  /// Replaces run_options::calls for this call. Shared calls are not forwarded, so they must all reach one process.
  std::optional<call_mode> mode{};
};

/// Returns the context to put in a request. Use it with complete() for methods whose signature call() does
/// not support.
[[nodiscard]] inline Context make_context(const vow::call& outgoing) {
  Context context;
  const headers request = outgoing.headers();
  context.context = request.at(std::string(context_header));
  context.__set_calls(request.at(std::string(calls_header)));
  context.__set_resources(request.at(std::string(resources_header)));

  const auto xid = request.find(std::string(seata_header));
  if (xid != request.end()) context.__set_tx_xid(xid->second);

  const auto trace = request.find(std::string(traceparent_header));
  if (trace != request.end()) context.__set_traceparent(trace->second);
  return context;
}

namespace detail {

inline headers to_headers(const Branches& response) {
  return {{std::string(branches_header), response.branches},
          {std::string(resources_header), response.resources}};
}

}  // namespace detail

/// Completes a call with the branches from its response; see make_context().
inline void complete(vow::call& outgoing, const Branches& branches) {
  outgoing.complete(detail::to_headers(branches));
}

namespace detail {

using ::apache::thrift::TException;
using ::apache::thrift::transport::TTransport;

// Returns the underlying socket, or null for other kinds of transport.
inline ::apache::thrift::transport::TSocket* find_socket(TTransport& transport) {
  using namespace ::apache::thrift::transport;
  if (auto* const buffered = dynamic_cast<TBufferedTransport*>(&transport)) {
    return find_socket(*buffered->getUnderlyingTransport());
  }
  if (auto* const framed = dynamic_cast<TFramedTransport*>(&transport)) {
    return find_socket(*framed->getUnderlyingTransport());
  }
  return dynamic_cast<TSocket*>(&transport);
}

// Returns the peer's address for error messages.
inline std::string peer_name(TTransport& transport) {
  const auto* const socket = find_socket(transport);
  if (socket == nullptr) return transport.getOrigin();
  return socket->getPath().empty() ? socket->getHost() + ":" + std::to_string(socket->getPort())
                                   : socket->getPath();
}

inline void open(TTransport& transport, std::chrono::milliseconds timeout) {
  if (auto* const socket = find_socket(transport)) {
    constexpr std::int64_t day_ms = 86'400'000;
    const int ms = static_cast<int>(std::clamp<std::int64_t>(timeout.count(), 1, day_ms));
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

template <class Stub, class Method, class Response, class Request>
void call_with_retries(service::request_retrier& retrier, Stub& stub, Method method, Response& response,
                       const Request& request, const call_options& options) {
  TTransport& transport = *stub.getInputProtocol()->getTransport();
  while (true) {
    const auto remaining = retrier.time_left();
    try {
      open(transport, std::min(remaining, options.timeout));
      (stub.*method)(response, request);
      return;
    } catch (const ::apache::thrift::transport::TTransportException& cause) {
      close(transport);
      retrier.wait_before_retry(cause.what());
    }
  }
}

// Same as call_with_retries(), but converts the failures that Thrift or Vow report to rolled_back.
template <class Stub, class Method, class Response, class Request>
void call_or_throw(const tx& txn, const std::string& target, Stub& stub, Method method, Response& response,
                   const Request& request, const call_options& options) {
  service::request_retrier retrier(txn, target, options.retry);
  service::error_response failure;
  try {
    call_with_retries(retrier, stub, method, response, request, options);
    return;
  } catch (const CallFailed& cause) {
    failure = {
        .code = cause.code, .message = cause.message, .remedy = cause.remedy, .retryable = cause.retryable};
  } catch (const ::apache::thrift::TApplicationException& cause) {
    failure.message = cause.what();
  } catch (const ::apache::thrift::protocol::TProtocolException& cause) {
    failure.message = cause.what();
  }

  // A response that failed to parse may be only partly consumed.
  if (failure.code.empty()) close(*stub.getInputProtocol()->getTransport());
  throw rolled_back(service::call_failure(txn, target, failure));
}

// Completes the call if `thrown` is an `Expected` whose request had no effect.
template <class Expected>
bool complete_expected(vow::call& outgoing, const TException& thrown) {
  const auto* const expected = dynamic_cast<const Expected*>(&thrown);
  return expected != nullptr && outgoing.complete_expected(to_headers(expected->vow));
}

}  // namespace detail

/// Calls `method` on a generated Thrift client as part of the transaction and returns the response. Opens the
/// transport if necessary.
///
/// If the connection fails or times out before the response arrives, reconnects and retries the call
/// according to `options` until the transaction's deadline. In a registered transaction, the call is not
/// retried.
///
/// Throws rolled_back if the service fails or does not respond.
/// Declared exceptions other than vow.CallFailed propagate. The transaction can commit after one of
/// them only if both this call and the service's serve() list its type in `Expected`.
template <class... Expected, class Stub, class Owner, class Response, class Request>
Response call(tx& txn, Stub& stub, void (Owner::*method)(Response&, const Request&), Request request,
              const call_options& options = {}) {
  const std::string target = "the service at " + detail::peer_name(*stub.getInputProtocol()->getTransport());
  vow::call outgoing = options.seata ? txn.seata_call(target) : txn.call(target, options.mode);
  request.vow = make_context(outgoing);

  try {
    Response response;
    detail::call_or_throw(txn, target, stub, method, response, request, options);
    complete(outgoing, response.vow);
    return response;
  } catch (const detail::TException& declared) {
    if ((detail::complete_expected<Expected>(outgoing, declared) || ...)) throw;

    const service::error_response failure{
        .code = {}, .message = declared.what(), .remedy = {}, .retryable = false};
    outgoing.fail(std::make_exception_ptr(rolled_back(service::call_failure(txn, target, failure))));
    throw;
  } catch (...) {
    outgoing.fail(std::current_exception());
    throw;
  }
}

}  // namespace vow::thrift

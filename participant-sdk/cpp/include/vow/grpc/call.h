/// @file
/// The client side of a gRPC call within a transaction.
#pragma once

#include <algorithm>
#include <chrono>
#include <exception>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <grpcpp/client_context.h>
#include <grpcpp/support/status.h>

#include "vow/call.h"
#include "vow/error.h"
#include "vow/grpc/metadata.h"
#include "vow/grpc/status.h"
#include "vow/retry.h"
#include "vow/service.h"
#include "vow/tx.h"

namespace vow::grpc {

/// Options for one call.
struct call_options {
  /// The time limit for each attempt, capped by the transaction's deadline.
  std::chrono::milliseconds timeout{5'000};
  vow::retry retry = service::default_retry;
  /// Runs before each attempt, for example to add credentials or metadata to its context.
  std::function<void(::grpc::ClientContext&)> configure{};
  /// The codes after which the transaction can continue, such as `{grpc::NOT_FOUND}`. call() throws
  /// status_error for them if the service confirms that the request had no effect.
  std::vector<::grpc::StatusCode> expect{};
  /// Marks a service that takes part through a Seata client; see tx::seata_call(). The status OK completes
  /// the call, and `expect` does not apply.
  bool seata = false;
  /// Replaces run_options::calls for this call. Shared calls are not forwarded, so they must all reach one process.
  std::optional<call_mode> mode{};
};

/// The call ended with a status that is neither OK nor expected.
class bad_status : public rolled_back {
 public:
  /// Constructs the error from the call's status.
  bad_status(details fields, ::grpc::Status received)
      : rolled_back(std::move(fields)), status_(std::move(received)) {}
  /// Returns the status of the call.
  [[nodiscard]] const ::grpc::Status& status() const { return status_; }

 private:
  ::grpc::Status status_;
};

namespace detail {

// Returns whether the status means that no response arrived. The service may have done the work.
inline bool is_lost(const ::grpc::Status& status, const headers& trailers) {
  const auto code = status.error_code();
  return (code == ::grpc::UNAVAILABLE || code == ::grpc::DEADLINE_EXCEEDED) &&
         !trailers.contains(retryable_key);
}

// Extracts the error from a response. Falls back to the status code if the service does not use Vow.
inline service::error_response parse_error_response(const ::grpc::Status& status, headers trailers) {
  bool is_retryable =
      status.error_code() == ::grpc::ABORTED || status.error_code() == ::grpc::RESOURCE_EXHAUSTED;
  if (trailers.contains(retryable_key)) is_retryable = trailers[retryable_key] == "true";

  return {.code = trailers[code_key],
          .message = "status " + std::to_string(status.error_code()) + ", " + status.error_message(),
          .remedy = trailers[remedy_key],
          .retryable = is_retryable};
}

// The status and the trailing metadata of a response.
struct call_result {
  ::grpc::Status status;
  headers trailers;
};

// Repeats `attempt` until a response arrives.
inline call_result call_with_retries(service::request_retrier& retrier, const headers& metadata,
                                     const call_options& options,
                                     const std::function<::grpc::Status(::grpc::ClientContext&)>& attempt) {
  while (true) {
    ::grpc::ClientContext context;  // A context serves only one attempt.
    if (options.configure) options.configure(context);
    context.set_deadline(std::chrono::system_clock::now() + std::min(retrier.time_left(), options.timeout));
    for (const auto& [name, value] : metadata) context.AddMetadata(name, value);

    call_result result{.status = attempt(context),
                       .trailers = to_headers(context.GetServerTrailingMetadata())};
    if (!is_lost(result.status, result.trailers)) return result;
    retrier.wait_before_retry(result.status.error_message());
  }
}

}  // namespace detail

/// Calls the unary `method` on a generated stub as part of the transaction and returns the response.
///
/// If the connection fails or an attempt times out, retries the call according to `options` until the
/// transaction's deadline. In a registered transaction, the call is not retried, and the channel must
/// have no retry or hedging policy.
///
/// Throws status_error for an expected status; catch it to continue. Throws bad_status for any other failure of the
/// service, and rolled_back if it does not respond. The transaction then cannot commit, even if the application
/// catches the error.
template <class Stub, class Owner, class Request, class Response>
Response call(tx& txn, Stub& stub,
              ::grpc::Status (Owner::*method)(::grpc::ClientContext*, const Request&, Response*),
              const std::type_identity_t<Request>& request, const call_options& options = {}) {
  const std::string target = "the gRPC service for " + std::string(request.GetTypeName());
  vow::call outgoing = options.seata ? txn.seata_call(target) : txn.call(target, options.mode);
  service::request_retrier retrier(txn, target, options.retry);

  Response response;
  const auto attempt = [&](::grpc::ClientContext& context) {
    return (stub.*method)(&context, request, &response);
  };
  try {
    const auto [status, trailers] = detail::call_with_retries(retrier, outgoing.headers(), options, attempt);
    if (status.ok()) {
      outgoing.complete(trailers);
      return response;
    }

    const bool is_expected = std::ranges::find(options.expect, status.error_code()) != options.expect.end();
    if (is_expected && outgoing.complete_expected(trailers)) {
      throw status_error(status.error_code(), status.error_message());
    }
    throw bad_status(service::call_failure(txn, target, detail::parse_error_response(status, trailers)),
                     status);
  } catch (...) {
    outgoing.fail(std::current_exception());
    throw;
  }
}

}  // namespace vow::grpc

/// @file
/// The server side of a gRPC call within a transaction.
#pragma once

#include <cstddef>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>

#include <grpcpp/server_context.h>
#include <grpcpp/support/status.h>

#include "vow/call.h"
#include "vow/client.h"
#include "vow/error.h"
#include "vow/grpc/metadata.h"
#include "vow/service.h"

namespace vow::grpc {

/// The exception that a handler throws to roll back its work and respond with a given status.
class status_error : public std::runtime_error {
 public:
  /// Constructs the exception with the code and the message of the status. OK is replaced by UNKNOWN.
  status_error(::grpc::StatusCode code, const std::string& message)
      : std::runtime_error(message), code_(code == ::grpc::OK ? ::grpc::UNKNOWN : code) {}
  /// Returns the code of the status.
  [[nodiscard]] ::grpc::StatusCode code() const { return code_; }

 private:
  ::grpc::StatusCode code_;
};

/// Returns the gRPC status code for an error.
///
/// @verbatim
/// INVALID_ARGUMENT  the request has no valid vow-context or tx_xid metadata
/// ABORTED           the transaction is rolled back or finished; vow-retryable says whether to retry in a new
///                   one
/// INTERNAL          a bug or misconfiguration in the service
/// UNAVAILABLE       no coordinator is reachable, or the result of the vote is unknown
/// @endverbatim
[[nodiscard]] inline ::grpc::StatusCode status_code(const error& failure) {
  if (failure.code() == "VOW-5008") return ::grpc::INVALID_ARGUMENT;
  const bool is_unavailable = dynamic_cast<const unavailable*>(&failure) != nullptr;
  if (is_unavailable || failure.outcome() == outcome::unknown) return ::grpc::UNAVAILABLE;
  const bool is_finished =
      failure.outcome() == outcome::committed || dynamic_cast<const rolled_back*>(&failure) != nullptr;
  return failure.retryable() || is_finished ? ::grpc::ABORTED : ::grpc::INTERNAL;
}

namespace detail {

inline ::grpc::Status fail(::grpc::ServerContextBase& context, ::grpc::StatusCode code,
                           const service::error_response& failure) {
  // By default, a client replaces a response that has over 8 KiB of metadata with an error of its own.
  constexpr std::size_t max_text_bytes = 1'500;
  context.AddTrailingMetadata(retryable_key, failure.retryable ? "true" : "false");
  context.AddTrailingMetadata(code_key, failure.code);
  context.AddTrailingMetadata(remedy_key, failure.remedy.substr(0, max_text_bytes));
  return {code, failure.message.substr(0, max_text_bytes)};
}

}  // namespace detail

/// Runs `handler`, which fills in `response`, as part of the caller's transaction (see client::serve()), and
/// returns the status that the method must return. A duplicate request gets the same response without running
/// `handler`. The call blocks, so use it in a synchronous service or on a thread of the application.
///
/// A vow::error or a status_error from `handler` becomes the status. Other exceptions propagate; a
/// synchronous gRPC server responds to them with UNKNOWN.
template <class Response, blocking<tx&> Handler>
[[nodiscard]] ::grpc::Status serve(client& owner, std::string_view name, ::grpc::ServerContextBase& context,
                                   Response& response, Handler&& handler,
                                   const run_options& options = run_options{}) {
  const auto run_and_serialize = [&](tx& txn) {
    static_assert(std::is_void_v<decltype(handler(txn))>,
                  "to fail, the handler must throw vow::grpc::status_error");
    handler(txn);
    return response.SerializeAsString();
  };

  try {
    const reply served =
        owner.serve(name, detail::to_headers(context.client_metadata()), run_and_serialize, options);
    if (served.replayed && !response.ParseFromString(served.body)) {
      throw status_error(::grpc::INTERNAL, "cannot parse the cached response for a duplicate request");
    }
    for (const auto& [header, value] : served.headers) context.AddTrailingMetadata(header, value);
    return ::grpc::Status::OK;
  } catch (const status_error& failure) {
    return detail::fail(context, failure.code(),
                        {.code = {}, .message = failure.what(), .remedy = {}, .retryable = false});
  } catch (const error& failure) {
    return detail::fail(context, status_code(failure), service::to_error_response(failure));
  }
}

}  // namespace vow::grpc

/// @file
/// The statuses of a gRPC call that fails.
#pragma once

#include <string>

#include <grpcpp/support/status.h>

#include "vow/error.h"
#include "vow/service.h"

namespace vow::grpc {

namespace detail {

// Returns whether the code corresponds to an HTTP status of 4xx, and does not ask for a retry.
inline bool is_client_error(::grpc::StatusCode code) {
  switch (code) {
    case ::grpc::INVALID_ARGUMENT:
    case ::grpc::NOT_FOUND:
    case ::grpc::ALREADY_EXISTS:
    case ::grpc::PERMISSION_DENIED:
    case ::grpc::FAILED_PRECONDITION:
    case ::grpc::OUT_OF_RANGE:
    case ::grpc::UNAUTHENTICATED:
      return true;
    default:
      return false;
  }
}

}  // namespace detail

/// The exception that a handler throws to roll back its work and respond with a given status. call() throws it
/// for a status that the caller expects.
class status_error : public service::http_error {
 public:
  /// Constructs the exception with the code and the message of the status. OK is replaced by UNKNOWN.
  status_error(::grpc::StatusCode code, const std::string& message)
      : http_error(detail::is_client_error(code) ? 400 : 500, message),
        code_(code == ::grpc::OK ? ::grpc::UNKNOWN : code) {}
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
  switch (service::http_status(failure)) {
    case 400:
      return ::grpc::INVALID_ARGUMENT;
    case 409:
      return ::grpc::ABORTED;
    case 503:
      return ::grpc::UNAVAILABLE;
    default:
      return ::grpc::INTERNAL;
  }
}

}  // namespace vow::grpc

// Helpers for the SDK's errors. error_catalog.h has the database-independent errors themselves.
//
// A remedy addresses the cause and never advises rerunning the transaction: the same failure may occur in
// phase two or in a participant, where the transaction may have committed. The client adds that advice to
// what() only when it throws a retryable error of a rolled-back transaction to the initiator.
#pragma once

#include <exception>
#include <string>

#include "participant-sdk/cpp/support/error_catalog.h"

#include "vow/lock.h"
#include "vow/row.h"
#include "vow/saga.h"

namespace vow::wire {
class Error;
class Refusal;
class TransactionResponse;
}  // namespace vow::wire

namespace vow::sdk {

// Returns what() without the advice to rerun the transaction. Use it to log or quote an error, which
// may come from a transaction that an application callback ran.
[[nodiscard]] std::string without_retry_advice(const std::exception& cause);

// Returns true if the error is `unauthenticated` or `forbidden`. `error` may be null.
[[nodiscard]] bool is_denial(const wire::Error* error);

// Returns the error that a refused vote passes on to the initiator.
[[nodiscard]] wire::Refusal to_refusal(const std::exception_ptr& cause);
// Returns the error for a rejected request whose transaction is definitely rolled back.
[[nodiscard]] rolled_back rollback_error(const wire::TransactionResponse& response, const std::string& xid,
                                         const std::string& name);
// Throws for a verdict other than `committed`: rolled_back for a rollback, otherwise outcome_unknown.
[[noreturn]] void throw_verdict(const wire::TransactionResponse& response, const std::string& xid,
                                const std::string& name);

// Describes the row for error messages.
[[nodiscard]] std::string describe_row(const row_request& request);
// Throws the error for a row request that the database has rejected permanently.
[[noreturn]] void throw_row_error(const std::string& xid, const std::string& resource,
                                  const row_request& request, const std::exception& cause);

// Above the coordinator's limits for sagas, and below its limit for a frame.
inline constexpr std::size_t max_saga_request_bytes = std::size_t{512} * 1024;

}  // namespace vow::sdk

#include "vow/service.h"

#include <algorithm>

#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/transaction/transaction.h"

namespace vow::service {

std::chrono::milliseconds request_retrier::time_left() const {
  const auto remaining = std::chrono::duration_cast<std::chrono::milliseconds>(
      txn_.deadline() - std::chrono::steady_clock::now());
  if (remaining.count() <= 0) give_up("the transaction's deadline has passed");
  return remaining;
}

void request_retrier::wait_before_retry(const std::string& cause) {
  ++failures_;
  if (failures_ >= policy_.max_attempts || txn_.impl().is_registered()) give_up(cause);

  const auto remaining = txn_.deadline() - std::chrono::steady_clock::now();
  const std::chrono::milliseconds delay(max_backoff_ms(sdk::backoff_options(policy_), failures_));
  if (remaining <= delay) give_up(cause);
  if (!txn_.impl().sleep_for(delay)) give_up(cause);
}

void request_retrier::give_up(const std::string& cause) const {
  throw sdk::service_unreachable(txn_.xid(), target_, std::max(failures_, 1U), cause);
}

int http_status(const error& failure) {
  if (failure.code() == sdk::bad_context.code()) return 400;

  const bool is_unavailable = dynamic_cast<const unavailable*>(&failure) != nullptr;
  if (is_unavailable || failure.outcome() == outcome::unknown) return 503;

  const bool is_finished =
      failure.outcome() == outcome::committed || dynamic_cast<const rolled_back*>(&failure) != nullptr;
  return failure.retryable() || is_finished ? 409 : 500;
}

// Reports an unknown outcome as retryable. The service's vote may have been accepted, but after this error
// the caller will not request the commit, so a new transaction cannot repeat committed work.
error_response to_error_response(const error& failure) {
  return {.code = failure.code(),
          .message = failure.info().message,
          .remedy = failure.remedy(),
          .retryable = failure.retryable() || failure.outcome() == outcome::unknown};
}

error::details call_failure(const tx& txn, const std::string& target, const error_response& response) {
  const std::string code = response.code.empty() ? std::string() : response.code + ": ";
  const std::string default_remedy =
      response.retryable ? "the transaction is rolled back" : "check the request and the service's log";
  const auto failed = sdk::service_failed.retryable_if(response.retryable);
  const std::string& remedy = response.remedy.empty() ? default_remedy : response.remedy;
  return failed(txn.xid(), target, code, response.message, remedy).info();
}

}  // namespace vow::service

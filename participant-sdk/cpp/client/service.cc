#include "vow/service.h"

#include <algorithm>

#include "common/types/xid.h"
#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/transaction/transaction.h"

namespace vow::service {
namespace {

// The xid has its deadline by the leader's clock. Without a connection, its whole timeout is an upper bound.
std::chrono::milliseconds time_until_deadline(sdk::ClientCore& core, const std::string& xid) {
  const txn::Xid parsed = txn::parse_xid(xid).value();
  const sdk::Instant now = core.clock().now();
  sdk::CoordinatorSession* const session = core.clusters().of(xid);
  const auto connection = session != nullptr ? session->connection(now, /*stop=*/{}) : nullptr;
  if (!connection) return std::chrono::seconds(parsed.timeout_s);

  const auto leader_now_ms = static_cast<std::int64_t>(connection->xids->clock_ms(now));
  return std::chrono::milliseconds(static_cast<std::int64_t>(parsed.deadline_ms()) - leader_now_ms);
}

}  // namespace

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

// Leaves a malformed request to client::serve(), which rejects it.
std::optional<holder> find_holder(client& owner, const headers& request, const arrival& here) {
  if (sdk::find_header(request, forwarded_header) != nullptr) return std::nullopt;

  const std::optional<sdk::CallTerms> terms = sdk::find_call_terms(request);
  if (!terms || terms->mode != call_mode::shared) return std::nullopt;

  const auto context = sdk::find_context(request);
  if (!context) return std::nullopt;

  sdk::ClientCore& core = *owner.core();
  core.throw_if_forked();
  const auto found = core.holders().find(context->xid, terms->uses, here);
  if (!found) return std::nullopt;

  return holder{.url = found->url,
                .resource = found->resource,
                .xid = context->xid,
                .deadline = std::chrono::steady_clock::now() + time_until_deadline(core, context->xid)};
}

rolled_back forwarding_failure(const holder& target, const std::string& cause) {
  return sdk::shared_branch_unreachable(target.xid, target.resource,
                                        "forwarding to " + target.url + " failed: " + cause);
}

}  // namespace vow::service

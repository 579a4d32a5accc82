// The parts of a transaction that only a registered one uses: its begin, and the safeguards after a failure.
// docs/internals/participant-protocol.md specifies them.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/transaction/transaction.h"

namespace vow::sdk {
namespace {

// Shortens a name, so that the coordinator accepts it however long it is.
std::string to_display_name(std::string_view name) {
  constexpr std::size_t max_bytes = 128;
  return sanitize_utf8(name.substr(0, max_bytes));
}

// Returns whether waiting cannot change the response to a rollback request any more.
bool is_rollback_settled(const std::optional<wire::TransactionResponse>& response) {
  if (!response) return false;
  if (response->verdict == wire::Verdict::rolled_back) return response->unfinished == 0;
  return response->verdict != wire::Verdict::open && response->verdict != wire::Verdict::overloaded;
}

}  // namespace

// Only the home has the global row locks that Seata's AT branches need.
void Transaction::begin_registered() {
  const Target home{.home = true};
  const auto [session, connection] = core_.clusters().connect(home, deadline_, options_.stop);
  if (!connection) throw_unavailable(home);
  session_ = session;

  wire::BeginRegisteredRequest request;
  request.name = to_display_name(name_);
  request.application = to_display_name(core_.options().process);
  request.timeout_ms = static_cast<std::int32_t>(connection->xids->timeout_seconds(options_.timeout) * 1'000);

  issued_xid_ = request_registered_xid(request);
  deadline_ = core_.clock().now() + std::chrono::seconds(issued_xid_.timeout_s);
  is_registered_ = true;
  aborts_on_failure_ = true;
}

// If a response is lost, the transaction of that request has no branches, and expires.
txn::Xid Transaction::request_registered_xid(const wire::BeginRegisteredRequest& request) {
  const auto call = [&](rpc::Client coordinator, rpc::Done<wire::BeginResponse> done) {
    coordinator.begin_registered(request, core_.options().call_timeout, std::move(done));
  };

  for (std::uint32_t failures = 1;; ++failures) {
    const auto response =
        session_->request_idempotent<wire::BeginResponse>(call, deadline_, options_.stop, OnOutage::fail);
    if (response) return txn::parse_xid(response->xid).value();

    core_.throw_if_forked();  // A test may have crashed the client meanwhile.
    if (options_.stop.stop_requested()) throw stopped(name_);

    const wire::Error* const rejection = response.error().server_error();
    if (is_denial(rejection)) throw access_denied(name_, rejection->message);
    if (rejection == nullptr) session_->throw_if_denied(name_);
    if (rejection != nullptr && rejection->code == wire::ErrorCode::invalid) {
      throw bad_options(fmt::format("cannot begin '{}': {}", name_, rejection->message),
                        "correct the transaction's name or options");
    }

    // Wait for an overloaded cluster as for one without a leader.
    const std::chrono::milliseconds backoff = core_.backoff(options_.retry, failures);
    const bool is_overloaded = rejection != nullptr && rejection->code == wire::ErrorCode::overloaded;
    if (!is_overloaded || core_.clock().now() + backoff >= deadline_) {
      throw no_coordinator(name_, response.error().message());
    }
    core_.sleep_for(backoff, options_.stop);
  }
}

// A replay could lose work, because a Seata service that copies its incoming headers sends one path with different
// requests. That service may also ignore the rejection, so the whole transaction is rolled back.
void Transaction::claim_path() {
  if (core_.served_calls().claim({.xid = xid_, .path = path_}, deadline())) return;
  aborts_on_failure_ = true;
  throw duplicate_path(xid_, name_);
}

// Rolls back a registered transaction with a refusing vote, because its initiator may otherwise ignore the
// failure of the request, and commit. A process without resources votes for a fictitious one, which its grant
// must allow.
void Transaction::refuse() {
  const std::vector<std::string> served = core_.resources().names();
  wire::Vote vote;
  vote.xid = xid_;
  if (!branches_.empty()) {
    vote.resource = branches_.front().resource;
  } else {
    vote.resource = served.empty() ? "relay" : served.front();
  }
  vote.branch = "refusal";
  vote.nonce = 1;
  vote.vote_kind = wire::VoteKind::refused;

  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().vote(vote, timeout, done);
  };

  // Ignore a stop, and keep trying through an election, because the transaction can commit until its deadline.
  const Instant until = std::max(deadline_, core_.clock().now()) + core_.options().call_timeout;
  auto response = session_->request(call, until, /*stop=*/{});

  // An overloaded node rejects votes, but still accepts the caller's commit.
  constexpr std::chrono::milliseconds overload_pause{50};
  while (response && response->verdict == wire::Verdict::overloaded && core_.clock().now() < until) {
    if (!core_.sleep_for(overload_pause, /*stop=*/{})) break;
    response = session_->request(call, until, /*stop=*/{});
  }

  // Warn unless the rollback is certain. A mismatch does not count: it means that the transaction has
  // committed, and excludes only this fictitious preparation.
  const bool is_rolled_back = response && response->verdict == wire::Verdict::rolled_back;
  if (is_rolled_back && response->reason != wire::Reason::preparation_mismatch) return;

  core_.log(
      log_level::warning,
      fmt::format("cannot roll back {} after '{}' failed; a commit may include part of the request's work",
                  xid_, name_));
}

// The writes of an AT branch stay visible and locked until they are undone, so the application or its next attempt
// could otherwise read them.
void Transaction::await_rollback(bool will_retry) {
  if (!std::exchange(is_rolling_back_, false)) return;
  poll_rollback(core_.clock().now() + (will_retry ? options_.timeout : options_.completion_timeout));
  core_.throw_if_forked();  // A test may have crashed the client meanwhile.

  const wire::TransactionResponse response = rollback_response_.value_or(wire::TransactionResponse());
  const std::string cause = rollback_reason_.empty() ? "a rollback by the application" : rollback_reason_;
  if (response.verdict == wire::Verdict::committed) throw committed_by_other(xid_, name_, cause);

  // After a stop, no further attempt begins anyway.
  const bool has_finished = response.verdict == wire::Verdict::rolled_back && response.unfinished == 0;
  if (will_retry && !has_finished && !options_.stop.stop_requested()) {
    throw rollback_unfinished(xid_, name_, cause);
  }
}

void Transaction::poll_rollback(Instant until) {
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    const std::chrono::milliseconds wait = wait_time(until);
    wire::RollbackRequest waiting = rollback_request();
    waiting.wait_finished_ms = static_cast<std::int32_t>(wait.count());
    connection.client().rollback(waiting, timeout + wait, done);
  };

  for (bool is_first = true; !is_rollback_settled(rollback_response_); is_first = false) {
    // Back off, because the coordinator responds immediately while a branch needs an operator.
    constexpr std::chrono::milliseconds poll_interval{50};
    if (!is_first && !core_.sleep_for(poll_interval, options_.stop)) return;

    auto response = session_->request_unless_stopped(call, until, options_.stop);
    if (!response) return;
    rollback_response_ = std::move(response);
  }
}

}  // namespace vow::sdk

#include "cli/databases/check/service_call.h"

#include <future>
#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/types/branch.h"
#include "coordinator/server/serve.h"

#include "vow/call.h"

namespace vow::cli {
namespace {

constexpr const char* service_call_name = "vow check endpoint";
// The path of an initiator's first call.
constexpr const char* first_call_path = "cf27ded0184b7f1c";
// The part of the transaction's timeout in which the tables are read.
constexpr std::chrono::seconds table_reading_time{60};
// Shorter than the time for which a Client waits for a response.
constexpr std::chrono::milliseconds confirmation_timeout{15'000};

std::optional<std::vector<wire::Preparation>> parse_branches_header(std::string_view text) {
  std::vector<wire::Preparation> branches;
  if (text == "1") return branches;

  for (const std::string_view entry : split_at(text, ',')) {
    const auto fields = split_at(entry, '.');
    if (fields.size() != 3 || fields[0] != "1" || !txn::BranchName::parse(fields[1])) return std::nullopt;
    const auto nonce = parse_number(fields[2]);
    if (!nonce || *nonce > txn::max_nonce) return std::nullopt;

    wire::Preparation& branch = branches.emplace_back();
    branch.branch = fields[1];
    branch.nonce = static_cast<std::int64_t>(*nonce);
  }
  return branches;
}

ServiceResponse to_service_response(http::Client::ClientResponse received) {
  return {.status = received.status,
          .body = std::move(received.body),
          .branches = parse_branches_header(received.headers[std::string(branches_header)]),
          .is_marked_as_failed = !received.headers[std::string(failed_header)].empty()};
}

CommandFailed unexpected_verdict(const std::string& action, const std::string& xid,
                                 const wire::TransactionResponse& response) {
  const std::string cause = response.message.empty() ? fmt::format("{} ({})", to_string(response.verdict),
                                                                   to_string(response.reason))
                                                     : response.message;
  const bool is_undecided =
      response.verdict == wire::Verdict::unknown || response.verdict == wire::Verdict::pending;
  return CommandFailed({action, xid, cause, response.remedy, response.code},
                       is_undecided ? Exit::unknown : Exit::error);
}

}  // namespace

void throw_if_interrupted() {
  static const std::atomic<bool>& is_signalled = server::handle_stop_signals();
  if (is_signalled) throw CommandFailed({"the check was interrupted"});
}

ServiceCall::ServiceCall(const Context& context, ServiceRequest request, bool is_registered)
    : context_(context),
      coordinator_(context.client()),
      request_(std::move(request)),
      is_registered_(is_registered) {
  throw_if_interrupted();

  const char* const action = "cannot begin a transaction";
  const auto timeout = std::chrono::ceil<std::chrono::seconds>(request_.timeout) + table_reading_time;
  if (is_registered) {
    wire::BeginRegisteredRequest begin;
    begin.timeout_ms = static_cast<std::int32_t>(std::chrono::milliseconds(timeout).count());
    begin.name = service_call_name;
    xid_ = coordinator_.call(action, calls::begin_registered, begin)->xid;
  } else {
    wire::BeginRequest begin;
    begin.timeout_s = static_cast<std::int32_t>(timeout.count());
    xid_ = coordinator_.call(action, calls::begin_transaction, begin)->xid;
  }

  // Without a call mode, the service prepares before it responds, so its response shows a failure to do so.
  request_.headers.emplace_back(context_header, fmt::format("1.{}.{}", xid_, first_call_path));
  request_.headers.emplace_back(resources_header, "1");
  request_.headers.emplace_back("Cache-Control", "no-cache, no-store");
  if (is_registered) request_.headers.emplace_back("TX_XID", xid_);

  request_.response_headers = {std::string(branches_header), std::string(failed_header)};
  request_.never_resends = true;
}

ServiceCall::~ServiceCall() {
  if (is_finished_) return;

  try {
    (void)request_rollback(std::chrono::milliseconds(0));
  } catch (const CommandFailed& failed) {
    Diagnostic warning = failed.diagnostic();
    warning.remedy = fmt::format("Unless {} has committed, it is rolled back at its deadline.", xid_);
    context_.report(warning);
  }
}

ServiceResponse ServiceCall::send() const {
  using Outcome = Result<http::Client::ClientResponse, http::Client::TransportError>;
  std::promise<Outcome> promise;
  std::future<Outcome> future = promise.get_future();
  http::Client sender({});  // after the promise, because its thread uses that
  sender.send(request_, [&](Outcome outcome) { promise.set_value(std::move(outcome)); });
  while (future.wait_for(std::chrono::milliseconds(50)) != std::future_status::ready) throw_if_interrupted();

  const Outcome outcome = future.get();
  if (outcome) return to_service_response(*outcome);
  if (outcome.error().may_have_arrived) return {0, outcome.error().message};
  throw CommandFailed({"cannot reach the service", "", outcome.error().message,
                       "Check the URL, and that the service is running. For a private certificate authority, "
                       "add --service-ca-file.",
                       codes::service_not_responding});
}

int ServiceCall::roll_back() { return request_rollback(confirmation_timeout); }

int ServiceCall::request_rollback(std::chrono::milliseconds wait) {
  wire::RollbackRequest rollback;
  rollback.xid = xid_;
  rollback.wait_finished_ms = static_cast<std::int32_t>(wait.count());
  rollback.__set_name(service_call_name);

  const char* const action = "cannot roll back the transaction";
  const auto reply = coordinator_.call(action, calls::rollback, rollback);
  if (reply->verdict != wire::Verdict::rolled_back) throw unexpected_verdict(action, xid_, reply.body);

  is_finished_ = true;
  return reply->unfinished;
}

int ServiceCall::commit(const ServiceResponse& response) {
  throw_if_interrupted();

  // A registered commit lists no branches, and covers all that have voted.
  wire::CommitRequest commit;
  commit.xid = xid_;
  if (!is_registered_ && response.branches) commit.preparations = *response.branches;
  commit.wait_finished_ms = static_cast<std::int32_t>(confirmation_timeout.count());
  commit.__set_name(service_call_name);

  const char* const action = "cannot commit the transaction";
  const auto reply = coordinator_.call(action, calls::commit, commit);
  if (reply->verdict != wire::Verdict::committed && reply->verdict != wire::Verdict::nothing_to_commit) {
    throw unexpected_verdict(action, xid_, reply.body);
  }

  is_finished_ = true;
  return reply->unfinished;
}

}  // namespace vow::cli

#include "bench/memory/flood.h"

#include <algorithm>

#include "bench/options.h"
#include "common/types/branch.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;

const std::string flood_resource = "bench-memory", flood_step = "bench-memory-saga/step";

// Sends the requests in calls of limited size, and returns the responses that arrived.
template <class Request>
std::vector<wire::TransactionResponse> call_in_parts(const std::vector<Request>& requests,
                                                     std::size_t part_size, auto call) {
  std::vector<wire::TransactionResponse> responses;
  for (std::size_t i = 0; i < requests.size(); i += part_size) {
    const auto part =
        call(std::vector(requests.data() + i, requests.data() + std::min(requests.size(), i + part_size)));
    if (!part) break;
    responses.insert(responses.end(), part->begin(), part->end());
  }
  return responses;
}

}  // namespace

Flood::Flood(const FloodTarget& target, const FloodShape& shape, FloodCounts& counts)
    : target_(target),
      shape_(shape),
      counts_(counts),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

void Flood::run(const std::stop_token& stop) {
  net::EventLoop loop("vow-bench-flood");
  wire::OpenSessionRequest request;
  request.process = "bench memory";
  request.resources.emplace_back().resource = flood_resource;
  if (shape_.batch == 0) request.steps = {flood_step};
  for (std::size_t next = 0; !stop.stop_requested(); std::this_thread::sleep_for(50ms)) {
    rpc::Channel channel(
        loop, target_.credentials.channel_to(target_.endpoints[next++ % target_.endpoints.size()]));
    rpc::Client client(channel);
    const auto opened = client.open_session(request, 5s);
    const wire::Error* const error = opened ? nullptr : opened.error().server_error();
    if (error != nullptr &&
        (error->code == wire::ErrorCode::forbidden || error->code == wire::ErrorCode::unauthenticated))
      fatal("cannot open a session: " + error->message);
    if (!opened) continue;
    XidGenerator xids(*opened);
    while (!stop.stop_requested() && send_batch(client, xids) && confirm_commands(client, opened->session)) {
    }
    wire::CloseSessionRequest close;
    close.session = opened->session;
    (void)client.close_session(close, 1s);
  }
}

bool Flood::send_batch(rpc::Client& client, XidGenerator& xids) {
  std::vector<wire::Vote> votes;
  std::vector<wire::CommitRequest> commits(shape_.batch);
  for (wire::CommitRequest& commit : commits) {
    commit.xid = xids.next(target_.timeout_s);
    for (std::size_t branch = 0; branch < shape_.branches; ++branch) {
      wire::Vote& vote = votes.emplace_back();
      wire::Preparation& preparation = commit.preparations.emplace_back();
      vote.xid = commit.xid;
      vote.branch = preparation.branch = "b" + std::to_string(branch);
      vote.nonce = preparation.nonce = static_cast<std::int64_t>(random_.between(1, txn::max_nonce));
      vote.resource = flood_resource;
      vote.vote_kind = wire::VoteKind::prepared;
      vote.session = xids.opened().session;
    }
    if (shape_.saga_bytes == 0) continue;
    // The input of a saga has a lower limit than its definition, so a skipped step holds the bytes.
    commit.sagas.emplace_back().saga =
        fmt::format(R"({{"name":"flood","steps":[{{"name":"a","call":"{1}"}},{{"name":"b","call":"{1}",)"
                    R"("when":{{"path":"$.input","present":true}},"input":"{0}"}}]}})",
                    std::string(shape_.saga_bytes, 'x'), flood_step);
  }
  if (call_in_parts(votes, 1'000, [&](const auto& part) { return client.votes(part, 10s); }).size() <
      votes.size())
    return false;
  // A transaction with a rejected vote is rolled back by its commit request.
  const auto outcomes = call_in_parts(commits, shape_.saga_bytes == 0 ? 1'000 : 4,
                                      [&](const auto& part) { return client.commits(part, 10s); });
  bool has_committed = false;
  for (const wire::TransactionResponse& outcome : outcomes) {
    if (outcome.verdict == wire::Verdict::invalid || outcome.verdict == wire::Verdict::denied)
      fatal("a commit was rejected: " + outcome.message);
    has_committed = has_committed || outcome.verdict == wire::Verdict::committed;
    counts_.committed += outcome.verdict == wire::Verdict::committed ? 1 : 0;
    counts_.overloaded +=
        outcome.reason == wire::Reason::state_quota_full || outcome.reason == wire::Reason::too_many_sagas
            ? 1
            : 0;
  }
  if (!has_committed) std::this_thread::sleep_for(shape_.batch == 0 ? 10ms : 100ms);
  return outcomes.size() == commits.size();
}

bool Flood::confirm_commands(rpc::Client& client, std::int64_t session) const {
  wire::PollRequest poll;
  poll.session = session;
  poll.max_commands = 2'000;
  poll.wait_ms = 0;
  while (true) {
    const auto polled = client.poll(poll, 10s);
    if (!polled || polled->commands.empty()) return polled.ok();
    wire::ReportRequest request;
    request.session = session;
    for (const wire::Command& command : polled->commands) {
      wire::Report& report = request.reports.emplace_back();
      report.xid = command.xid;
      report.preparation = command.preparation;
      report.action = command.action;
      report.completed = true;
    }
    if (!client.report(request, 10s)) return false;
  }
}

}  // namespace vow::bench

#include "coordinator/api/http/forwarder.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "coordinator/api/http/loop_executor.h"
#include "coordinator/node/node.h"

namespace vow::http {
namespace {

using ForwarderClock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds retry_interval{50};
constexpr std::chrono::milliseconds member_connect_timeout{1'000};
constexpr std::size_t max_forwarded_response_bytes = 32u << 20;

// A repeated start may create a second saga, and a repeated signal would misreport the effect of the first.
bool must_not_be_resent(const api::Method& method) {
  return method.name == "start_saga" || method.name == "signal_saga" || method.name == "signal_saga_by_key";
}

Headers forwarded_headers(const services::RequestContext& context) {
  Headers headers{{"Content-Type", "application/json"},
                  {"Vow-Member", "self"},
                  {"Vow-Principal", context.caller->principal},
                  {"Vow-Token-Id", context.caller->token_id},
                  {"Vow-Client-Address", context.caller->address},
                  {"traceparent", context.trace.parent},
                  {"tracestate", context.trace.state}};
  std::erase_if(headers, [](const auto& header) { return header.second.empty(); });
  return headers;
}

// Returns the member's HTTP address, or an empty string if it has none that other members can use.
std::string usable_address(const services::Coordinator& coordinator, NodeId member) {
  auto members = coordinator.members();
  const std::string address = members[member].http;
  return is_plain_address(address) && address != members[coordinator.node().self()].http ? address : "";
}

}  // namespace

struct Forwarder::Job {
  std::shared_ptr<Exchange> exchange;
  Client::OutgoingRequest request;  // its URL lacks the scheme and address
  NodeId member;                    // zero for the leader
  bool is_query = false;            // any node can answer the call
  ForwarderClock::time_point hold_until;

  [[nodiscard]] bool is_for_leader() const { return member.is_zero(); }
};

Forwarder::Forwarder(const Options& options, services::Loop& loop,
                     std::shared_ptr<services::CallBudget> budget)
    : options_(options), budget_(std::move(budget)), client_(options.client, on_loop(loop)) {
  loop.on_iteration_end([this] { route_held(); });
}

std::chrono::milliseconds Forwarder::extra_time() const { return options_.hold_time + 10 * retry_interval; }

Result<std::shared_ptr<Forwarder::Job>, std::string> Forwarder::prepare(
    const Request& request, const std::shared_ptr<Exchange>& exchange,
    std::chrono::milliseconds timeout) const {
  const api::Call& call = *exchange->call;
  const std::string member(request.header("vow-member"));
  const bool needs_leader = call.method.is_leader_only || call.method.prefers_leader;
  if (member == "self" || (member.empty() && !needs_leader)) return std::shared_ptr<Job>();
  if (!member.empty() && member != "leader" && !api::is_node(member)) {
    return Failure{
        fmt::format("Vow-Member: expected a node ID, \"leader\" or \"self\", got {}", vow::quoted(member))};
  }

  auto job = std::make_shared<Job>();
  job->exchange = exchange;
  job->request = {.method = request.method == "HEAD" ? "GET" : request.method,
                  .url = request.target,
                  .headers = {},
                  .body = request.body,
                  .timeout = timeout,
                  .max_response_bytes = max_forwarded_response_bytes,
                  .connect_timeout = member_connect_timeout,
                  .may_resend = !call.is_admin_action,
                  .never_resends = must_not_be_resent(call.method),
                  .cancellation = exchange->ended.get_token()};
  job->member = NodeId(parse_number(member).value_or(0));
  job->is_query = job->request.method == "GET" && !call.method.is_leader_only;
  job->hold_until = ForwarderClock::now() + options_.hold_time;
  return job;
}

void Forwarder::route(services::Coordinator& coordinator, const std::shared_ptr<Job>& job) {
  coordinator_ = &coordinator;
  const NodeId self = coordinator.node().self();
  const bool is_for_this_node = job->is_for_leader() ? coordinator.is_leader() : job->member == self;
  if (is_for_this_node) {
    job->exchange->execute_locally(coordinator);
    return;
  }

  const NodeId target = job->is_for_leader() ? coordinator.node().raft().leadership().leader : job->member;
  const std::string address = usable_address(coordinator, target);
  if (!address.empty()) {
    send(job, address);
  } else if (job->is_for_leader()) {
    hold(job);
  } else {
    job->exchange->respond(error_response(
        services::Code::not_ready, fmt::format("no usable HTTP address for node {}: set http.advertise to an "
                                               "address that the other members can reach",
                                               to_string(target))));
  }
}

void Forwarder::send(const std::shared_ptr<Job>& job, const std::string& address) {
  const api::Call& call = *job->exchange->call;
  // The leader would not know that an overloaded node has cancelled the call's wait.
  const bool is_wait_denied = call.wait.count() > 0 && call.context.cancellation.stop_requested();
  if (is_wait_denied || !has_connection_for(call, in_flight_, options_.client.max_connections)) {
    if (!is_wait_denied)
      budget_->count_overload("open_files", fmt::format("{} calls are being forwarded", in_flight_));
    job->exchange->respond(error_response(
        services::Code::overloaded, "too many calls are being forwarded; retry later, or call the leader"));
    return;
  }

  Client::OutgoingRequest request = job->request;
  request.url = fmt::format("{}://{}{}", options_.client.tls ? "https" : "http", address, request.url);
  request.headers = forwarded_headers(call.context);

  auto done = [this, job](Result<Client::ClientResponse, Client::TransportError> received) {
    --in_flight_;
    if (received) {
      on_response(job, *std::move(received));
    } else {
      on_failure(job, received.error());
    }
  };
  ++in_flight_;
  client_.send(std::move(request), std::move(done));
}

void Forwarder::on_response(const std::shared_ptr<Job>& job, Client::ClientResponse received) {
  ++responded_;

  // Both responses guarantee that the call had no effect, so the next leader may receive it.
  const bool has_lost_leadership =
      received.status == 421 ||
      (received.status == 503 && received.body.starts_with(R"({"code":"not_ready")"));
  if (has_lost_leadership && job->is_for_leader() &&
      (job->is_query || ForwarderClock::now() < job->hold_until)) {
    hold(job);
    return;
  }

  // The client drops a body that exceeds max_forwarded_response_bytes.
  Exchange& exchange = *job->exchange;
  if (received.body.empty() || !exchange.call->charge_response(received.body.size())) {
    const services::Code code =
        job->request.method == "GET" ? services::Code::overloaded : services::Code::unknown;
    exchange.respond(error_response(
        code, "the response is too large to forward; lower the limit or call the member directly"));
    return;
  }

  Response response{.status = received.status, .body = std::move(received.body)};
  if (response.status == 503) response.headers.emplace_back("Retry-After", "1");
  exchange.respond(std::move(response));
}

void Forwarder::on_failure(const std::shared_ptr<Job>& job, const Client::TransportError& error) {
  if (error.may_have_arrived) {
    ++lost_;
  } else {
    ++not_sent_;
  }

  const bool had_no_effect = job->is_query || !error.may_have_arrived;
  if (job->is_for_leader() && had_no_effect) {
    hold(job);
    return;
  }

  const bool is_unknown = error.may_have_arrived && !job->exchange->call->method.is_idempotent;
  job->exchange->respond(
      error_response(is_unknown ? services::Code::unknown : services::Code::not_ready,
                     fmt::format("no response to the forwarded request{}: {}",
                                 is_unknown ? ", which may have taken effect" : "", error.message)));
}

void Forwarder::hold(const std::shared_ptr<Job>& job) {
  const bool is_cancelled = job->exchange->call->context.cancellation.stop_requested();
  if (job->is_query || is_cancelled || ForwarderClock::now() >= job->hold_until) {
    job->exchange->execute_locally(*coordinator_);
  } else {
    held_.push_back(job);
  }
}

void Forwarder::route_held() {
  if (held_.empty() || ForwarderClock::now() < next_retry_) return;
  next_retry_ = ForwarderClock::now() + retry_interval;

  // The client of an ended call has disconnected, or was told that the outcome is unknown.
  for (const std::shared_ptr<Job>& job : std::exchange(held_, {}))
    if (!job->exchange->ended.stop_requested()) route(*coordinator_, job);
}

std::vector<Metric> Forwarder::metrics() const {
  const auto total = [](const char* result, std::uint64_t count) {
    return counter("vow_http_forwarded_total", "Requests forwarded to other members, by result.", count,
                   {{"result", result}});
  };
  const auto pending = [](const char* state, std::size_t count) {
    return gauge("vow_http_forwarding", "Calls that wait for another member or for a leader.", count,
                 {{"state", state}});
  };

  return {total("responded", responded_), total("not_sent", not_sent_), total("lost", lost_),
          pending("in_flight", in_flight_), pending("held", held_.size())};
}

}  // namespace vow::http

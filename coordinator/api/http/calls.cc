// Translates HTTP requests to API calls, and their results to responses.
#include <algorithm>
#include <stop_token>

#include <fmt/format.h>

#include "coordinator/api/calls/json.h"
#include "coordinator/api/http/relay.h"
#include "coordinator/common/base/strings.h"

namespace vow::http {
namespace {

using Code = services::Error::Code;

// Creates the call from the body, path and query parameters.
Result<std::shared_ptr<api::Call>, std::string> read(const RouteContext& context) {
  const api::Method& method = context.call->method;
  auto fields = json::parse_object(context.request.body);
  if (!fields) return Failure{fields.error()};
  for (const auto& [name, text] : context.parameters) {
    if ((*fields)->has(name)) return Failure{fmt::format("{}: specified more than once", vow::quoted(name))};
    const bool belongs_in_body =
        method.verb != "GET" && method.path.find("{" + name + "}") == std::string::npos;
    if (belongs_in_body && std::ranges::count(method.request_fields, name, &api::Field::name) > 0)
      return Failure{fmt::format("{}: must be in the body, not in the query", vow::quoted(name))};
    (*fields)->set(name, api::Unquoted{text});
  }
  return context.call->from_json(*fields);
}

Response timeout_response(AbortReason reason, bool is_idempotent) {
  const std::string message =
      reason == AbortReason::stopping ? "this node is shutting down" : "the node timed out";
  if (is_idempotent) return error_response(Code::not_ready, message + "; retry, or use another node");
  return error_response(Code::unknown, message + "; the request may still take effect, so query its outcome");
}

Response response_to(const api::Call& call) {
  if (const auto error = call.error()) return error_response(*error);
  return {.body = call.response_json() + "\n"};
}

}  // namespace

RouteResult execute_call(const RouteContext& context) {
  const auto read_call = read(context);
  if (!read_call) return error_response(Code::invalid, read_call.error());
  const std::shared_ptr<api::Call> call = *read_call;
  if (call->is_complete()) return response_to(*call);
  const std::uint32_t timeout_ms =
      call->audit_text.empty() ? context.options.response_timeout_ms : context.options.admin_timeout_ms;
  const auto timeout = std::chrono::milliseconds(timeout_ms) + call->wait;
  std::stop_source cancellation;
  call->context = {
      .caller = std::make_shared<services::Caller>(services::Caller{.address = context.request.peer.address}),
      .deadline = std::chrono::steady_clock::now() + timeout,
      .trace = trace_context(context.request),
      .cancellation = cancellation.get_token()};
  call->admit(context.options.budget);
  if (call->is_complete()) return response_to(*call);
  const auto relay_result = Relay::create(context, timeout);
  if (!relay_result) return error_response(Code::invalid, relay_result.error());
  const std::shared_ptr<Relay>& relay = *relay_result;
  const bool is_posted =
      context.loop.post([call, relay, done = context.done](services::Coordinator& coordinator) {
        if (!relay || !relay->forward(coordinator, done)) call->execute(coordinator, done);
      });
  if (!is_posted) {
    return error_response(Code::overloaded,
                          "too many pending requests; this request was not executed, retry later");
  }
  const auto audit = [&log = context.options.on_admin_action, call](const std::string& result) {
    if (!call->audit_text.empty()) log(call->audit_text + ": " + result);
  };
  const auto on_complete = [call, relay, audit] {
    if (relay && relay->response) return *std::move(relay->response);
    audit(call->result_text());
    return response_to(*call);
  };
  const auto on_timeout = [call, audit, cancellation](AbortReason reason) {
    std::stop_source(cancellation).request_stop();
    audit("timed out");
    return timeout_response(reason, call->method.is_idempotent);
  };
  return DeferredResponse{timeout, on_complete, on_timeout};
}

}  // namespace vow::http

// Translates HTTP requests to API calls, and their results to responses.
#include <algorithm>

#include <fmt/format.h>

#include "coordinator/api/calls/json.h"
#include "coordinator/api/http/relay.h"
#include "coordinator/common/base/strings.h"

namespace vow::http {
namespace {

using Code = services::Problem::Code;

// Creates the call from the body, path and query parameters.
Result<std::shared_ptr<api::Call>, std::string> read(const RequestContext& context) {
  const api::Method& method = context.call->method;
  auto fields = json::parse_object(context.request.body);
  if (!fields) return Failure{fields.error()};
  for (const auto& [name, text] : context.parameters) {
    if ((*fields)->has(name))
      return Failure{fmt::format("{}: specified more than once", vow::quoted(name))};
    const bool belongs_in_body =
        method.verb != "GET" && method.path.find("{" + name + "}") == std::string::npos;
    if (belongs_in_body && std::ranges::count(method.request_fields, name, &api::Field::name) > 0)
      return Failure{fmt::format("{}: must be in the body, not in the query", vow::quoted(name))};
    (*fields)->set(name, api::Unquoted{text});
  }
  return context.call->from_json(*fields);
}

Response refuse_no_answer(NoAnswer reason, bool is_idempotent) {
  const std::string why =
      reason == NoAnswer::stopping ? "this node is shutting down" : "the node timed out";
  if (is_idempotent) return refuse(Code::not_ready, why + "; retry, or use another node");
  return refuse(Code::unknown,
                why + "; the request may still take effect, so query its outcome");
}

Response response_to(const api::Call& call) {
  if (const auto problem = call.problem()) return refuse(*problem);
  return {.body = call.answer_as_json() + "\n"};
}

}  // namespace

Answer carry_out(const RequestContext& context) {
  const auto read_call = read(context);
  if (!read_call) return refuse(Code::invalid, read_call.error());
  const std::shared_ptr<api::Call> call = *read_call;
  if (call->is_answered()) return response_to(*call);
  const std::uint32_t patience_ms =
      call->act.empty() ? context.options.answer_ms_max : context.options.act_ms_max;
  const auto patience = std::chrono::milliseconds(patience_ms) + call->wait;
  const auto named = Relay::of(context, patience);
  if (!named) return refuse(Code::invalid, named.error());
  const std::shared_ptr<Relay>& relay = *named;
  const bool is_taken =
      context.loop.post([call, relay, done = context.done](services::Coordinator& coordinator) {
        if (!relay || !relay->pass_on(coordinator, done)) call->carry_out(coordinator, done);
      });
  if (!is_taken) {
    return refuse(Code::overloaded,
                  "too many pending requests; this request was not executed, retry later");
  }
  const auto note = [&log = context.options.on_operator_act, call](const std::string& came_to) {
    if (!call->act.empty()) log(call->act + ": " + came_to);
  };
  const auto answer = [call, relay, note] {
    if (relay && relay->response) return *std::move(relay->response);
    note(call->came_to());
    return response_to(*call);
  };
  const auto otherwise = [call, note](NoAnswer why) {
    note("timed out");
    return refuse_no_answer(why, call->method.is_idempotent);
  };
  return DeferredResponse{patience, answer, otherwise};
}

}  // namespace vow::http

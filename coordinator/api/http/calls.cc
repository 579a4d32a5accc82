// From a request to a call of the interface, and from its answer to a response.
#include <algorithm>

#include <fmt/format.h>

#include "coordinator/api/calls/json.h"
#include "coordinator/api/http/relay.h"
#include "coordinator/common/base/strings.h"

namespace vow::http {
namespace {

using Code = services::Problem::Code;

// Reads the fields of the body, together with those in the path and the query. The error is a sentence.
Result<std::shared_ptr<api::Call>, std::string> read(const RequestContext& context) {
  const api::Method& method = context.call->method;
  auto fields = json::parse_object(context.request.body);
  if (!fields) return Failure{fields.error()};
  for (const auto& [name, text] : context.parameters) {
    if ((*fields)->has(name))
      return Failure{fmt::format("{}: expected it once, got it twice", vow::quoted(name))};
    const bool belongs_in_body =
        method.verb != "GET" && method.path.find("{" + name + "}") == std::string::npos;
    if (belongs_in_body && std::ranges::count(method.takes, name, &api::Field::name) > 0)
      return Failure{fmt::format("{}: expected it in the body, got it in the query", vow::quoted(name))};
    (*fields)->set(name, api::Unquoted{text});
  }
  return context.call->from_json(*fields);
}

Response refuse_no_answer(NoAnswer reason, bool is_harmless_again) {
  const std::string why =
      reason == NoAnswer::stopping ? "this node is being stopped" : "this node did not answer in time";
  if (is_harmless_again) return refuse(Code::not_ready, why + ": try again, or ask another node");
  return refuse(Code::unknown,
                why + "; it may yet carry the request out, or may have done so: ask again what became of it");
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
                  "too many requests wait for this node; this one was not carried out: try again later");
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
    note("no answer in time");
    return refuse_no_answer(why, call->method.is_harmless_again);
  };
  return DeferredResponse{patience, answer, otherwise};
}

}  // namespace vow::http

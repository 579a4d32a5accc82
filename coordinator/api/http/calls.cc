// Translates HTTP requests to API calls, and their results to responses.
#include <algorithm>
#include <atomic>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "coordinator/api/calls/json.h"
#include "coordinator/api/http/forwarder.h"
#include "coordinator/api/http/route.h"

namespace vow::http {
namespace {

using Code = services::Error::Code;

// Creates the call from the body, path and query parameters.
Result<std::shared_ptr<api::Call>, std::string> read(const RouteContext& context) {
  const api::Method& method = context.call->method;
  const bool is_get = context.request.method == "GET" || context.request.method == "HEAD";
  const auto body = json::Text::parse_body(context.request.body);
  if (!body) return Failure{body.error()};

  for (const auto& [name, text] : context.parameters) {
    const bool belongs_in_body = !is_get && method.path.find("{" + name + "}") == std::string::npos;
    if (belongs_in_body && std::ranges::count(method.request_fields, name, &api::Field::name) > 0)
      return Failure{fmt::format("{}: must be in the body, not in the query", vow::quoted(name))};
  }

  const auto is_given = [&](std::string_view name) {
    return body->find(name) ||
           std::ranges::count(context.parameters, name, &Parameters::value_type::first) > 0;
  };
  for (const api::Field& field : method.request_fields) {
    if (is_get && field.is_post_only && is_given(field.name)) {
      return Failure{
          fmt::format("{}: may change state, so it must be in the body of a POST request", field.name)};
    }
  }

  return context.call->from_json(*body, context.parameters);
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

// Rejects the call if the node has no connection or memory for it. A call that finishes work loses its wait
// first.
void admit(const RouteContext& context, api::Call& call) {
  const Options& options = context.options;
  const std::size_t max =
      std::min(options.max_connections, static_cast<std::size_t>(options.max_descriptors));

  if (!has_connection_for(call, context.busy_connections, max)) {
    options.budget->count_overload("http.max_connections",
                                   fmt::format("{} HTTP calls are waiting", context.busy_connections));
    if (call.method.is_reserved && call.poll == nullptr) call.cancel_wait();
    if (!has_connection_for(call, context.busy_connections, max)) {
      call.reject(wire::ErrorCode::overloaded, "too many waiting calls (http.max_connections); retry later");
      return;
    }
  }

  // The forwarder keeps a copy of the request, and so does each attempt to forward it.
  call.request_bytes += 2 * (context.request.target.size() + context.request.body.size());
  call.admit(options.budget);
}

// Rejects the call if the node's loop has not started. An accepted init_cluster call waits for the loop.
void admit_during_startup(const Options& options, api::Call& call) {
  std::optional<std::string> reason = options.startup_state();
  if (reason && call.method.name == init_call) reason = options.request_init();
  if (reason) call.reject(wire::ErrorCode::not_ready, *reason);
}

// Returns the front end's part of a call that the loop completes.
DeferredResponse defer(const RouteContext& context, const std::shared_ptr<Exchange>& exchange,
                       std::chrono::milliseconds timeout) {
  const std::shared_ptr<services::PrincipalUsage> usage = context.identity.caller->usage;
  if (usage) ++usage->http_calls;

  const auto end = [&loop = context.loop, queue = context.expensive_calls, exchange, usage] {
    const bool is_first_end = exchange->ended.request_stop();
    if (is_first_end && usage) --usage->http_calls;
    if (!exchange->call->method.is_expensive) return;

    // If the loop's queue is full, the timeout of a queued call posts this task again.
    (void)loop.post([queue](auto& coordinator) { queue->resume(coordinator); });
  };

  const auto on_complete = [exchange, end] {
    // Encode before the next expensive call may start, so that the loop serves other calls in the meantime.
    try {
      if (!exchange->response) exchange->response = response_to(*exchange->call);
    } catch (...) {
      end();
      throw;
    }

    end();
    return *std::move(exchange->response);
  };
  const auto on_abort = [exchange, end](AbortReason reason) {
    end();
    return timeout_response(reason, exchange->call->method.is_idempotent);
  };
  return {timeout, on_complete, on_abort};
}

std::shared_ptr<Exchange> make_exchange(const RouteContext& context, const std::shared_ptr<api::Call>& call) {
  auto exchange = std::make_shared<Exchange>();
  exchange->call = call;
  exchange->expensive_calls = context.expensive_calls;
  exchange->done = context.done;

  call->set_caller(context.identity, context.options.audit);
  call->context.trace = trace_context(context.request);
  call->context.cancellation = exchange->ended.get_token();
  return exchange;
}

// Returns a function that notifies the leader that the poll's connection has closed. The poll's own cancellation
// would miss a process that dies just after a response, whose commands would then wait for their timeout.
std::function<void()> track_poll(const RouteContext& context, api::Call& call) {
  // These stay below the IDs of Thrift connections.
  static std::atomic<std::uint64_t> last_id = 0;
  call.poll->connection_id = ++last_id;
  call.poll->is_pooled = true;

  // The connection of a forwarded poll belongs to the follower, and says nothing about the client.
  if (!context.request.header("vow-client-address").empty()) return {};

  const auto notify = [session = call.poll->session, id = call.poll->connection_id](auto& coordinator) {
    if (coordinator.is_leader()) coordinator.sessions().on_disconnect(session, id);
    return node::TaskProgress();
  };
  return [&loop = context.loop, client = call.context.client(), notify] {
    (void)loop.post_steps({client}, notify);  // in the client's queue, so that it follows the poll
  };
}

// Posts an admitted call to the loop, which executes or forwards it.
RouteResult submit_exchange(const RouteContext& context, const std::shared_ptr<Exchange>& exchange) {
  const std::shared_ptr<api::Call>& call = exchange->call;
  const std::uint32_t timeout_ms =
      call->is_admin_action ? context.options.admin_timeout_ms : context.options.response_timeout_ms;
  auto timeout = std::chrono::milliseconds(timeout_ms) + call->wait;

  Forwarder* const forwarder = context.options.forwarder;
  std::shared_ptr<Forwarder::Job> job;
  if (forwarder != nullptr) {
    const auto prepared = forwarder->prepare(context.request, exchange, timeout);
    if (!prepared) return error_response(Code::invalid, prepared.error());
    job = *prepared;
    if (job) timeout += forwarder->extra_time();
  }

  const auto step = [exchange, forwarder, job,
                     bytes = call->request_bytes](services::Coordinator& coordinator) {
    if (job) {
      forwarder->route(coordinator, job);
    } else {
      exchange->execute_locally(coordinator);
    }
    return node::TaskProgress{.request_bytes = bytes};
  };
  std::function<void()> on_disconnect;
  if (call->poll != nullptr) on_disconnect = track_poll(context, *call);

  const bool is_posted = context.loop.post_steps({call->context.client()}, step);
  if (!is_posted) {
    return error_response(Code::overloaded,
                          "too many pending requests; this request was not executed, retry later");
  }

  DeferredResponse deferred = defer(context, exchange, timeout);
  deferred.on_disconnect = std::move(on_disconnect);
  return deferred;
}

}  // namespace

RouteResult execute_call(const RouteContext& context) {
  const auto read_call = read(context);
  if (!read_call) return error_response(Code::invalid, read_call.error());

  // A call is complete as soon as one of these phases rejects it.
  const std::shared_ptr<api::Call>& call = *read_call;
  if (call->is_complete()) return response_to(*call);

  const std::shared_ptr<Exchange> exchange = make_exchange(context, call);
  admit(context, *call);
  if (!call->is_complete()) admit_during_startup(context.options, *call);
  if (call->is_complete()) return response_to(*call);

  return submit_exchange(context, exchange);
}

}  // namespace vow::http

// Route handlers: API calls, monitoring endpoints and the console.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "coordinator/api/calls/call.h"
#include "coordinator/api/http/exchange.h"
#include "coordinator/api/http/message.h"
#include "coordinator/api/http/server.h"

namespace vow::http {

// Reason why the event loop did not complete a request.
enum class AbortReason : std::uint8_t { timeout, stopping };

// A response that depends on the loop. Both callbacks run on the server thread.
struct DeferredResponse {
  std::chrono::milliseconds timeout{0};
  std::function<Response()> on_complete;          // called when the loop has finished
  std::function<Response(AbortReason)> on_abort;  // called otherwise; the loop may still be working
  // Called if the client closes the connection, even after the response, unless it has sent another request.
  std::function<void()> on_disconnect{};
};
using RouteResult = std::variant<Response, DeferredResponse>;

// The routes of a port that serves another protocol than Vow's API.
class Routes {
 public:
  virtual ~Routes() = default;
  // Runs on the server thread. `done` completes a deferred response, and may be called on any thread.
  [[nodiscard]] virtual RouteResult dispatch(const Request& request, const Target& target,
                                             std::function<void()> done) = 0;
};

using api::Parameters;

// Input of a route handler.
struct RouteContext {
  const Options& options;
  services::Loop& loop;
  const Request& request;
  api::Identity identity;  // has an error only on a public route
  const api::Entry* call;  // null unless the route is an API call
  Parameters parameters;
  // Must be called once, on the loop, when its work is finished.
  std::function<void()> done;
  // Returns the server's own metrics in Prometheus text format.
  std::function<std::string()> own_metrics;
  std::size_t busy_connections = 0;  // other connections that wait for a response
  std::shared_ptr<ExpensiveCalls> expensive_calls;
};

// A loop that takes longer to respond is unhealthy.
inline constexpr std::chrono::milliseconds loop_timeout{1000};

// Runs `query(coordinator)` on the loop and passes the result to `render`. Uses `fallback` if the loop does
// not respond.
template <class Query, class Render>
RouteResult query_loop(const RouteContext& context, Query query, const Render& render,
                       const std::function<Response()>& fallback) {
  using Value = decltype(query(std::declval<services::Coordinator&>()));
  const auto value = std::make_shared<Value>();
  const bool is_posted =
      context.loop.post([value, query, done = context.done](services::Coordinator& coordinator) {
        *value = query(coordinator);
        done();
      });
  if (!is_posted) return fallback();

  return DeferredResponse{.timeout = loop_timeout,
                          .on_complete = [value, render] { return render(*value); },
                          .on_abort = [fallback](AbortReason) { return fallback(); }};
}

// health.cc
RouteResult livez(const RouteContext& context);
RouteResult readyz(const RouteContext& context);
RouteResult metrics(const RouteContext& context);
// console.cc
// The cookie that holds the token of a console user. The prefix keeps other hosts of the domain from setting
// it.
inline constexpr std::string_view token_cookie = "__Host-vow_token";
RouteResult console_page(const RouteContext& context);
RouteResult console_file(const RouteContext& context);
RouteResult console_login(const RouteContext& context);
RouteResult console_logout(const RouteContext& context);
// calls.cc: handles any API call.
inline constexpr std::string_view init_call = "init_cluster";
RouteResult execute_call(const RouteContext& context);

}  // namespace vow::http

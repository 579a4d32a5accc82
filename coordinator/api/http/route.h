// Route handlers: API calls, monitoring endpoints and the console.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "coordinator/api/calls/call.h"
#include "coordinator/api/http/message.h"
#include "coordinator/api/http/server.h"

namespace vow::http {

// Reason why the loop did not complete a request.
enum class NoAnswer : std::uint8_t { late, stopping };

// A response that depends on the loop. Both callbacks run on the server thread.
struct DeferredResponse {
  std::chrono::milliseconds patience{0};
  std::function<Response()> answer;             // called when the loop has finished
  std::function<Response(NoAnswer)> otherwise;  // called otherwise; the loop may still be working
};
using Answer = std::variant<Response, DeferredResponse>;

// Path and query parameters.
using Parameters = std::vector<std::pair<std::string, std::string>>;

// Input of a route handler.
struct RequestContext {
  const Options& options;
  services::Loop& loop;
  const Request& request;
  const api::Entry* call;  // null unless the route is an API call
  Parameters parameters;
  // Must be called once, on the loop, when its work is finished.
  std::function<void()> done;
  // Returns the server's own metrics in Prometheus text format.
  std::function<std::string()> own_metrics;
};

// A loop that takes longer to respond is unhealthy.
inline constexpr std::chrono::milliseconds loop_patience{1000};

// Runs `query(coordinator)` on the loop and passes the result to `render`. Uses `fallback` if the loop does
// not respond.
template <class Look, class Show>
Answer look_at(const RequestContext& context, Look look, Show show, std::function<Response()> unseen) {
  using Seen = decltype(look(std::declval<services::Coordinator&>()));
  const auto seen = std::make_shared<Seen>();
  const bool is_taken =
      context.loop.post([seen, look, done = context.done](services::Coordinator& coordinator) {
        *seen = look(coordinator);
        done();
      });
  if (!is_taken) return unseen();
  return DeferredResponse{.patience = loop_patience,
                          .answer = [seen, show] { return show(*seen); },
                          .otherwise = [unseen](NoAnswer) { return unseen(); }};
}

// health.cc
Answer livez(const RequestContext& context);
Answer readyz(const RequestContext& context);
Answer metrics(const RequestContext& context);
// console.cc
Answer console_page(const RequestContext& context);
Answer console_file(const RequestContext& context);
// calls.cc: handles any API call.
Answer carry_out(const RequestContext& context);

}  // namespace vow::http

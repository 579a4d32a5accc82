// What the server answers to: the calls of the interface that HTTP offers, and the paths for monitoring.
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

// Why a request gets no answer from the loop.
enum class NoAnswer : std::uint8_t { late, stopping };

// A response that is made once the loop has done its part. Both functions are called on the server's thread.
struct DeferredResponse {
  std::chrono::milliseconds patience{0};
  std::function<Response()> answer;             // once the loop has done its part
  std::function<Response(NoAnswer)> otherwise;  // if it has not; it may still be working on it
};
using Answer = std::variant<Response, DeferredResponse>;

// The values of a pattern's {names}, and those of the query.
using Parameters = std::vector<std::pair<std::string, std::string>>;

// What a route's function is given to answer one request.
struct RequestContext {
  const Options& options;
  services::Loop& loop;
  const Request& request;
  const api::Entry* call;  // if the route is one of the interface
  Parameters parameters;
  // For the loop to call, once, when its part is done.
  std::function<void()> done;
  // The server's own figures as Prometheus' text, for /metrics.
  std::function<std::string()> own_metrics;
};

// A loop that takes longer to answer is not healthy.
inline constexpr std::chrono::milliseconds loop_patience{1000};

// Calls `look(coordinator)` on the loop. `show` makes the response from its result; `unseen` makes it if the
// loop does not answer.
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
// calls.cc: any call of the interface.
Answer carry_out(const RequestContext& context);

}  // namespace vow::http

// Dispatches requests to route handlers, independent of sockets.
#pragma once

#include <functional>
#include <string_view>

#include "coordinator/api/http/metrics.h"
#include "coordinator/api/http/route.h"

namespace vow::http {

// Metric labels of a request. They never contain the path, whose cardinality is unbounded.
struct RouteLabels {
  std::string_view verb = "other";
  std::string_view pattern = "other";
};

class Router {
 public:
  Router(const Options& options, services::Loop& loop, const ConnectionCounts& counts)
      : options_(options), loop_(loop), counts_(counts) {}

  // Authenticates a request, whose body may be incomplete.
  [[nodiscard]] api::Identity identify(const Request& request) const;
  // Never throws. The event loop calls `done` on its own thread.
  [[nodiscard]] RouteResult dispatch(const Request& request, api::Identity identity,
                                     std::function<void()> done, RouteLabels& labels);
  void count(const RouteLabels& labels, int status, double seconds) {
    metrics_.record_request(labels.verb, labels.pattern, status, seconds);
  }

 private:
  const Options& options_;
  services::Loop& loop_;
  const ConnectionCounts& counts_;
  ServerMetrics metrics_;
  const std::shared_ptr<ExpensiveCalls> expensive_calls_ = std::make_shared<ExpensiveCalls>();
};

}  // namespace vow::http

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
  Router(const Options& options, services::Loop& loop, const Counts& counts)
      : options_(options), loop_(loop), counts_(counts) {}

  // Never throws. The loop calls `done` on its own thread.
  [[nodiscard]] Answer answer(const Request& request, std::function<void()> done, RouteLabels& as);
  void count(const RouteLabels& as, int status, double seconds) {
    figures_.answered(as.verb, as.pattern, status, seconds);
  }

 private:
  const Options& options_;
  services::Loop& loop_;
  const Counts& counts_;
  Figures figures_;
};

}  // namespace vow::http

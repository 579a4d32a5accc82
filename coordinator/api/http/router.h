// Finds what answers a request, and calls it. It knows no sockets.
#pragma once

#include <functional>
#include <string_view>

#include "coordinator/api/http/metrics.h"
#include "coordinator/api/http/route.h"

namespace vow::http {

// The labels under which a request is counted. They are never its path: there are too many different ones.
struct RouteLabels {
  std::string_view verb = "other";
  std::string_view pattern = "other";
};

class Router {
 public:
  Router(const Options& options, services::Loop& loop, const Counts& counts)
      : options_(options), loop_(loop), counts_(counts) {}

  // Never throws. `done` is for the loop to call, on its thread.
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

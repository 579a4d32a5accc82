#include "coordinator/api/http/metrics.h"

#include <sstream>

#include <prometheus/counter.h>
#include <prometheus/histogram.h>
#include <prometheus/registry.h>
#include <prometheus/text_serializer.h>

#include "common/http/metrics_text.h"

namespace vow::http {

struct ServerMetrics::Families {
  prometheus::Registry registry;
  prometheus::Family<prometheus::Counter>& requests = prometheus::BuildCounter()
                                                          .Name("vow_http_requests_total")
                                                          .Help("HTTP requests completed.")
                                                          .Register(registry);
  prometheus::Family<prometheus::Histogram>& seconds =
      prometheus::BuildHistogram()
          .Name("vow_http_request_duration_seconds")
          .Help("Time from the end of a request to the start of its response, including long-poll waits.")
          .Register(registry);
};

ServerMetrics::ServerMetrics() : families_(std::make_unique<Families>()) {}
ServerMetrics::~ServerMetrics() = default;

void ServerMetrics::record_request(std::string_view method, std::string_view route, int status,
                                   double seconds) {
  static const prometheus::Histogram::BucketBoundaries bounds{
      0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0};

  const std::string method_label(method);
  const std::string route_label(route);
  families_->requests
      .Add({{"method", method_label}, {"route", route_label}, {"status", std::to_string(status)}})
      .Increment();
  families_->seconds.Add({{"method", method_label}, {"route", route_label}}, bounds).Observe(seconds);
}

std::string ServerMetrics::text(const ConnectionCounts& counts) const {
  const auto dropped = [](const char* reason, std::uint64_t count) {
    return counter("vow_http_connections_dropped_total", "Connections rejected or closed by the server.",
                   count, {{"reason", reason}});
  };
  const std::vector<Metric> metrics{
      gauge("vow_http_connections", "Open connections.", counts.open),
      gauge("vow_http_requests_in_progress", "Requests waiting for a response.", counts.in_progress),
      dropped("too_many", counts.too_many),
      dropped("slow", counts.slow),
      dropped("evicted", counts.evicted),
  };

  std::ostringstream own;
  prometheus::TextSerializer().Serialize(own, families_->registry.Collect());
  return metrics_text(metrics) + own.str();
}

}  // namespace vow::http

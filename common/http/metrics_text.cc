#include "common/http/metrics_text.h"

#include <map>
#include <sstream>

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include "common/base/strings.h"

namespace vow::http {
namespace {

prometheus::MetricType type_of(Metric::Kind kind) {
  switch (kind) {
    case Metric::Kind::counter:
      return prometheus::MetricType::Counter;
    case Metric::Kind::gauge:
      return prometheus::MetricType::Gauge;
    case Metric::Kind::histogram:
      return prometheus::MetricType::Histogram;
  }
  return prometheus::MetricType::Untyped;
}

prometheus::ClientMetric client_metric(const Metric& metric) {
  prometheus::ClientMetric out;
  for (const auto& [name, value] : metric.labels) out.label.push_back({name, sanitize_utf8(value)});

  // The serializer reads only the member for the family's type.
  out.counter.value = metric.value;
  out.gauge.value = metric.value;
  out.histogram.sample_sum = metric.value;
  for (const auto& [upper_bound, count] : metric.buckets) {
    out.histogram.bucket.push_back({count, upper_bound});
    out.histogram.sample_count = count;
  }
  return out;
}

}  // namespace

std::string metrics_text(const std::vector<Metric>& metrics) {
  // Group by name, in order of first occurrence.
  std::vector<prometheus::MetricFamily> families;
  std::map<std::string, std::size_t> indexes;
  for (const Metric& metric : metrics) {
    const auto [it, is_new] = indexes.try_emplace(metric.name, families.size());
    if (is_new) families.push_back({metric.name, metric.help, type_of(metric.kind), {}});
    families[it->second].metric.push_back(client_metric(metric));
  }

  std::ostringstream out;
  prometheus::TextSerializer().Serialize(out, families);
  return out.str();
}

}  // namespace vow::http

// Plain-text monitoring endpoints.
#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "common/http/metrics_text.h"
#include "coordinator/api/http/forwarder.h"
#include "coordinator/api/http/metrics.h"
#include "coordinator/api/http/route.h"

namespace vow::http {
namespace {

using services::Check;
using services::Coordinator;

Response loop_timeout_response() {
  return plain(503, fmt::format("the event loop did not respond within {} ms\n", loop_timeout.count()));
}

// Lists the failing checks, or all of them if `is_verbose`, to a caller that may see details.
Response readiness_response(const std::vector<Check>& checks, bool has_details, bool is_verbose) {
  bool is_ready = true;
  std::string text;
  for (const Check& check : checks) {
    is_ready = is_ready && check.ok;
    if (has_details && (is_verbose || !check.ok))
      text += fmt::format("[{}] {}: {}\n", check.ok ? "ok" : "not ok", check.name, check.detail);
  }

  return plain(is_ready ? 200 : 503, text + (is_ready ? "ready\n" : "not ready\n"));
}

}  // namespace

RouteResult livez(const RouteContext& context) {
  if (context.options.startup_state()) return plain(200, "ok\n");
  return query_loop(
      context, [](const Coordinator&) { return true; }, [](bool) { return plain(200, "ok\n"); },
      loop_timeout_response);
}

RouteResult readyz(const RouteContext& context) {
  // A starting node has no grants with which it could recognize a viewer.
  if (const auto state = context.options.startup_state())
    return plain(503, fmt::format("[not ok] member: {}\nnot ready\n", *state));

  const bool is_verbose = std::any_of(
      context.parameters.begin(), context.parameters.end(),
      [](const auto& parameter) { return parameter.first == "verbose" && parameter.second != "false"; });
  const bool has_details = context.identity.caller->has_any(bit(access::Role::viewer));

  const auto query = [](Coordinator& coordinator) { return coordinator.status().checks(); };
  const auto render = [has_details, is_verbose](const std::vector<Check>& checks) {
    return readiness_response(checks, has_details, is_verbose);
  };
  return query_loop(context, query, render, loop_timeout_response);
}

RouteResult metrics(const RouteContext& context) {
  if (const auto state = context.options.startup_state()) return plain(503, *state + "\n");

  // The server's own metrics matter most while the loop is unresponsive.
  const auto render = [&options = context.options, own = context.own_metrics](std::vector<Metric> samples,
                                                                              bool is_responsive) {
    const std::vector<Metric> process_metrics = options.process_metrics();
    samples.insert(samples.end(), process_metrics.begin(), process_metrics.end());
    samples.push_back(gauge("vow_loop_responsive", "1 if the event loop responded to this scrape in time.",
                            is_responsive ? 1 : 0));

    Response response = plain(200, metrics_text(samples) + own());
    response.type = "text/plain; version=0.0.4; charset=utf-8";
    return response;
  };

  const auto query = [forwarder = context.options.forwarder](Coordinator& coordinator) {
    std::vector<Metric> samples = coordinator.status().metrics();
    if (forwarder != nullptr) std::ranges::move(forwarder->metrics(), std::back_inserter(samples));
    return samples;
  };
  return query_loop(
      context, query,
      [render](const std::vector<Metric>& samples) { return render(samples, /*is_responsive=*/true); },
      [render] { return render({}, /*is_responsive=*/false); });
}

}  // namespace vow::http

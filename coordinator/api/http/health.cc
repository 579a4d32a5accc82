// Plain-text monitoring endpoints.
#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "coordinator/api/http/metrics.h"
#include "coordinator/api/http/route.h"

namespace vow::http {
namespace {

using services::Check;
using services::Coordinator;
using services::Metric;

Response silent_loop() {
  return plain(503, fmt::format("the event loop did not respond within {} ms\n", loop_patience.count()));
}

}  // namespace

Answer livez(const RequestContext& context) {
  return look_at(
      context, [](const Coordinator&) { return true; }, [](bool) { return plain(200, "ok\n"); }, silent_loop);
}

Answer readyz(const RequestContext& context) {
  const bool is_verbose =
      std::any_of(context.parameters.begin(), context.parameters.end(),
                  [](const auto& each) { return each.first == "verbose" && each.second != "false"; });
  return look_at(
      context, [](Coordinator& coordinator) { return coordinator.status().checks(); },
      [is_verbose](const std::vector<Check>& checks) {
        bool is_ready = true;
        std::string text;
        for (const Check& check : checks) {
          is_ready = is_ready && check.ok;
          if (is_verbose || !check.ok)
            text += fmt::format("[{}] {}: {}\n", check.ok ? "ok" : "not ok", check.name, check.detail);
        }
        return plain(is_ready ? 200 : 503, text + (is_ready ? "ready\n" : "not ready\n"));
      },
      silent_loop);
}

Answer metrics(const RequestContext& context) {
  // The server's own metrics matter most while the loop is unresponsive.
  const auto show = [&options = context.options, own = context.own_metrics](std::vector<Metric> shown,
                                                                            bool loop_answers) {
    const std::vector<Metric> of_process = options.process_metrics();
    shown.insert(shown.end(), of_process.begin(), of_process.end());
    shown.push_back({.name = "vow_loop_answers",
                     .help = "1 if the event loop responded to this scrape in time.",
                     .labels = {},
                     .value = loop_answers ? 1.0 : 0.0});
    Response response = plain(200, metrics_text(shown) + own());
    response.type = "text/plain; version=0.0.4; charset=utf-8";
    return response;
  };
  return look_at(
      context, [](Coordinator& coordinator) { return coordinator.status().metrics(); },
      [show](const std::vector<Metric>& seen) { return show(seen, true); },
      [show] { return show({}, false); });
}

}  // namespace vow::http

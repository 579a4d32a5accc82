#include "coordinator/service/types/http_step_client.h"

#include <fmt/format.h>

namespace vow::services {

std::optional<std::string> check_destinations(const HttpStepClient* client, const sagas::Step& step) {
  for (const bool is_compensation : {false, true}) {
    const std::string_view call = step.call_of(is_compensation);
    if (!sagas::is_http_call(call)) continue;
    const std::optional<std::string> error = client != nullptr
                                                 ? client->check_destination(call)
                                                 : "HTTP steps are not enabled on this coordinator";
    if (error)
      return fmt::format("{} {}: {}", is_compensation ? "the compensation of step" : "step", step.name,
                         *error);
  }
  return std::nullopt;
}

std::optional<std::string> check_destinations(const HttpStepClient* client,
                                              const sagas::Definition& definition) {
  for (const sagas::Step& step : definition.steps)
    if (auto error = check_destinations(client, step)) return error;
  if (!definition.on_end) return std::nullopt;
  return check_destinations(client, *definition.on_end);
}

}  // namespace vow::services

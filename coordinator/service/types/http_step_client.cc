#include "coordinator/service/types/http_step_client.h"

#include <fmt/format.h>

namespace vow::services {
namespace {

std::optional<std::string> check_http_call(const HttpStepClient* client, std::string_view call,
                                           const sagas::HttpOptions& options) {
  if (client == nullptr) return "HTTP steps are not enabled on this coordinator";
  if (auto error = client->check_destination(call)) return error;

  for (const sagas::Header& header : options.headers) {
    if (auto error = client->check_header(call, header.name)) return error;
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::string> check_destinations(const HttpStepClient* client, const sagas::Step& step) {
  for (const bool is_compensation : {false, true}) {
    const std::string_view call = step.call_of(is_compensation);
    if (!sagas::is_http_call(call)) continue;

    const auto error = check_http_call(client, call, step.http_options(is_compensation));
    if (!error) continue;
    return fmt::format("{} {}: {}", is_compensation ? "the compensation of step" : "step", step.name, *error);
  }
  return std::nullopt;
}

std::optional<std::string> check_destinations(const HttpStepClient* client,
                                              const sagas::Definition& definition) {
  for (const sagas::Step& step : definition.steps) {
    if (auto error = check_destinations(client, step)) return error;
  }
  if (!definition.on_end) return std::nullopt;
  return check_destinations(client, *definition.on_end);
}

}  // namespace vow::services

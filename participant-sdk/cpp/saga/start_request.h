// The fields that starting a saga has in common inside and outside a transaction.
#pragma once

#include <string>

#include <fmt/format.h>

#include "common/json/text.h"
#include "participant-sdk/cpp/support/errors.h"

#include "vow/saga.h"

namespace vow::sdk {

// Returns a wire::NewSaga or wire::StartSagaRequest. `saga` is a JSON definition, or the name of a saga as
// code.
template <class Request>
[[nodiscard]] Request make_start_request(const std::string& saga, const std::string& input,
                                         const saga_options& options) {
  if (saga.size() + input.size() > max_saga_request_bytes) {
    throw saga_request_too_large("definition with its input", saga.size() + input.size());
  }

  Request request;
  const bool is_name = saga.find('{') == std::string::npos;
  request.saga = is_name ? json::quote(saga) : saga;
  if (options.timeout.count() != 0) request.__set_timeout_ms(options.timeout.count());
  if (!input.empty()) request.__set_input(input);
  for (const auto& [key, value] : options.labels) request.labels.push_back(fmt::format("{}={}", key, value));
  return request;
}

}  // namespace vow::sdk

#include "coordinator/server/http_step_sender.h"

#include <utility>

#include <fmt/format.h>

namespace vow::server {

HttpStepSender::HttpStepSender(Options options, services::Loop& loop)
    : options_(std::move(options)),
      sender_({.thread_name = "vow-steps",
               .check_host = std::bind_front(&HttpStepSender::check_host, this),
               .max_connections = options_.max_connections},
              loop) {}

std::string HttpStepSender::check_host(const std::string& host, const std::string& host_and_port) const {
  for (const std::string& allowed : options_.hosts)
    if (!host.empty() && (allowed == host || allowed == host_and_port)) return {};
  return fmt::format("host {} is not allowed for saga steps: add it to sagas.allowed_hosts", host_and_port);
}

void HttpStepSender::call(services::StepRequest request, std::function<void(sagas::AttemptResult)> done) {
  const std::size_t space = request.call.find(' ');
  sender_.send(
      {.method = request.call.substr(0, space),
       .url = request.call.substr(space + 1),
       .headers = std::move(request.headers),
       .body = std::move(request.body),
       .timeout = options_.timeout,
       .max_response_bytes = sagas::StepScheduler::max_output_bytes},
      [done = std::move(done)](Result<http::Client::ClientResponse, http::Client::TransportError> received) {
        done(received ? services::to_attempt_result(received->status, std::move(received->body))
                      : sagas::AttemptResult{sagas::AttemptResult::Kind::error, received.error().message});
      });
}

}  // namespace vow::server

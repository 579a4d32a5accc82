#include "coordinator/server/http_step_sender.h"

#include <utility>

#include <fmt/format.h>

namespace vow::server {

StepRequests::StepRequests(Options options, services::Loop& loop)
    : options_(std::move(options)),
      sender_({.thread = "vow-steps", .refusal = std::bind_front(&StepRequests::refusal, this)}, loop) {}

std::string StepRequests::refusal(const std::string& host, const std::string& with_port) const {
  for (const std::string& allowed : options_.hosts)
    if (!host.empty() && (allowed == host || allowed == with_port)) return {};
  return fmt::format("host {} is not allowed for saga steps: add it to sagas.http_hosts", with_port);
}

void StepRequests::call(services::StepRequest request, std::function<void(sagas::Answer)> done) {
  const std::size_t space = request.call.find(' ');
  sender_.send({.method = request.call.substr(0, space),
                .url = request.call.substr(space + 1),
                .headers = std::move(request.headers),
                .body = std::move(request.body),
                .timeout = options_.timeout,
                .response_bytes_max = sagas::Attempts::output_max},
               [done = std::move(done)](Result<http::Sender::Received, std::string> received) {
                 done(received ? services::answer_of(received->status, std::move(received->body))
                               : sagas::Answer{sagas::Answer::Kind::error, received.error()});
               });
}

}  // namespace vow::server

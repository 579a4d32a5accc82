#include "coordinator/server/http_step_sender.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "coordinator/api/http/loop_executor.h"
#include "coordinator/state/saga/quota.h"

namespace vow::server {
namespace {

// The parser of saga definitions reserves these names, so a step cannot set them.
bool is_coordinator_header(std::string_view header) {
  return header == "idempotency-key" || header.starts_with("vow-");
}

std::string_view url_of_call(std::string_view call) { return call.substr(call.find(' ') + 1); }

// Returns an error message unless `allowed_hosts` has the URL's host, with its port or without any.
std::optional<std::string> check_allowed_host(const std::string& url,
                                              const std::vector<std::string>& allowed_hosts) {
  const auto [host, port] = http::parse_host_and_port(url);
  const std::string address = host.empty() ? "(invalid URL)" : fmt::format("{}:{}", host, port);
  for (const std::string& allowed : allowed_hosts) {
    if (!host.empty() && (allowed == host || allowed == address)) return std::nullopt;
  }
  return fmt::format("host {} is not allowed for saga steps: add it to sagas.allowed_hosts", address);
}

services::StepResponse to_step_response(
    Result<http::Client::ClientResponse, http::Client::TransportError> received) {
  if (!received) return {.status = 0, .body = received.error().message};
  return {received->status, std::move(received->body), received->is_too_long, received->retry_after_ms};
}

}  // namespace

HttpStepSender::HttpStepSender(Options options, services::Loop& loop)
    : options_(std::move(options)),
      sender_({.thread_name = "vow-steps",
               .max_connections = options_.max_connections,
               .lookup = options_.lookup,
               .max_buffered_bytes = 2 * max_response_bytes + options_.max_connections * (32u << 10)},
              http::on_loop(loop)) {}

const NamedService* HttpStepSender::find_service(std::string_view step_call) const {
  if (!url_of_call(step_call).starts_with(sagas::service_scheme)) return nullptr;
  const auto found = options_.named_services.find(sagas::service_name(step_call));
  return found == options_.named_services.end() ? nullptr : found->second.get();
}

std::optional<std::size_t> HttpStepSender::max_requests_for(std::string_view step_call) const {
  const NamedService* const service = find_service(step_call);
  if (service == nullptr || service->config().max_concurrent_requests == 0) return std::nullopt;
  return service->config().max_concurrent_requests;
}

// The errors omit the path and the query, which may contain secrets of the caller.
Result<HttpStepSender::Destination, std::string> HttpStepSender::find_destination(
    std::string_view step_call) const {
  const std::string url(url_of_call(step_call));
  if (!url.starts_with(sagas::service_scheme)) {
    if (auto error = check_allowed_host(url, options_.hosts)) return Failure{*std::move(error)};
    return Destination{url};
  }

  const std::string_view service_name = sagas::service_name(step_call);
  const NamedService* const service = find_service(step_call);
  if (service == nullptr) {
    return Failure{fmt::format("unknown service {0}: set services.{0}.url in the configuration of every node",
                               service_name.substr(0, 64))};
  }

  const std::string_view target =
      std::string_view(url).substr(sagas::service_scheme.size() + service_name.size());
  auto resolved = service->url_for(target);
  if (!resolved) return Failure{fmt::format("the path leaves the base URL of service {}", service_name)};

  auto credentials = service->credentials();
  if (!credentials) {
    return Failure{fmt::format(
        "the leader cannot load the secrets or certificates of service {}: see its log", service_name)};
  }
  return Destination{*std::move(resolved), std::move(credentials)};
}

std::optional<std::string> HttpStepSender::check_destination(std::string_view step_call) const {
  const auto destination = find_destination(step_call);
  if (destination) return std::nullopt;
  return destination.error();
}

std::optional<std::string> HttpStepSender::check_header(std::string_view step_call,
                                                        std::string_view header) const {
  if (is_coordinator_header(header)) return std::nullopt;

  const NamedService* const service = find_service(step_call);
  const std::string& allowed =
      service != nullptr ? service->config().allowed_headers : options_.allowed_headers;
  if (is_allowed_header(header, allowed)) return std::nullopt;

  const std::string section =
      service != nullptr ? fmt::format("services.{}", sagas::service_name(step_call)) : "sagas";
  return fmt::format("the header {} is not allowed: remove it, or add it to {}.allowed_headers on every node",
                     vow::quoted(header), section);
}

// The saga may have started under a leader with another configuration.
Result<HttpStepSender::Destination, std::string> HttpStepSender::admit(
    const services::StepRequest& request) const {
  auto destination = find_destination(request.call);
  if (!destination) return destination;

  for (const auto& [header, value] : request.headers) {
    if (auto error = check_header(request.call, header)) return Failure{*std::move(error)};
  }
  return destination;
}

void HttpStepSender::call(services::StepRequest request, std::function<void(services::StepResponse)> done) {
  auto destination = admit(request);
  const auto credentials = destination ? destination->credentials : nullptr;
  auto respond = [done = std::move(done),
                  credentials](Result<http::Client::ClientResponse, http::Client::TransportError> received) {
    services::StepResponse response = to_step_response(std::move(received));
    if (credentials) credentials->redact(response.body);
    done(std::move(response));
  };
  if (!destination) {
    sender_.fail(destination.error(), std::move(respond));
    return;
  }

  if (credentials) credentials->add_headers(request.headers);
  const std::chrono::milliseconds timeout(request.timeout_ms);
  sender_.send({.method = request.call.substr(0, request.call.find(' ')),
                .url = std::move(destination->url),
                .headers = std::move(request.headers),
                .body = std::move(request.body),
                .timeout = request.timeout_ms == 0 ? options_.timeout : timeout,
                .max_response_bytes = max_response_bytes,
                .never_resends = true,
                .certificates = credentials ? credentials->certificates : nullptr},
               std::move(respond));
}

}  // namespace vow::server

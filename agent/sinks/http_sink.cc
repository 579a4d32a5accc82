// Posts messages to a named service, in the binary content mode of CloudEvents 1.0.
#include <algorithm>
#include <chrono>
#include <ctime>
#include <optional>
#include <set>
#include <stdexcept>
#include <utility>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "agent/sinks/request_sink.h"
#include "agent/sinks/sinks.h"
#include "common/base/strings.h"
#include "common/http/client.h"
#include "common/process/log.h"

namespace vow::agent {
namespace {

std::string event_time(std::chrono::system_clock::time_point time) {
  const auto unix_ms = std::max<std::int64_t>(time.time_since_epoch() / std::chrono::milliseconds(1), 0);
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z", fmt::gmtime(static_cast<std::time_t>(unix_ms / 1'000)),
                     unix_ms % 1'000);
}

class HttpSink final : public RequestSink {
 public:
  HttpSink(std::shared_ptr<const server::NamedService> service, const std::string& path)
      : RequestSink(max_requests_of(*service)),
        service_(std::move(service)),
        url_(service_->url_for(path).value()) {}

  [[nodiscard]] std::string name() const override { return "service " + service_->name(); }

  void open(const message_source& source, const std::stop_token& /*stop*/) override {
    if (!service_->credentials()) {
      throw std::runtime_error(
          "its secrets or certificates cannot be loaded: see the agent's log (VOW-1015)");
    }
    event_source_ = "/vow/" + percent_encode(source.resource);
    sender_.emplace(http::Client::Options{.thread_name = "vow-relay-http",
                                          .max_connections = max_requests_of(*service_)});
  }

 private:
  using Credentials = server::NamedService::Credentials;
  using Received = Result<http::Client::ClientResponse, http::Client::TransportError>;

  static constexpr std::size_t default_max_requests = 64;
  static constexpr std::chrono::seconds connect_timeout{5};
  static constexpr std::chrono::seconds response_timeout{30};
  static constexpr std::size_t max_response_bytes = 64u << 10;
  static constexpr std::size_t max_quoted_bytes = 200;
  static constexpr std::size_t max_logged_headers = 64;

  static std::size_t max_requests_of(const server::NamedService& service) {
    const std::uint64_t configured = service.config().max_concurrent_requests;
    return configured == 0 ? default_max_requests : static_cast<std::size_t>(configured);
  }

  void start_request(const message& item, Done done) override {
    const std::shared_ptr<const Credentials> credentials = service_->credentials();
    Credentials::Headers fields = event_headers(item);
    credentials->add_headers(fields);

    sender_->send({.method = "POST",
                   .url = url_,
                   .headers = std::move(fields),
                   .body = item.payload,
                   .timeout = response_timeout,
                   .max_response_bytes = max_response_bytes,
                   .connect_timeout = connect_timeout,
                   .certificates = credentials->certificates},
                  [this, credentials, done = std::move(done)](Received received) {
                    done(to_response(std::move(received), *credentials));
                  });
  }

  void abandon_requests() noexcept override { sender_.reset(); }

  Credentials::Headers event_headers(const message& item) {
    const std::string key = percent_encode(item.key);
    Credentials::Headers fields{{"ce-specversion", "1.0"},
                                {"ce-id", percent_encode(item.id)},
                                {"ce-type", item.topic},
                                {"ce-source", event_source_},
                                {"ce-subject", key},
                                {"ce-partitionkey", key},
                                {"ce-time", event_time(item.created_at)}};

    bool has_content_type = false;
    for (const auto& [header, value] : item.headers) {
      if (server::is_allowed_header(header, service_->config().allowed_headers)) {
        fields.emplace_back(header, value);
      } else {
        log_omitted(header);
      }
      if (header == "content-type") has_content_type = true;
    }

    if (!has_content_type) fields.emplace_back("content-type", "application/json");
    return fields;
  }

  void log_omitted(const std::string& header) {
    if (logged_headers_.size() >= max_logged_headers || !logged_headers_.insert(header).second) return;
    server::log(server::LogLevel::warning,
                fmt::format("omitting the header {0} from messages to service {1}: to send it, add it to "
                            "services.{1}.allowed_headers",
                            vow::quoted(header), service_->name()));
  }

  // Only a request that may have reached the service can have failed because of its message.
  [[nodiscard]] Response to_response(Received received, const Credentials& credentials) const {
    if (!received && !received.error().may_have_arrived) return {.outage = received.error().message};
    if (!received) {
      return {.verdict = {delivery::result::rejected,
                          fmt::format("{} did not respond: {}", service_->name(), received.error().message)}};
    }
    if (received->status / 100 == 2) return {.verdict = {delivery::result::delivered}};

    // Redact before truncating, which could leave a part of a secret that no longer matches.
    credentials.redact(received->body);
    const std::string excerpt = sanitize(sanitize_utf8(received->body.substr(0, max_quoted_bytes)));
    return {.verdict = {delivery::result::rejected,
                        fmt::format("{} responded with {}{}{}", service_->name(), received->status,
                                    excerpt.empty() ? "" : ": ", excerpt)}};
  }

  const std::shared_ptr<const server::NamedService> service_;
  const std::string url_;
  std::string event_source_;
  std::set<std::string> logged_headers_;
  std::optional<http::Client> sender_;  // last, because its thread uses the other members
};

}  // namespace

std::shared_ptr<sink> make_http_sink(std::shared_ptr<const server::NamedService> service,
                                     const std::string& path) {
  return std::make_shared<HttpSink>(std::move(service), path);
}

}  // namespace vow::agent

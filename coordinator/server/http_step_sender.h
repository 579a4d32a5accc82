// Sends saga steps over HTTP, thousands concurrently, on a dedicated thread.
//
// Only named services and hosts on an allowlist are called, and redirects are not followed. Otherwise any
// client that can start a saga could make the coordinator send requests, or a service's secrets, to arbitrary
// hosts. Headers have an allowlist too, because proxies take the path, method or user of a request from some
// of them.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/http/client.h"
#include "common/process/named_service.h"
#include "coordinator/service/coordinator.h"
#include "coordinator/service/types/http_step_client.h"

namespace vow::server {

class HttpStepSender final : public services::HttpStepClient {
 public:
  struct Options {
    std::vector<std::string> hosts;  // "flights" for any port, or "flights:8080"
    std::string allowed_headers{};   // sagas.allowed_headers, which applies to `hosts`
    std::chrono::milliseconds timeout{30'000};
    std::size_t max_connections = 4'096;
    std::map<std::string, std::shared_ptr<NamedService>, std::less<>> named_services{};
    http::HostResolver::Lookup lookup = &net::resolve;
  };

  // Callbacks run on `loop`.
  HttpStepSender(Options options, services::Loop& loop);
  void call(services::StepRequest request, std::function<void(services::StepResponse)> done) override;
  [[nodiscard]] std::size_t max_requests() const override { return options_.max_connections; }
  [[nodiscard]] std::optional<std::size_t> max_requests_for(std::string_view step_call) const override;
  [[nodiscard]] std::optional<std::string> check_destination(std::string_view step_call) const override;
  [[nodiscard]] std::optional<std::string> check_header(std::string_view step_call,
                                                        std::string_view header) const override;

 private:
  struct Destination {
    std::string url;
    std::shared_ptr<const NamedService::Credentials> credentials{};  // null for an allowed host
  };
  [[nodiscard]] Result<Destination, std::string> find_destination(std::string_view step_call) const;
  // Returns the destination of a request whose headers are all allowed.
  [[nodiscard]] Result<Destination, std::string> admit(const services::StepRequest& request) const;
  // Returns null unless the call names a known service.
  [[nodiscard]] const NamedService* find_service(std::string_view step_call) const;

  const Options options_;
  http::Client sender_;
};

}  // namespace vow::server

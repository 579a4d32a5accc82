#include "agent/monitor.h"

#include <utility>
#include <vector>

#include <Poco/Net/HTTPRequestHandler.h>
#include <Poco/Net/HTTPRequestHandlerFactory.h>
#include <Poco/Net/HTTPServer.h>
#include <Poco/Net/HTTPServerRequest.h>
#include <Poco/Net/HTTPServerResponse.h>
#include <Poco/Net/ServerSocket.h>
#include <Poco/ThreadPool.h>
#include <fmt/format.h>

#include "common/errors/codes.h"
#include "common/http/metrics_text.h"

#include "vow/error.h"

namespace vow::agent {
namespace {

constexpr int max_monitor_threads = 8;

std::string agent_metrics(const AgentStatus& statuses) {
  using Kind = Metric::Kind;
  std::vector<Metric> metrics;
  for (const auto& entry : statuses.served) {
    const auto add = [&](Kind kind, const char* metric, const char* help, auto value) {
      metrics.push_back({metric, help, kind, {{"resource", entry.first}}, static_cast<double>(value)});
    };

    const ServingStatus& status = entry.second;
    add(Kind::gauge, "vow_agent_serving", "1 if this agent serves the resource", status.error.empty());
    add(Kind::counter, "vow_agent_commits_total", "Completed commit commands", status.commits);
    add(Kind::counter, "vow_agent_rollbacks_total", "Completed rollback commands", status.rollbacks);
    add(Kind::counter, "vow_agent_failures_total", "Failed commands", status.failures);
  }

  for (const auto& entry : statuses.relays) {
    const auto add = [&](Kind kind, const char* metric, const char* help, auto value) {
      metrics.push_back({metric, help, kind, {{"resource", entry.first}}, static_cast<double>(value)});
    };

    const relay_status& status = entry.second;
    add(Kind::gauge, "vow_relay_active", "1 if this relay holds the lock and reads the outbox",
        status.is_active);
    add(Kind::counter, "vow_relay_delivered_total", "Delivered messages, including repetitions",
        status.delivered);
    add(Kind::counter, "vow_relay_failures_total", "Rejections, and failures of sinks", status.failures);
    add(Kind::gauge, "vow_relay_blocked_keys", "Keys that are blocked by a rejection or a stuck branch",
        status.blocked_keys);
    add(Kind::gauge, "vow_relay_blocked_topics", "Blocked topics, including those of unavailable sinks",
        status.blocked_topics);
    add(Kind::gauge, "vow_relay_lag_seconds", "Age of the oldest message in the latest batch",
        std::chrono::duration<double>(status.lag).count());
  }
  return http::metrics_text(metrics);
}

// Returns one line for each resource that is not served, and each relay that can neither deliver nor stand by.
std::string agent_errors(const AgentStatus& statuses) {
  std::string lines;
  for (const auto& [resource_name, status] : statuses.served) {
    if (!status.error.empty()) lines += fmt::format("{}: {}\n", resource_name, status.error);
  }
  for (const auto& [resource_name, status] : statuses.relays) {
    if (!status.error.empty()) lines += fmt::format("{}: {}\n", resource_name, status.error);
  }
  return lines;
}

class MonitorHandler final : public Poco::Net::HTTPRequestHandler {
 public:
  explicit MonitorHandler(const std::function<AgentStatus()>& statuses) : statuses_(statuses) {}

  void handleRequest(Poco::Net::HTTPServerRequest& request,
                     Poco::Net::HTTPServerResponse& response) override {
    const std::string& target = request.getURI();
    const std::string path = target.substr(0, target.find('?'));
    std::string body = "ok\n";
    response.setContentType("text/plain; charset=utf-8");

    if (path == "/metrics") {
      response.setContentType("text/plain; version=0.0.4; charset=utf-8");
      body = agent_metrics(statuses_());
    } else if (path == "/readyz") {
      if (const std::string errors = agent_errors(statuses_()); !errors.empty()) {
        response.setStatusAndReason(Poco::Net::HTTPResponse::HTTP_SERVICE_UNAVAILABLE);
        body = errors;
      }
    } else if (path != "/livez") {
      response.setStatusAndReason(Poco::Net::HTTPResponse::HTTP_NOT_FOUND);
      body = "The agent serves /metrics, /livez and /readyz.\n";
    }
    response.sendBuffer(body.data(), body.size());
  }

 private:
  const std::function<AgentStatus()>& statuses_;
};

class MonitorHandlerFactory final : public Poco::Net::HTTPRequestHandlerFactory {
 public:
  explicit MonitorHandlerFactory(std::function<AgentStatus()> statuses) : statuses_(std::move(statuses)) {}

  Poco::Net::HTTPRequestHandler* createRequestHandler(
      const Poco::Net::HTTPServerRequest& /*request*/) override {
    return new MonitorHandler(statuses_);
  }

 private:
  const std::function<AgentStatus()> statuses_;
};

// Each connection occupies a thread, so none may stay idle for long.
Poco::Net::HTTPServerParams::Ptr monitor_parameters() {
  Poco::Net::HTTPServerParams::Ptr parameters(new Poco::Net::HTTPServerParams);
  parameters->setKeepAlive(false);
  parameters->setTimeout(Poco::Timespan(2, 0));
  parameters->setMaxThreads(max_monitor_threads);
  return parameters;
}

Poco::Net::ServerSocket monitor_socket(const Endpoint& address) {
  try {
    // The constructor that binds would set SO_REUSEPORT, and so share the port with a second agent.
    Poco::Net::ServerSocket listener;
    listener.bind(Poco::Net::SocketAddress(address.host, address.port), /*reuseAddress=*/true,
                  /*reusePort=*/false);
    listener.listen();
    return listener;
  } catch (const Poco::Exception& failure) {
    throw error({.code = codes::cannot_listen,
                 .message = fmt::format("cannot listen on {}: {}", to_string(address), failure.displayText()),
                 .remedy = "Choose another address for `listen`, or stop the process that uses it.",
                 .xid = {}});
  }
}

}  // namespace

struct Monitor::Server {
  Server(const Endpoint& address, std::function<AgentStatus()> statuses)
      : listener(monitor_socket(address)),
        http_server(new MonitorHandlerFactory(std::move(statuses)), threads, listener, monitor_parameters()) {
  }

  Poco::Net::ServerSocket listener;
  Poco::ThreadPool threads{1, max_monitor_threads};
  Poco::Net::HTTPServer http_server;
};

Monitor::Monitor(const Endpoint& address, std::function<AgentStatus()> statuses)
    : server_(std::make_unique<Server>(address, std::move(statuses))) {
  server_->http_server.start();
}

Monitor::~Monitor() {
  server_->http_server.stopAll(/*abortCurrent=*/true);
  server_->threads.joinAll();
}

std::string Monitor::address() const { return server_->listener.address().toString(); }

}  // namespace vow::agent

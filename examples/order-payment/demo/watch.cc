// Interactive mode: the shop takes orders while the user kills and restarts its processes from a web page.
#include <csignal>
#include <deque>
#include <mutex>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "examples/order-payment/demo/scenario.h"
#include "tests/support/http_service.h"

namespace vow::demo {
namespace {

using namespace std::chrono_literals;

constexpr const char* services[] = {"inventory", "payments", "orders", "couriers"};
constexpr std::size_t processes = Cluster::size + std::size(services);  // the nodes come first

// The web page. Its handler only queues actions; the main thread executes them, because a child process dies
// with the thread that started it.
class ControlPanel {
 public:
  [[nodiscard]] std::string address() const { return fmt::format("http://127.0.0.1:{}/", server_.port()); }
  // Publishes `state` and returns the actions queued since the last call, such as "/kill/3".
  [[nodiscard]] std::deque<std::string> exchange(std::string state) {
    const std::lock_guard lock(mutex_);
    state_ = std::move(state);
    return std::exchange(pressed_, {});
  }

 private:
  void handle(testing::HTTPServerRequest& request, testing::HTTPServerResponse& response) {
    const std::string& path = request.getURI();
    if (path == "/")
      return response.sendFile(VOW_SOURCE "/examples/order-payment/demo/watch.html",
                               "text/html; charset=utf-8");
    if (path == "/style.css")
      return response.sendFile(VOW_SOURCE "/coordinator/api/console/style.css", "text/css");
    if (path == "/dom.js")
      return response.sendFile(VOW_SOURCE "/coordinator/api/console/dom.js", "text/javascript");
    const std::lock_guard lock(mutex_);
    if (request.getMethod() == "POST" && request.get("Origin", "") == "http://" + request.getHost())
      pressed_.push_back(path);
    response.setContentType("application/json");
    response.sendBuffer(state_.data(), state_.size());
  }

  std::mutex mutex_;  // guards state_ and pressed_
  std::string state_ = "null";
  std::deque<std::string> pressed_;
  testing::HttpService server_{std::bind_front(&ControlPanel::handle, this)};
};

Shop::Service to_service(std::size_t process) { return static_cast<Shop::Service>(process - Cluster::size); }

std::string state_json(Cluster& cluster, Shop& shop, const Traffic::Stats& stats) {
  const auto leader = cluster.find_leader();
  std::vector<std::string> entries;
  for (std::size_t i = 0; i < Cluster::size; ++i)
    entries.push_back(fmt::format(R"({{"name":"node-{}","running":{},"is_leader":{},"console":"{}"}})", i + 1,
                                  cluster.is_running(i), leader == i, cluster.console(i)));
  for (std::size_t i = Cluster::size; i < processes; ++i)
    entries.push_back(fmt::format(R"({{"name":"{}","running":{}}})", services[i - Cluster::size],
                                  shop.is_running(to_service(i))));
  const http::Response status =
      leader ? http::get(cluster.http_port(*leader), "/v1/status") : http::Response();
  return fmt::format(R"({{"placed":{},"retries":{},"processes":[{}],"status":{}}})", stats.placed,
                     stats.retries, fmt::join(entries, ","), status.status == 200 ? status.body : "null");
}

}  // namespace

Outcome Scenario::watch(const sigset_t& signals) {
  const auto start = [&](std::size_t index) {
    if (index < Cluster::size && !cluster_->is_running(index)) cluster_->start(index);
    if (index >= Cluster::size && !shop_->is_running(to_service(index))) shop_->start(to_service(index));
  };
  ControlPanel panel;
  reporter_.section("Taking orders until Ctrl-C, for at most an hour. Open both pages");
  reporter_.print("console: " + cluster_->console(0));
  reporter_.print("control panel: " + panel.address());
  const TrafficOptions options{.customers = 3, .interval = 150ms, .timeout = 2h, .delivery_every = 10};
  run_traffic(
      "guest", 0ms,
      [&](const Traffic& traffic) {
        const timespec poll_interval{.tv_sec = 0, .tv_nsec = 200'000'000};
        const auto deadline = std::chrono::steady_clock::now() + 1h;
        while (std::chrono::steady_clock::now() < deadline &&
               sigtimedwait(&signals, nullptr, &poll_interval) < 0) {
          for (const std::string& pressed : panel.exchange(state_json(*cluster_, *shop_, traffic.stats()))) {
            for (std::size_t index = 0; index < processes; ++index) {
              if (pressed == fmt::format("/start/{}", index)) start(index);
              if (pressed == fmt::format("/kill/{}", index))
                index < Cluster::size ? cluster_->kill(index) : shop_->kill(to_service(index));
            }
          }
        }
        pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);  // a second Ctrl-C exits immediately
        for (std::size_t index = 0; index < processes; ++index) start(index);
      },
      options);
  verify_databases();
  return outcome_;
}

}  // namespace vow::demo

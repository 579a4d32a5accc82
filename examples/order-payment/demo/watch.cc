// Interactive mode: the shop takes orders while the user kills and restarts its processes from a web page.
#include <csignal>
#include <deque>
#include <mutex>
#include <sstream>

#include <Poco/JSON/Object.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "examples/order-payment/demo/scenario.h"
#include "tests/support/http_service.h"

namespace vow::demo {
namespace {

using namespace std::chrono_literals;

// Returns the number of processes. The nodes have the first indexes.
std::size_t count_processes(const Shop& shop) { return Cluster::size + shop.size(); }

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
    if (path == "/") {
      response.sendFile(VOW_SOURCE "/examples/order-payment/demo/watch.html", "text/html; charset=utf-8");
    } else if (path == "/style.css") {
      response.sendFile(VOW_SOURCE "/coordinator/api/console/style.css", "text/css");
    } else if (path == "/dom.js") {
      response.sendFile(VOW_SOURCE "/coordinator/api/console/dom.js", "text/javascript");
    } else {
      handle_action(request, response);
    }
  }

  // Queues a POST from the page itself, and responds to every request with the state.
  void handle_action(testing::HTTPServerRequest& request, testing::HTTPServerResponse& response) {
    const std::lock_guard lock(mutex_);
    if (request.getMethod() == "POST" && request.get("Origin", "") == "http://" + request.getHost())
      pressed_.push_back(request.getURI());
    response.setContentType("application/json");
    response.sendBuffer(state_.data(), state_.size());
  }

  std::mutex mutex_;  // guards state_ and pressed_
  std::string state_ = "null";
  std::deque<std::string> pressed_;
  testing::HttpService server_{std::bind_front(&ControlPanel::handle, this)};
};

Shop::Service to_service(std::size_t process) { return static_cast<Shop::Service>(process - Cluster::size); }

std::string totals_json(const LiveTotals& totals) {
  const LiveTotals::Stats stats = totals.stats();
  Poco::JSON::Object object;
  object.set("stock", stats.latest.stock);
  object.set("sold", stats.latest.sold);
  if (totals.expected().cents) {
    object.set("balance", stats.latest.balance);
    object.set("revenue", stats.latest.revenue);
  }
  object.set("snapshots", stats.snapshots);
  object.set("wrong_snapshots", stats.wrong_snapshots);
  object.set("plain_reads", stats.plain_reads);
  object.set("wrong_plain_reads", stats.wrong_plain_reads);
  object.set("error", stats.error);

  std::ostringstream json;
  object.stringify(json);
  return json.str();
}

std::string state_json(Cluster& cluster, Shop& shop, const Traffic::Stats& stats, const LiveTotals& totals) {
  const auto leader = cluster.find_leader();
  std::vector<std::string> entries;
  for (std::size_t i = 0; i < Cluster::size; ++i) {
    entries.push_back(fmt::format(R"({{"name":"node-{}","running":{},"is_leader":{},"console":"{}"}})", i + 1,
                                  cluster.is_running(i), leader == i, cluster.console(i)));
  }
  for (std::size_t i = Cluster::size; i < count_processes(shop); ++i) {
    entries.push_back(fmt::format(R"({{"name":"{}","running":{}}})", Shop::names[i - Cluster::size],
                                  shop.is_running(to_service(i))));
  }

  const http::Response status =
      leader ? http::get(cluster.http_port(*leader), "/v1/status") : http::Response();
  return fmt::format(R"({{"placed":{},"retries":{},"totals":{},"processes":[{}],"status":{}}})", stats.placed,
                     stats.retries, totals_json(totals), fmt::join(entries, ","),
                     status.status == 200 ? status.body : "null");
}

void start_unless_running(Cluster& cluster, Shop& shop, std::size_t index) {
  if (index < Cluster::size) {
    if (!cluster.is_running(index)) cluster.start(index);
  } else if (!shop.is_running(to_service(index))) {
    shop.start(to_service(index));
  }
}

void kill_process(Cluster& cluster, Shop& shop, std::size_t index) {
  if (index < Cluster::size) {
    cluster.kill(index);
  } else {
    shop.kill(to_service(index));
  }
}

// Executes an action of the control panel. Ignores an unknown one.
void execute_action(Cluster& cluster, Shop& shop, const std::string& action) {
  for (std::size_t index = 0; index < count_processes(shop); ++index) {
    if (action == fmt::format("/start/{}", index)) start_unless_running(cluster, shop, index);
    if (action == fmt::format("/kill/{}", index)) kill_process(cluster, shop, index);
  }
}

}  // namespace

Outcome Scenario::watch(const sigset_t& signals) {
  ControlPanel panel;
  reporter_.section("Taking orders until Ctrl-C, for at most an hour. Open both pages");
  reporter_.print("console: " + cluster_->console(0));
  reporter_.print("control panel: " + panel.address());

  const auto serve_panel = [&](const Traffic& traffic) {
    const timespec poll_interval{.tv_sec = 0, .tv_nsec = 200'000'000};
    const auto deadline = std::chrono::steady_clock::now() + 1h;
    while (std::chrono::steady_clock::now() < deadline) {
      const bool is_signaled = sigtimedwait(&signals, nullptr, &poll_interval) >= 0;
      if (is_signaled) break;

      const auto actions = panel.exchange(state_json(*cluster_, *shop_, traffic.stats(), *live_totals_));
      for (const std::string& action : actions) execute_action(*cluster_, *shop_, action);
    }

    // The last orders and the verification need all processes.
    pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);  // a second Ctrl-C exits immediately
    for (std::size_t index = 0; index < count_processes(*shop_); ++index) {
      start_unless_running(*cluster_, *shop_, index);
    }
  };

  const TrafficOptions options{.customers = 3, .interval = 150ms, .timeout = 2h, .delivery_every = 10};
  run_traffic("guest", 0ms, serve_panel, options);
  verify_databases();
  return outcome_;
}

}  // namespace vow::demo

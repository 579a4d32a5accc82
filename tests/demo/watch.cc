// Interactive mode: the shop takes orders while the user kills and restarts its processes from a web page.
#include <csignal>
#include <deque>
#include <mutex>

#include <fmt/format.h>

#include "tests/demo/story.h"
#include "tests/support/http_service.h"

namespace vow::demo {
namespace {

using namespace std::chrono_literals;

constexpr const char* services[] = {"inventory", "payments", "orders", "couriers"};
constexpr std::size_t processes = Cluster::size + std::size(services);  // the nodes come first

// The web page. Its handler only queues actions; the main thread executes them, because a child process dies
// with the thread that started it.
class Buttons {
 public:
  [[nodiscard]] std::string address() const { return fmt::format("http://127.0.0.1:{}/", server_.port()); }
  // Publishes `state` and returns the actions queued since the last call, such as "/kill/3".
  [[nodiscard]] std::deque<std::string> exchange(std::string state) {
    const std::lock_guard lock(mutex_);
    state_ = std::move(state);
    return std::exchange(pressed_, {});
  }

 private:
  void answer(testing::HTTPServerRequest& request, testing::HTTPServerResponse& response) {
    const std::string& path = request.getURI();
    if (path == "/")
      return response.sendFile(VOW_SOURCE "/tests/demo/watch.html", "text/html; charset=utf-8");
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
  testing::HttpService server_{std::bind_front(&Buttons::answer, this)};
};

Shop::Service service_of(std::size_t process) { return static_cast<Shop::Service>(process - Cluster::size); }

std::string state_of(Cluster& cluster, Shop& shop, const Traffic::Count& count) {
  const auto leader = cluster.leader_now();
  std::vector<std::string> all;
  for (std::size_t i = 0; i < Cluster::size; ++i)
    all.push_back(fmt::format(R"({{"name":"node-{}","running":{},"is_leader":{},"console":"{}"}})", i + 1,
                              cluster.is_running(i), leader == i, cluster.console(i)));
  for (std::size_t i = Cluster::size; i < processes; ++i)
    all.push_back(fmt::format(R"({{"name":"{}","running":{}}})", services[i - Cluster::size],
                              shop.is_running(service_of(i))));
  const http::Answer status = leader ? http::get(cluster.http_port(*leader), "/v1/status") : http::Answer();
  return fmt::format(R"({{"placed":{},"retries":{},"processes":[{}],"status":{}}})", count.booked,
                     count.sent_again, fmt::join(all, ","), status.status == 200 ? status.body : "null");
}

}  // namespace

Outcome Story::watch(const sigset_t& ends) {
  const auto start = [&](std::size_t nth) {
    if (nth < Cluster::size && !cluster_->is_running(nth)) cluster_->start(nth);
    if (nth >= Cluster::size && !shop_->is_running(service_of(nth))) shop_->start(service_of(nth));
  };
  Buttons buttons;
  teller_.chapter("Taking orders until Ctrl-C, for at most an hour. Open both pages");
  teller_.say("console: " + cluster_->console(0));
  teller_.say("control panel: " + buttons.address());
  const Habits habits{.customers = 3, .pause = 150ms, .patience = 2h, .delivery_every = 10};
  run_traffic(
      "guest", 0ms,
      [&](const Traffic& traffic) {
        const timespec a_moment{.tv_sec = 0, .tv_nsec = 200'000'000};
        const auto until = std::chrono::steady_clock::now() + 1h;
        while (std::chrono::steady_clock::now() < until && sigtimedwait(&ends, nullptr, &a_moment) < 0) {
          for (const std::string& pressed : buttons.exchange(state_of(*cluster_, *shop_, traffic.count()))) {
            for (std::size_t nth = 0; nth < processes; ++nth) {
              if (pressed == fmt::format("/start/{}", nth)) start(nth);
              if (pressed == fmt::format("/kill/{}", nth))
                nth < Cluster::size ? cluster_->kill(nth) : shop_->kill(service_of(nth));
            }
          }
        }
        pthread_sigmask(SIG_UNBLOCK, &ends, nullptr);  // a second Ctrl-C exits immediately
        for (std::size_t nth = 0; nth < processes; ++nth) start(nth);
      },
      habits);
  the_books_are_read();
  return outcome_;
}

}  // namespace vow::demo

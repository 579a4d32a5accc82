// Checks HTTP steps with real node processes. Fails if a check does.
//
// --mode faults   Runs random sagas against services that follow the IETF draft for Idempotency-Key and misbehave,
//                 while nodes are killed. No effect may happen twice, or remain of a compensated saga.
// --mode history  Keeps --sagas sagas failing. An earlier saga must stay in a history of 128 MiB.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <mutex>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "bench/options.h"
#include "bench/processes.h"
#include "common/base/random.h"
#include "common/json/text.h"
#include "tests/api/http/wire.h"
#include "tests/support/rest_service.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using testing::RestService;

// The effects of steps at all services. A step is "POST /NAME", and its compensation is "DELETE /NAME".
class Ledger {
 public:
  struct Effect {
    int executions = 0;
    bool exists = false;
    bool has_tombstone = false;
  };

  explicit Ledger(std::uint64_t seed) : random_(seed) {}

  // A service with tombstones ignores a step that its compensation has overtaken.
  RestService::Response handle(bool keeps_tombstones, const RestService::Request& request) {
    if (draw(100) < 4) std::this_thread::sleep_for(500ms);  // beyond the timeout, so that a retry gets 409
    if (request.body == R"("decline")") return {402, R"({"reason": "declined"})"};
    const std::lock_guard lock(mutex_);
    Effect& effect = effects_[request.target.substr(1)];
    if (request.method == "DELETE") {
      effect.has_tombstone = keeps_tombstones;
      return {std::exchange(effect.exists, false) ? 200 : 404};
    }
    if (effect.has_tombstone) return {422, R"({"reason": "already cancelled"})"};
    ++effect.executions;
    effect.exists = true;
    return {201};
  }

  // With `may_reject`, a gateway also rejects retries of requests that have taken effect.
  RestService::Response misbehave(bool may_reject, const RestService::Request& request,
                                  const RestService::Handler& next) {
    const std::uint64_t fault = draw(100);
    if (fault < 3) return {0};
    if (fault < 6) return {503};
    if (fault < 7) return {429, "{}", {{"retry-after", "1"}}};
    if (fault < 10) std::this_thread::sleep_for(700ms);
    if (fault >= 90 && may_reject && request.method == "POST" && request.header("vow-attempt") != "1")
      return {402};
    RestService::Response response = next(request);
    if (response.status == 409) ++conflicts;
    if (fault >= 10 && fault < 18) return {fault < 14 ? 0 : 502};
    return response;
  }

  [[nodiscard]] Effect effect(const std::string& name) {
    const std::lock_guard lock(mutex_);
    return effects_[name];
  }

  std::atomic<std::size_t> conflicts = 0;

 private:
  std::uint64_t draw(std::uint64_t bound) {
    const std::lock_guard lock(mutex_);
    return random_.below(bound);
  }

  std::mutex mutex_;  // guards the members below
  Random random_;
  std::map<std::string, Effect> effects_;
};

struct Order {
  std::vector<std::string> effects;
  std::string request;
  std::string state;
};

Order random_order(const std::string& key, Random& random) {
  Order order;
  std::vector<std::string> steps;
  std::vector<std::string> names;
  const auto add_step = [&](const char* service, double decline_probability, const std::string& members) {
    order.effects.push_back(fmt::format("{}-{}", key, steps.size()));
    names.push_back(fmt::format(R"("s{}")", steps.size()));
    steps.push_back(fmt::format(
        R"({{"name": {}, "retry": {{"max_attempts": {}, "initial_backoff": "20ms", "max_backoff": "300ms"}}, {}
            "http": {{"service": "{}", "method": "POST", "path": "/{}", "body": "{}", "timeout": "200ms"}}}})",
        names.back(), 1 + random.below(5), members, service, order.effects.back(),
        random.chance(decline_probability) ? "decline" : "accept"));
  };
  for (std::uint64_t count = 1 + random.below(4); count > 0; --count) {
    const bool repeats = random.chance(0.5);
    const char* const service = repeats ? "plain" : "tombstones";
    add_step(service, 0.08,
             fmt::format(R"({} "in_doubt": "{}", "compensate": {{"service": "{}", "method": "DELETE",
                            "path": "/{}-{}", "timeout": "200ms", "accept_on": [404]}},)",
                         random.chance(0.3) ? R"("after": [],)" : "", repeats ? "repeat" : "compensate",
                         service, key, steps.size()));
  }
  if (random.chance(0.6)) {
    add_step("plain", 0.15, fmt::format(R"("pivot": true, "after": [{}],)", fmt::join(names, ",")));
    if (random.chance(0.5)) add_step("plain", 0, "");
  }
  order.request =
      fmt::format(R"({{"key": "{}", "wait_ms": 1000, "saga": {{"name": "order", "steps": [{}]}}}})", key,
                  fmt::join(steps, ","));
  return order;
}

// Returns the member of the response, or an empty string after an error that a retry may overcome.
std::string start_saga(std::uint16_t port, const std::string& request, const char* member) {
  try {
    const http::Reply reply = http::call(port, "POST", "/v1/sagas", request);
    if (reply.status == 200) return reply.member(member);
    if (reply.status == 400 || reply.status == 409) fatal("the saga was rejected: " + reply.body);
  } catch (const std::runtime_error&) {  // NOLINT(bugprone-empty-catch): the node is down
  }
  std::this_thread::sleep_for(20ms);
  return "";
}

// On a slow machine, continues beyond `end` until a retry has met its own first attempt.
std::vector<Order> run_orders(const ProcessCluster& cluster, const Ledger& ledger, std::size_t client,
                              Random random, Clock::time_point end) {
  std::vector<Order> orders;
  while (Clock::now() < (ledger.conflicts > 0 ? end : end + 30s)) {
    Order& order = orders.emplace_back(random_order(fmt::format("{}-{}", client, orders.size()), random));
    while (order.state != "completed" && order.state != "compensated" && Clock::now() < end + 60s)
      order.state = start_saga(cluster.http_port(random.below(3)), order.request, "state");
  }
  return orders;
}

int report_faults(const Flags& flags, const std::vector<std::vector<Order>>& orders, Ledger& ledger,
                  std::size_t kills) {
  std::size_t completed = 0, compensated = 0, unfinished = 0, repeated = 0, remaining = 0, missing = 0;
  for (const std::vector<Order>& of_client : orders) {
    for (const Order& order : of_client) {
      ++(order.state == "completed" ? completed : order.state == "compensated" ? compensated : unfinished);
      for (const std::string& name : order.effects) {
        const Ledger::Effect effect = ledger.effect(name);
        repeated += effect.executions > 1 ? 1 : 0;
        remaining += order.state == "compensated" && effect.exists ? 1 : 0;
        missing += order.state == "completed" && !effect.exists ? 1 : 0;
      }
    }
  }
  print_result(
      fmt::format(R"({{"bench":"http_steps","kills":{},"completed":{},"compensated":{},"conflicts":{},)"
                  R"("unfinished":{},"repeated_effects":{},"remaining_effects":{},"missing_effects":{}}})",
                  kills, completed, compensated, ledger.conflicts.load(), unfinished, repeated, remaining,
                  missing),
      flags.text("json"));
  const bool is_meaningful = completed > 0 && compensated > 0 && ledger.conflicts > 0;
  return is_meaningful && unfinished + repeated + remaining + missing == 0 ? 0 : 1;
}

int run_faults(const Flags& flags) {
  Random random(flags.count("seed"));
  Ledger ledger(random.next());
  std::vector<std::vector<Order>> orders(flags.count("clients"));
  std::size_t kills = 0;
  {  // The services finish their delayed requests before the effects are counted.
    const RestService plain({.uses_tls = true,
                             .requires_secret = true,
                             .intercept = std::bind_front(&Ledger::misbehave, &ledger, false)},
                            std::bind_front(&Ledger::handle, &ledger, false));
    const RestService tombstones({.intercept = std::bind_front(&Ledger::misbehave, &ledger, true)},
                                 std::bind_front(&Ledger::handle, &ledger, true));
    std::vector<std::string> settings = plain.flags("plain");
    for (const std::string& flag : tombstones.flags("tombstones")) settings.push_back(flag);
    ProcessCluster cluster(flags.text("dir"), 3, {}, nullptr, settings);
    (void)cluster.leader();
    const auto end = Clock::now() + std::chrono::seconds(flags.count("seconds"));
    std::vector<std::jthread> clients;
    for (std::size_t i = 0; i < orders.size(); ++i)
      clients.emplace_back(
          [&, i, own = random.fork()] { orders[i] = run_orders(cluster, ledger, i, own, end); });
    for (; Clock::now() < end; ++kills) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1'500 + random.below(3'000)));
      const std::size_t victim = random.chance(0.7) ? cluster.leader() : random.below(3);
      cluster.kill(victim);
      std::this_thread::sleep_for(std::chrono::milliseconds(random.below(1'000)));
      cluster.start(victim);
    }
  }
  return report_faults(flags, orders, ledger, kills);
}

std::uintmax_t history_bytes(const ProcessCluster& cluster) {
  std::uintmax_t bytes = 0;
  for (const auto& file : std::filesystem::recursive_directory_iterator(cluster.data_dir(0) + "/history"))
    bytes += file.is_regular_file() ? file.file_size() : 0;
  return bytes;
}

int run_history(const Flags& flags) {
  const ProcessCluster cluster(flags.text("dir"), 1, {}, nullptr,
                               {"--sagas.allowed_hosts=127.0.0.1:1", "--history.max_bytes=128MiB"});
  const std::uint16_t port = cluster.http_port(cluster.leader());
  const auto start = [&](const std::string& step) {
    std::string id;
    const std::string request = R"({"saga": {"name": "order", "steps": [)" + step + "]}}";
    wait_until("a saga starts", [&] { return !(id = start_saga(port, request, "saga")).empty(); });
    return id;
  };
  const std::string earlier = start(R"({"name": "note", "value": 1})");
  // The short backoff compresses hours of retries into minutes.
  const std::string failing = R"({"name": "pay", "call": "POST http://127.0.0.1:1/", "pivot": true,
                                  "retry": {"initial_backoff": "1s", "max_backoff": "2s"}})";
  const std::size_t count = flags.count("sagas");
  {
    std::atomic<std::size_t> started = 1;
    std::vector<std::jthread> clients;
    for (std::size_t i = 0; i < flags.count("clients"); ++i) {
      clients.emplace_back([&] {
        while (started++ < count) (void)start(failing);
      });
    }
  }
  const std::string last = start(failing);
  const std::chrono::milliseconds half(500 * flags.count("seconds"));
  std::this_thread::sleep_for(half);
  const std::uintmax_t halfway_bytes = history_bytes(cluster);
  std::this_thread::sleep_for(half);

  const std::string shown = http::call(port, "GET", "/v1/sagas/" + last).body;
  const std::string attempts =
      json::Text::parse(shown)->find("steps")->find("0")->find("attempts")->to_string();
  const std::string found = http::call(port, "GET", "/v1/history?id=" + earlier).body;
  const bool is_kept = json::Text::parse(found)->find("sagas").value_or(json::Text()).find("0").has_value();
  print_result(fmt::format(R"({{"bench":"http_steps","sagas":{},"attempts_each":{},"halfway_bytes":{},)"
                           R"("history_bytes":{},"earlier_saga_kept":{}}})",
                           count, attempts, halfway_bytes, history_bytes(cluster), is_kept),
               flags.text("json"));
  return is_kept ? 0 : 1;
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  const vow::bench::Flags flags(argc, argv,
                                {{"mode", "faults"},
                                 {"seconds", "300"},
                                 {"clients", "32"},
                                 {"sagas", "20000"},
                                 {"seed", "1"},
                                 {"dir", "."}});
  if (flags.text("mode") == "history") return vow::bench::run_history(flags);
  if (flags.text("mode") != "faults") vow::bench::fatal("--mode must be faults or history");
  return vow::bench::run_faults(flags);
}

#include "examples/order-payment/demo/shop.h"

#include <chrono>
#include <fstream>
#include <map>
#include <stdexcept>
#include <thread>

#include <Poco/URI.h>
#include <fmt/format.h>

#include "tests/support/free_ports.h"

namespace vow::demo {
namespace {

constexpr int price_cents = 3;

std::string local(std::uint16_t port) { return fmt::format("127.0.0.1:{}", port); }

std::string program_of(const std::string& service, const Shop::Options& options) {
  if (!options.with_vow) return SHOP_DIR "/shop-without-vow";
  const auto replacement = options.programs.find(service);
  return replacement != options.programs.end() ? replacement->second : SHOP_DIR "/shop-" + service;
}

std::string jdbc_url(const std::string& url) {
  const Poco::URI uri(url);
  return fmt::format("jdbc:postgresql://{}:{}{}?user={}", uri.getHost(), uri.getPort(), uri.getPath(),
                     uri.getUserInfo());
}

}  // namespace

Shop::Shop(const std::string& dir, const Databases& databases, const Options& options, std::int64_t quantity)
    : ports_(testing::free_ports(std::size(names))), gate_(ports_[1]) {
  for (std::size_t i = 0; i < 3; ++i) {
    add({.args = {program_of(names[i], options), names[i]},
         .environment = {{"LISTEN", local(ports_[i])},
                         {"BILLING", "http://" + local(ports_[4])},
                         {"COURIERS", "http://" + local(ports_[3])},
                         {"DATABASE", databases.urls().at(i)},
                         {"EVENTS", "http://" + local(ports_[3]) + "/events"},
                         {"INVENTORY", "http://" + local(ports_[0])},
                         {"LOYALTY", "http://" + local(ports_[5])},
                         {"PAYMENTS", "http://" + local(gate_.port())},
                         {"CHARGES", options.charges},
                         {"ORDER_TIMEOUT_S", std::to_string(options.order_timeout_s)},
                         {"VOW_ENDPOINTS", options.coordinators},
                         {"VOW_PROCESS", names[i]}},
         .log = fmt::format("{}/{}.log", dir, names[i])});
  }

  if (options.with_vow) {
    add({.args = {VOW_SOURCE "/examples/order-payment/couriers/couriers.py"},
         .environment = {{"LISTEN", local(ports_[3])}, {"DATABASE", dir + "/couriers.db"}},
         .log = dir + "/couriers.log"});
  }

  if (!databases.payments().starts_with("sqlite:")) start_agent(dir, databases, options);

  if (!options.billing_jar.empty()) {
    // The first two options shorten the startup of the JVM.
    add({.args = {"/usr/bin/env", "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-jar",
                  options.billing_jar},
         .environment = {{"SERVER_PORT", std::to_string(ports_[4])},
                         {"DATABASE", jdbc_url(databases.billing())},
                         {"PAYMENTS", "http://" + local(gate_.port())},
                         {"COORDINATORS", options.seata_coordinators}},
         .log = dir + "/billing.log"});

    add({.args = {"/usr/bin/env", "node", options.loyalty_script},
         .environment = {{"LISTEN", local(ports_[5])},
                         {"DATABASE", databases.loyalty()},
                         {"VOW_ENDPOINTS", options.coordinators}},
         .log = dir + "/loyalty.log"});
  }

  const auto put = http::send("PUT", ports_[0], "/items/tea",
                              fmt::format(R"({{"quantity":{},"price_cents":{}}})", quantity, price_cents));
  if (put.status != 200) throw std::runtime_error("cannot stock the inventory: " + put.body);
}

void Shop::add(Process::Command command) {
  processes_.push_back(std::make_unique<Process>(std::move(command)));
  start(static_cast<Service>(size() - 1));
}

void Shop::start_agent(const std::string& dir, const Databases& databases, const Options& options) {
  constexpr const char* config = R"([databases.payments-db]
url = "{}"
serve = {}

[services.couriers]
url = "http://{}"

[[routes]]
topics = "payment-received"
service = "couriers"
path = "/events"
)";
  const std::string path = dir + "/agent.toml";
  std::string text =
      fmt::format(config, databases.payments(), options.agent_serves_payments, local(ports_[3]));
  if (!options.loyalty_script.empty()) {
    text += fmt::format("\n[databases.loyalty-db]\nurl = \"{}\"\nserve = true\n", databases.loyalty());
  }
  std::ofstream(path) << text;

  agent_.emplace(Process::Command{.args = {VOW_BINARY, "agent", "--config", path},
                                  .environment = {{"VOW_ENDPOINTS", options.coordinators}},
                                  .log = dir + "/agent.log"});
  agent_->start();
}

void Shop::start(Service service) {
  Process& child = process(service);
  // On a loaded machine, the JVM can take over a minute to start.
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(180);
  child.start();
  while (http::get(ports_[static_cast<std::size_t>(service)], "/health").status != 200) {
    const bool is_alive = child.is_running();
    if (!is_alive || std::chrono::steady_clock::now() > deadline) {
      throw std::runtime_error(fmt::format("{} {}; see {}", names[static_cast<std::size_t>(service)],
                                           is_alive ? "is not responding" : "exited", child.log()));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

void Shop::stop() {
  if (agent_) agent_->stop();
  for (auto& child : processes_) child->stop();
}

http::Response Shop::order_with_delivery(const std::string& id, const std::string& customer,
                                         const std::string& address, bool needs_approval) const {
  return http::send(
      "POST", ports_[2], "/orders",
      fmt::format(
          R"({{"id":"{}","customer":"{}","item":"tea","quantity":1,"deliver_to":"{}","needs_approval":{}}})",
          id, customer, address, needs_approval));
}

std::string Shop::assigned_courier(const std::string& id) const {
  return http::get(ports_[2], "/orders/" + id).json().optValue<std::string>("courier", "");
}

std::string Shop::sent_mail(const std::string& id) const {
  return http::get(ports_[3], "/mails").json().optValue<std::string>(id, "");
}

std::string Shop::reserved_courier(const std::string& id) const {
  return http::get(ports_[3], "/reservations").json().optValue<std::string>(id, "");
}

std::map<std::string, std::int64_t> Shop::receipts() const {
  const auto totals = http::get(ports_[3], "/receipts").json();
  std::map<std::string, std::int64_t> receipts;
  for (const auto& [owner, amount] : totals) receipts[owner] = amount.convert<std::int64_t>();
  return receipts;
}

void Shop::open_account(const std::string& owner, std::int64_t balance) const {
  const auto put =
      http::send("PUT", ports_[1], "/accounts/" + owner, fmt::format(R"({{"balance":{}}})", balance));
  if (put.status != 200) throw std::runtime_error("cannot create the account: " + put.body);
}

std::int64_t Shop::get_balance(const std::string& owner) const {
  return http::get(ports_[1], "/accounts/" + owner).json().optValue<std::int64_t>("balance", -1);
}

http::Response Shop::order(const std::string& id, const std::string& customer, std::int64_t quantity) const {
  return http::send(
      "POST", ports_[2], "/orders",
      fmt::format(R"({{"id":"{}","customer":"{}","item":"tea","quantity":{}}})", id, customer, quantity));
}

}  // namespace vow::demo

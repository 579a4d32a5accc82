#include "tests/demo/shop.h"

#include <chrono>
#include <map>
#include <stdexcept>
#include <thread>

#include <fmt/format.h>

#include "tests/support/free_ports.h"

namespace vow::demo {
namespace {

constexpr const char* names[] = {"inventory", "payments", "orders", "couriers"};
constexpr int coins_of_a_piece = 3;

std::string local(std::uint16_t port) { return fmt::format("127.0.0.1:{}", port); }

}  // namespace

Shop::Shop(const std::string& folder, const Databases& databases, const How& how, std::int64_t pieces)
    : ports_(testing::free_ports(4)), held_(ports_[1]) {
  for (std::size_t i = 0; i < 3; ++i) {
    const std::string binary = how.with_vow ? fmt::format("{}/shop-{}", SHOP_FOLDER, names[i])
                                            : fmt::format("{}/shop-without-vow", SHOP_FOLDER);
    processes_[i] = std::make_unique<Process>(
        Process::Command{.words = {binary, names[i]},
                         .environment = {{"LISTEN", local(ports_[i])},
                                         {"COURIERS", "http://" + local(ports_[3])},
                                         {"DATABASE", databases.urls().at(i)},
                                         {"INVENTORY", "http://" + local(ports_[0])},
                                         {"PAYMENTS", "http://" + local(held_.port())},
                                         {"CHARGES", how.charges},
                                         {"ORDER_TIMEOUT_S", std::to_string(how.order_timeout_s)},
                                         {"VOW_ENDPOINTS", how.coordinators},
                                         {"VOW_PROCESS", names[i]}},
                         .log = fmt::format("{}/{}.log", folder, names[i])});
    start(static_cast<Service>(i));
  }
  if (how.with_vow) {
    processes_[3] = std::make_unique<Process>(
        Process::Command{.words = {VOW_SOURCE "/examples/order-payment/couriers/couriers.py"},
                         .environment = {{"LISTEN", local(ports_[3])}, {"DATABASE", folder + "/couriers.db"}},
                         .log = folder + "/couriers.log"});
    start(Service::couriers);
  }
  const auto put = http::send("PUT", ports_[0], "/items/tea",
                              fmt::format(R"({{"quantity":{},"price_cents":{}}})", pieces, coins_of_a_piece));
  if (put.status != 200) throw std::runtime_error("cannot stock the inventory: " + put.body);
}

void Shop::start(Service which) {
  Process& one = process(which);
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  one.start();
  while (http::get(ports_[static_cast<std::size_t>(which)], "/health").status != 200) {
    const bool is_alive = one.is_running();
    if (!is_alive || std::chrono::steady_clock::now() > until)
      throw std::runtime_error(fmt::format("{} {}; see {}", names[static_cast<std::size_t>(which)],
                                           is_alive ? "is not responding" : "exited", one.log()));
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

void Shop::stop() {
  for (auto& each : processes_)
    if (each) each->stop();
}

http::Answer Shop::order_to(const std::string& id, const std::string& customer,
                            const std::string& address) const {
  return http::send("POST", ports_[2], "/orders",
                    fmt::format(R"({{"id":"{}","customer":"{}","item":"tea","quantity":1,"deliver_to":"{}"}})",
                                id, customer, address));
}

std::string Shop::courier_of(const std::string& id) const {
  return http::get(ports_[2], "/orders/" + id).json().optValue<std::string>("courier", "");
}

std::string Shop::mail_about(const std::string& id) const {
  return http::get(ports_[3], "/mails").json().optValue<std::string>(id, "");
}

std::string Shop::reserved_for(const std::string& id) const {
  return http::get(ports_[3], "/reservations").json().optValue<std::string>(id, "");
}

void Shop::open_account(const std::string& owner, std::int64_t coins) const {
  const auto put =
      http::send("PUT", ports_[1], "/accounts/" + owner, fmt::format(R"({{"balance":{}}})", coins));
  if (put.status != 200) throw std::runtime_error("cannot create the account: " + put.body);
}

std::int64_t Shop::coins_of(const std::string& owner) const {
  return http::get(ports_[1], "/accounts/" + owner).json().optValue<std::int64_t>("balance", -1);
}

http::Answer Shop::order(const std::string& id, const std::string& customer, std::int64_t pieces) const {
  return http::send(
      "POST", ports_[2], "/orders",
      fmt::format(R"({{"id":"{}","customer":"{}","item":"tea","quantity":{}}})", id, customer, pieces));
}

}  // namespace vow::demo

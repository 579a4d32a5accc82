// Starts sagas and executes their steps in three databases until it is killed. Prints a line for each saga
// started. With `rest`, it starts no sagas.
// Usage: traveller COORDINATORS ORDERS MONEY_SOCKET MONEY_DATABASE STOCK [rest]
//
// A step inserts 1 into the table `effect`, and its compensation inserts -1. Steps refuse or fail at random.
#include <algorithm>
#include <chrono>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include <unistd.h>

#include "tests/sdk/databases/mixed/stores.h"
#include "tests/support/retrying.h"

namespace {

using vow::branch_info;

std::uint32_t draw(std::uint32_t below) {
  thread_local std::mt19937 random{std::random_device{}()};
  return static_cast<std::uint32_t>(random() % below);
}

template <class Resource, class Run>
void add_step(Resource& target, Run run) {
  const auto make_step = [run](const char* effect) {
    return [=](auto&& db, const branch_info& info, std::string&) {
      const bool is_execute = *effect != '-';
      if (is_execute && draw(12) == 0) throw vow::refused("injected refusal");
      run(db, "insert into effect values ('" + info.xid + "', " + effect + ")");
      if (draw(12) == 0) throw std::runtime_error("injected error");
    };
  };
  target.saga_step("go", make_step("1"), make_step("-1"));
}

// Registers a step that is one transaction across two databases.
void add_pair(vow::postgres::resource& target, vow::mysql::resource& money, vow::sqlite::resource& stock) {
  const auto make_step = [&](const char* effect) {
    return [&, effect](vow::tx& txn, const branch_info& info, std::string&) {
      const std::string sql = "insert into effect values ('" + info.xid + "', " + effect + ")";
      vow::mysql::run(money.enlist(txn), sql);
      if (draw(12) == 0) throw std::runtime_error("injected error");
      vow::sdk::stores::run_sqlite(stock.enlist(txn), sql);
      if (*effect != '-' && draw(12) == 0) throw vow::refused("injected refusal");
    };
  };
  target.saga_transaction("pair", make_step("1"), make_step("-1"));
}

// Returns steps that use each database once. `route` selects the steps and their order.
constexpr std::uint32_t routes = 18;
std::vector<std::string> route_steps(std::uint32_t route) {
  std::vector<std::string> steps{"orders-db/go", "money-db/go", "stock-db/go"};
  if (route < routes / 3) steps = {"orders-db/go", "orders-db/pair"};
  std::rotate(steps.begin(), steps.begin() + route % std::ssize(steps), steps.end());
  return steps;
}
std::string random_definition() {
  const std::uint32_t pivot = draw(6);
  std::string steps;
  std::uint32_t i = 0;
  for (const std::string& call : route_steps(draw(routes))) {
    steps += (i == 0 ? "" : ",") + std::string(R"({"name":"s)") + std::to_string(i) + R"(","call":")" + call +
             R"(","retry":{"max_attempts":4,"initial_backoff":"5ms","max_backoff":"200ms"})" +
             (i == pivot ? R"(,"pivot":true})" : "}");
    ++i;
  }
  return R"({"name":"journey","timeout":"20s","steps":[)" + steps + "]}";
}

// A similar saga as code, which sometimes throws. A later process resumes it with the recorded route.
std::string journey_function(vow::saga& journey, const std::string&) {
  const auto route = static_cast<std::uint32_t>(
      std::stoul(journey.record("route", [] { return std::to_string(draw(routes * 2)); })));
  const std::vector<std::string> steps = route_steps(route % routes);
  for (const std::string& call : steps) {
    journey.step("go", {.call = call, .pivot = call == steps.back() && route >= routes});
    if (draw(20) == 0) throw vow::refused("injected refusal");
    if (draw(20) == 0) throw std::runtime_error("injected error");
  }
  return {};
}

void run_saga_function(vow::client& client) {
  try {
    if (::write(1, "\n", 1) != 1) return;
    client.start_saga("journey", {}, {.timeout = std::chrono::seconds(20), .wait = std::chrono::seconds(20)});
  } catch (const vow::error&) {
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 6) return 2;
  const vow::sdk::ShopAddresses places{argv[1], argv[2], argv[3], argv[4], argv[5]};
  vow::client client(vow::sdk::client_options_for(places));
  vow::postgres::resource orders(client, "orders-db",
                                 [&] { return std::make_unique<pqxx::connection>(places.orders); });
  vow::mysql::resource money(client, "money-db", vow::mysql::connect_to(vow::sdk::money_parameters(places)));
  vow::sqlite::resource stock(client, "stock-db", places.stock);
  add_step(orders, [](pqxx::dbtransaction& db, const std::string& sql) { db.exec(sql); });
  add_step(money, [](MYSQL* db, const std::string& sql) { vow::mysql::run(db, sql); });
  add_step(stock, &vow::sdk::stores::run_sqlite);
  add_pair(orders, money, stock);
  const auto defined = client.define_saga("journey", journey_function);
  if (argc > 6) {
    for (;;) ::pause();
  }
  std::vector<std::jthread> functions;
  for (int i = 0; i < 3; ++i)
    functions.emplace_back([&] {
      for (;;) run_saga_function(client);
    });
  for (;;) {
    try {
      client.run("go", vow::retrying, [](vow::tx& txn) { txn.start_saga(random_definition()); });
      if (::write(1, "\n", 1) != 1) return 0;
    } catch (const vow::error&) {
      continue;
    }
    ::usleep(2'000);
  }
}

// Starts sagas and executes their steps in three databases until it is killed. Prints "." for each saga
// started. With `rest`, it only executes steps.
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

namespace {

using vow::branch_info;

std::uint32_t draw(std::uint32_t below) {
  thread_local std::mt19937 random{std::random_device{}()};
  return static_cast<std::uint32_t>(random() % below);
}

template <class Resource, class Run>
void add_step(Resource& on, Run run) {
  const auto leave = [run](const char* effect) {
    return [=](auto&& db, const branch_info& about, std::string&) {
      const bool is_to_do = *effect != '-';
      if (is_to_do && draw(12) == 0) throw vow::refused("injected refusal");
      run(db, "insert into effect values ('" + about.xid + "', " + effect + ")");
      if (draw(12) == 0) throw std::runtime_error("injected error");
    };
  };
  on.saga_step("go", leave("1"), leave("-1"));
}

// Registers a step that is one transaction across two databases.
void add_pair(vow::postgres::resource& on, vow::mysql::resource& money, vow::sqlite::resource& stock) {
  const auto leave = [&](const char* effect) {
    return [&, effect](vow::tx& in, const branch_info& about, std::string&) {
      const std::string sql = "insert into effect values ('" + about.xid + "', " + effect + ")";
      vow::mysql::run(money.enlist(in), sql);
      if (draw(12) == 0) throw std::runtime_error("injected error");
      vow::sdk::stores::in_sqlite(stock.enlist(in), sql);
      if (*effect != '-' && draw(12) == 0) throw vow::refused("injected refusal");
    };
  };
  on.saga_transaction("pair", leave("1"), leave("-1"));
}

// Returns steps that use each database once, in random order.
std::vector<std::string> drawn_steps() {
  std::vector<std::string> steps{"orders-db/go", "money-db/go", "stock-db/go"};
  if (draw(3) == 0) steps = {"orders-db/go", "orders-db/pair"};
  std::rotate(steps.begin(), steps.begin() + draw(static_cast<std::uint32_t>(steps.size())), steps.end());
  return steps;
}
std::string drawn_list() {
  const std::uint32_t pivot = draw(6);
  std::string steps;
  std::uint32_t i = 0;
  for (const std::string& call : drawn_steps()) {
    steps += (i == 0 ? "" : ",") + std::string(R"({"name":"s)") + std::to_string(i) + R"(","call":")" + call +
             R"(","retry":{"max_attempts":4,"first_pause":"5ms","longest_pause":"200ms"})" +
             (i == pivot ? R"(,"pivot":true})" : "}");
    ++i;
  }
  return R"({"name":"journey","timeout":"20s","steps":[)" + steps + "]}";
}

// Runs a similar saga as a function that sometimes throws.
void go_as_function(vow::client& client) {
  try {
    client.saga("journey", {.timeout = std::chrono::seconds(20)}, [](vow::saga& journey) {
      if (::write(1, ".", 1) != 1) return;
      const std::vector<std::string> steps = drawn_steps();
      for (const std::string& call : steps) {
        (void)journey.step("go", {.call = call, .pivot = call == steps.back() && draw(2) == 0});
        if (draw(20) == 0) throw std::runtime_error("injected error");
      }
    });
  } catch (const std::exception&) {
  }
}

}  // namespace

int main(int count, char** words) {
  if (count < 6) return 2;
  const vow::sdk::ShopPlaces places{words[1], words[2], words[3], words[4], words[5]};
  vow::client client(vow::sdk::client_of(places));
  vow::postgres::resource orders(client, "orders-db",
                                 [&] { return std::make_unique<pqxx::connection>(places.orders); });
  vow::mysql::resource money(client, "money-db", vow::mysql::connect_to(vow::sdk::money_of(places)));
  vow::sqlite::resource stock(client, "stock-db", places.stock);
  add_step(orders, [](pqxx::dbtransaction& db, const std::string& sql) { db.exec(sql); });
  add_step(money, [](MYSQL* db, const std::string& sql) { vow::mysql::run(db, sql); });
  add_step(stock, &vow::sdk::stores::in_sqlite);
  add_pair(orders, money, stock);
  while (count > 6) ::pause();
  std::vector<std::jthread> functions;
  for (int i = 0; i < 3; ++i)
    functions.emplace_back([&] {
      for (;;) go_as_function(client);
    });
  for (;;) {
    try {
      client.run("go", [](vow::tx& in) { in.then(drawn_list()); });
      if (::write(1, ".", 1) != 1) return 0;
    } catch (const vow::error&) {
      continue;
    }
    ::usleep(2'000);
  }
}

// A shop with orders in PostgreSQL, money in MariaDB and stock in SQLite.
#pragma once

#include <memory>
#include <stdexcept>
#include <string>

#include "tests/support/retrying.h"
#include "tests/support/service_user.h"

#include "vow/client.h"
#include "vow/mysql.h"
#include "vow/postgres.h"
#include "vow/sqlite.h"

namespace vow::sdk {

// Addresses of the coordinator and the databases.
struct ShopAddresses {
  std::string coordinators;  // comma-separated
  std::string orders;        // PostgreSQL connection string
  std::string money_socket;  // MariaDB socket
  std::string money_database;
  std::string stock;  // SQLite file
};

inline client_options client_options_for(const ShopAddresses& places) {
  client_options options;
  options.coordinator_timeout = std::chrono::minutes(2);  // The nodes may be slow to start or to fail over.
  for (std::size_t from = 0; from <= places.coordinators.size();) {
    const std::size_t comma = std::min(places.coordinators.find(',', from), places.coordinators.size());
    options.endpoints.push_back(places.coordinators.substr(from, comma - from));
    from = comma + 1;
  }
  options.recovery_interval = std::chrono::milliseconds(200);
  options.recovery_age = std::chrono::milliseconds(500);
  return options;
}

inline mysql::parameters money_parameters(const ShopAddresses& places) {
  mysql::parameters params;
  params.socket = places.money_socket;
  params.user = testing::service_user;
  params.database = places.money_database;
  return params;
}

class Shop {
 public:
  explicit Shop(const ShopAddresses& places)
      : client_(client_options_for(places)),
        orders_(client_, "orders-db",
                [dsn = places.orders] { return std::make_unique<pqxx::connection>(dsn); }),
        money_(client_, "money-db", mysql::connect_to(money_parameters(places))),
        stock_(client_, "stock-db", places.stock) {}

  // Buys one item for 10 cents. `index` rotates the order in which the databases are used.
  void buy(int index) {
    client_.run("buy", retrying, [&](tx& txn) { buy(txn, index); });
  }
  void buy(tx& txn, int index) {
    for (int step = 0; step < 3; ++step) {
      switch ((index + step) % 3) {
        case 0:
          orders_.enlist(txn).exec("insert into purchase (price_cents) values (10)");
          break;
        case 1:
          mysql::run(money_.enlist(txn),
                     "UPDATE account SET balance = balance - 10 WHERE id = " + std::to_string(index % 8));
          break;
        default:
          if (sqlite3_exec(stock_.enlist(txn), "UPDATE shelf SET quantity = quantity - 1", nullptr, nullptr,
                           nullptr) != SQLITE_OK)
            throw std::runtime_error("cannot update the stock");
      }
    }
  }
  [[nodiscard]] vow::client& client() { return client_; }
  [[nodiscard]] postgres::resource& orders() { return orders_; }

 private:
  vow::client client_;
  postgres::resource orders_;
  mysql::resource money_;
  sqlite::resource stock_;
};

}  // namespace vow::sdk

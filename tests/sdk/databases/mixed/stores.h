// One store each in PostgreSQL, MariaDB and SQLite. A TCC action reserves goods, then ships or releases them.
// Notes are written in XA branches of the same databases.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/sdk/databases/mixed/shop.h"

namespace vow::sdk {

namespace stores {

inline std::string move(const std::string& goods, const char* from, const char* to) {
  std::string sql = "update goods set " + std::string(from) + " = " + from + " - " + goods;
  if (*to != 0) sql += std::string(", ") + to + " = " + to + " + " + goods;
  return sql;
}

inline void run_sqlite(sqlite3* conn, const std::string& sql) {
  if (sqlite3_exec(conn, sql.c_str(), nullptr, nullptr, nullptr) != SQLITE_OK)
    throw std::runtime_error(std::string("SQLite: ") + sqlite3_errmsg(conn));
}

}  // namespace stores

class Stores {
 public:
  // Called before each confirm.
  using ConfirmHook = std::function<void()>;

  Stores(
      const ShopAddresses& places, const client_options& options, const ConfirmHook& before_confirm = [] {})
      : client_(options),
        orders_(client_, "orders-db",
                [dsn = places.orders] { return std::make_unique<pqxx::connection>(dsn); }),
        money_(client_, "money-db", mysql::connect_to(money_parameters(places))),
        stock_(client_, "stock-db", places.stock) {
    const auto in_orders = [](pqxx::dbtransaction& conn, const std::string& sql) { conn.exec(sql); };
    const auto in_money = [](MYSQL* conn, const std::string& sql) { mysql::run(conn, sql); };
    reserve_ = {add<pqxx::dbtransaction&>(orders_, in_orders, before_confirm),
                add<MYSQL*>(money_, in_money, before_confirm),
                add<sqlite3*>(stock_, &stores::run_sqlite, before_confirm)};
  }

  void reserve(tx& txn, int goods = 10) {
    for (const action& item : reserve_) item(txn, std::to_string(goods));
  }
  void note(tx& txn) {
    orders_.enlist(txn).exec("insert into note values (1)");
    mysql::run(money_.enlist(txn), "insert into note values (1)");
    stores::run_sqlite(stock_.enlist(txn), "insert into note values (1)");
  }

  [[nodiscard]] vow::client& client() { return client_; }
  [[nodiscard]] postgres::resource& orders() { return orders_; }
  [[nodiscard]] mysql::resource& money() { return money_; }
  [[nodiscard]] sqlite::resource& stock() { return stock_; }

 private:
  template <class Handle, class Resource, class Run>
  static action add(Resource& target, Run run, ConfirmHook before_confirm) {
    const auto moving = [run](const char* from, const char* to) {
      return
          [=](Handle db, const branch_info&, std::string& goods) { run(db, stores::move(goods, from, to)); };
    };
    const auto ship = [run, before_confirm = std::move(before_confirm)](Handle db, const branch_info&,
                                                                        std::string& goods) {
      before_confirm();
      run(db, stores::move(goods, "reserved", ""));
    };
    return target.tcc("reserve", moving("free", "reserved"), ship, moving("reserved", "free"));
  }

  vow::client client_;
  postgres::resource orders_;
  mysql::resource money_;
  sqlite::resource stock_;
  std::vector<action> reserve_;
};

}  // namespace vow::sdk

// The payment service's database, on PostgreSQL, MariaDB or SQLite.
#pragma once

#include <memory>
#include <stdexcept>
#include <string>

#include "tests/support/service_user.h"

#include "vow/client.h"
#include "vow/mysql.h"
#include "vow/postgres.h"
#include "vow/sqlite.h"

namespace vow::poco {

struct DbLocation {
  std::string kind;      // "postgres", "mariadb" or "sqlite"
  std::string address;   // connection string, socket path or file path
  std::string database;  // MariaDB database name
  std::string resource = "money-db";
};

// The schema deliberately has no constraint that would prevent a duplicate charge.
inline constexpr const char* payments_schema[] = {
    "CREATE TABLE account (id INT PRIMARY KEY, balance INT NOT NULL)",
    "INSERT INTO account VALUES (1, 1000)",
    "CREATE TABLE charge (id INT NOT NULL, order_no VARCHAR(40) NOT NULL, PRIMARY KEY (id))",
};

class PaymentsDb {
 public:
  virtual ~PaymentsDb() = default;
  void charge(tx& txn, const std::string& order_no) {
    run(txn, "UPDATE account SET balance = balance - 10 WHERE id = 1");
    run(txn, "INSERT INTO charge SELECT count(*) + 1, '" + order_no + "' FROM charge");
  }

 private:
  virtual void run(tx& txn, const std::string& sql) = 0;
};

class PostgresPaymentsDb final : public PaymentsDb {
 public:
  PostgresPaymentsDb(client& owner, const DbLocation& location)
      : resource_(owner, location.resource,
                  [dsn = location.address] { return std::make_unique<pqxx::connection>(dsn); }) {}

 private:
  void run(tx& txn, const std::string& sql) override { resource_.enlist(txn).exec(sql); }
  postgres::resource resource_;
};

class MariadbPaymentsDb final : public PaymentsDb {
 public:
  MariadbPaymentsDb(client& owner, const DbLocation& location)
      : resource_(owner, location.resource, mysql::connect_to(parameters(location))) {}

 private:
  static mysql::parameters parameters(const DbLocation& location) {
    mysql::parameters result;
    result.socket = location.address;
    result.user = testing::service_user;
    result.database = location.database;
    return result;
  }
  void run(tx& txn, const std::string& sql) override { mysql::run(resource_.enlist(txn), sql); }
  mysql::resource resource_;
};

class SqlitePaymentsDb final : public PaymentsDb {
 public:
  SqlitePaymentsDb(client& owner, const DbLocation& location)
      : resource_(owner, location.resource, location.address) {}

 private:
  void run(tx& txn, const std::string& sql) override { sqlite::run(resource_.enlist(txn), sql); }
  sqlite::resource resource_;
};

inline std::unique_ptr<PaymentsDb> open_payments_db(client& owner, const DbLocation& location) {
  if (location.kind == "postgres") return std::make_unique<PostgresPaymentsDb>(owner, location);
  if (location.kind == "mariadb") return std::make_unique<MariadbPaymentsDb>(owner, location);
  return std::make_unique<SqlitePaymentsDb>(owner, location);
}

}  // namespace vow::poco

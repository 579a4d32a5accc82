// Fixture with a cluster and a private database in each of PostgreSQL, MariaDB and SQLite.
#pragma once

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/mixed/shop.h"
#include "tests/support/mysql_server.h"
#include "tests/support/postgres_server.h"
#include "tests/support/sqlite_query.h"

namespace vow::sdk {

class ShopFixture : public ClusterFixture {
 protected:
  ShopFixture(testing::PostgresServer& orders, testing::MysqlServer& money) : orders_(orders), money_(money) {
    places_.coordinators = cluster_.addresses()[0];
    places_.orders = testing::PostgresServer::as_service(orders_dsn_);
    places_.money_socket = money_.socket();
    places_.money_database = money_.new_database();
    places_.stock = directory_.path() + "/stock.db";
  }

  std::string query_orders(const std::string& sql) { return testing::query_postgres(orders_dsn_, sql); }
  std::string query_money(const std::string& sql, int column = 0) {
    return money_.query(places_.money_database, sql, column);
  }
  std::string query_stock(const std::string& sql) { return testing::query_sqlite(places_.stock, sql); }

  testing::PostgresServer& orders_;
  testing::MysqlServer& money_;
  const std::string orders_dsn_ = orders_.dsn(orders_.new_service_database());  // of the superuser
  ShopAddresses places_;
};

}  // namespace vow::sdk

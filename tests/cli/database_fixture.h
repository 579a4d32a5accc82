// Real database servers for command-line tests, with a fresh database per test.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <pqxx/pqxx>

#include "participant-sdk/databases/mysql/names.h"
#include "participant-sdk/databases/mysql/server.h"
#include "participant-sdk/databases/postgres/server.h"
#include "tests/cli/cluster_fixture.h"
#include "tests/cli/terminal.h"
#include "tests/support/mysql_server.h"
#include "tests/support/postgres_server.h"

#include "vow/mysql.h"
#include "vow/postgres.h"

namespace vow::cli {

class OnServers : public ::testing::Test {
 protected:
  static vow::testing::PostgresServer& postgres_server() {
    static vow::testing::PostgresServer server({.prepared_max = 100});
    return server;
  }
  static vow::testing::MysqlServer& mysql_server() {
    static vow::testing::MysqlServer server;
    return server;
  }

  [[nodiscard]] std::string postgres_url(const std::string& user = vow::testing::PostgresServer::user) const {
    pqxx::connection on(orders_dsn_);
    return "postgresql://" + user + "@" + on.hostname() + ":" + on.port() + "/" + on.dbname();
  }
  [[nodiscard]] std::string mysql_url(const std::string& user = "root") const {
    return "mysql://" + user + "@localhost/" + money_database_ + "?socket=" + money_.socket();
  }
  // Runs `sql` and returns the first value of the result.
  std::string in_orders(const std::string& sql) const {
    pqxx::connection on(orders_dsn_);
    const pqxx::result result = pqxx::nontransaction(on).exec(sql);
    return result.empty() || result[0][0].is_null() ? "" : result[0][0].as<std::string>();
  }
  std::string in_money(const std::string& sql) const {
    const auto rows = mysql::session(to_money()()).run(sql).rows;
    return rows.empty() ? "" : rows[0].at(0).value_or("");
  }

  [[nodiscard]] sql::connect_function to_orders() const {
    return postgres::connections([dsn = orders_dsn_] { return std::make_unique<pqxx::connection>(dsn); });
  }
  [[nodiscard]] sql::connect_function to_money() const {
    mysql::parameters where;
    where.socket = money_.socket();
    where.user = "root";
    where.database = money_database_;
    return mysql::connections(mysql::connect_to(where));
  }
  static beginning soon(const preparation& as) {
    return {.as = as, .deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10)};
  }

  // Prepares a branch and disconnects. Updates `id`, because PostgreSQL chooses the nonce.
  void prepare_in_orders(preparation& as) {
    postgres::server in(to_orders(), {});
    const auto branch = in.begin(soon(as));
    static_cast<pqxx::dbtransaction*>(branch->handle())->exec("insert into purchase values (1)");
    EXPECT_EQ(branch->prepare(), ballot::prepared);
    as = branch->prepared_as(as);
  }
  void prepare_in_money(const preparation& as) {
    mysql::server in(to_money(), {});
    const auto branch = in.begin(soon(as));
    mysql::run(static_cast<MYSQL*>(branch->handle()), "INSERT INTO account VALUES (1)");
    EXPECT_EQ(branch->prepare(), ballot::prepared);
  }

  OnServers() {
    in_orders("create table purchase (amount int)");
    in_money("CREATE TABLE account (balance INT) ENGINE=InnoDB");
  }
  ~OnServers() override {
    for (const std::string& each : names_in_orders()) in_orders("rollback prepared '" + each + "'");
    mysql::session on(to_money()());
    for (const preparation& each : mysql::prepared_in(on)) on.run("XA ROLLBACK " + mysql::xa_name(each));
  }
  [[nodiscard]] std::vector<std::string> names_in_orders() const {
    std::vector<std::string> names;
    pqxx::connection on(orders_dsn_);
    for (const auto& row : pqxx::nontransaction(on).exec(
             "select gid from pg_prepared_xacts where database = current_database() order by prepared"))
      names.push_back(row[0].as<std::string>());
    return names;
  }
  [[nodiscard]] std::size_t prepared_in_money() const {
    return mysql::session(to_money()()).run("XA RECOVER").rows.size();
  }

  vow::testing::PostgresServer& orders_ = postgres_server();
  vow::testing::MysqlServer& money_ = mysql_server();
  const std::string orders_dsn_ = orders_.dsn(orders_.new_database());
  const std::string money_database_ = money_.new_database();
};

}  // namespace vow::cli

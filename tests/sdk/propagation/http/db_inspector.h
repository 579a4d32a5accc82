// Creates a payment database and inspects it through plain connections.
#pragma once

#include <string>

#include "tests/sdk/propagation/http/payments_db.h"
#include "tests/support/mysql_server.h"
#include "tests/support/postgres_server.h"
#include "tests/support/sqlite_query.h"

namespace vow::poco {

class DbInspector {
 public:
  virtual ~DbInspector() = default;
  [[nodiscard]] virtual std::string query(const std::string& sql) = 0;
  [[nodiscard]] virtual bool is_settled() = 0;

  [[nodiscard]] const DbLocation& location() const { return location_; }
  [[nodiscard]] int charges() { return std::stoi(query("SELECT count(*) FROM charge")); }
  [[nodiscard]] int balance() { return std::stoi(query("SELECT balance FROM account")); }

 protected:
  void create_tables() {
    for (const char* const sql : payments_schema) (void)query(sql);
  }
  DbLocation location_;
};

class PostgresInspector final : public DbInspector {
 public:
  PostgresInspector() {
    const std::string dsn = server().dsn(server().new_service_database());
    location_ = {"postgres", testing::PostgresServer::as_service(dsn), ""};
    create_tables();
  }
  std::string query(const std::string& sql) override {
    return testing::query_postgres(location_.address, sql);
  }
  bool is_settled() override {
    return query("SELECT count(*) FROM pg_prepared_xacts WHERE database = current_database()") == "0";
  }

 private:
  static testing::PostgresServer& server() {
    static testing::PostgresServer server;
    return server;
  }
};

class MariadbInspector final : public DbInspector {
 public:
  MariadbInspector() {
    location_ = {"mariadb", server().socket(), server().new_database()};
    create_tables();
  }
  std::string query(const std::string& sql) override { return server().query(location_.database, sql); }
  bool is_settled() override { return query("XA RECOVER").empty(); }

 private:
  static testing::MysqlServer& server() {
    static testing::MysqlServer server;
    return server;
  }
};

class SqliteInspector final : public DbInspector {
 public:
  explicit SqliteInspector(const std::string& file) {
    location_ = {"sqlite", file, ""};
    create_tables();
  }
  std::string query(const std::string& sql) override { return testing::query_sqlite(location_.address, sql); }
  bool is_settled() override {
    const bool was_used = query("SELECT count(*) FROM sqlite_schema WHERE name = 'vow_branch'") == "1";
    return !was_used || query("SELECT count(*) FROM vow_branch WHERE state = 'prepared'") == "0";
  }
};

}  // namespace vow::poco

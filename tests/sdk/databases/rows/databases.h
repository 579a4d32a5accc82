// A table of prices in each supported database, for typed tests.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "tests/support/mysql_server.h"
#include "tests/support/postgres_server.h"
#include "tests/support/sqlite_query.h"
#include "tests/support/temporary_directory.h"

#include "vow/client.h"
#include "vow/mysql.h"
#include "vow/postgres.h"
#include "vow/sqlite.h"

namespace vow::sdk {

// Whether PostgreSQL uses fsync. Must be set before the first InPostgres is created.
inline bool is_durable = false;

// Lock timeout, long enough that only deadlock detection ends a wait, even on a slow machine.
inline constexpr std::chrono::milliseconds long_lock_timeout{50'000};

inline constexpr const char* prices =
    "create table price (item varchar(60) primary key, cents int not null, version bigint not null default "
    "0); "
    "insert into price values ('tea', 0, 0), ('milk', 0, 0)";
inline const row_key tea{{"item", "tea"}};
inline const row_key milk{{"item", "milk"}};

struct InPostgres {
  using resource = postgres::resource;

  InPostgres() { outside(prices); }
  static std::string query(pqxx::transaction_base& db, const std::string& sql) {
    const pqxx::result found = db.exec(sql);
    return found.empty() ? std::string() : found[0][0].as<std::string>();
  }
  // Runs a statement on a new connection, without waiting for locks.
  std::string outside(const std::string& sql) const {
    pqxx::connection other(dsn_);
    pqxx::nontransaction work(other);
    work.exec("set lock_timeout = 1");
    return query(work, sql);
  }
  // `setup` runs in each new connection.
  [[nodiscard]] std::unique_ptr<resource> serve(client& owner, const std::string& name = "prices",
                                                const std::string& setup = {}) const {
    return std::make_unique<resource>(owner, name, connect(setup), non_durable);
  }
  [[nodiscard]] std::unique_ptr<resource> serve_serializable(client& owner, const std::string& name) const {
    postgres::options serializable = non_durable;
    serializable.isolation = postgres::isolation::serializable;
    return std::make_unique<resource>(owner, name, connect(), serializable);
  }
  [[nodiscard]] std::unique_ptr<database> open() const {
    return postgres::open(postgres::adapt(connect()), non_durable);
  }
  [[nodiscard]] postgres::connect_function connect(const std::string& setup = {}) const {
    return [dsn = testing::PostgresServer::as_service(dsn_), setup] {
      auto created = std::make_unique<pqxx::connection>(dsn);
      if (!setup.empty()) pqxx::nontransaction(*created).exec(setup);
      return created;
    };
  }

 private:
  static testing::PostgresServer& server() {
    static testing::PostgresServer instance({.fsync = is_durable});
    if (!instance.is_running()) instance.start();
    return instance;
  }
  static inline const postgres::options non_durable{.lock_timeout = long_lock_timeout,
                                                    .allow_non_durable = true};
  const std::string dsn_ = server().dsn(server().new_service_database());
};

struct InMariadb {
  using resource = mysql::resource;

  InMariadb() {
    const std::string all = prices;
    const std::size_t end = all.find(';');
    outside(all.substr(0, end));
    outside(all.substr(end + 1));
  }
  static std::string query(MYSQL* db, const std::string& sql) {
    const mysql::rows found = mysql::run(db, sql);
    return found.empty() ? std::string() : found[0].at(0);
  }
  std::string outside(const std::string& sql) const {
    const mysql::connection other(connect("root")());
    query(other.get(), "set innodb_lock_wait_timeout = 0");
    return query(other.get(), sql);
  }
  [[nodiscard]] std::unique_ptr<resource> serve(client& owner, const std::string& name = "prices") const {
    return std::make_unique<resource>(
        owner, name, connect(), mysql::options{.lock_timeout = long_lock_timeout, .ignored_findings = {}});
  }
  [[nodiscard]] std::unique_ptr<database> open() const { return mysql::open(mysql::adapt(connect()), {}); }
  static void crash() { server().restart(); }
  [[nodiscard]] mysql::connect_function connect(const char* user = testing::service_user) const {
    return mysql::connect_to(
        {.socket = server().socket(), .user = user, .password = {}, .database = schema_});
  }

 private:
  static testing::MysqlServer& server() {
    static testing::MysqlServer instance;
    return instance;
  }
  const std::string schema_ = server().new_database();
};

struct InSqlite {
  using resource = sqlite::resource;

  InSqlite() { outside(prices); }
  static std::string query(sqlite3* db, const std::string& sql) { return testing::query_sqlite(db, sql); }
  std::string outside(const std::string& sql) const {
    return testing::query_sqlite(path_, sql, /*busy_timeout_ms=*/0);
  }
  [[nodiscard]] std::unique_ptr<resource> serve(client& owner, const std::string& name = "prices") const {
    return std::make_unique<resource>(owner, name, path_, sqlite::options{.lock_timeout = long_lock_timeout});
  }
  [[nodiscard]] std::unique_ptr<database> open() const { return sqlite::open(sqlite::linked, path_, {}); }

 private:
  const testing::TemporaryDirectory directory_{testing::TemporaryDirectory::Location::memory};
  const std::string path_ = directory_.path() + "/prices.db";
};

}  // namespace vow::sdk

#include "tests/sdk/matrix/matrix_env.h"

#include <array>
#include <map>
#include <mutex>

#include "tests/support/sqlite_query.h"

namespace vow::sdk {
namespace {

constexpr const char* create_table_sql =
    "CREATE TABLE effect (number INTEGER PRIMARY KEY, state VARCHAR(10) NOT NULL)";
constexpr std::array sides{Side::initiator, Side::participant};

class PostgresEnv final : public MatrixEnv {
 public:
  explicit PostgresEnv(bool has_pooler) : MatrixEnv("postgres") {
    if (has_pooler) pooler_.emplace(server_, 8, testing::service_user);
    for (const Side side : sides) testing::query_postgres(direct_address(side), create_table_sql);
  }
  void kill_database() override {
    const std::lock_guard lock(mutex_);
    connections_.clear();
    if (server_.is_running()) server_.kill();
  }
  void heal() override {
    if (!server_.is_running()) {
      server_.start();
      // The pooler rejects clients until it has reconnected.
      for (const Side side : sides) {
        if (pooler_) testing::PgBouncer::wait_until_serving(address(side));
      }
    }
    MatrixEnv::heal();
  }

 protected:
  int query_int(Side side, const std::string& sql) const override {
    const std::lock_guard lock(mutex_);
    pqxx::connection& conn = connections_.try_emplace(side, direct_address(side)).first->second;
    return pqxx::nontransaction(conn).exec(sql)[0][0].as<int>();
  }
  int prepared(Side side) const override {
    return query_int(side, "select count(*) from pg_prepared_xacts where database = current_database()");
  }
  bool has_records(Side side) const override {
    return query_int(side, "select count(*) from pg_class where relname = 'vow_branch'") > 0;
  }
  std::string address(Side side) const override {
    const std::string direct = testing::PostgresServer::as_service(direct_address(side));
    return pooler_ ? pooler_->dsn(direct) : direct;
  }

 private:
  std::string direct_address(Side side) const {
    return side == Side::initiator ? initiator_db_ : participant_db_;
  }

  testing::PostgresServer server_{{.fsync = false}};
  std::optional<testing::PgBouncer> pooler_;
  const std::string initiator_db_ = server_.dsn(server_.new_service_database());
  const std::string participant_db_ = server_.dsn(server_.new_service_database());
  mutable std::mutex mutex_;
  mutable std::map<Side, pqxx::connection> connections_;  // cached, because each connection forks a backend
};

class MysqlEnv final : public MatrixEnv {
 public:
  MysqlEnv() : MatrixEnv("mysql") {
    for (const Side side : sides) run(side, std::string(create_table_sql) + " ENGINE=InnoDB");
  }
  void kill_database() override {
    if (!std::exchange(is_down_, true)) server_.kill();
  }
  void heal() override {
    if (std::exchange(is_down_, false)) server_.start();
    MatrixEnv::heal();
  }

 protected:
  int query_int(Side side, const std::string& sql) const override {
    return std::stoi(run(side, sql).at(0).at(0));
  }
  int prepared(Side side) const override {
    // XA RECOVER lists the whole server, so count it for one side only.
    return side == Side::initiator ? static_cast<int>(run(side, "XA RECOVER").size()) : 0;
  }
  bool has_records(Side side) const override { return !run(side, "SHOW TABLES LIKE 'vow_branch'").empty(); }
  std::string address(Side) const override { return server_.socket(); }
  std::string schema(Side side) const override {
    return side == Side::initiator ? initiator_db_ : participant_db_;
  }

 private:
  mysql::rows run(Side side, const std::string& sql) const {
    const mysql::connection conn(server_.connect(schema(side)));
    return mysql::run(conn.get(), sql);
  }
  testing::MysqlServer server_;
  const std::string initiator_db_ = server_.new_database();
  const std::string participant_db_ = server_.new_database();
  bool is_down_ = false;
};

class SqliteEnv final : public MatrixEnv {
 public:
  SqliteEnv() : MatrixEnv("sqlite") {
    for (const Side side : sides) testing::query_sqlite(address(side), create_table_sql);
  }

 protected:
  int query_int(Side side, const std::string& sql) const override {
    return std::stoi(testing::query_sqlite(address(side), sql));
  }
  int prepared(Side) const override { return 0; }  // prepared branches are rows in vow_branch
  bool has_records(Side side) const override {
    return query_int(side, "SELECT count(*) FROM sqlite_schema WHERE name = 'vow_branch'") > 0;
  }
  std::string address(Side side) const override { return effects_dir(side) + ".db"; }
};

}  // namespace

MatrixEnv::MatrixEnv(const std::string& database) : database_(database) {
  for (const Side side : sides) std::filesystem::create_directory(effects_dir(side));
}

std::unique_ptr<MatrixEnv> MatrixEnv::make(const std::string& database) {
  if (database == "postgres" || database == "pgbouncer")
    return std::make_unique<PostgresEnv>(database == "pgbouncer");
  if (database == "mysql") return std::make_unique<MysqlEnv>();
  return std::make_unique<SqliteEnv>();
}

WriterOptions MatrixEnv::writer_options(Side side, const std::string& mode) const {
  return {.database = database_,
          .mode = mode,
          .address = address(side),
          .schema = schema(side),
          .directory = effects_dir(side),
          .resource = side == Side::initiator ? "here" : "there"};
}

std::string MatrixEnv::endpoints() const {
  std::string joined;
  for (const std::string& endpoint : cluster_.addresses()) joined += (joined.empty() ? "" : ",") + endpoint;
  return joined;
}

void MatrixEnv::kill_leader() {
  if (stopped_) cluster_.start(*stopped_);
  stopped_ = cluster_.stop_leader();
}

void MatrixEnv::heal() {
  if (stopped_) cluster_.start(*std::exchange(stopped_, std::nullopt));
}

int MatrixEnv::effects(Side side, int number) const {
  const std::string text = std::to_string(number);
  return query_int(side, "SELECT count(*) FROM effect WHERE state = 'done' AND number = " + text) +
         (std::filesystem::exists(effects_dir(side) + '/' + text + ".done") ? 1 : 0);
}

int MatrixEnv::leftovers() const {
  int count = 0;
  for (const Side side : sides) {
    count += prepared(side) + query_int(side, "SELECT count(*) FROM effect WHERE state <> 'done'");
    if (has_records(side))
      count += query_int(side, "SELECT count(*) FROM vow_branch WHERE state IN ('attempting', 'prepared')");
    for (const auto& file : std::filesystem::directory_iterator(effects_dir(side)))
      count += file.path().extension() == ".tried" ? 1 : 0;
  }
  return count;
}

}  // namespace vow::sdk

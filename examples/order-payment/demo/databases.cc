#include "examples/order-payment/demo/databases.h"

#include <fstream>
#include <optional>
#include <sstream>
#include <stdexcept>

#include <Poco/URI.h>
#include <fmt/format.h>
#include <mysql.h>
#include <pqxx/pqxx>
#include <sqlite3.h>

#include "tests/support/mysql_server.h"
#include "tests/support/postgres_server.h"

namespace vow::demo {
namespace {

using Rows = std::vector<std::vector<std::string>>;

Rows query_sqlite(const std::string& path, const std::string& sql) {
  sqlite3* file = nullptr;
  Rows rows;
  const auto add = [](void* context, int count, char** fields, char**) {
    auto& row = static_cast<Rows*>(context)->emplace_back();
    for (int i = 0; i < count; ++i) row.emplace_back(fields[i] == nullptr ? "" : fields[i]);
    return 0;
  };

  const int opened = sqlite3_open_v2(path.c_str(), &file, SQLITE_OPEN_READWRITE, nullptr);
  sqlite3_busy_timeout(file, 10'000);
  // A checkpoint would lock the file against a service that is restarting.
  sqlite3_db_config(file, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, static_cast<int*>(nullptr));
  const int status = opened == SQLITE_OK ? sqlite3_exec(file, sql.c_str(), add, &rows, nullptr) : opened;

  const std::string error = sqlite3_errmsg(file);
  sqlite3_close(file);
  if (status != SQLITE_OK) throw std::runtime_error(path + ": " + error);
  return rows;
}

Rows query_postgres(const std::string& url, const std::string& sql) {
  pqxx::connection connection(url);
  Rows rows;
  for (const auto& row : pqxx::nontransaction(connection).exec(sql)) {
    auto& fields = rows.emplace_back();
    for (const auto& field : row) fields.emplace_back(field.is_null() ? "" : field.c_str());
  }
  return rows;
}

Rows query_mysql(const std::string& url, const std::string& sql) {
  const Poco::URI uri(url);
  const std::unique_ptr<MYSQL, decltype(&mysql_close)> connection(mysql_init(nullptr), mysql_close);
  const MYSQL* const connected =
      mysql_real_connect(connection.get(), uri.getHost().c_str(), uri.getUserInfo().c_str(), "",
                         uri.getPath().substr(1).c_str(), uri.getPort(), nullptr, 0);
  if (connected == nullptr) throw std::runtime_error(url + ": " + mysql_error(connection.get()));

  const int status = mysql_query(connection.get(), sql.c_str());
  if (status != 0) throw std::runtime_error(url + ": " + mysql_error(connection.get()));

  const std::unique_ptr<MYSQL_RES, decltype(&mysql_free_result)> result(mysql_store_result(connection.get()),
                                                                        mysql_free_result);
  Rows rows;
  while (const MYSQL_ROW row = mysql_fetch_row(result.get())) {
    auto& fields = rows.emplace_back();
    for (unsigned i = 0; i < mysql_num_fields(result.get()); ++i) {
      fields.emplace_back(row[i] == nullptr ? "" : row[i]);
    }
  }
  return rows;
}

Rows query(const std::string& url, const std::string& sql) {
  if (url.starts_with("sqlite:")) return query_sqlite(url.substr(7), sql);
  return url.starts_with("mysql:") ? query_mysql(url, sql) : query_postgres(url, sql);
}

std::int64_t query_integer(const std::string& url, const std::string& sql) {
  return std::stoll(query(url, sql).at(0).at(0));
}

class LocalDatabases final : public Databases {
 public:
  LocalDatabases(const std::string& kind, const std::string& dir, bool with_billing) {
    const bool is_mixed = kind == "mixed";
    if (kind != "mysql") mysqld_.clear();
    if (kind == "mysql" && mysqld_.empty())
      throw std::invalid_argument("set VOW_MYSQLD to the path of the MySQL server binary");

    const auto create = [&](const std::string& engine, const std::string& name) {
      if (engine == "postgres") return create_postgres();
      if (engine == "mysql" || engine == "mariadb") return create_mysql();
      if (engine == "sqlite") return fmt::format("sqlite:{}/{}.db", dir, name);
      throw std::invalid_argument("unknown database '" + engine +
                                  "': expected sqlite, postgres, mariadb, mysql or mixed");
    };
    urls_.push_back(create(is_mixed ? "mariadb" : kind, "inventory"));
    urls_.push_back(create(is_mixed ? "postgres" : kind, "payments"));
    urls_.push_back(create(is_mixed ? "sqlite" : kind, "orders"));
    if (with_billing) {
      billing_ = create_billing();
      urls_.push_back(create_postgres());
    }
  }

 private:
  // Creates the tables too, because Seata's client does not start without its undo_log.
  std::string create_billing() {
    std::ostringstream schema;
    schema << std::ifstream(VOW_SOURCE "/examples/order-payment/billing-java/schema.sql").rdbuf();

    std::string url = create_postgres();
    (void)query(url, schema.str());
    return url;
  }
  std::string create_postgres() {
    if (!postgres_) {
      postgres_.emplace(
          testing::PostgresSettings{.max_prepared = 200,
                                    .fsync = true,
                                    .full_page_writes = true,
                                    .extra_settings = {{"max_connections", "200"}},
                                    .data = testing::TemporaryDirectory::Location::temporary_files});
    }
    return postgres_->url(postgres_->new_service_database(), testing::service_user);
  }
  std::string create_mysql() {
    if (!mysql_) {
      mysql_.emplace(
          testing::MysqlServer::Options{.arguments = {},
                                        .data = testing::TemporaryDirectory::Location::temporary_files,
                                        .mysqld = mysqld_});
    }
    return fmt::format("mysql://{}@127.0.0.1:{}/{}", testing::service_user, mysql_->port(),
                       mysql_->new_database());
  }

  std::string mysqld_ = testing::MysqlServer::mysqld_from_env();  // empty for MariaDB
  std::optional<testing::PostgresServer> postgres_;
  std::optional<testing::MysqlServer> mysql_;
};

}  // namespace

Sums Databases::sums() const {
  return {.stock = query_integer(inventory(), Sums::stock_sql),
          .balance = query_integer(payments(), Sums::balance_sql),
          .sold = query_integer(orders(), Sums::sold_sql),
          .revenue = query_integer(orders(), Sums::revenue_sql)};
}

Totals Databases::totals() const {
  Totals result;
  static_cast<Sums&>(result) = sums();
  for (const auto& row : query(orders(), "SELECT id FROM purchase")) result.orders.insert(row.at(0));
  if (billing_.empty()) return result;

  result.points = query_integer(loyalty(), "SELECT COALESCE(SUM(points), 0) FROM reward");
  result.invoiced = query_integer(billing_, "SELECT COALESCE(SUM(amount), 0) FROM invoice");
  for (const auto& row : query(billing_, "SELECT order_id FROM invoice")) result.invoices.insert(row.at(0));
  return result;
}

std::int64_t Databases::settled_amount() const {
  return query_integer(orders(), "SELECT COALESCE(SUM(amount), 0) FROM settlement");
}

std::int64_t Databases::undelivered_messages() const {
  return query_integer(payments(), "SELECT COUNT(*) FROM vow_outbox");
}

bool Databases::is_account_locked(const std::string& owner) const {
  const std::string sql =
      fmt::format("SELECT 1 FROM account WHERE owner = '{}' FOR UPDATE SKIP LOCKED", owner);
  return query(payments(), sql).empty();
}

std::int64_t Databases::prepared_on_postgres() const {
  return query_integer(billing_, "SELECT COUNT(*) FROM pg_prepared_xacts");
}

std::vector<std::string> Databases::xids_in_undo_log() const {
  // A record with the status 1 is a tombstone, which the client writes if a rollback overtakes its branch.
  std::vector<std::string> xids;
  for (const auto& row : query(billing_, "SELECT xid FROM undo_log WHERE log_status = 0"))
    xids.push_back(row.at(0));
  return xids;
}

std::unique_ptr<Databases> make_databases(const std::string& kind, const std::string& dir,
                                          bool with_billing) {
  return std::make_unique<LocalDatabases>(kind, dir, with_billing);
}

std::string shell_command(const std::string& url, const std::string& sql) {
  if (url.starts_with("sqlite:")) return fmt::format("sqlite3 {} '{}'", url.substr(7), sql);
  if (!url.starts_with("mysql:")) return fmt::format("psql {} -c '{}'", url, sql);
  const Poco::URI uri(url);
  return fmt::format("mariadb -h {} -P {} -u {} {} -e '{}'", uri.getHost(), uri.getPort(), uri.getUserInfo(),
                     uri.getPath().substr(1), sql);
}

}  // namespace vow::demo

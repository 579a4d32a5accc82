#include "bench/xa/accounts_mysql.h"

#include <optional>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "bench/xa/server_cpu.h"
#include "bench/xa/traffic.h"
#include "tests/support/mysql_server.h"

#include "vow/mysql.h"

namespace vow::bench {
namespace {

void run_updates(MYSQL* connection, const Work& work) {
  work.for_each_update([&](std::size_t account, int amount) {
    mysql::run(connection,
               fmt::format("UPDATE account SET balance = balance + {} WHERE id = {}", amount, account));
  });
}

class BareOnMysql : public BareBranch {
 public:
  BareOnMysql(MYSQL* connection, std::size_t index)
      : connection_(connection), name_(fmt::format("'bare-{}'", index)) {
    check(::mysql_set_server_option(connection_, MYSQL_OPTION_MULTI_STATEMENTS_ON) == 0);
  }
  ~BareOnMysql() override { ::mysql_close(connection_); }
  BareOnMysql(const BareOnMysql&) = delete;
  BareOnMysql& operator=(const BareOnMysql&) = delete;

  void commit_alone(const Work& updates) override {
    mysql::run(connection_, "BEGIN");
    run_updates(connection_, updates);
    mysql::run(connection_, "COMMIT");
  }
  void work(const Work& updates) override {
    mysql::run(connection_, "XA START " + name_);
    run_updates(connection_, updates);
  }
  void send_prepare() override { send_request("XA END " + name_ + "; XA PREPARE " + name_); }
  void send_commit() override { send_request("XA COMMIT " + name_); }
  void wait() override {
    if (!std::exchange(is_pending_, false)) return;
    check(::mysql_read_query_result(connection_) == 0);
    while (::mysql_more_results(connection_)) check(::mysql_next_result(connection_) == 0);
  }

 private:
  void send_request(const std::string& sql) {
    check(::mysql_send_query(connection_, sql.data(), sql.size()) == 0);
    is_pending_ = true;
  }
  void check(bool succeeded) const {
    if (!succeeded) throw std::runtime_error(::mysql_error(connection_));
  }

  MYSQL* const connection_;
  const std::string name_;
  bool is_pending_ = false;
};

class MysqlAccounts : public Accounts {
 public:
  // An empty `mysqld` selects MariaDB.
  MysqlAccounts(std::size_t threads, Network& network, const std::string& mysqld)
      : threads_(threads),
        is_mariadb_(mysqld.empty()),
        server_(
            {.innodb_flush_log_at_trx_commit = 1,
             .arguments = {"--innodb-buffer-pool-size=256M",
                           mysqld.empty() ? "--innodb-log-file-size=512M" : "--innodb-redo-log-capacity=512M",
                           "--max-connections=" + std::to_string(4 * threads + 50)},
             .data = testing::TemporaryDirectory::Location::temporary_files,
             .mysqld = mysqld}) {
    parameters_.port = network.route_to(server_.port());
    parameters_.user = "root";
    parameters_.database = server_.new_database();
    const mysql::connection connection(mysql::connect_to(parameters_)());
    watch_database(::mysql_get_socket(connection.get()), Protocol::mysql);
    mysql::run(connection.get(), "CREATE TABLE account (id INT PRIMARY KEY, balance BIGINT NOT NULL)");
    mysql::run(connection.get(), "INSERT INTO account VALUES (0, 0)");
    for (std::size_t rows = 1; rows < max_accounts; rows *= 2) {
      mysql::run(connection.get(),
                 fmt::format("INSERT INTO account SELECT id + {0}, 0 FROM account WHERE id + {0} < {1}", rows,
                             max_accounts));
    }
  }

  std::unique_ptr<BareBranch> connect() override {
    return std::make_unique<BareOnMysql>(mysql::connect_to(parameters_)(), ++connections_);
  }
  void serve(client& sdk_client, const std::string& name) override {
    mysql::options options;
    options.max_connections = static_cast<std::uint32_t>(threads_ + 4);
    resource_.emplace(sdk_client, name, mysql::connect_to(parameters_), options);
  }
  void leave() override { resource_.reset(); }
  void work(tx& txn, const Work& updates) override { run_updates(resource_->enlist(txn), updates); }
  std::string jdbc_url() const override {
    if (is_mariadb_) return {};
    return fmt::format("jdbc:mysql://127.0.0.1:{}/{}?user=root&sslMode=DISABLED", parameters_.port,
                       parameters_.database);
  }

  DatabaseUsage usage() override {
    // Counts all InnoDB syncs, because MariaDB 10.8 and later have no separate counter for the log.
    return {server_cpu_seconds(server_.process()), status("Innodb_data_fsyncs"), status("Queries")};
  }
  std::int64_t sum() override { return std::stoll(query("SELECT SUM(balance) FROM account").at(0).at(0)); }
  std::size_t prepared() override { return query("XA RECOVER").size(); }

 private:
  std::uint64_t status(const std::string& name) {
    return std::stoull(query("SHOW GLOBAL STATUS LIKE '" + name + "'").at(0).at(1));
  }
  mysql::rows query(const std::string& sql) {
    const mysql::connection connection(mysql::connect_to(parameters_)());
    return mysql::run(connection.get(), sql);
  }

  const std::size_t threads_;
  const bool is_mariadb_;
  testing::MysqlServer server_;
  mysql::parameters parameters_;
  std::size_t connections_ = 0;
  std::optional<mysql::resource> resource_;
};

}  // namespace

std::unique_ptr<Accounts> accounts_in_mariadb(std::size_t threads, Network& network) {
  return std::make_unique<MysqlAccounts>(threads, network, "");
}

std::unique_ptr<Accounts> accounts_in_mysql(std::size_t threads, Network& network) {
  const std::string mysqld = testing::MysqlServer::mysqld_from_env();
  if (mysqld.empty()) fatal("set VOW_MYSQLD to the path of a MySQL server");
  return std::make_unique<MysqlAccounts>(threads, network, mysqld);
}

}  // namespace vow::bench

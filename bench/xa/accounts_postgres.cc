#include "bench/xa/accounts_postgres.h"

#include <atomic>
#include <optional>

#include <fmt/format.h>
#include <pqxx/pqxx>

#include "bench/xa/server_cpu.h"
#include "bench/xa/traffic.h"
#include "tests/support/postgres_server.h"

#include "vow/postgres.h"

namespace vow::bench {
namespace {

// Both sides use the same prepared statement, so an update takes one round trip.
std::unique_ptr<pqxx::connection> connect_to(const std::string& dsn) {
  auto connection = std::make_unique<pqxx::connection>(dsn);
  connection->prepare("move", "update account set balance = balance + $1 where id = $2");
  return connection;
}

void execute(pqxx::transaction_base& db, const Work& work) {
  work.for_each_update([&](std::size_t account, int amount) {
#if PQXX_VERSION_MAJOR * 100 + PQXX_VERSION_MINOR < 710
    db.exec_prepared("move", amount, account);
#else
    db.exec(pqxx::prepped{"move"}, pqxx::params{amount, account});
#endif
  });
}

class BareOnPostgres : public BareBranch {
 public:
  BareOnPostgres(const std::string& dsn, std::size_t index)
      : connection_(connect_to(dsn)), name_(fmt::format("bare-{}", index)) {}

  void commit_alone(const Work& updates) override {
    work(updates);
    direct_.exec("commit");
  }
  void work(const Work& updates) override {
    direct_.exec("begin");
    execute(direct_, updates);
  }
  void send_prepare() override { pending_.emplace(direct_).insert("prepare transaction '" + name_ + "'"); }
  void send_commit() override { pending_.emplace(direct_).insert("commit prepared '" + name_ + "'"); }
  void wait() override {
    if (pending_) pending_->retrieve();
    pending_.reset();
  }

 private:
  const std::unique_ptr<pqxx::connection> connection_;
  pqxx::nontransaction direct_{*connection_};
  std::optional<pqxx::pipeline> pending_;
  const std::string name_;
};

class PostgresAccounts : public Accounts {
 public:
  PostgresAccounts(std::size_t threads, Network& network)
      : threads_(threads),
        server_({.max_prepared = static_cast<std::uint32_t>(4 * threads + 50),
                 .fsync = true,
                 .extra_settings = {{"max_connections", std::to_string(4 * threads + 50)},
                                    {"synchronous_commit", "on"},
                                    {"shared_buffers", "256MB"},
                                    {"max_wal_size", "4GB"}},
                 .data = testing::TemporaryDirectory::Location::temporary_files}),
        database_(server_.new_database()),
        port_(network.route_to(server_.port())),
        dsn_(fmt::format("{} port={}", server_.dsn(database_), port_)) {
    pqxx::connection connection(dsn_);
    watch_database(connection.sock(), Protocol::postgres);
    pqxx::nontransaction direct(connection);
    direct.exec(
        "create table account (id int primary key, balance bigint not null) with (fillfactor = 50);"
        "insert into account select n, 0 from generate_series(0, " +
        std::to_string(max_accounts - 1) + ") n");
    direct.exec("vacuum analyze account");
  }

  std::unique_ptr<BareBranch> connect() override {
    return std::make_unique<BareOnPostgres>(dsn_, ++connections_);
  }
  void serve(client& sdk_client, const std::string& name) override {
    postgres::options options;
    options.max_connections = threads_ + 4;
    resource_.emplace(sdk_client, name, [dsn = dsn_] { return connect_to(dsn); }, options);
  }
  void leave() override { resource_.reset(); }
  void work(tx& txn, const Work& updates) override { execute(resource_->enlist(txn), updates); }
  std::string jdbc_url() const override {
    return fmt::format("jdbc:postgresql://127.0.0.1:{}/{}?user={}", port_, database_,
                       testing::PostgresServer::user);
  }

  DatabaseUsage usage() override {
    return {server_cpu_seconds(server_.process()),
            static_cast<std::uint64_t>(query("select wal_sync from pg_stat_wal"))};
  }
  std::int64_t sum() override { return query("select sum(balance) from account"); }
  std::size_t prepared() override {
    return static_cast<std::size_t>(query("select count(*) from pg_prepared_xacts"));
  }

 private:
  std::int64_t query(const std::string& sql) {
    pqxx::connection connection(dsn_);
    return pqxx::nontransaction(connection).exec(sql)[0][0].as<std::int64_t>();
  }

  const std::size_t threads_;
  testing::PostgresServer server_;
  const std::string database_;
  const std::uint16_t port_;
  const std::string dsn_;
  std::atomic<std::size_t> connections_{0};
  std::optional<postgres::resource> resource_;
};

}  // namespace

std::unique_ptr<Accounts> accounts_in_postgres(std::size_t threads, Network& network) {
  return std::make_unique<PostgresAccounts>(threads, network);
}

}  // namespace vow::bench

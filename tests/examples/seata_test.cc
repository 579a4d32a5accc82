// Runs examples/seata with the C++ payment service, three `vow serve` processes and PostgreSQL, and kills each service in
// the middle of an order. `./dev demo --seata` builds the Java service and runs this program.
#include <atomic>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <sstream>
#include <thread>

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <pqxx/pqxx>

#include "examples/order-payment/demo/cluster.h"
#include "examples/order-payment/demo/http.h"
#include "examples/order-payment/demo/response_gate.h"
#include "tests/support/eventually.h"
#include "tests/support/free_ports.h"
#include "tests/support/postgres_server.h"

namespace vow::demo {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t initial_stock = 1'000'000;
constexpr std::int64_t initial_balance = 10'000'000;
constexpr std::int64_t price_cents = 3;

bool soon(const std::function<bool()>& condition) { return eventually(condition, 50ms, 120s); }

class SeataShop {
 public:
  SeataShop() {
    std::ostringstream schema;
    schema << std::ifstream("examples/seata/schema.sql").rdbuf();
    (void)query(orders_db_,
                fmt::format("{} UPDATE stock SET quantity = {} RETURNING 1", schema.str(), initial_stock));
    payments.start();
    orders.start();
    await_payments();
    await_orders();
    (void)http::send("PUT", ports_[1], "/accounts/ada", fmt::format(R"({{"balance": {}}})", initial_balance));
  }

  void await_payments() {
    ASSERT_TRUE(soon([&] { return http::get(ports_[1], "/health").status == 200; })) << payments.log();
  }
  void await_orders() {
    ASSERT_TRUE(soon([&] { return http::get(ports_[0], "/").status != 0; })) << orders.log();
  }
  // Returns the HTTP status, or 0 without a response.
  int place(const std::string& id, std::int64_t quantity = 1, const std::string& customer = "ada") {
    const std::string order = fmt::format(
        R"({{"id": "{}", "customer": "{}", "item": "tea", "quantity": {}}})", id, customer, quantity);
    return http::send("POST", ports_[0], "/orders", order).status;
  }
  // Places an order and returns once the payment service has prepared it. The gate holds back that service's response.
  std::future<int> place_until_prepared(const std::string& id, std::int64_t quantity = 1) {
    gate.hold();
    auto status = std::async(std::launch::async, [this, id, quantity] { return place(id, quantity); });
    EXPECT_TRUE(gate.wait_for_response());
    EXPECT_EQ(prepared(), 1);
    return status;
  }
  bool has_order(const std::string& id) {
    return query(orders_db_, fmt::format("SELECT count(*) FROM purchase WHERE id = '{}'", id)) == 1;
  }
  std::int64_t prepared() { return query(payments_db_, "SELECT count(*) FROM pg_prepared_xacts"); }

  // Waits for phase two, then checks that every recorded order, and no other, has changed the stock and the balance.
  void audit() {
    EXPECT_TRUE(soon([&] { return cluster_.unfinished() == 0 && prepared() == 0; }));
    // A record with the status 1 is a tombstone, which the client writes if a rollback overtakes its branch.
    EXPECT_TRUE(
        soon([&] { return query(orders_db_, "SELECT count(*) FROM undo_log WHERE log_status = 0") == 0; }));
    const std::int64_t sold = query(orders_db_, "SELECT coalesce(sum(quantity), 0) FROM purchase");
    EXPECT_EQ(query(orders_db_, "SELECT quantity FROM stock"), initial_stock - sold);
    EXPECT_EQ(query(payments_db_, "SELECT balance FROM account"), initial_balance - sold * price_cents);
  }

  // Seata's client confirms an AT commit before it deletes the undo record, so a killed client leaves such records.
  void delete_undo_records_of_commits() {
    pqxx::connection connection(postgres_.dsn(orders_db_));
    pqxx::nontransaction statements(connection);
    const std::uint16_t port = cluster_.http_port(cluster_.leader());
    for (const auto& row : statements.exec("SELECT DISTINCT xid FROM undo_log")) {
      const auto xid = row[0].as<std::string>();
      const auto outcome = http::get(port, fmt::format("/v1/transactions/{}/outcome", xid)).json();
      if (outcome.optValue<std::string>("verdict", "") == "committed")
        statements.exec("DELETE FROM undo_log WHERE xid = " + statements.quote(xid));
    }
  }

 private:
  static std::string create_directory() {
    const std::filesystem::path path = std::filesystem::absolute(".demo");
    std::filesystem::create_directories(path);
    std::ofstream(path / "access-keys") << "orders=example-secret\n";
    return path.string();
  }
  std::int64_t query(const std::string& database, const std::string& sql) {
    pqxx::connection connection(postgres_.dsn(database));
    return pqxx::nontransaction(connection).exec(sql).at(0).at(0).as<std::int64_t>();
  }
  Process::Command orders_command() {
    const std::string url = postgres_.url(orders_db_);
    return {.args = {"/usr/bin/env", "java", "-XX:TieredStopAtLevel=1", "-Xmx256m", "-jar",
                     "build/examples/seata/orders.jar", fmt::format("--server.port={}", ports_[0]),
                     std::string("--spring.datasource.username=") + vow::testing::PostgresServer::user,
                     "--seata.access-key=orders", "--seata.secret-key=example-secret"},
            .environment = {{"DATABASE", "jdbc:postgresql://" + url.substr(url.find('@') + 1)},
                            {"PAYMENTS", fmt::format("http://127.0.0.1:{}", gate.port())},
                            {"COORDINATORS", cluster_.seata_addresses()}},
            .log = directory_ + "/orders.log"};
  }
  Process::Command payments_command() {
    return {.args = {VOW_PAYMENTS},
            .environment = {{"LISTEN", fmt::format("127.0.0.1:{}", ports_[1])},
                            {"DATABASE", postgres_.url(payments_db_)},
                            {"VOW_ENDPOINTS", cluster_.addresses()}},
            .log = directory_ + "/payments.log"};
  }

  const std::string directory_ = create_directory();
  vow::testing::PostgresServer postgres_;
  const std::string orders_db_ = postgres_.new_database();
  const std::string payments_db_ = postgres_.new_database();
  Cluster cluster_{directory_,
                   {"--seata.listen", "{seata}", "--seata.access_keys_file", directory_ + "/access-keys"}};
  const std::vector<std::uint16_t> ports_ = vow::testing::free_ports(2);  // of orders and payments

 public:
  ResponseGate gate{ports_[1]};
  Process payments{payments_command()};
  Process orders{orders_command()};
};

// The tests share the processes, because the Java service takes seconds to start.
class SeataExample : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { shop_ = std::make_unique<SeataShop>(); }
  static void TearDownTestSuite() { shop_.reset(); }
  void TearDown() override { shop_->audit(); }

  static inline std::unique_ptr<SeataShop> shop_;
};

TEST_F(SeataExample, CommitsOrderAndPayment) {
  EXPECT_EQ(shop_->place("paid", 2), 201);
  EXPECT_TRUE(shop_->has_order("paid"));
}

TEST_F(SeataExample, RollsBackOrderIfPaymentFails) {
  EXPECT_EQ(shop_->place("unpaid", 1, "stranger"), 402);
  EXPECT_FALSE(shop_->has_order("unpaid"));
}

TEST_F(SeataExample, RollsBackPaymentIfOutOfStock) {
  EXPECT_EQ(shop_->place("too-many", initial_stock + 1), 409);
  EXPECT_FALSE(shop_->has_order("too-many"));
}

TEST_F(SeataExample, CommitsAfterPaymentServiceIsKilled) {
  auto status = shop_->place_until_prepared("survivor");
  shop_->payments.kill();
  shop_->gate.release();
  shop_->payments.start();
  EXPECT_EQ(status.get(), 201);
  EXPECT_TRUE(shop_->has_order("survivor"));
  shop_->await_payments();
}

TEST_F(SeataExample, RollsBackAfterPaymentServiceIsKilled) {
  auto status = shop_->place_until_prepared("still-too-many", initial_stock + 1);
  shop_->payments.kill();
  shop_->gate.release();
  shop_->payments.start();
  EXPECT_EQ(status.get(), 409);
  shop_->await_payments();
}

TEST_F(SeataExample, RollsBackAfterOrderServiceIsKilled) {
  auto status = shop_->place_until_prepared("abandoned");
  shop_->orders.kill();
  shop_->gate.release();
  EXPECT_EQ(status.get(), 0);
  EXPECT_TRUE(soon([&] { return shop_->prepared() == 0; }))
      << "the payment must not wait for the order service";
  EXPECT_TRUE(shop_->has_order("abandoned")) << "only the order service can undo its AT branch";
  shop_->orders.start();
  shop_->await_orders();
  EXPECT_TRUE(soon([&] { return !shop_->has_order("abandoned"); }));
}

TEST_F(SeataExample, KeepsConfirmedOrdersWhileServicesAreKilledUnderLoad) {
  std::vector<std::string> confirmed;
  std::atomic<int> count{0};
  std::jthread customer([&](const std::stop_token& stop) {
    int attempt = 0;
    const auto order = [&] {
      const std::string id = fmt::format("load-{}", ++attempt);
      if (shop_->place(id) == 201) {
        confirmed.push_back(id);
        ++count;
      }
      return stop.stop_requested();
    };
    (void)eventually(order, 2ms, 10min);
  });
  const auto await_progress = [&] { EXPECT_TRUE(soon([&, goal = count + 20] { return count >= goal; })); };
  for (Process* service : {&shop_->payments, &shop_->orders, &shop_->payments}) {
    await_progress();
    service->kill();
    service->start();
  }
  await_progress();
  customer.request_stop();
  customer.join();
  shop_->delete_undo_records_of_commits();
  shop_->audit();
  for (const std::string& id : confirmed) EXPECT_TRUE(shop_->has_order(id)) << id;
}

}  // namespace
}  // namespace vow::demo

// Tests the parts of client::snapshot() that only the C++ SDK has. The conformance runner tests the protocol.
#include <optional>

#include <gmock/gmock.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/databases.h"

namespace vow::sdk {
namespace {

// A database whose step during the hold is a function of the test.
class ScriptedRead final : public read_transaction {
 public:
  ScriptedRead(std::function<void()> on_open, int& alive) : on_open_(std::move(on_open)), alive_(alive) {
    ++alive_;
  }
  ~ScriptedRead() override { --alive_; }

  std::vector<seata_branch> prepared_seata_branches(time_point) override { return {}; }
  void open(time_point) override { on_open_(); }
  void* begin_work() override { return nullptr; }
  void finish() override {}

 private:
  const std::function<void()> on_open_;
  int& alive_;
};

class SnapshotCalls : public ClusterFixture {
 protected:
  // Returns the function of a reader that calls `on_open` during each hold.
  read_function scripted(const std::function<void()>& on_open) {
    return [this, on_open](read_transaction::time_point) {
      return std::make_unique<ScriptedRead>(on_open, alive_);
    };
  }

  client client_{options()};
  const snapshot_options unserved_{.pause_limit = std::chrono::milliseconds(1'500), .allow_unknown = true};
  int alive_ = 0;  // transactions of scripted readers
};

TEST_F(SnapshotCalls, EndFailedAttemptAndReturnResultOfFunction) {
  int opened = 0;
  const reader flaky("prices", scripted([&] {
                       ++opened;
                       if (opened == 1) throw std::runtime_error("the connection was lost");
                     }));

  const auto alive_in_function =
      client_.snapshot({flaky}, unserved_, [&](snapshot&) { return std::make_unique<int>(alive_); });
  EXPECT_GE(opened, 2);
  EXPECT_EQ(*alive_in_function, 1);
  EXPECT_EQ(alive_, 0);
}

TEST_F(SnapshotCalls, StopEndsAttempts) {
  std::stop_source stop;
  const reader failing("prices", scripted([&] {
                         stop.request_stop();
                         throw std::runtime_error("the connection was lost");
                       }));
  snapshot_options stoppable = unserved_;
  stoppable.stop = stop.get_token();

  const auto take = [&] { client_.snapshot({failing}, stoppable, [](snapshot&) { ADD_FAILURE(); }); };
  EXPECT_THAT(take, ::testing::ThrowsMessage<unavailable>(::testing::HasSubstr("VOW-5002")));
}

TEST_F(SnapshotCalls, RejectReaderOutsideSnapshot) {
  const reader inside("prices", scripted([] {}));
  const sqlite::reader outside("orders", "orders.db");

  const auto read_outside = [&](snapshot& view) { (void)outside.read(view); };
  EXPECT_THROW(client_.snapshot({inside}, unserved_, read_outside), misuse);
}

TEST_F(SnapshotCalls, ReturnBorrowedConnectionsWithoutTransaction) {
  const InPostgres in_postgres;
  const InMariadb in_mariadb;

  // A failed attempt closes its connections, so each attempt borrows new ones.
  std::shared_ptr<pqxx::connection> pooled_postgres;
  std::optional<mysql::connection> pooled_mariadb;
  const postgres::reader first("first", [&] {
    pooled_postgres = in_postgres.connect()();
    return pooled_postgres;
  });
  const mysql::reader second("second", [&] {
    pooled_mariadb.emplace(in_mariadb.connect()());
    return std::shared_ptr<MYSQL>(pooled_mariadb->get(), [](MYSQL*) {});
  });

  client_.snapshot({first, second}, unserved_, [&](snapshot& view) {
    EXPECT_EQ(InPostgres::query(first.read(view), "select count(*) from price"), "2");
    EXPECT_EQ(InMariadb::query(second.read(view), "select count(*) from price"), "2");
  });

  // Both writes would fail on a closed connection, or in the snapshot's read-only transaction.
  pqxx::nontransaction(*pooled_postgres).exec("update price set cents = 1");
  mysql::run(pooled_mariadb->get(), "update price set cents = 2");
  EXPECT_EQ(in_postgres.outside("select max(cents) from price"), "1");
  EXPECT_EQ(in_mariadb.outside("select max(cents) from price"), "2");
}

}  // namespace
}  // namespace vow::sdk

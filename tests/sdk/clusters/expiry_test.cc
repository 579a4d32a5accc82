// Tests that the rows of vow_branch expire separately for each cluster.
#include "tests/sdk/clusters/fixture.h"

#include "vow/sqlite.h"

namespace vow::sdk {
namespace {

class ExpiryTest : public ClustersTest {
 protected:
  ExpiryTest() {
    start_active_clusters(2);
    sqlite3_open(path_.c_str(), &db_);
    sqlite3_busy_timeout(db_, 30'000);
    sqlite::run(db_, "pragma journal_mode = wal; create table counter (n int)");

    // The first branch creates vow_branch. A cluster lets no rows expire before its first decision.
    for (const std::size_t index : {home, std::size_t{1}}) {
      client app(options({index}));
      sqlite::resource stock(app, "stock", path_);
      app.run("count", [&](tx& txn) {
        (void)txn.xid();  // prevents a one-phase commit
        sqlite::run(stock.enlist(txn), "insert into counter values (1)");
      });
    }
  }
  ~ExpiryTest() override { sqlite3_close(db_); }

  static std::string old_xid(std::uint32_t cluster_id) {
    return txn::to_string({.cluster_id = cluster_id, .term = 1, .timeout_s = 1, .begin_ms = 1});
  }
  void add_expired_row(std::uint32_t cluster_id) {
    sqlite::run(db_,
                fmt::format("insert into vow_branch values ('{}', 'b', 1, 'xa', '', 'committed', null, 1, 1)",
                            old_xid(cluster_id)));
  }
  [[nodiscard]] bool has_row(std::uint32_t cluster_id) {
    // An update that changes nothing counts the matching rows.
    sqlite::run(db_,
                fmt::format("update vow_branch set nonce = nonce where xid = '{}'", old_xid(cluster_id)));
    return sqlite3_changes(db_) > 0;
  }
  // Adds an expired row and waits for its removal, three times. At least one whole scan runs in the meantime.
  [[nodiscard]] bool rows_expire(std::uint32_t cluster_id) {
    for (int i = 0; i < 3; ++i) {
      add_expired_row(cluster_id);
      if (!eventually([&] { return !has_row(cluster_id); })) return false;
    }
    return true;
  }

  const std::string path_ = directory_.path() + "/stock.db";
  sqlite3* db_ = nullptr;
};

TEST_F(ExpiryTest, AnOutageKeepsOnlyTheRowsOfItsCluster) {
  client app(options({0, 1}));
  const sqlite::resource stock(app, "stock", path_);
  ASSERT_TRUE(rows_expire(ids_[1]));
  clusters_[1].stop(0);
  ASSERT_TRUE(rows_expire(ids_[home]));
  add_expired_row(ids_[1]);
  ASSERT_TRUE(rows_expire(ids_[home]));
  EXPECT_TRUE(has_row(ids_[1]));
  clusters_[1].start(0);
  EXPECT_TRUE(eventually([&] { return !has_row(ids_[1]); }));
}

TEST_F(ExpiryTest, ARejectedEntryStopsNoExpiry) {
  client_options twice = options({home});
  twice.cluster_id = ids_[home];
  twice.endpoints.push_back("again=" + clusters_[home].addresses().front());
  add_expired_row(ids_[1]);
  client app(twice);
  const sqlite::resource stock(app, "stock", path_);
  ASSERT_TRUE(rows_expire(ids_[home]));
  EXPECT_TRUE(has_row(ids_[1])) << "the cluster is not configured";
}

TEST_F(ExpiryTest, RowsOfOnePhaseCommitsExpireWithoutAnyCluster) {
  client_options unreachable = options({home});
  unreachable.call_timeout = 100ms;
  clusters_[home].stop(0);
  add_expired_row(ids_[home]);
  client app(unreachable);
  const sqlite::resource stock(app, "stock", path_);
  ASSERT_TRUE(rows_expire(0));
  EXPECT_TRUE(has_row(ids_[home]));
}

}  // namespace
}  // namespace vow::sdk

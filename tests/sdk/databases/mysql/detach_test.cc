// Tests that a process that is cut off from the cluster lets other processes finish its prepared branches.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/fixture.h"
#include "tests/support/retrying.h"

#include "vow/testing.h"

namespace vow::mysql {
namespace {

class CutOffProcess : public OnSharedServer {
 protected:
  void SetUp() override {
    if (!prepared_stays_attached()) GTEST_SKIP();
  }
};

TEST_F(CutOffProcess, DisconnectsAfterSessionExpires) {
  vow::testing::cluster cluster;
  client shop(cluster.options("shop"));
  resource payments(shop, "payments", connect_to(database_.connection_params()));
  std::string xid;
  cluster.delay(vow::testing::request::commit, 24h);
  std::jthread paying([&] {
    const auto work = [&](tx& txn) {
      xid = txn.xid();
      run(payments.enlist(txn), "UPDATE accounts SET cents = 42 WHERE id = 1");
    };
    EXPECT_THROW(shop.run("pay", retrying, work), outcome_unknown);
  });
  EXPECT_TRUE(eventually([&] { return cluster.pending_faults() == 0; }));
  cluster.stop();
  Session other = database_.connect();
  preparation id;
  for (const preparation& item : database_.prepared()) {
    if (item.xid == xid) id = item;
  }
  EXPECT_NE(lock_holder(other, lock_name(id)), "");
  ASSERT_TRUE(eventually([&] {
    cluster.advance(5s);
    return lock_holder(other, lock_name(id)).empty();
  }));
  database_.adapter().commit_prepared(id);
  EXPECT_EQ(database_.cents(1), "42");
}

TEST_F(CutOffProcess, CommitsDetachedBranchLater) {
  const auto branch = database_.prepared_payment(new_preparation());
  branch->detach();
  EXPECT_EQ(database_.adapter().connections().work_pool().leased(), 0u);
  branch->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(CutOffProcess, KeepsReadLocksAfterDisconnecting) {
  const auto reader = database_.work(new_preparation());
  run(db(*reader), "SELECT * FROM accounts WHERE id = 1 FOR UPDATE");
  ASSERT_EQ(reader->prepare(), prepare_result::prepared);
  reader->detach();
  EXPECT_EQ(try_run(db(database_.connect()), "DELETE FROM accounts WHERE id = 1"), code::lock_wait_timeout);
  reader->rollback();
}

}  // namespace
}  // namespace vow::mysql

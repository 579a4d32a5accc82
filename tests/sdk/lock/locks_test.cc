// Tests the named lock API in virtual time. tests/sdk/databases/rows/fences_test.cc covers fencing.
#include <future>

#include <gmock/gmock.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/support/eventually.h"

#include "vow/testing.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using testing::request;
using ::testing::ThrowsMessage;

class NamedLocks : public ::testing::Test {
 protected:
  // The leases are long enough to expire only when the test advances the clock.
  client_options options(const std::string& process, std::chrono::milliseconds lease) {
    client_options result = cluster_.options(process);
    result.lease_ttl = lease;
    result.call_timeout = 30s;
    return result;
  }
  bool is_free(const std::string& name) { return bob_.try_lock(name).has_value(); }
  // Waits until an exclusive request is queued for a lock that is held in shared mode.
  bool wait_for_waiter(const std::string& name) {
    return eventually([&] { return !bob_.try_lock(name, {.shared = true}); });
  }

  testing::cluster cluster_;
  client ann_{options("ann", 400s)};
  client bob_{options("bob", 600s)};
};

TEST_F(NamedLocks, GrantsLockToWaiterOnRelease) {
  lock first = ann_.lock("job", {.shared = true});
  EXPECT_EQ(bob_.lock("job", {.shared = true}).token(), first.token());
  auto second =
      std::async([&] { return bob_.lock("job", {.wait = std::chrono::milliseconds::max()}).token(); });
  EXPECT_TRUE(wait_for_waiter("job"));
  first.release();
  EXPECT_FALSE(first.is_held());
  EXPECT_TRUE(first.lost().stop_requested());
  EXPECT_GT(second.get(), first.token());
  EXPECT_TRUE(is_free("job"));
}

TEST_F(NamedLocks, TimeoutNamesHolderAndWithdrawsRequest) {
  lock held = ann_.lock("job", {.owner = "the backup", .note = "until six"});
  EXPECT_THAT([&] { (void)bob_.lock("job", {.wait = 1ms}); },
              ThrowsMessage<lock_timeout>(HasSubstr("held by the backup in ann (until six)")));
  held.release();
  EXPECT_TRUE(is_free("job"));
}

TEST_F(NamedLocks, StopWithdrawsRequest) {
  lock held = ann_.lock("job", {.shared = true});
  std::jthread waiter([&](const std::stop_token& stop) {
    EXPECT_THROW((void)bob_.lock("job", {.stop = stop}), unavailable);
  });
  EXPECT_TRUE(wait_for_waiter("job"));
  waiter = {};
  held.release();
  EXPECT_TRUE(is_free("job"));
}

TEST_F(NamedLocks, RejectsReentryAndDeadlock) {
  lock a = ann_.lock("a", {.shared = true});
  const lock b = bob_.lock("b");
  EXPECT_FALSE(bob_.try_lock("b"));
  const auto waiter = std::async([&] { (void)bob_.lock("a", {.holding = {&b}}); });
  EXPECT_TRUE(wait_for_waiter("a"));
  EXPECT_THAT([&] { (void)ann_.lock("b", {.holding = {&a}}); },
              ThrowsMessage<deadlock>(HasSubstr("deadlock detected: lock cycle b -> a -> b")));
  a.release();
}

TEST_F(NamedLocks, RejectsInvalidName) {
  EXPECT_THAT([&] { (void)ann_.lock(""); }, ThrowsMessage<misuse>(HasSubstr("1 to 200 bytes")));
}

TEST_F(NamedLocks, SurvivesLostMessagesAndRestart) {
  cluster_.drop_response(request::acquire_lock);
  lock held = ann_.lock("job");
  cluster_.restart();
  cluster_.drop_response(request::acquire_lock);
  EXPECT_FALSE(is_free("job"));
  EXPECT_TRUE(held.is_held());
  cluster_.drop_request(request::release_lock, {.process = "ann"});
  held.release();
  EXPECT_TRUE(eventually([&] { return is_free("job"); }));
  EXPECT_EQ(cluster_.pending_faults(), 0u);
}

TEST_F(NamedLocks, RetriesReleaseAfterOutage) {
  client_options short_timeout = options("cat", 600s);
  short_timeout.call_timeout = 2s;
  client cat(short_timeout);
  lock held = cat.lock("job");
  cluster_.stop();
  held.release();
  cluster_.start();
  EXPECT_TRUE(eventually([&] { return is_free("job"); }));
}

TEST_F(NamedLocks, HolderSeesExpiryBeforeLockIsRegranted) {
  const lock held = ann_.lock("job");
  cluster_.advance(400s);
  EXPECT_FALSE(held.is_held());
  EXPECT_TRUE(eventually([&] { return held.lost().stop_requested(); }));
  EXPECT_FALSE(is_free("job"));
  const lock next = ann_.lock("another");
  EXPECT_FALSE(held.is_held()) << "a new lease must not restore a lost lock";
  cluster_.advance(40s);
  EXPECT_GT(bob_.lock("job").token(), held.token());
  EXPECT_TRUE(next.is_held());
}

TEST_F(NamedLocks, ExpiresDuringOutage) {
  const lock held = ann_.lock("job");
  cluster_.stop();
  cluster_.advance(200s);
  EXPECT_TRUE(held.is_held());
  cluster_.advance(200s);
  EXPECT_TRUE(eventually([&] { return held.lost().stop_requested(); }));
}

TEST_F(NamedLocks, ResubmitsRequestIfLeaseExpiresWhileWaiting) {
  lock held = bob_.lock("job", {.shared = true});
  auto waiter = std::async([&] { return ann_.lock("job", {.wait = 1h}).is_held(); });
  EXPECT_TRUE(wait_for_waiter("job"));
  cluster_.advance(450s);
  held.release();
  EXPECT_TRUE(waiter.get());
}

TEST_F(NamedLocks, TransactionReleasesLocksOnAnyOutcome) {
  FakeStore store(FakeStore::Ages::actual);
  store.supports_one_phase = true;
  FakeResource stock(ann_, "stock", store);
  for (const bool writes : {false, true}) {
    for (const bool commits : {false, true}) {
      tx txn = ann_.begin("one");
      EXPECT_EQ(txn.lock("job"), txn.lock("job"));
      if (writes) stock.enlist(txn).add("tea", 1);
      EXPECT_FALSE(is_free("job"));
      commits ? ann_.commit(txn) : ann_.rollback(txn);
      EXPECT_TRUE(eventually([&] { return is_free("job"); })) << writes << commits;
    }
  }
  EXPECT_EQ(store.stock("tea"), 1);
}

TEST_F(NamedLocks, TransactionHoldsLocksUntilLocalRollback) {
  FakeStore store;
  FakeResource stock(ann_, "stock", store);
  tx txn = ann_.begin("one");
  txn.lock("job");
  stock.enlist(txn).add("tea", 1);
  (void)txn.call();
  int rejections = 0;
  // The second request is ordered after any release caused by an earlier call on this connection.
  store.set_fault_hook([&](FakeStore::Step, const std::string&) {
    for (int i = 0; i < 2; ++i) rejections += ann_.try_lock("job") ? 0 : 1;
  });
  ann_.rollback(txn);
  EXPECT_EQ(rejections, 2);
}

TEST_F(NamedLocks, TransactionRollsBackIfLockIsLost) {
  FakeStore store(FakeStore::Ages::actual);
  store.supports_one_phase = true;
  FakeResource stock(ann_, "stock", store);
  for (const bool writes : {false, true}) {
    tx txn = ann_.begin("one");
    txn.lock("job");
    if (writes) stock.enlist(txn).add("tea", 1);
    cluster_.restart();
    const lock other = bob_.lock("job");
    EXPECT_THROW(ann_.commit(txn), rolled_back);
  }
  EXPECT_EQ(store.stock("tea"), 0);
}

TEST_F(NamedLocks, RollbackAfterLeaseExpiryNamesTheLease) {
  tx txn = ann_.begin("one", {.timeout = 1h});
  txn.lock("job");
  cluster_.advance(450s);
  const lock other = bob_.lock("job");
  EXPECT_THAT(
      [&] { ann_.commit(txn); },
      ThrowsMessage<rolled_back>(HasSubstr("the lease of its lock 'job' was not renewed within 400000 ms")));
}

TEST_F(NamedLocks, DeadlockVictimIsRetried) {
  std::atomic<int> attempts{0};
  const auto lock_both = [&](const char* first, const char* second) {
    ann_.run("both", retrying, [&](tx& txn) {
      txn.lock(first);
      ++attempts;
      EXPECT_TRUE(eventually([&] { return attempts >= 2; }));
      txn.lock(second);
    });
  };
  auto other = std::async(lock_both, "a", "b");
  lock_both("b", "a");
  other.get();
  EXPECT_EQ(attempts, 3);
}

}  // namespace
}  // namespace vow::sdk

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
    client_options all = cluster_.options(process);
    all.lease = lease;
    all.call_timeout = 30s;
    return all;
  }
  bool is_free(const std::string& name) { return bob_.try_lock(name).has_value(); }
  // Waits until an exclusive request is queued for a lock that is held in shared mode.
  bool comes_to_be_awaited(const std::string& name) {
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
  EXPECT_TRUE(comes_to_be_awaited("job"));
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
  EXPECT_TRUE(comes_to_be_awaited("job"));
  waiter = {};
  held.release();
  EXPECT_TRUE(is_free("job"));
}

TEST_F(NamedLocks, RejectsReentryAndDeadlock) {
  lock a = ann_.lock("a", {.shared = true});
  const lock b = bob_.lock("b");
  EXPECT_FALSE(bob_.try_lock("b"));
  const auto waiter = std::async([&] { (void)bob_.lock("a", {.holding = {&b}}); });
  EXPECT_TRUE(comes_to_be_awaited("a"));
  EXPECT_THAT(
      [&] { (void)ann_.lock("b", {.holding = {&a}}); },
      ThrowsMessage<deadlock>(HasSubstr("the lock 'b', whose holder waits for 'a', which the caller holds")));
  a.release();
}

TEST_F(NamedLocks, RejectsInvalidName) {
  EXPECT_THAT([&] { (void)ann_.lock(""); }, ThrowsMessage<misuse>(HasSubstr("1 to 200 bytes")));
}

TEST_F(NamedLocks, SurvivesLostMessagesAndRestart) {
  cluster_.drop_reply(request::acquire_lock);
  lock held = ann_.lock("job");
  cluster_.restart();
  cluster_.drop_reply(request::acquire_lock);
  EXPECT_FALSE(is_free("job"));
  EXPECT_TRUE(held.is_held());
  cluster_.drop_request(request::release_lock, {.process = "ann"});
  held.release();
  EXPECT_TRUE(eventually([&] { return is_free("job"); }));
  EXPECT_EQ(cluster_.faults_left(), 0u);
}

TEST_F(NamedLocks, RetriesReleaseAfterOutage) {
  client_options impatient = options("cat", 600s);
  impatient.call_timeout = 2s;
  client cat(impatient);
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
  EXPECT_TRUE(comes_to_be_awaited("job"));
  cluster_.advance(450s);
  held.release();
  EXPECT_TRUE(waiter.get());
}

TEST_F(NamedLocks, TransactionReleasesLocksOnAnyOutcome) {
  Shelf shelf(Shelf::Ages::as_they_are);
  shelf.commits_alone = true;
  ShelfResource stock(ann_, "stock", shelf);
  for (const bool writes : {false, true}) {
    for (const bool commits : {false, true}) {
      tx one = ann_.begin("one");
      EXPECT_EQ(one.lock("job"), one.lock("job"));
      if (writes) stock.in(one).add("tea", 1);
      EXPECT_FALSE(is_free("job"));
      commits ? ann_.commit(one) : ann_.rollback(one);
      EXPECT_TRUE(eventually([&] { return is_free("job"); })) << writes << commits;
    }
  }
  EXPECT_EQ(shelf.stock("tea"), 1);
}

TEST_F(NamedLocks, TransactionHoldsLocksUntilLocalRollback) {
  Shelf shelf;
  ShelfResource stock(ann_, "stock", shelf);
  tx one = ann_.begin("one");
  one.lock("job");
  stock.in(one).add("tea", 1);
  (void)one.call();
  int refusals = 0;
  // The second request is ordered after any release caused by an earlier call on this connection.
  shelf.fails([&](Shelf::Step, const std::string&) {
    for (int times = 0; times < 2; ++times) refusals += ann_.try_lock("job") ? 0 : 1;
  });
  ann_.rollback(one);
  EXPECT_EQ(refusals, 2);
}

TEST_F(NamedLocks, TransactionRollsBackIfLockIsLost) {
  Shelf shelf(Shelf::Ages::as_they_are);
  shelf.commits_alone = true;
  ShelfResource stock(ann_, "stock", shelf);
  for (const bool writes : {false, true}) {
    tx one = ann_.begin("one");
    one.lock("job");
    if (writes) stock.in(one).add("tea", 1);
    cluster_.restart();
    const lock other = bob_.lock("job");
    EXPECT_THROW(ann_.commit(one), rolled_back);
  }
  EXPECT_EQ(shelf.stock("tea"), 0);
}

TEST_F(NamedLocks, DeadlockVictimIsRetried) {
  std::atomic<int> attempts{0};
  const auto both = [&](const char* first, const char* second) {
    ann_.run("both", [&](tx& in) {
      in.lock(first);
      ++attempts;
      EXPECT_TRUE(eventually([&] { return attempts >= 2; }));
      in.lock(second);
    });
  };
  auto other = std::async(both, "a", "b");
  both("b", "a");
  other.get();
  EXPECT_EQ(attempts, 3);
}

}  // namespace
}  // namespace vow::sdk

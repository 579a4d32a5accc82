// Tests the rules for repeated calls that the conformance program cannot reach: concurrent calls and read-only branches.
#include <future>
#include <optional>

#include <gtest/gtest.h>

#include "participant-sdk/cpp/support/errors.h"
#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"
#include "tests/sdk/support/error_text.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

class CallModesTest : public ClusterFixture {
 protected:
  headers write(const call& request) {
    return payments_
        .serve("pay", request.headers(), [&](tx& txn) { accounts_.enlist(txn).add("money", -10); })
        .headers;
  }
  headers read(const call& request) {
    const auto look = [&](tx& txn) { seen_ = accounts_.enlist(txn, access_mode::read_only).added("money"); };
    return payments_.serve("look", request.headers(), look).headers;
  }
  static headers listing(const std::string& uses) { return {{"vow-branches", "1"}, {"vow-resources", uses}}; }

  FakeStore account_store_;
  client shop_{options("shop")};
  client payments_{options("payments")};
  FakeResource accounts_{payments_, "accounts-db", account_store_};
  int seen_ = 0;
};

TEST_F(CallModesTest, ConcurrentCallsConflictIfEitherWrites) {
  for (const auto& [first_use, second_use] :
       {std::pair{"r", "w"}, {"w", "r"}, {"w", "w"}, {"r", "s"}, {"s", "r"}}) {
    tx txn = shop_.begin("order");
    call first = txn.call();
    call second = txn.call();

    first.complete(listing(std::string("1,db=") + first_use));
    const headers conflicting = listing(std::string("1,db=") + second_use);
    EXPECT_EQ(code_of([&] { second.complete(conflicting); }), "VOW-5060") << first_use << second_use;
    EXPECT_EQ(code_of([&] { shop_.commit(txn); }), "VOW-5060");
  }
}

TEST_F(CallModesTest, ConcurrentReadsMayPrecedeAWrite) {
  shop_.run("order", [&](tx& txn) {
    call first = txn.call();
    call second = txn.call();
    first.complete(listing("1,db=r"));
    second.complete(listing("1,db=r"));

    txn.call().complete(listing("1,db=w"));
  });
}

TEST_F(CallModesTest, ReadOnlyBranchIsSharedOnlyAfterAWrite) {
  shop_.run("order", {.calls = call_mode::shared}, [&](tx& txn) {
    const auto peek = [&](tx& part) { (void)accounts_.enlist(part, access_mode::read_only); };
    call before = txn.call();
    const headers response = payments_.serve("look", before.headers(), peek).headers;
    EXPECT_EQ(response.at("vow-branches"), "1");
    EXPECT_EQ(response.at("vow-resources"), "1,accounts-db=r");
    before.complete(response);

    call payment = txn.call();
    payment.complete(write(payment));
    call after = txn.call();
    after.complete(read(after));
  });
  EXPECT_EQ(seen_, -10);
}

TEST_F(CallModesTest, ReadOnlyBranchAllowsOnlyCallbacksThatRead) {
  tx txn = payments_.begin("order");
  (void)accounts_.enlist(txn, access_mode::read_only);
  txn.call().complete(listing("1,accounts-db=r"));

  EXPECT_EQ(code_of([&] { txn.call().complete(listing("1,accounts-db=w")); }), "VOW-5060");
  payments_.rollback(txn);
}

TEST_F(CallModesTest, OpenBranchIsUnusableAfterASeparateCallHasWritten) {
  tx txn = payments_.begin("order");
  (void)accounts_.enlist(txn);
  txn.call("payments", call_mode::separate).complete(listing("1,accounts-db=w"));

  EXPECT_EQ(code_of([&] { (void)accounts_.enlist(txn); }), "VOW-5060");
  EXPECT_EQ(code_of([&] { payments_.commit(txn); }), "VOW-5060");
}

TEST_F(CallModesTest, SharedCallsOfTwoThreadsTakeTurns) {
  shop_.run("order", {.calls = call_mode::shared}, [&](tx& txn) {
    call payment = txn.call();
    auto other = std::async(std::launch::async, [&] {
      call look = txn.call();
      look.complete(read(look));
    });
    EXPECT_EQ(other.wait_for(100ms), std::future_status::timeout);

    payment.complete(write(payment));
    other.get();
  });
  EXPECT_EQ(seen_, -10);
}

TEST_F(CallModesTest, AbandonedCallEndsItsTurn) {
  tx txn = shop_.begin("order", {.calls = call_mode::shared});
  std::optional<call> abandoned = txn.call();
  auto other = std::async(std::launch::async, [&] { (void)txn.call(); });

  abandoned.reset();
  EXPECT_EQ(other.wait_for(30s), std::future_status::ready);
  shop_.rollback(txn);
}

TEST_F(CallModesTest, MarkedFailureCannotCompleteACall) {
  tx txn = shop_.begin("order");
  EXPECT_EQ(code_of([&] { txn.call().complete({{"Vow-Failed", "1"}, {"vow-branches", "1"}}); }), "VOW-5020");
  EXPECT_EQ(code_of([&] { shop_.commit(txn); }), "VOW-5020");
}

TEST_F(CallModesTest, PermanentFailureOfACallReplacesALaterRetryableError) {
  int attempts = 0;
  const auto body = [&](tx& txn) {
    ++attempts;
    EXPECT_EQ(code_of([&] { txn.call().complete({{"vow-failed", "1"}}); }), "VOW-5020");
    throw transient(txn.xid(), "order", "a lock wait has timed out");
  };

  EXPECT_EQ(code_of([&] { shop_.run("order", {.retry = {.max_attempts = 3}}, body); }), "VOW-5020");
  EXPECT_EQ(attempts, 1);
}

}  // namespace
}  // namespace vow::sdk

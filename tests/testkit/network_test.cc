// Tests that each transaction takes effect once despite lost or delayed requests and responses.
#include <chrono>
#include <future>
#include <mutex>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/support/eventually.h"

#include "vow/testing.h"

namespace vow::testing {
namespace {

using namespace std::chrono_literals;
using sdk::FakeResource;
using sdk::FakeStore;
using ::testing::Contains;
using ::testing::HasSubstr;

class NetworkTest : public ::testing::Test {
 protected:
  void take(const run_options& options = {}) {
    client_.run("take", options, [&](tx& txn) {
      ++attempts_;
      last_xid_ = txn.xid();
      stock_.enlist(txn).add("thing", -1);
    });
  }
  // Calls another process, which sends its own vote and receives a phase-two command.
  void order(tx& txn) {
    call take_call = txn.call();
    take_call.complete(other_
                           .serve("take", take_call.headers(),
                                  [&](tx& sub_txn) { other_stock_.enlist(sub_txn).add("thing", -1); })
                           .headers);
  }
  // Runs order() in a transaction without waiting for the remote phase two.
  void take_remotely() {
    client_.run("order", {.completion_timeout = 1ms}, [&](tx& txn) { order(txn); });
  }
  // Expects a client to have logged a dropped request or response.
  void expect_lost() {
    const std::lock_guard lock(log_mutex_);
    EXPECT_THAT(log_, Contains(HasSubstr("dropped by an injected fault")));
  }
  client_options options(const std::string& process) {
    client_options options = cluster_.options(process);
    options.log = [this](log_level, std::string_view message) {
      const std::lock_guard lock(log_mutex_);
      log_.emplace_back(message);
    };
    return options;
  }
  void expect_taken(FakeStore& from, int count) {
    cluster_.settle();
    EXPECT_EQ(from.prepared(), 0u);
    EXPECT_EQ(from.stock("thing"), -count);
    EXPECT_EQ(cluster_.pending_faults(), 0u);
  }

  FakeStore store_{FakeStore::Ages::actual};
  FakeStore other_store_{FakeStore::Ages::actual};
  cluster cluster_;
  std::mutex log_mutex_;
  std::vector<std::string> log_;
  client client_{options("shop")};
  client other_{options("other")};
  FakeResource stock_{client_, "stock-db", store_};
  FakeResource other_stock_{other_, "other-db", other_store_};
  int attempts_ = 0;
  std::string last_xid_;
};

TEST_F(NetworkTest, LostCommitResponseCommitsOnce) {
  cluster_.drop_response(request::commit);
  take();
  EXPECT_EQ(attempts_, 1);
  expect_lost();
  expect_taken(store_, 1);
}

TEST_F(NetworkTest, ResendsLostCommit) {
  cluster_.drop_request(request::commit);
  take();
  EXPECT_EQ(attempts_, 1);
  expect_lost();
  expect_taken(store_, 1);
}

TEST_F(NetworkTest, OwnVotesTravelInTheCommitRequest) {
  cluster_.drop_request(request::vote);
  take();
  EXPECT_EQ(attempts_, 1);
  EXPECT_EQ(cluster_.pending_faults(), 1u);
}

TEST_F(NetworkTest, ResendsVoteAfterLostResponse) {
  cluster_.drop_response(request::vote, {.process = "other"});
  take_remotely();
  expect_lost();
  expect_taken(other_store_, 1);
}

TEST_F(NetworkTest, RedeliversLostCommand) {
  take_remotely();
  cluster_.settle();
  cluster_.drop_response(request::poll, {.process = "other"});
  take_remotely();  // delivered by the poll that is already pending
  take_remotely();
  EXPECT_TRUE(eventually([&] { return cluster_.pending_faults() == 0; }));
  expect_taken(other_store_, 3);
  expect_lost();
}

TEST_F(NetworkTest, RecoversFromLostReport) {
  cluster_.drop_request(request::report);
  take();
  expect_taken(store_, 1);
  EXPECT_EQ(cluster_.transactions().at(0).branches.at(0).state, "finished");
}

TEST_F(NetworkTest, ResendsLostRollback) {
  // The rollback is sent immediately without waiting, and again after the local branches are rolled back.
  cluster_.drop_request(request::rollback);
  cluster_.drop_request(request::rollback);
  std::string xid;
  const auto order_and_throw = [&](tx& txn) {
    xid = txn.xid();
    order(txn);
    throw std::logic_error("application error");
  };
  EXPECT_THROW(client_.run("order", order_and_throw), std::logic_error);
  EXPECT_EQ(cluster_.outcome(xid), outcome::rolled_back);
  expect_lost();
  expect_taken(other_store_, 0);
}

TEST_F(NetworkTest, RetriesOutcomeQueryAfterLostResponse) {
  take();
  cluster_.drop_response(request::outcome);
  EXPECT_EQ(client_.wait_for_outcome(last_xid_, 5s), outcome::committed);
  expect_lost();
  EXPECT_EQ(cluster_.pending_faults(), 0u);
}

TEST_F(NetworkTest, DelayedRequestArrivesAfterAdvance) {
  cluster_.delay(request::commit, 1900ms);  // shorter than client_options::call_timeout
  auto pending = std::async(std::launch::async, [&] { take(); });
  EXPECT_TRUE(eventually([&] { return cluster_.pending_faults() == 0; }));
  EXPECT_EQ(pending.wait_for(20ms), std::future_status::timeout);
  EXPECT_EQ(store_.stock("thing"), 0);
  cluster_.advance(1900ms);
  pending.get();
  EXPECT_EQ(attempts_, 1);
  expect_taken(store_, 1);
}

TEST_F(NetworkTest, TimedOutRequestStillArrives) {
  cluster_.delay(request::commit, 5s);  // longer than client_options::call_timeout
  auto pending = std::async(std::launch::async, [&] { take(); });
  EXPECT_TRUE(eventually([&] { return cluster_.pending_faults() == 0; }));
  EXPECT_EQ(pending.wait_for(20ms), std::future_status::timeout);
  cluster_.advance(3s);
  EXPECT_EQ(pending.wait_for(20s), std::future_status::ready) << "the commit was not resent";
  cluster_.advance(2s);
  expect_taken(store_, 1);
}

}  // namespace
}  // namespace vow::testing

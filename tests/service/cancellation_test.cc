// A cancelled call stops waiting, and its request still takes effect.
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

class CancellationTest : public NodeCoordinatorTest {
 protected:
  OutcomeCallback record_outcome() {
    return cancellable([this](const txn::Response& response) { responses.push_back(response); });
  }
};

TEST_F(CancellationTest, CancelledCommitStillCommits) {
  const txn::Xid xid = begin_with_votes();
  node.set_disk_available(false);
  coordinator().transactions().commit({xid, {preparation("a"), preparation("b")}}, record_outcome());
  commit(xid);
  node.advance(100);
  ASSERT_TRUE(responses.empty());
  cancel_calls();
  ASSERT_EQ(responses.size(), 1u) << "the other call keeps waiting";
  EXPECT_EQ(responses[0].verdict, Verdict::pending);
  node.set_disk_available(true);
  EXPECT_EQ(responses.at(1).verdict, Verdict::committed);
}

TEST_F(CancellationTest, FreesWaitsForBranches) {
  const txn::Xid committed = begin_with_votes();
  commit(committed);
  node.advance(100);
  responses.clear();

  for (int i = 0; i < 20'000; ++i)
    coordinator().transactions().commit({committed, {preparation("a"), preparation("b")}, 3'600'000},
                                        record_outcome());
  coordinator().transactions().rollback({begin_with_votes(), 3'600'000}, record_outcome());
  node.advance(100);
  ASSERT_EQ(responses.size(), 20'000 - OutcomeWaiters::max_per_transaction) << "only the newest commits wait";
  cancel_calls();
  EXPECT_EQ(std::ranges::count(responses, Verdict::committed, &txn::Response::verdict), 20'000);
  EXPECT_EQ(std::ranges::count(responses, Verdict::rolled_back, &txn::Response::verdict), 1);
  EXPECT_EQ(coordinator().leader_state()->transactions().waiter_count(), 0u);
}

TEST_F(CancellationTest, CancelledPollLeavesCommandsForNextPoll) {
  const txn::SessionNumber session = open_session({{"a", 1}});
  bool has_ended = false;
  coordinator().sessions().poll({session}, cancellable([&](const Result<PollResponse, Error>& result) {
                                  has_ended = result.ok() && result->commands.empty();
                                }));
  node.advance(100);
  ASSERT_FALSE(has_ended);
  cancel_calls();
  EXPECT_TRUE(has_ended);
  commit(begin_with_votes());
  node.turn();
  EXPECT_EQ(poll(session).commands.size(), 1u);
}

TEST_F(CancellationTest, AbandonedPollShortensSessionTimeout) {
  const txn::SessionNumber abandoned = open_session({{"a", 1}}), denied = open_session({{"a", 1}});
  const auto ignore = [](const Result<PollResponse, Error>&) {};
  coordinator().sessions().poll({abandoned}, cancellable(ignore));
  cancel_calls();
  coordinator().sessions().poll({denied}, cancellable(ignore));  // as on an overloaded node
  node.advance(2'000);
  const auto is_open = [&](txn::SessionNumber session) {
    return coordinator().sessions().find_deadlocks(session, {}).ok();
  };
  EXPECT_FALSE(is_open(abandoned));
  EXPECT_TRUE(is_open(denied));
}

TEST_F(CancellationTest, EndsStatusLongPoll) {
  wire::StatusRequest request;
  node.advance(2'000);
  coordinator().status().await_status(request, [&](const auto& status) { request.after = status->version; });
  request.wait_ms = 60'000;
  bool has_ended = false;
  coordinator().status().await_status(request, cancellable([&](const auto&) { has_ended = true; }));
  node.advance(100);
  ASSERT_FALSE(has_ended);
  cancel_calls();
  EXPECT_TRUE(has_ended);
}

}  // namespace
}  // namespace vow::services

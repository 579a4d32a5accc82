// Tests sagas whose steps an application adds at run time.
#include "tests/service/saga/fixture.h"

namespace vow::services {
namespace {

using sagas::AttemptResult;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class DynamicSagaTest : public SagaServiceTest {
 protected:
  static constexpr std::uint64_t owner = 77;

  sagas::SagaId start_dynamic_saga() {
    sagas::Definition trip;
    trip.name = "trip";
    trip.owner = owner;
    const sagas::SagaId id{begin(), 0};
    coordinator().transactions().commit({id.xid, {}, 0, {trip}}, [](const txn::Response&) {});
    node.turn();
    return id;
  }
  void add(const sagas::SagaId& id, std::size_t index, const std::string& name) {
    sagas::AddStep added{.saga = id, .index = index, .step = {}};
    added.step.name = name;
    added.step.call = "hotels/book";
    added.step.input = "7";
    coordinator().sagas().add_step(added, 60'000, record_response());
    node.turn();
  }
  SagaStatusCallback record_response() {
    return [this](const Result<SagaStatus, Error>& result) {
      responses_.push_back(!result                  ? result.error().message
                           : result->__isset.output ? "done: " + result->output
                           : result->reason.empty() ? result->state
                                                    : result->state + ": " + result->reason);
    };
  }
  std::vector<std::string> take_responses() { return std::exchange(responses_, {}); }

  std::vector<std::string> responses_;
};

// Checking all waiters of the saga for each new one would take minutes.
TEST_F(DynamicSagaTest, CancelsManyWaiters) {
  const sagas::SagaId id = start_dynamic_saga();
  for (int i = 0; i < 100'000; ++i)
    coordinator().sagas().await_saga(id, 60'000, cancellable(record_response()));
  node.advance(100);
  ASSERT_THAT(responses_, IsEmpty());
  cancel_calls();
  EXPECT_EQ(std::ranges::count(responses_, "running"), 100'000);
}

TEST_F(DynamicSagaTest, RetriesProposeOneRecord) {
  const sagas::SagaId id = start_dynamic_saga();
  const Index before = coordinator().machine().applied().index;
  node.set_disk_available(false);
  for (int i = 0; i < 10; ++i) add(id, 0, "hotel");
  for (int i = 0; i < 10; ++i) {
    coordinator().sagas().end_saga(id, {}, record_response());
    node.turn();
  }
  EXPECT_EQ(node.node().raft().log().last().index, before + 2);
}

TEST_F(DynamicSagaTest, ReturnsStepOutput) {
  const auto service = coordinator().sessions().open_session({"service", {{"hotels/book"}}, owner})->session;
  const sagas::SagaId id = start_dynamic_saga();
  add(id, 0, "hotel");
  add(id, 0, "hotel");  // retry after a lost response
  EXPECT_THAT(take_responses(), IsEmpty());
  const PollResponse polled = poll(service);
  ASSERT_THAT(SagaServiceTest::describe(polled), ElementsAre("do hotel 7"));
  report(service, polled.commands[0], done("12"));
  EXPECT_THAT(take_responses(), ElementsAre("done: 12", "done: 12"));
  add(id, 0, "hotel");
  EXPECT_THAT(take_responses(), ElementsAre("done: 12")) << "the step is not repeated";
  EXPECT_THAT(poll(service).commands, IsEmpty());
  add(id, 0, "car");
  add(id, 5, "car");
  EXPECT_THAT(take_responses(), ElementsAre(HasSubstr("step \"car\" does not match index 0"),
                                            HasSubstr("does not match index 5")));
  coordinator().sagas().await_saga(id, 60'000, record_response());
  coordinator().sagas().end_saga(id, {}, record_response());
  node.turn();
  EXPECT_THAT(take_responses(), ElementsAre("completed", "completed"));
  coordinator().sagas().end_saga(id, {}, record_response());
  EXPECT_THAT(take_responses(), ElementsAre("completed")) << "retry after a lost response";
}

TEST_F(DynamicSagaTest, AbortsWhenOwnerIsGone) {
  const auto service = open_session({{"hotels/book"}});
  const auto application = coordinator().sessions().open_session({"program", {}, owner})->session;
  const sagas::SagaId id = start_dynamic_saga();
  add(id, 0, "hotel");
  report(service, poll(service).commands.at(0), done("12"));
  EXPECT_THAT(take_responses(), ElementsAre("done: 12"));
  coordinator().sessions().close_session(application);
  for (int i = 0; i < 9; ++i) {
    (void)poll(service);  // keeps the session alive
    node.advance(1'000);
  }
  EXPECT_EQ(show(id).state, "running") << "it may come back";
  const auto reconnected = coordinator().sessions().open_session({"program", {}, owner})->session;
  node.advance(1'000);
  coordinator().sessions().close_session(reconnected);
  node.restart();
  node.run_until_leader();
  node.advance(9'000);
  EXPECT_EQ(show(id).state, "running") << "the next leader gives it the whole time again";
  node.advance(2'000);
  EXPECT_EQ(show(id).state, "compensating");
  EXPECT_EQ(show(id).reason, "the process that owned the saga disconnected");
  add(id, 1, "flight");
  EXPECT_THAT(take_responses(), ElementsAre("compensating: the process that owned the saga disconnected"))
      << "if it was paused";
}

TEST_F(DynamicSagaTest, ReturnsPivotOutputAfterCompletion) {
  const auto service = coordinator().sessions().open_session({"service", {{"hotels/book"}}, owner})->session;
  const sagas::SagaId id = start_dynamic_saga();
  sagas::AddStep pay{.saga = id, .index = 0, .step = {}};
  pay.step.name = "pay";
  pay.step.call = "hotels/book";
  pay.step.input = "7";
  pay.step.pivot = true;
  coordinator().sagas().add_step(pay, 1, record_response());  // times out quickly
  node.advance(50);
  EXPECT_THAT(take_responses(), ElementsAre("running"));
  coordinator().sagas().end_saga(id, "too late", record_response());
  EXPECT_THAT(take_responses(), ElementsAre("running")) << "it may have been paid";
  report(service, poll(service).commands.at(0), done("12"));
  coordinator().sagas().add_step(pay, 60'000, record_response());
  EXPECT_THAT(take_responses(), ElementsAre("done: 12"));
  node.restart();
  node.run_until_leader();
  coordinator().sagas().add_step(pay, 60'000, record_response());
  EXPECT_THAT(take_responses(), ElementsAre("done: 12")) << "restored by log replay";
  coordinator().sagas().await_saga({id.xid, 1}, 60'000, record_response());
  EXPECT_THAT(take_responses(),
              ElementsAre(HasSubstr("has finished and its outcome is no longer in memory")));
}

TEST_F(DynamicSagaTest, CanAbortBeforeStart) {
  // The saga cannot start, because no participant commits the branches of its transaction.
  const txn::Xid xid = begin_with_votes();
  sagas::Definition trip;
  trip.name = "trip";
  trip.owner = owner;
  const sagas::SagaId id{xid, 0};
  coordinator().transactions().commit({xid, {preparation("a"), preparation("b")}, 0, {trip}},
                                      [](const txn::Response&) {});
  node.turn();
  coordinator().sagas().end_saga(id, "it has thrown", record_response());
  node.turn();
  EXPECT_THAT(take_responses(), ElementsAre("compensated: it has thrown"));
}

TEST_F(DynamicSagaTest, AwaitTimesOut) {
  const sagas::SagaId id = start_dynamic_saga();
  coordinator().sagas().await_saga(id, 100, record_response());
  EXPECT_THAT(take_responses(), IsEmpty());
  node.advance(200);
  EXPECT_THAT(take_responses(), ElementsAre("running"));
}

TEST_F(DynamicSagaTest, AbortsTenSecondsAfterOwnersLastSession) {
  const auto application = coordinator().sessions().open_session({"program", {}, owner})->session;
  const sagas::SagaId id = start_dynamic_saga();
  add(id, 0, "hotel");
  node.advance(1'000);
  coordinator().sessions().close_session(application);
  node.advance(9'950);
  EXPECT_EQ(show(id).state, "running");
  node.advance(50);
  EXPECT_NE(show(id).state, "running");
}

}  // namespace
}  // namespace vow::services

// Tests sagas whose steps an application adds at run time.
#include "tests/service/saga/fixture.h"

namespace vow::services {
namespace {

using sagas::Answer;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class DynamicSagaTest : public DrivenSagas {
 protected:
  static constexpr std::uint64_t owner = 77;

  sagas::SagaId begin_program() {
    sagas::Definition trip;
    trip.name = "trip";
    trip.owner = owner;
    const sagas::SagaId id{begin(), 0};
    coordinator().transactions().commit({id.xid, {}, 0, {trip}}, [](const txn::Answer&) {});
    node.turn();
    return id;
  }
  void add(const sagas::SagaId& id, std::size_t place, const std::string& name) {
    sagas::AddStep added{.saga = id, .place = place, .step = {}};
    added.step.name = name;
    added.step.call = "hotels/book";
    added.step.input = "7";
    coordinator().sagas().add_step(added, 60'000, tell());
    node.turn();
  }
  SagaStandsDone tell() {
    return [this](const Result<SagaStands, Problem>& result) {
      told_.push_back(!result                  ? result.error().what
                      : result->__isset.output ? "done: " + result->output
                      : result->reason.empty() ? result->state
                                               : result->state + ": " + result->reason);
    };
  }
  std::vector<std::string> told() { return std::exchange(told_, {}); }

  std::vector<std::string> told_;
};

TEST_F(DynamicSagaTest, ReturnsStepOutput) {
  const auto service = coordinator().sessions().open_session({"service", {{"hotels/book"}}, owner})->session;
  const sagas::SagaId id = begin_program();
  add(id, 0, "hotel");
  add(id, 0, "hotel");  // retry after a lost response
  EXPECT_THAT(told(), IsEmpty());
  const Polled polled = poll(service);
  ASSERT_THAT(DrivenSagas::told(polled), ElementsAre("do hotel 7"));
  report(service, polled.commands[0], done("12"));
  EXPECT_THAT(told(), ElementsAre("done: 12", "done: 12"));
  add(id, 0, "hotel");
  EXPECT_THAT(told(), ElementsAre("done: 12")) << "the step is not repeated";
  EXPECT_THAT(poll(service).commands, IsEmpty());
  add(id, 0, "car");
  add(id, 5, "car");
  EXPECT_THAT(told(), ElementsAre(HasSubstr("step \"car\" does not match index 0"), HasSubstr("does not match index 5")));
  coordinator().sagas().await_saga(id, 60'000, tell());
  coordinator().sagas().end_saga(id, {}, tell());
  node.turn();
  EXPECT_THAT(told(), ElementsAre("completed", "completed"));
  coordinator().sagas().end_saga(id, {}, tell());
  EXPECT_THAT(told(), ElementsAre("completed")) << "retry after a lost response";
}

TEST_F(DynamicSagaTest, AbortsWhenOwnerIsGone) {
  const auto service = open_session({{"hotels/book"}});
  const auto program = coordinator().sessions().open_session({"program", {}, owner})->session;
  const sagas::SagaId id = begin_program();
  add(id, 0, "hotel");
  report(service, poll(service).commands.at(0), done("12"));
  EXPECT_THAT(told(), ElementsAre("done: 12"));
  coordinator().sessions().close_session(program);
  for (int i = 0; i < 9; ++i) {
    (void)poll(service);  // keeps the session alive
    node.pass(1'000);
  }
  EXPECT_EQ(shown(id).state, "running") << "it may come back";
  const auto again = coordinator().sessions().open_session({"program", {}, owner})->session;
  node.pass(1'000);
  coordinator().sessions().close_session(again);
  node.restart();
  node.until_it_leads();
  node.pass(9'000);
  EXPECT_EQ(shown(id).state, "running") << "the next leader gives it the whole time again";
  node.pass(2'000);
  EXPECT_EQ(shown(id).state, "compensating");
  EXPECT_EQ(shown(id).reason, "the process that owned the saga disconnected");
  add(id, 1, "flight");
  EXPECT_THAT(told(), ElementsAre("compensating: the process that owned the saga disconnected")) << "if it was paused";
}

TEST_F(DynamicSagaTest, ReturnsPivotOutputAfterCompletion) {
  const auto service = coordinator().sessions().open_session({"service", {{"hotels/book"}}, owner})->session;
  const sagas::SagaId id = begin_program();
  sagas::AddStep pay{.saga = id, .place = 0, .step = {}};
  pay.step.name = "pay";
  pay.step.call = "hotels/book";
  pay.step.input = "7";
  pay.step.is_pivot = true;
  coordinator().sagas().add_step(pay, 1, tell());  // times out quickly
  node.pass(50);
  EXPECT_THAT(told(), ElementsAre("running"));
  coordinator().sagas().end_saga(id, "too late", tell());
  EXPECT_THAT(told(), ElementsAre("running")) << "it may have been paid";
  report(service, poll(service).commands.at(0), done("12"));
  coordinator().sagas().add_step(pay, 60'000, tell());
  EXPECT_THAT(told(), ElementsAre("done: 12"));
  node.restart();
  node.until_it_leads();
  coordinator().sagas().add_step(pay, 60'000, tell());
  EXPECT_THAT(told(), ElementsAre("done: 12")) << "restored by log replay";
  coordinator().sagas().await_saga({id.xid, 1}, 60'000, tell());
  EXPECT_THAT(told(), ElementsAre(HasSubstr("has finished and its outcome is no longer in memory")));
}

TEST_F(DynamicSagaTest, CanAbortBeforeStart) {
  // The saga cannot start, because no participant commits the branches of its transaction.
  const txn::Xid xid = begin_with_votes();
  sagas::Definition trip;
  trip.name = "trip";
  trip.owner = owner;
  const sagas::SagaId id{xid, 0};
  coordinator().transactions().commit({xid, {preparation("a"), preparation("b")}, 0, {trip}},
                                      [](const txn::Answer&) {});
  node.turn();
  coordinator().sagas().end_saga(id, "it has thrown", tell());
  node.turn();
  EXPECT_THAT(told(), ElementsAre("compensated: it has thrown"));
}

TEST_F(DynamicSagaTest, AwaitTimesOut) {
  const sagas::SagaId id = begin_program();
  coordinator().sagas().await_saga(id, 100, tell());
  EXPECT_THAT(told(), IsEmpty());
  node.pass(200);
  EXPECT_THAT(told(), ElementsAre("running"));
}

TEST_F(DynamicSagaTest, AbortsTenSecondsAfterOwnersLastSession) {
  const auto program = coordinator().sessions().open_session({"program", {}, owner})->session;
  const sagas::SagaId id = begin_program();
  add(id, 0, "hotel");
  node.pass(1'000);
  coordinator().sessions().close_session(program);
  node.pass(9'950);
  EXPECT_EQ(shown(id).state, "running");
  node.pass(50);
  EXPECT_NE(shown(id).state, "running");
}

}  // namespace
}  // namespace vow::services

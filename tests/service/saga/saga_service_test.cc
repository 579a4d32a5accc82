// Tests the routing of saga steps and the handling of their results.
#include "coordinator/service/status/diagnostics.h"
#include "tests/service/saga/fixture.h"

namespace vow::services {
namespace {

using sagas::Answer;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr const char* hotel_and_flight =
    R"({"name": "hotel", "call": "hotels/book", "input": [7]},
       {"name": "flight", "call": "flights/book", "input": "$.steps.hotel"})";

TEST_F(DrivenSagas, RoutesStepsToAnnouncingSession) {
  const sagas::SagaId id = start(hotel_and_flight);
  const auto stranger = open_session({{"hotels"}});
  EXPECT_THAT(poll(stranger).commands, IsEmpty());
  EXPECT_EQ(shown(id).waiting_for, "step hotel to be executed: no process that serves hotels/book is connected");
  const auto service = open_session({{"hotels/book"}, {"flights/book"}});
  const Polled first = poll(service);
  ASSERT_THAT(told(first), ElementsAre("do hotel [7]"));
  EXPECT_EQ(shown(id).waiting_for, "step hotel to be executed by test");
  report(service, first.commands[0], done(R"({"room": 12})"));
  const Polled second = poll(service);
  ASSERT_THAT(told(second), ElementsAre(R"(do flight {"room":12})"));
  report(service, second.commands[0], done());
  EXPECT_EQ(shown(id).state, "completed") << "it is remembered";
}

TEST_F(DrivenSagas, NextLeaderResumesSaga) {
  const sagas::SagaId id = start(hotel_and_flight);
  auto service = open_session({{"hotels/book"}, {"flights/book"}});
  report(service, poll(service).commands.at(0), done("1"));
  node.restart();
  node.until_it_leads();
  service = open_session({{"hotels/book"}, {"flights/book"}});
  const Polled next = poll(service);
  ASSERT_THAT(told(next), ElementsAre("do flight 1"));
  report(service, next.commands[0], failed("full", true));
  const Polled undone = poll(service);
  ASSERT_THAT(told(undone), ElementsAre("undo hotel [7]"));
  report(service, undone.commands[0], done());
  EXPECT_EQ(shown(id).state, "compensated");
  EXPECT_EQ(shown(id).reason, "step flight refused: full");
}

TEST_F(DrivenSagas, TransactionalStepWaitsForAllBranches) {
  const sagas::SagaId id = start(hotel_and_flight);
  const auto service = open_session({{"hotels/book"}, {"flights/book"}, {"db"}});
  const Command book = poll(service).commands.at(0);
  const txn::Xid transaction = begin();
  const txn::Xid another = begin();
  EXPECT_EQ(commit_step(service, book, transaction).verdict, Verdict::committed);
  EXPECT_THAT(commit_step(service, book, another),
              (txn::Answer{Verdict::rolled_back, txn::Reason::step_not_wanted, 1}));
  report(service, book, failed("the answer was lost"));
  EXPECT_EQ(shown(id).waiting_for, "all branches of transactional step hotel to commit: see `vow tx show " +
                                       to_string(transaction) + "`");
  EXPECT_THAT(act(id, sagas::Act::Kind::skip, "hotel"),
              HasSubstr("`vow tx show " + to_string(transaction) + "`"));
  for (const Command& each : poll(service).commands) {
    EXPECT_EQ(each.action, each.xid == transaction ? txn::Action::commit : txn::Action::rollback);
    report(service, each, done());
  }
  const Polled next = poll(service);
  ASSERT_THAT(told(next), ElementsAre(R"(do flight "committed")"));
  report(service, next.commands[0], failed("full", true));
  const Command undo = poll(service).commands.at(0);
  EXPECT_EQ(undo.step->output, "\"committed\"");
  EXPECT_EQ(commit_step(service, undo, begin()).verdict, Verdict::committed);
  EXPECT_EQ(shown(id).state, "compensating");
  report(service, poll(service).commands.at(0), done());
  EXPECT_EQ(shown(id).state, "compensated");
}

// A participant may report an empty compensation to the next leader, which knows that the step has completed.
TEST_F(DrivenSagas, IgnoresStaleEmptyCompensation) {
  const sagas::SagaId id = start(hotel_and_flight);
  auto service = open_session({{"hotels/book"}, {"flights/book"}, {"db"}});
  const Command book = poll(service).commands.at(0);
  EXPECT_EQ(act(id, sagas::Act::Kind::turn_back), "done");
  report(service, book, failed("the line was lost"));
  const Command in_vain = poll(service).commands.at(0);
  EXPECT_FALSE(in_vain.step->output.has_value());
  EXPECT_EQ(commit_step(service, book, begin()).verdict, Verdict::committed);
  node.restart();
  node.until_it_leads();
  service = open_session({{"hotels/book"}, {"flights/book"}, {"db"}});
  report(service, poll(service).commands.at(0), done());  // the transaction's branch
  const Command undo = poll(service).commands.at(0);
  EXPECT_EQ(undo.step->output, R"("committed")");
  report(service, in_vain, done());
  EXPECT_EQ(shown(id).state, "compensating");
  report(service, undo, done());
  EXPECT_EQ(shown(id).state, "compensated");
}

TEST_F(DrivenSagas, ResumesTransactionalStepOfEarlierTerm) {
  const sagas::SagaId id = start(hotel_and_flight);
  auto service = open_session({{"hotels/book"}, {"flights/book"}, {"db"}});
  const Command book = poll(service).commands.at(0);
  EXPECT_EQ(commit_step(service, book, begin()).verdict, Verdict::committed);
  node.restart();
  node.until_it_leads();
  service = open_session({{"hotels/book"}, {"flights/book"}, {"db"}});
  const Polled phase_two = poll(service);
  ASSERT_EQ(phase_two.commands.size(), 1u) << "the step is not tried again";
  EXPECT_EQ(phase_two.commands[0].action, txn::Action::commit);
  EXPECT_EQ(shown(id).steps[0].state, "running");
  report(service, phase_two.commands[0], done());
  EXPECT_THAT(told(poll(service)), ElementsAre(R"(do flight "committed")"));
}

TEST_F(DrivenSagas, AbortCancelsQueuedStep) {
  const sagas::SagaId id = start(R"({"name": "hotel", "call": "hotels/book"},
                                   {"name": "flight", "call": "flights/book", "after": []})");
  const auto hotels = open_session({{"hotels/book"}});
  report(hotels, poll(hotels).commands.at(0), failed("full", true));
  EXPECT_EQ(shown(id).state, "compensating") << "an earlier leader may have sent the other step";
  const auto flights = open_session({{"flights/book"}});
  const Polled polled = poll(flights);
  ASSERT_THAT(told(polled), ElementsAre("undo flight null"));
  report(flights, polled.commands[0], done());
  EXPECT_EQ(shown(id).state, "compensated");
}

TEST_F(DrivenSagas, KeepsLongStepWithItsSession) {
  (void)start(hotel_and_flight);
  const auto slow = open_session({{"hotels/book"}});
  ASSERT_EQ(poll(slow).commands.size(), 1u);
  const auto other = open_session({{"hotels/book"}});
  for (int i = 0; i < 10; ++i) {
    (void)poll(slow);  // keeps the session alive; the step is redelivered
    node.pass(2'000);
    EXPECT_THAT(poll(other).commands, IsEmpty());
  }
  coordinator().sessions().close_session(slow);
  node.turn();
  EXPECT_EQ(poll(other).commands.size(), 1u);
}

// The step may have crashed the process, so it must not be passed immediately from one process to the next.
TEST_F(DrivenSagas, ExpiredSessionFailsAttempt) {
  const sagas::SagaId id =
      start(R"({"name": "hotel", "call": "hotels/book", "retry": {"max_attempts": 2, "first_pause": "1s"}})");
  const auto die = [&] {
    const auto victim = open_session({{"hotels/book"}});
    ASSERT_EQ(told(poll(victim)).size(), 1u);
    coordinator().sessions().cut_off(victim, 0);
    node.pass(1'100);
  };
  die();
  EXPECT_THAT(shown(id).waiting_for,
              HasSubstr("attempt 1 failed (test crashed or disconnected while running the step)"));
  node.pass(1'000);
  die();
  EXPECT_EQ(shown(id).state, "compensating");
  EXPECT_THAT(shown(id).reason, HasSubstr("step hotel failed 2 times"));
}

TEST_F(DrivenSagas, RepeatedFailuresProduceFinding) {
  const sagas::SagaId id = start(R"({"name": "hotel", "call": "hotels/book", "retry": {"max_attempts": 100}})");
  const auto service = open_session({{"hotels/book"}});
  for (const bool undoes : {false, true}) {
    for (std::uint32_t errors = 0, polls = 0; errors < sagas::Attempts::several_errors && polls < 2'000;
         ++polls) {
      ASSERT_THAT(findings_of(coordinator().status(), {}), IsEmpty());
      for (const Command& each : poll(service).commands) {
        report(service, each, failed("no paper"));
        ++errors;
      }
    }
    const wire::Finding found = findings_of(coordinator().status(), {}).at(0);
    EXPECT_THAT(found.what, HasSubstr(undoes ? "Compensation of step hotel of trip" : "Step hotel of trip"));
    EXPECT_EQ(found.critical, undoes);
    EXPECT_EQ(found.error, "no paper");
    if (!undoes) act(id, sagas::Act::Kind::turn_back);
  }
}

TEST_F(DrivenSagas, WaitsForStartingTransaction) {
  const txn::Xid xid = begin_with_votes();
  const sagas::SagaId id = start(hotel_and_flight, {preparation("a"), preparation("b")}, xid);
  const auto service = open_session({{"hotels/book"}});
  EXPECT_THAT(poll(service).commands, IsEmpty());
  EXPECT_THAT(shown(id).waiting_for, HasSubstr("the unfinished branches (2) of its transaction"));
  node.restart();
  node.until_it_leads();
  const auto databases = open_session({{"a"}, {"b"}});
  const auto again = open_session({{"hotels/book"}});
  const Polled ends = poll(databases);
  ASSERT_EQ(ends.commands.size(), 2u);
  report_done(databases, ends.commands[0]);
  EXPECT_THAT(poll(again).commands, IsEmpty());
  report_done(databases, ends.commands[1]);
  node.turn();
  EXPECT_THAT(told(poll(again)), ElementsAre("do hotel [7]"));
}

TEST_F(DrivenSagas, SplitsLargeInputsAcrossPolls) {
  const std::string large(100'000, 'x');
  for (int i = 0; i < 12; ++i)
    (void)start(R"({"name": "a", "call": "hotels/book", "input": ")" + large + "\"}");
  const auto service = open_session({{"hotels/book"}});
  std::vector<std::size_t> counts;
  for (int i = 0; i < 5; ++i) {
    const Polled polled = poll(service);
    counts.push_back(polled.commands.size());
    for (const Command& each : polled.commands) report(service, each, done());
  }
  EXPECT_THAT(counts, ElementsAre(3, 3, 3, 3, 0));
}

TEST_F(DrivenSagas, UnresolvableInputRefusesStep) {
  const sagas::SagaId id = start(R"({"name": "hotel", "call": "hotels/book"},
                                   {"name": "flight", "call": "flights/book", "input": "$.steps.hotel.room"})");
  const auto service = open_session({{"hotels/book"}, {"flights/book"}});
  report(service, poll(service).commands.at(0), done("{}"));
  EXPECT_THAT(poll(service).commands, IsEmpty());
  EXPECT_THAT(told(poll(service)), ElementsAre("undo hotel null"));
  EXPECT_EQ(shown(id).reason,
            R"(step flight refused: cannot resolve "$.steps.hotel.room": "room" not found)");
}

// As above, but it is unknown whether the step has started.
TEST_F(DrivenSagas, SkipsCompensationOfStepWithUnresolvableInput) {
  const sagas::SagaId id = start(R"({"name": "hotel", "call": "hotels/book"},
                                   {"name": "car", "call": "cars/book"},
                                   {"name": "flight", "call": "flights/book", "after": ["hotel"], "input": "$.steps.hotel.room"})");
  const auto service = open_session({{"hotels/book"}});
  report(service, poll(service).commands.at(0), done("{}"));
  EXPECT_EQ(act(id, sagas::Act::Kind::turn_back), "done");
  const auto others = open_session({{"flights/book"}, {"cars/book"}, {"hotels/book"}});
  for (int i = 0; i < 6; ++i) {
    for (const Command& each : poll(others).commands) {
      EXPECT_EQ(each.action, txn::Action::undo_step);
      EXPECT_NE(each.step->name, "flight");
      report(others, each, done());
    }
  }
  EXPECT_EQ(shown(id).state, "compensated");
}

TEST_F(DrivenSagas, DoesNotSendSkippedStep) {
  const sagas::SagaId id = start(hotel_and_flight);
  EXPECT_EQ(act(id, sagas::Act::Kind::skip, "hotel"), "done");
  const auto service = open_session({{"hotels/book"}});
  EXPECT_THAT(poll(service).commands, IsEmpty());
  EXPECT_EQ(act(id, sagas::Act::Kind::force), "done");
  EXPECT_EQ(coordinator().leading()->delivery().undelivered(), 0u) << "nothing is left of it";
}

// Otherwise the commit of a branch could be confused with a saga step.
TEST_F(DrivenSagas, RejectsReservedBranchName) {
  const txn::Xid xid = begin();
  EXPECT_EQ(vote(xid, "-0_0"), Verdict::invalid);
  EXPECT_EQ(coordinator().transactions().enlist({xid, *txn::BranchName::from("-0_0"), "a", {}, 3}).verdict,
            Verdict::invalid);
  EXPECT_EQ(vote(xid, "-00"), Verdict::taken);
}

TEST_F(DrivenSagas, HttpRetriesReuseIdempotencyKey) {
  const sagas::SagaId id = start(
      R"({"name": "pay", "call": "POST http://bank/pay", "input": 7, "pivot": true, "retry": {"first_pause": "10ms"}},
         {"name": "mail", "call": "POST http://mail/send", "retry": {"first_pause": "10ms"}})");
  const auto key = [&](std::size_t nth) {
    for (const auto& [name, value] : requests.at(nth).first.headers)
      if (name == "idempotency-key") return value.substr(value.find('/'));
    return std::string();
  };
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_EQ(requests[0].first.call, "POST http://bank/pay");
  EXPECT_EQ(requests[0].first.body, "7");
  requests[0].second({Answer::Kind::error, "the line is dead"});
  node.pass(100);
  ASSERT_EQ(requests.size(), 2u);
  EXPECT_EQ(key(0), "/pay");
  EXPECT_EQ(key(1), key(0));
  requests[1].second({Answer::Kind::done, "1"});
  node.turn();
  ASSERT_EQ(requests.size(), 3u);
  requests[2].second({Answer::Kind::refused, "no such address"});
  node.pass(100);
  ASSERT_EQ(requests.size(), 4u);
  EXPECT_EQ(key(2), "/mail");
  EXPECT_EQ(key(3), "/mail/1") << "a refusal after the pivot is retried with a new key";
  requests[3].second({Answer::Kind::done, ""});
  node.turn();
  EXPECT_EQ(shown(id).state, "completed");
}

TEST_F(DrivenSagas, LimitsConcurrentRequestsPerHost) {
  std::vector<sagas::SagaId> all;
  for (int i = 0; i < 4; ++i)
    all.push_back(start(R"({"name": "pay", "call": "POST http://bank/pay", "compensate": "none"})"));
  (void)start(R"({"name": "mail", "call": "POST http://mail/send", "pivot": true})");
  ASSERT_EQ(requests.size(), 3u) << "two to the bank, and one to the other host";
  EXPECT_EQ(act(all[2], sagas::Act::Kind::turn_back), "done");
  EXPECT_EQ(shown(all[2]).state, "compensated");
  requests[0].second({Answer::Kind::done, ""});
  node.turn();
  ASSERT_EQ(requests.size(), 4u);
  EXPECT_EQ(requests[3].first.headers.at(2).second, to_string(all[3])) << "the aborted saga's request is never sent";
}

TEST_F(DrivenSagas, IgnoresResponsesFromEarlierTerm) {
  (void)start(R"({"name": "pay", "call": "POST http://bank/pay", "pivot": true})");
  ASSERT_EQ(requests.size(), 1u);
  node.restart();
  requests[0].second({Answer::Kind::done, ""});
  node.until_it_leads();
  node.turn();
  EXPECT_EQ(requests.size(), 2u) << "the next leader retries";
}

TEST_F(DrivenSagas, PausedSagaRunsNoSteps) {
  const sagas::SagaId id = start(hotel_and_flight);
  EXPECT_EQ(act(id, sagas::Act::Kind::pause), "done");
  EXPECT_THAT(act(id, sagas::Act::Kind::pause), HasSubstr("it is already paused"));
  const auto service = open_session({{"hotels/book"}});
  EXPECT_THAT(poll(service).commands, IsEmpty());
  node.restart();
  node.until_it_leads();
  const auto again = open_session({{"hotels/book"}});
  EXPECT_THAT(poll(again).commands, IsEmpty()) << "also under a new leader";
  EXPECT_EQ(shown(id).waiting_for, "an operator to resume it");
  EXPECT_EQ(act(id, sagas::Act::Kind::resume), "done");
  EXPECT_THAT(told(poll(again)), ElementsAre("do hotel [7]"));
}

TEST_F(DrivenSagas, AppliesSkipAndForce) {
  const sagas::SagaId id = start(hotel_and_flight);
  EXPECT_EQ(act(id, sagas::Act::Kind::skip, "hotell"),
            fmt::format("saga {} has no step \"hotell\"", to_string(id)));
  EXPECT_THAT(act(id, sagas::Act::Kind::skip, "flight"), HasSubstr("only a step that may be running"));
  EXPECT_EQ(act(id, sagas::Act::Kind::skip, "hotel"), "done");
  const auto service = open_session({{"flights/book"}});
  EXPECT_THAT(told(poll(service)), ElementsAre("do flight 7")) << "the output that the operator provided";
  EXPECT_EQ(act(id, sagas::Act::Kind::force), "done");
  EXPECT_EQ(shown(id).state, "forced");
  ASSERT_EQ(shown(id).acts.size(), 2u);
  EXPECT_EQ(shown(id).acts[0].step, "hotel");
  EXPECT_THAT(act(id, sagas::Act::Kind::force), HasSubstr("is not running"));
}

// A service has no record of a manually executed step, so the compensation is flagged.
TEST_F(DrivenSagas, CompensatesManualSteps) {
  const sagas::SagaId id = start(R"({"name": "hotel", "call": "hotels/book"},
               {"name": "mail", "call": "POST http://mail/send", "compensate": "POST http://mail/sorry"},
               {"name": "flight", "call": "flights/book"})");
  EXPECT_THAT(act(id, sagas::Act::Kind::skip, "hotel", true), HasSubstr("is not aborted"));
  EXPECT_EQ(act(id, sagas::Act::Kind::skip, "hotel"), "done");
  EXPECT_EQ(act(id, sagas::Act::Kind::skip, "mail"), "done");
  auto service = open_session({{"hotels/book"}, {"flights/book"}});
  report(service, poll(service).commands.at(0), failed("full", true));
  ASSERT_EQ(requests.size(), 2u);
  EXPECT_EQ(requests[1].first.headers.back().first, "vow-by-hand");
  requests[1].second({Answer::Kind::done, ""});
  node.turn();
  const Polled undone = poll(service);
  ASSERT_THAT(told(undone), ElementsAre("undo hotel null"));
  EXPECT_TRUE(undone.commands[0].step->by_hand);
  EXPECT_EQ(undone.commands[0].step->output, "7");
  EXPECT_THAT(act(id, sagas::Act::Kind::skip, "hotel"), HasSubstr("skip it with --compensated"));
  EXPECT_EQ(act(id, sagas::Act::Kind::skip, "hotel", true), "done");
  EXPECT_EQ(shown(id).state, "compensated");
}

TEST_F(DrivenSagas, RetryEndsBackoff) {
  const sagas::SagaId id =
      start(R"({"name": "a", "call": "hotels/book", "retry": {"first_pause": "1h", "longest_pause": "1h"}})");
  const auto service = open_session({{"hotels/book"}});
  report(service, poll(service).commands.at(0), failed("no paper"));
  EXPECT_THAT(shown(id).waiting_for, HasSubstr("attempt 1 failed (no paper); the next retry is in"));
  EXPECT_THAT(poll(service).commands, IsEmpty());
  EXPECT_TRUE(coordinator().admin().retry(id).ok());
  EXPECT_EQ(poll(service).commands.size(), 1u);
}

// A service that deduplicates by key would otherwise replay the step's response and never compensate.
TEST_F(DrivenSagas, CompensationHasOwnIdempotencyKey) {
  const sagas::SagaId id = start(
      R"({"name": "pay", "call": "POST http://bank/pay", "compensate": "POST http://bank/refund",
          "retry": {"first_pause": "10ms"}},
         {"name": "ship", "call": "POST http://depot/ship", "pivot": true})");
  std::vector<std::string> keys;
  for (const Answer::Kind response : {Answer::Kind::done, Answer::Kind::refused, Answer::Kind::error,
                                      Answer::Kind::refused, Answer::Kind::done}) {
    ASSERT_EQ(requests.size(), keys.size() + 1);
    const auto [request, respond] = requests.back();
    keys.push_back(std::map(request.headers.begin(), request.headers.end()).at("idempotency-key"));
    respond({response, ""});
    node.pass(200);
  }
  const std::string saga = to_string(id);
  EXPECT_THAT(keys, ::testing::ElementsAre(saga + "/pay", saga + "/ship", saga + "/pay/undo",
                                           saga + "/pay/undo", saga + "/pay/undo/1"));
  EXPECT_EQ(shown(id).state, "compensated");
}

}  // namespace
}  // namespace vow::services

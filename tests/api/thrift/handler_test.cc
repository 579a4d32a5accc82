// Thrift requests reach the coordinator, and its responses reach the client.
#include "coordinator/api/thrift/handler.h"

#include <atomic>
#include <future>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/common/rpc/raw_socket.h"
#include "tests/common/rpc/served.h"
#include "thrift/gen/client/Coordinator.h"

namespace vow::rpc {
namespace {

using ::testing::HasSubstr;
using ::testing::SizeIs;
using txn::Reason;
using txn::Verdict;

TEST(Handler, PingBypassesLoop) {
  Served served;
  served.start();
  served.loop.stop();
  EXPECT_TRUE(served.client->ping({}, 5s).ok());
}

TEST(Handler, PassesVote) {
  Served served;
  txn::Vote seen;
  served.coordinator.on_vote = [&](const txn::Vote& vote) {
    seen = vote;
    return txn::Answer{Verdict::rolled_back, Reason::past_deadline, 3};
  };
  served.start();
  wire::Vote vote = some_vote();
  vote.ballot = wire::Ballot::read_only;
  vote.enlistment = -17;
  const auto answer = served.client->vote(vote, 5s);
  ASSERT_TRUE(answer.ok()) << answer.error().text();
  EXPECT_EQ(answer->verdict, wire::Verdict::rolled_back);
  EXPECT_EQ(answer->reason, static_cast<int>(Reason::past_deadline));
  EXPECT_EQ(answer->unfinished, 3);
  EXPECT_FALSE(answer->__isset.why);
  EXPECT_EQ(seen.xid, some_xid());
  EXPECT_EQ(seen.preparation, (txn::Preparation{*txn::BranchName::from("pay-1"), txn::Nonce(99)}));
  EXPECT_EQ(seen.resource, "payments-db");
  EXPECT_EQ(seen.ballot, txn::Ballot::read_only);
  EXPECT_EQ(seen.session, txn::SessionNumber(5));
  EXPECT_EQ(seen.enlistment, static_cast<std::uint64_t>(-17));
}

TEST(Handler, PassesEnlistment) {
  Served served;
  txn::Enlistment seen;
  served.coordinator.on_enlist = [&](const txn::Enlistment& enlistment) {
    seen = enlistment;
    return testing::ScriptedCoordinator::taken();
  };
  served.start();
  wire::Enlistment enlistment;
  enlistment.xid = txn::to_string(some_xid(4));
  enlistment.branch = "stock";
  enlistment.resource = "stock-db";
  enlistment.session = 8;
  enlistment.enlistment = 77;
  EXPECT_EQ(served.client->enlist(enlistment, 5s)->verdict, wire::Verdict::taken);
  EXPECT_EQ(seen.xid, some_xid(4));
  EXPECT_EQ(seen.branch.view(), "stock");
  EXPECT_EQ(seen.resource, "stock-db");
  EXPECT_EQ(seen.session, txn::SessionNumber(8));
  EXPECT_EQ(seen.enlistment, 77u);
}

TEST(Handler, PassesCommitAndDeferredResponse) {
  Served served;
  services::Commit seen;
  services::AnswerDone later;
  served.coordinator.on_commit = [&](services::Commit commit, services::AnswerDone done) {
    seen = std::move(commit);
    later = std::move(done);
  };
  // The begin call completes the pending commit.
  served.coordinator.on_begin = [&](std::uint32_t) -> Result<services::Begun, services::Problem> {
    later({Verdict::committed, Reason::none, 2});
    return services::Begun{some_xid(9)};
  };
  served.start();
  wire::Commit commit;
  commit.xid = txn::to_string(some_xid());
  commit.preparations = {some_preparation()};
  commit.wait_finished_ms = 250;
  std::promise<wire::Answer> committed;
  served.client->commit(commit, 5s, [&](auto answer) { committed.set_value(*answer); });
  wire::Begin begin;
  begin.timeout_s = 30;
  EXPECT_EQ(served.client->begin_transaction(begin, 5s)->xid, txn::to_string(some_xid(9)));
  const wire::Answer answer = committed.get_future().get();
  EXPECT_EQ(answer.verdict, wire::Verdict::committed);
  EXPECT_EQ(answer.unfinished, 2);
  EXPECT_EQ(seen.xid, some_xid());
  ASSERT_THAT(seen.named, SizeIs(1));
  EXPECT_EQ(seen.named[0].nonce, txn::Nonce(99));
  EXPECT_EQ(seen.wait_finished_ms, 250u);
}

TEST(Handler, PassesRollbackAndOutcome) {
  Served served;
  std::uint32_t waited = 0;
  served.coordinator.on_rollback = [&](const txn::Xid&, std::uint32_t wait_ms, services::AnswerDone done) {
    waited = wait_ms;
    done({Verdict::rolled_back, Reason::asked});
  };
  std::optional<txn::Preparation> of;
  txn::Asker asker = txn::Asker::watcher;
  served.coordinator.on_outcome = [&](const txn::Xid&, const auto& preparation, txn::Asker who) {
    of = preparation;
    asker = who;
    return txn::Answer{Verdict::forgotten};
  };
  served.start();
  wire::Rollback rollback;
  rollback.xid = txn::to_string(some_xid());
  rollback.wait_finished_ms = 40;
  EXPECT_EQ(served.client->rollback(rollback, 5s)->verdict, wire::Verdict::rolled_back);
  EXPECT_EQ(waited, 40u);

  wire::Question question;
  question.xid = txn::to_string(some_xid());
  EXPECT_EQ(served.client->outcome(question, 5s)->verdict, wire::Verdict::forgotten);
  EXPECT_EQ(of, std::nullopt);
  EXPECT_EQ(asker, txn::Asker::watcher);
  question.__set_branch(some_vote().branch);
  question.__set_nonce(some_vote().nonce);
  question.involved = true;
  EXPECT_TRUE(served.client->outcome(question, 5s).ok());
  ASSERT_TRUE(of.has_value());
  EXPECT_EQ(of->nonce, txn::Nonce(99));
  EXPECT_EQ(asker, txn::Asker::involved);
}

TEST(Handler, PassesSessionCalls) {
  Served served;
  services::OpenSession seen;
  txn::SessionNumber closed;
  served.coordinator.on_open_session = [&](const services::OpenSession& request) {
    seen = request;
    return services::SessionOpened{txn::SessionNumber(12), 0xfedcba98u, 34, Term(56), 78, 90, 11};
  };
  served.coordinator.on_close_session = [&](txn::SessionNumber session) { closed = session; };
  served.start();
  wire::OpenSession open;
  open.process = "payments/1@host";
  open.serves.resize(1);
  open.serves[0].resource = "payments-db";
  open.serves[0].weight = 3;
  const auto opened = served.client->open_session(open, 5s);
  ASSERT_TRUE(opened.ok());
  EXPECT_EQ(opened->session, 12);
  EXPECT_EQ(opened->cell, 0xfedcba98);
  EXPECT_EQ(opened->incarnation, 34);
  EXPECT_EQ(opened->term, 56);
  EXPECT_EQ(opened->clock_ms, 78);
  EXPECT_EQ(opened->expires_after_ms, 90);
  EXPECT_EQ(opened->timeout_s_max, 11);
  EXPECT_EQ(seen.process, "payments/1@host");
  ASSERT_THAT(seen.serves, SizeIs(1));
  EXPECT_EQ(seen.serves[0].resource, "payments-db");
  EXPECT_EQ(seen.serves[0].weight, 3u);
  wire::CloseSession close;
  close.session = 12;
  EXPECT_TRUE(served.client->close_session(close, 5s).ok());
  EXPECT_EQ(closed, txn::SessionNumber(12));
}

TEST(Handler, PassesPollsAndReports) {
  Served served;
  served.coordinator.on_poll = [&](const services::Poll& poll, services::PollDone done) {
    EXPECT_EQ(poll.session, txn::SessionNumber(12));
    EXPECT_EQ(poll.commands_max, 10u);
    EXPECT_EQ(poll.wait_ms, 500u);
    const services::Command command{txn::Action::rollback, some_xid(3),
                                    txn::Preparation{*txn::BranchName::from("b"), txn::Nonce(5)}, "db", 4};
    done(services::Polled{1234, Term(5), {command}});
  };
  std::vector<services::Report> reported;
  served.coordinator.on_report = [&](txn::SessionNumber, const services::Report& report) {
    reported.push_back(report);
  };
  served.start();
  wire::Poll poll;
  poll.session = 12;
  poll.commands_max = 10;
  poll.wait_ms = 500;
  const auto polled = served.client->poll(poll, 5s);
  ASSERT_TRUE(polled.ok());
  EXPECT_EQ(polled->clock_ms, 1234);
  EXPECT_EQ(polled->term, 5);
  ASSERT_THAT(polled->commands, SizeIs(1));
  const wire::Command& command = polled->commands[0];
  EXPECT_EQ(command.action, wire::Action::rollback);
  EXPECT_EQ(command.xid, txn::to_string(some_xid(3)));
  EXPECT_EQ(command.resource, "db");
  EXPECT_EQ(command.attempt, 4);

  wire::Report report;
  report.xid = command.xid;
  report.preparation = command.preparation;
  report.action = command.action;
  report.__set_error("the database is down");
  report.elsewhere = true;
  wire::Reports all;
  all.session = 12;
  all.reports = {report};
  EXPECT_TRUE(served.client->report(all, 5s).ok());
  ASSERT_THAT(reported, SizeIs(1));
  EXPECT_EQ(reported[0].xid, some_xid(3));
  EXPECT_EQ(reported[0].action, txn::Action::rollback);
  EXPECT_EQ(reported[0].error, "the database is down");
  EXPECT_TRUE(reported[0].elsewhere);
  EXPECT_FALSE(reported[0].done);
}

TEST(Handler, BatchResponsesKeepRequestOrder) {
  Served served;
  std::vector<std::pair<std::uint32_t, services::AnswerDone>> waiting;
  served.coordinator.on_commit = [&](const services::Commit& commit, services::AnswerDone done) {
    waiting.emplace_back(commit.xid.sequence, std::move(done));
    if (waiting.size() < 3) return;
    for (auto each = waiting.rbegin(); each != waiting.rend(); ++each)
      each->second({Verdict::committed, Reason::none, each->first});
  };
  served.start();
  std::vector<wire::Commit> commits(4);
  for (std::uint32_t i = 0; i < 4; ++i) commits[i].xid = txn::to_string(some_xid(i));
  commits[2].xid = "nonsense";
  const auto answers = served.client->commits(commits, 5s);
  ASSERT_TRUE(answers.ok());
  ASSERT_THAT(*answers, SizeIs(4));
  EXPECT_EQ((*answers)[0].unfinished, 0);
  EXPECT_EQ((*answers)[1].unfinished, 1);
  EXPECT_EQ((*answers)[2].verdict, wire::Verdict::invalid);
  EXPECT_THAT((*answers)[2].why, HasSubstr("xid: expected a transaction ID"));
  EXPECT_EQ((*answers)[3].unfinished, 3);
}

TEST(Handler, SupportsAllBatchCalls) {
  Served served;
  served.start();
  EXPECT_THAT(*served.client->votes({some_vote(1), some_vote(2)}, 5s), SizeIs(2));
  wire::Enlistment enlistment;
  enlistment.xid = some_vote().xid;
  enlistment.branch = "b";
  enlistment.resource = "db";
  EXPECT_EQ((*served.client->enlistments({enlistment}, 5s))[0].verdict, wire::Verdict::taken);
  wire::Rollback rollback;
  rollback.xid = some_vote().xid;
  EXPECT_EQ((*served.client->rollbacks({rollback}, 5s))[0].verdict, wire::Verdict::rolled_back);
  wire::Question question;
  question.xid = some_vote().xid;
  EXPECT_EQ((*served.client->outcomes({question}, 5s))[0].verdict, wire::Verdict::open);
  EXPECT_THAT(*served.client->votes({}, 5s), SizeIs(0));
}

TEST(Handler, RejectsInvalidRequestBeforeExecuting) {
  Served served;
  std::atomic<int> asked = 0;
  served.coordinator.on_vote = [&](const txn::Vote&) {
    ++asked;
    return testing::ScriptedCoordinator::taken();
  };
  served.start();
  const auto why = [&](auto change) {
    wire::Vote vote = some_vote();
    change(vote);
    const auto answer = served.client->vote(vote, 5s);
    EXPECT_EQ(answer->verdict, wire::Verdict::invalid);
    return answer->why;
  };
  EXPECT_THAT(
      why([](wire::Vote& v) { v.xid = "x\n"; }),
      HasSubstr(
          R"(xid: expected a transaction ID of 40 characters from 0-9 and a-v, got "x?")"));
  EXPECT_THAT(why([](wire::Vote& v) { v.xid = std::string(5000, 'x'); }), SizeIs(::testing::Lt(250)));
  EXPECT_THAT(why([](wire::Vote& v) { v.branch = "Upper"; }), HasSubstr("branch: expected a branch name"));
  EXPECT_THAT(why([](wire::Vote& v) { v.nonce = 0; }),
              HasSubstr("nonce: expected an integer from 1 to 1099511627775, got 0"));
  EXPECT_THAT(why([](wire::Vote& v) { v.nonce = 1ll << 40; }), HasSubstr("nonce: "));
  EXPECT_THAT(why([](wire::Vote& v) { v.resource.clear(); }),
              HasSubstr("resource: expected a name of 1 to 64 bytes"));
  EXPECT_THAT(why([](wire::Vote& v) { v.resource = std::string(65, 'r'); }), HasSubstr("resource: "));
  EXPECT_THAT(why([](wire::Vote& v) { v.resource = "a\nb"; }), HasSubstr("without control characters"));
  EXPECT_THAT(why([](wire::Vote& v) { v.session = -1; }), HasSubstr("session: expected an integer"));
  EXPECT_THAT(why([](wire::Vote& v) { v.ballot = static_cast<wire::Ballot::type>(9); }),
              HasSubstr("ballot: expected one of prepared, read_only, refused, got 9"));
  EXPECT_EQ(asked, 0);

  const auto begun = served.client->begin_transaction({}, 5s);
  ASSERT_FALSE(begun.ok());
  ASSERT_NE(begun.error().problem(), nullptr);
  EXPECT_EQ(begun.error().problem()->code, wire::ProblemCode::invalid);
  EXPECT_THAT(begun.error().text(), HasSubstr("timeout_s: expected an integer from 1 to 262143, got 0"));
}

TEST(Handler, ValidatesEveryKindOfRequest) {
  Served served;
  served.start();
  EXPECT_EQ(served.client->enlist({}, 5s)->verdict, wire::Verdict::invalid);
  EXPECT_EQ(served.client->commit({}, 5s)->verdict, wire::Verdict::invalid);
  EXPECT_EQ(served.client->rollback({}, 5s)->verdict, wire::Verdict::invalid);
  EXPECT_EQ(served.client->outcome({}, 5s)->verdict, wire::Verdict::invalid);
  wire::Commit commit;
  commit.xid = some_vote().xid;
  commit.preparations = {some_preparation(), {}};
  EXPECT_THAT(served.client->commit(commit, 5s)->why,
              HasSubstr("preparations[1].branch: expected a branch name"));
  wire::OpenSession open;
  open.process = std::string(257, 'p');
  EXPECT_THAT(served.client->open_session(open, 5s).error().text(),
              HasSubstr("process: expected a string of 1 to 256 bytes"));
  open.process = "p";
  open.serves.resize(1);
  EXPECT_THAT(served.client->open_session(open, 5s).error().text(),
              HasSubstr("resources[0].resource: expected"));
  wire::CloseSession close;
  close.session = -1;
  EXPECT_THAT(served.client->close_session(close, 5s).error().text(), HasSubstr("session: "));
  wire::Poll poll;
  poll.commands_max = 0;
  EXPECT_THAT(served.client->poll(poll, 5s).error().text(), HasSubstr("commands_max: "));
  wire::Reports reports;
  reports.reports.resize(1);
  EXPECT_THAT(served.client->report(reports, 5s).error().text(), HasSubstr("reports[0].xid: "));
  EXPECT_EQ(served.loop.tasks_run(), 0u);
}

TEST(Handler, AdminActionsRequireAllowAdmin) {
  for (const bool is_allowed : {false, true}) {
    std::vector<std::string> acts;
    Served served({}, {.limits = {},
                       .takes_operator_acts = is_allowed,
                       .on_operator_act = [&](const std::string& act) { acts.push_back(act); }});
    served.start();
    wire::Retry retry;
    retry.xid = some_vote().xid;
    retry.who = "ann";
    retry.why = "disk replaced";
    wire::Coordinator_retry_branches_pargs arguments;
    arguments.request = &retry;
    bool is_done = false;
    served.channel->call_and_wait(CallFrame::encode("retry_branches", arguments), 5s,
                                  [&](const CallOutcome& outcome) {
                                    wire::Coordinator_retry_branches_result result;
                                    EXPECT_EQ(outcome.answer->read(result), "");
                                    is_done = result.__isset.success;
                                  });
    EXPECT_EQ(is_done, is_allowed);
    served.server->stop();
    EXPECT_THAT(acts, SizeIs(is_allowed ? 1 : 0));
    for (const std::string& act : acts)
      EXPECT_EQ(act, "retry_branches " + retry.xid + " by ann (disk replaced): done");
  }
}

TEST(Handler, ErrorsIncludeLeaderAddress) {
  Served served;
  served.coordinator.leader_at.client = "node-2:7400";
  served.coordinator.on_vote = [](const txn::Vote&) { return txn::Answer{Verdict::ask_leader}; };
  served.coordinator.on_poll = [](const auto&, services::PollDone done) {
    done(Failure{services::Problem{services::Problem::Code::no_session, "open another", "node-3:7400"}});
  };
  served.start();
  const auto answer = served.client->vote(some_vote(), 5s);
  EXPECT_EQ(answer->verdict, wire::Verdict::ask_leader);
  EXPECT_EQ(answer->leader, "node-2:7400");
  const auto polled = served.client->poll({}, 5s);
  ASSERT_FALSE(polled.ok());
  ASSERT_NE(polled.error().problem(), nullptr);
  EXPECT_EQ(polled.error().problem()->code, wire::ProblemCode::no_session);
  EXPECT_EQ(polled.error().problem()->leader, "node-3:7400");
}

TEST(Handler, FullLoopQueueIsOverloaded) {
  Served served({}, {}, /*tasks_max=*/0);
  served.start();
  EXPECT_EQ(served.client->vote(some_vote(), 5s)->verdict, wire::Verdict::overloaded);
  const auto many = served.client->votes({some_vote(1), some_vote(2)}, 5s);
  ASSERT_THAT(*many, SizeIs(2));
  EXPECT_EQ((*many)[1].verdict, wire::Verdict::overloaded);
  const auto begun = served.client->begin_transaction(some_begin(), 5s);
  ASSERT_NE(begun.error().problem(), nullptr);
  EXPECT_EQ(begun.error().problem()->code, wire::ProblemCode::overloaded);
  EXPECT_EQ(served.server->figures().calls_in_flight, 0u);
}

TEST(Handler, LimitsPendingCalls) {
  Served served({}, {.limits = {}, .waiting_max = 2});
  served.coordinator.on_poll = [](const auto&, const auto&) {};  // never responds
  served.start();
  const auto poll = [&](std::size_t nth) {
    served.client->poll({}, 60s, [](const auto&) {});
    return eventually([&] { return served.loop.tasks_run() == nth; });
  };
  ASSERT_TRUE(poll(1));
  EXPECT_EQ(served.client->vote(some_vote(), 5s)->verdict, wire::Verdict::taken);
  ASSERT_TRUE(poll(3));
  EXPECT_EQ(served.client->vote(some_vote(), 5s)->verdict, wire::Verdict::overloaded);
}

TEST(Handler, PostsOneTaskPerBurst) {
  Served served;
  served.start();
  ASSERT_TRUE(served.client->ping({}, 5s).ok());
  constexpr int calls = 200;
  std::atomic<int> answered = 0;
  std::promise<void> all;
  // Send from the reactor thread so that the calls are written together.
  served.client->ping({}, 5s, [&](const auto&) {
    for (int i = 0; i < calls; ++i)
      served.client->vote(some_vote(), 5s, [&](const auto& answer) {
        EXPECT_TRUE(answer.ok());
        if (++answered == calls) all.set_value();
      });
  });
  all.get_future().wait();
  EXPECT_LT(served.loop.tasks_run(), 10u);
}

TEST(Handler, UnknownMethodKeepsConnectionOpen) {
  Served served;
  served.start();
  std::optional<CallFailure> failure;
  struct NoArguments {
    void write(apache::thrift::protocol::TProtocol* to) const { to->writeFieldStop(); }
  };
  served.channel->call_and_wait(CallFrame::encode("teleport", NoArguments()), 5s,
                                [&](const CallOutcome& outcome) { failure = *outcome.failure; });
  EXPECT_EQ(failure->kind, CallFailure::Kind::refused);
  EXPECT_THAT(failure->what, HasSubstr("unknown method 'teleport'"));
  EXPECT_TRUE(served.client->ping({}, 5s).ok());
  EXPECT_EQ(served.server->figures().accepted, 1u);
}

TEST(Handler, DropsResponsesForClosedConnections) {
  Served served;
  services::PollDone later;
  served.coordinator.on_poll = [&](const auto&, services::PollDone done) { later = std::move(done); };
  served.coordinator.on_close_session = [&](auto) { later(services::Polled{}); };
  served.start();
  served.client->poll({}, 60s, [](const auto& polled) {
    EXPECT_EQ(polled.error().failure()->kind, CallFailure::Kind::unanswered);
  });
  ASSERT_TRUE(eventually([&] { return served.loop.tasks_run() == 1; }));
  served.channel = std::make_unique<Channel>(served.reactor, ChannelOptions{.port = served.port});
  served.client = std::make_unique<Client>(*served.channel);
  ASSERT_TRUE(eventually([&] { return served.server->figures().connections == 0; }));
  EXPECT_TRUE(served.client->close_session({}, 5s).ok());
  EXPECT_TRUE(served.client->ping({}, 5s).ok());
  EXPECT_EQ(served.server->figures().calls_in_flight, 0u);
}

TEST(Handler, ResponsesMayOutliveHandler) {
  Served served;
  services::PollDone later;
  served.coordinator.on_poll = [&](const auto&, services::PollDone done) { later = std::move(done); };
  served.start();
  std::promise<void> failed;
  served.client->poll({}, 60s, [&](const auto&) { failed.set_value(); });
  ASSERT_TRUE(eventually([&] { return served.loop.tasks_run() == 1; }));
  served.server.reset();  // destroys the handler
  failed.get_future().wait();
  std::promise<void> answered;
  ASSERT_TRUE(served.loop.post([&](auto&) { later(services::Polled{}); }));
  ASSERT_TRUE(served.loop.post([&](auto&) { answered.set_value(); }));
  answered.get_future().wait();
}

}  // namespace
}  // namespace vow::rpc

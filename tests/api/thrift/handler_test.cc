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
  TestServer served;
  served.start();
  served.loop.stop();
  EXPECT_TRUE(served.client->ping({}, 5s).ok());
}

TEST(Handler, PassesVote) {
  TestServer served;
  txn::Vote received;
  served.coordinator.on_vote = [&](const txn::Vote& vote) {
    received = vote;
    return txn::Response{Verdict::rolled_back, Reason::deadline_exceeded, 3};
  };
  served.start();
  wire::Vote vote = sample_vote();
  vote.vote_kind = wire::VoteKind::read_only;
  vote.enlistment = -17;
  const auto response = served.client->vote(vote, 5s);
  ASSERT_TRUE(response.ok()) << response.error().message();
  EXPECT_EQ(response->verdict, wire::Verdict::rolled_back);
  EXPECT_EQ(response->reason, static_cast<int>(Reason::deadline_exceeded));
  EXPECT_EQ(response->unfinished, 3);
  EXPECT_FALSE(response->__isset.message);
  EXPECT_EQ(response->code, "VOW-2102");
  EXPECT_TRUE(response->retryable);
  EXPECT_THAT(response->remedy, HasSubstr("longer timeout"));
  EXPECT_EQ(received.xid, sample_xid());
  EXPECT_EQ(received.preparation, (txn::Preparation{*txn::BranchName::parse("pay-1"), txn::Nonce(99)}));
  EXPECT_EQ(received.resource, "payments-db");
  EXPECT_EQ(received.vote_kind, txn::VoteKind::read_only);
  EXPECT_EQ(received.session, txn::SessionNumber(5));
  EXPECT_EQ(received.enlistment, static_cast<std::uint64_t>(-17));
}

TEST(Handler, PassesEnlistment) {
  TestServer served;
  txn::Enlistment received;
  served.coordinator.on_enlist = [&](const txn::Enlistment& enlistment) {
    received = enlistment;
    return testing::ScriptedCoordinator::accepted();
  };
  served.start();
  wire::Enlistment enlistment;
  enlistment.xid = txn::to_string(sample_xid(4));
  enlistment.branch = "stock";
  enlistment.resource = "stock-db";
  enlistment.session = 8;
  enlistment.enlistment = 77;
  EXPECT_EQ(served.client->enlist(enlistment, 5s)->verdict, wire::Verdict::accepted);
  EXPECT_EQ(received.xid, sample_xid(4));
  EXPECT_EQ(received.branch.view(), "stock");
  EXPECT_EQ(received.resource, "stock-db");
  EXPECT_EQ(received.session, txn::SessionNumber(8));
  EXPECT_EQ(received.enlistment, 77u);
}

TEST(Handler, PassesCommitAndDeferredResponse) {
  TestServer served;
  services::CommitRequest received;
  services::OutcomeCallback deferred;
  served.coordinator.on_commit = [&](services::CommitRequest commit, services::OutcomeCallback done) {
    received = std::move(commit);
    deferred = std::move(done);
  };
  // The begin call completes the pending commit.
  served.coordinator.on_begin = [&](std::uint32_t) -> Result<services::BeginResponse, services::Error> {
    deferred({Verdict::committed, Reason::none, 2});
    return services::BeginResponse{sample_xid(9)};
  };
  served.start();
  wire::CommitRequest commit;
  commit.xid = txn::to_string(sample_xid());
  commit.preparations = {sample_preparation()};
  commit.wait_finished_ms = 250;
  std::promise<wire::TransactionResponse> committed;
  served.client->commit(commit, 5s, [&](auto response) { committed.set_value(*response); });
  wire::BeginRequest begin;
  begin.timeout_s = 30;
  EXPECT_EQ(served.client->begin_transaction(begin, 5s)->xid, txn::to_string(sample_xid(9)));
  const wire::TransactionResponse response = committed.get_future().get();
  EXPECT_EQ(response.verdict, wire::Verdict::committed);
  EXPECT_EQ(response.unfinished, 2);
  EXPECT_EQ(received.xid, sample_xid());
  ASSERT_THAT(received.preparations, SizeIs(1));
  EXPECT_EQ(received.preparations[0].nonce, txn::Nonce(99));
  EXPECT_EQ(received.wait_finished_ms, 250u);
}

TEST(Handler, PassesRollbackAndOutcome) {
  TestServer served;
  std::uint32_t waited = 0;
  served.coordinator.on_rollback = [&](const txn::Xid&, std::uint32_t wait_ms,
                                       const services::OutcomeCallback& done) {
    waited = wait_ms;
    done({Verdict::rolled_back, Reason::requested});
  };
  std::optional<txn::Preparation> queried;
  txn::CallerRole asker = txn::CallerRole::watcher;
  served.coordinator.on_outcome = [&](const txn::Xid&, const auto& preparation, txn::CallerRole caller) {
    queried = preparation;
    asker = caller;
    return txn::Response{Verdict::forgotten};
  };
  served.start();
  wire::RollbackRequest rollback;
  rollback.xid = txn::to_string(sample_xid());
  rollback.wait_finished_ms = 40;
  EXPECT_EQ(served.client->rollback(rollback, 5s)->verdict, wire::Verdict::rolled_back);
  EXPECT_EQ(waited, 40u);

  wire::OutcomeRequest query;
  query.xid = txn::to_string(sample_xid());
  EXPECT_EQ(served.client->outcome(query, 5s)->verdict, wire::Verdict::forgotten);
  EXPECT_EQ(queried, std::nullopt);
  EXPECT_EQ(asker, txn::CallerRole::watcher);
  query.__set_branch(sample_vote().branch);
  query.__set_nonce(sample_vote().nonce);
  query.involved = true;
  EXPECT_TRUE(served.client->outcome(query, 5s).ok());
  ASSERT_TRUE(queried.has_value());
  EXPECT_EQ(queried->nonce, txn::Nonce(99));
  EXPECT_EQ(asker, txn::CallerRole::involved);
}

TEST(Handler, PassesSessionCalls) {
  TestServer served;
  services::OpenSessionRequest received;
  txn::SessionNumber closed;
  served.coordinator.on_open_session = [&](const services::OpenSessionRequest& request) {
    received = request;
    return services::OpenSessionResponse{txn::SessionNumber(12), 0xfedcba98u, 34, Term(56), 78, 90, 11};
  };
  served.coordinator.on_close_session = [&](txn::SessionNumber session) { closed = session; };
  served.start();
  wire::OpenSessionRequest open;
  open.process = "payments/1@host";
  open.resources.resize(1);
  open.resources[0].resource = "payments-db";
  open.resources[0].weight = 3;
  const auto opened = served.client->open_session(open, 5s);
  ASSERT_TRUE(opened.ok());
  EXPECT_EQ(opened->session, 12);
  EXPECT_EQ(opened->cluster_id, 0xfedcba98);
  EXPECT_EQ(opened->incarnation, 34);
  EXPECT_EQ(opened->term, 56);
  EXPECT_EQ(opened->clock_ms, 78);
  EXPECT_EQ(opened->expires_after_ms, 90);
  EXPECT_EQ(opened->max_timeout_s, 11);
  EXPECT_EQ(received.process, "payments/1@host");
  ASSERT_THAT(received.resources, SizeIs(1));
  EXPECT_EQ(received.resources[0].resource, "payments-db");
  EXPECT_EQ(received.resources[0].weight, 3u);
  wire::CloseSessionRequest close;
  close.session = 12;
  EXPECT_TRUE(served.client->close_session(close, 5s).ok());
  EXPECT_EQ(closed, txn::SessionNumber(12));
}

TEST(Handler, PassesPollsAndReports) {
  TestServer served;
  served.coordinator.on_poll = [&](const services::PollRequest& poll, const services::PollCallback& done) {
    EXPECT_EQ(poll.session, txn::SessionNumber(12));
    EXPECT_EQ(poll.max_commands, 10u);
    EXPECT_EQ(poll.wait_ms, 500u);
    const services::Command command{txn::Action::rollback, sample_xid(3),
                                    txn::Preparation{*txn::BranchName::parse("b"), txn::Nonce(5)}, "db", 4};
    done(services::PollResponse{1234, Term(5), {command}});
  };
  std::vector<services::Report> reported;
  served.coordinator.on_report = [&](txn::SessionNumber, const services::Report& report) {
    reported.push_back(report);
  };
  served.start();
  wire::PollRequest poll;
  poll.session = 12;
  poll.max_commands = 10;
  poll.wait_ms = 500;
  const auto polled = served.client->poll(poll, 5s);
  ASSERT_TRUE(polled.ok());
  EXPECT_EQ(polled->clock_ms, 1234);
  EXPECT_EQ(polled->term, 5);
  ASSERT_THAT(polled->commands, SizeIs(1));
  const wire::Command& command = polled->commands[0];
  EXPECT_EQ(command.action, wire::Action::rollback);
  EXPECT_EQ(command.xid, txn::to_string(sample_xid(3)));
  EXPECT_EQ(command.resource, "db");
  EXPECT_EQ(command.attempt, 4);

  wire::Report report;
  report.xid = command.xid;
  report.preparation = command.preparation;
  report.action = command.action;
  report.__set_error("the database is down");
  report.reassign = true;
  wire::ReportRequest all;
  all.session = 12;
  all.reports = {report};
  EXPECT_TRUE(served.client->report(all, 5s).ok());
  ASSERT_THAT(reported, SizeIs(1));
  EXPECT_EQ(reported[0].xid, sample_xid(3));
  EXPECT_EQ(reported[0].action, txn::Action::rollback);
  EXPECT_EQ(reported[0].error, "the database is down");
  EXPECT_TRUE(reported[0].reassign);
  EXPECT_FALSE(reported[0].completed);
}

TEST(Handler, BatchResponsesKeepRequestOrder) {
  TestServer served;
  std::vector<std::pair<std::uint32_t, services::OutcomeCallback>> waiting;
  served.coordinator.on_commit = [&](const services::CommitRequest& commit, services::OutcomeCallback done) {
    waiting.emplace_back(commit.xid.sequence, std::move(done));
    if (waiting.size() < 3) return;
    for (auto it = waiting.rbegin(); it != waiting.rend(); ++it)
      it->second({Verdict::committed, Reason::none, it->first});
  };
  served.start();
  std::vector<wire::CommitRequest> commits(4);
  for (std::uint32_t i = 0; i < 4; ++i) commits[i].xid = txn::to_string(sample_xid(i));
  commits[2].xid = "nonsense";
  const auto responses = served.client->commits(commits, 5s);
  ASSERT_TRUE(responses.ok());
  ASSERT_THAT(*responses, SizeIs(4));
  EXPECT_EQ((*responses)[0].unfinished, 0);
  EXPECT_EQ((*responses)[1].unfinished, 1);
  EXPECT_EQ((*responses)[2].verdict, wire::Verdict::invalid);
  EXPECT_THAT((*responses)[2].message, HasSubstr("xid: expected a transaction ID"));
  EXPECT_EQ((*responses)[3].unfinished, 3);
}

TEST(Handler, SupportsAllBatchCalls) {
  TestServer served;
  served.start();
  EXPECT_THAT(*served.client->votes({sample_vote(1), sample_vote(2)}, 5s), SizeIs(2));
  wire::Enlistment enlistment;
  enlistment.xid = sample_vote().xid;
  enlistment.branch = "b";
  enlistment.resource = "db";
  EXPECT_EQ((*served.client->enlistments({enlistment}, 5s))[0].verdict, wire::Verdict::accepted);
  wire::RollbackRequest rollback;
  rollback.xid = sample_vote().xid;
  EXPECT_EQ((*served.client->rollbacks({rollback}, 5s))[0].verdict, wire::Verdict::rolled_back);
  wire::OutcomeRequest query;
  query.xid = sample_vote().xid;
  EXPECT_EQ((*served.client->outcomes({query}, 5s))[0].verdict, wire::Verdict::open);
  EXPECT_THAT(*served.client->votes({}, 5s), SizeIs(0));
}

TEST(Handler, RejectsInvalidRequestBeforeExecuting) {
  TestServer served;
  std::atomic<int> executed = 0;
  served.coordinator.on_vote = [&](const txn::Vote&) {
    ++executed;
    return testing::ScriptedCoordinator::accepted();
  };
  served.start();
  const auto error_for = [&](auto change) {
    wire::Vote vote = sample_vote();
    change(vote);
    const auto response = served.client->vote(vote, 5s);
    EXPECT_EQ(response->verdict, wire::Verdict::invalid);
    EXPECT_EQ(response->code, "VOW-3004");
    return response->message;
  };
  EXPECT_THAT(error_for([](wire::Vote& v) { v.xid = "x\n"; }),
              HasSubstr(R"(xid: expected a transaction ID of 40 characters from 0-9 and a-v, got "x?")"));
  EXPECT_THAT(error_for([](wire::Vote& v) { v.xid = std::string(5000, 'x'); }), SizeIs(::testing::Lt(250)));
  EXPECT_THAT(error_for([](wire::Vote& v) { v.branch = "Upper"; }),
              HasSubstr("branch: expected a branch name"));
  EXPECT_THAT(error_for([](wire::Vote& v) { v.nonce = 0; }),
              HasSubstr("nonce: expected an integer from 1 to 1099511627775, got 0"));
  EXPECT_THAT(error_for([](wire::Vote& v) { v.nonce = 1ll << 40; }), HasSubstr("nonce: "));
  EXPECT_THAT(error_for([](wire::Vote& v) { v.resource.clear(); }),
              HasSubstr("resource: expected a name of 1 to 64 bytes"));
  EXPECT_THAT(error_for([](wire::Vote& v) { v.resource = std::string(65, 'r'); }), HasSubstr("resource: "));
  EXPECT_THAT(error_for([](wire::Vote& v) { v.resource = "a\nb"; }), HasSubstr("without control characters"));
  EXPECT_THAT(error_for([](wire::Vote& v) { v.session = -1; }), HasSubstr("session: expected an integer"));
  EXPECT_THAT(error_for([](wire::Vote& v) { v.vote_kind = static_cast<wire::VoteKind::type>(9); }),
              HasSubstr("vote_kind: expected one of prepared, read_only, refused, withdrawn, got 9"));
  EXPECT_EQ(executed, 0);

  const auto begun = served.client->begin_transaction({}, 5s);
  ASSERT_FALSE(begun.ok());
  ASSERT_NE(begun.error().server_error(), nullptr);
  EXPECT_EQ(begun.error().server_error()->code, wire::ErrorCode::invalid);
  EXPECT_THAT(begun.error().message(), HasSubstr("timeout_s: expected an integer from 1 to 262143, got 0"));
}

TEST(Handler, ValidatesEveryKindOfRequest) {
  TestServer served;
  served.start();
  EXPECT_EQ(served.client->enlist({}, 5s)->verdict, wire::Verdict::invalid);
  EXPECT_EQ(served.client->commit({}, 5s)->verdict, wire::Verdict::invalid);
  EXPECT_EQ(served.client->rollback({}, 5s)->verdict, wire::Verdict::invalid);
  EXPECT_EQ(served.client->outcome({}, 5s)->verdict, wire::Verdict::invalid);
  wire::CommitRequest commit;
  commit.xid = sample_vote().xid;
  commit.preparations = {sample_preparation(), {}};
  EXPECT_THAT(served.client->commit(commit, 5s)->message,
              HasSubstr("preparations[1].branch: expected a branch name"));
  wire::OpenSessionRequest open;
  open.process = std::string(257, 'p');
  EXPECT_THAT(served.client->open_session(open, 5s).error().message(),
              HasSubstr("process: expected a string of 1 to 256 bytes"));
  open.process = "p";
  open.resources.resize(1);
  EXPECT_THAT(served.client->open_session(open, 5s).error().message(),
              HasSubstr("resources[0].resource: expected"));
  wire::CloseSessionRequest close;
  close.session = -1;
  EXPECT_THAT(served.client->close_session(close, 5s).error().message(), HasSubstr("session: "));
  wire::PollRequest poll;
  poll.max_commands = 0;
  EXPECT_THAT(served.client->poll(poll, 5s).error().message(), HasSubstr("max_commands: "));
  wire::ReportRequest reports;
  reports.reports.resize(1);
  EXPECT_THAT(served.client->report(reports, 5s).error().message(), HasSubstr("reports[0].xid: "));
  EXPECT_EQ(served.loop.tasks_run(), 0u);
}

TEST(Handler, AdminActionsRequireAllowAdmin) {
  for (const bool is_allowed : {false, true}) {
    std::vector<std::string> audit_log;
    TestServer served({}, {.limits = {},
                           .allow_admin = is_allowed,
                           .audit = std::make_shared<api::AuditLog>(api::AuditLogOptions{
                               .write = [&](const std::string& line) { audit_log.push_back(line); }})});
    served.start();
    wire::RetryRequest retry;
    retry.xid = sample_vote().xid;
    retry.operator_name = "ann";
    retry.reason = "disk replaced";
    wire::Coordinator_retry_branches_pargs arguments;
    arguments.request = &retry;
    bool is_done = false;
    served.channel->call_and_wait(CallFrame::encode("retry_branches", arguments), 5s,
                                  [&](const CallOutcome& outcome) {
                                    wire::Coordinator_retry_branches_result result;
                                    EXPECT_EQ(outcome.response->read(result), "");
                                    is_done = result.__isset.success;
                                  });
    EXPECT_EQ(is_done, is_allowed);
    served.server->stop();
    ASSERT_THAT(audit_log, SizeIs(1));
    EXPECT_THAT(audit_log[0], HasSubstr(R"("call":"retry_branches","target":"xid=)" + retry.xid +
                                        R"(","operator":"ann","reason":"disk replaced","result":")" +
                                        (is_allowed ? "done" : "invalid")));
  }
}

TEST(Handler, ErrorsIncludeLeaderAddress) {
  TestServer served;
  served.coordinator.leader_addresses.client = "node-2:7400";
  served.coordinator.on_vote = [](const txn::Vote&) { return txn::Response{Verdict::not_leader}; };
  served.coordinator.on_poll = [](const auto&, const services::PollCallback& done) {
    done(Failure{services::Error{services::Error::Code::no_session, "open another", "node-3:7400"}});
  };
  served.start();
  const auto response = served.client->vote(sample_vote(), 5s);
  EXPECT_EQ(response->verdict, wire::Verdict::not_leader);
  EXPECT_EQ(response->leader, "node-2:7400");
  const auto polled = served.client->poll({}, 5s);
  ASSERT_FALSE(polled.ok());
  ASSERT_NE(polled.error().server_error(), nullptr);
  EXPECT_EQ(polled.error().server_error()->code, wire::ErrorCode::no_session);
  EXPECT_EQ(polled.error().server_error()->leader, "node-3:7400");
}

TEST(Handler, FullLoopQueueIsOverloaded) {
  TestServer served({}, {}, /*max_tasks=*/0);
  served.start();
  EXPECT_EQ(served.client->vote(sample_vote(), 5s)->verdict, wire::Verdict::overloaded);
  const auto many = served.client->votes({sample_vote(1), sample_vote(2)}, 5s);
  ASSERT_THAT(*many, SizeIs(2));
  EXPECT_EQ((*many)[1].verdict, wire::Verdict::overloaded);
  const auto begun = served.client->begin_transaction(sample_begin(), 5s);
  ASSERT_NE(begun.error().server_error(), nullptr);
  EXPECT_EQ(begun.error().server_error()->code, wire::ErrorCode::overloaded);
  EXPECT_EQ(served.server->stats().calls_in_flight, 0u);
}

TEST(Handler, PostsOneTaskPerBurst) {
  TestServer served;
  served.start();
  ASSERT_TRUE(served.client->ping({}, 5s).ok());
  constexpr int calls = 200;
  std::atomic<int> completed = 0;
  std::promise<void> all;
  // Send from the I/O thread so that the calls are written together.
  served.client->ping({}, 5s, [&](const auto&) {
    for (int i = 0; i < calls; ++i)
      served.client->vote(sample_vote(), 5s, [&](const auto& response) {
        EXPECT_TRUE(response.ok());
        if (++completed == calls) all.set_value();
      });
  });
  all.get_future().wait();
  EXPECT_LT(served.loop.tasks_run(), 10u);
}

TEST(Handler, UnknownMethodKeepsConnectionOpen) {
  TestServer served;
  served.start();
  std::optional<CallFailure> failure;
  struct NoArguments {
    void write(apache::thrift::protocol::TProtocol* to) const { to->writeFieldStop(); }
  };
  served.channel->call_and_wait(CallFrame::encode("teleport", NoArguments()), 5s,
                                [&](const CallOutcome& outcome) { failure = *outcome.failure; });
  EXPECT_EQ(failure->kind, CallFailure::Kind::rejected);
  EXPECT_THAT(failure->message, HasSubstr("unknown method 'teleport'"));
  EXPECT_TRUE(served.client->ping({}, 5s).ok());
  EXPECT_EQ(served.server->stats().accepted, 1u);
}

TEST(Handler, DropsResponsesForClosedConnections) {
  TestServer served;
  services::PollCallback deferred;
  served.coordinator.on_poll = [&](const auto&, services::PollCallback done) { deferred = std::move(done); };
  served.coordinator.on_close_session = [&](auto) { deferred(services::PollResponse{}); };
  served.start();
  served.client->poll({}, 60s, [](const auto& polled) {
    EXPECT_EQ(polled.error().failure()->kind, CallFailure::Kind::no_response);
  });
  ASSERT_TRUE(eventually([&] { return served.loop.tasks_run() == 1; }));
  served.channel = std::make_unique<Channel>(served.io_loop, ChannelOptions{.port = served.port});
  served.client = std::make_unique<Client>(*served.channel);
  ASSERT_TRUE(eventually([&] { return served.server->stats().connections == 0; }));
  EXPECT_TRUE(served.client->close_session({}, 5s).ok());
  EXPECT_TRUE(served.client->ping({}, 5s).ok());
  EXPECT_EQ(served.server->stats().calls_in_flight, 0u);
}

TEST(Handler, ResponsesMayOutliveHandler) {
  TestServer served;
  services::PollCallback deferred;
  served.coordinator.on_poll = [&](const auto&, services::PollCallback done) { deferred = std::move(done); };
  served.start();
  std::promise<void> failed;
  served.client->poll({}, 60s, [&](const auto&) { failed.set_value(); });
  ASSERT_TRUE(eventually([&] { return served.loop.tasks_run() == 1; }));
  served.server.reset();  // destroys the handler
  failed.get_future().wait();
  std::promise<void> completed;
  ASSERT_TRUE(served.loop.post([&](auto&) { deferred(services::PollResponse{}); }));
  ASSERT_TRUE(served.loop.post([&](auto&) { completed.set_value(); }));
  completed.get_future().wait();
}

}  // namespace
}  // namespace vow::rpc

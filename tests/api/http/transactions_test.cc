#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/test_server.h"

namespace vow::http {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;
using txn::Reason;
using txn::Verdict;

txn::BranchName branch(std::string_view name) { return *txn::BranchName::parse(name); }

TEST(Transactions, BeginReturnsXid) {
  TestServer server;
  std::uint32_t timeout_s = 0;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_begin = [&](std::uint32_t requested) {
      timeout_s = requested;
      return services::BeginResponse{FakeCoordinator::some_xid()};
    };
  });
  const Reply reply = server.post("/v1/transactions", R"({"timeout_s": 30})");
  EXPECT_EQ(reply.status, 200);
  EXPECT_EQ(reply.body, R"({"xid":")" + to_string(FakeCoordinator::some_xid()) + "\"}\n");
  EXPECT_EQ(timeout_s, 30u);
}

TEST(Transactions, VotePassesAllFields) {
  TestServer server;
  std::optional<txn::Vote> received;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_vote = [&](const txn::Vote& vote) {
      received = vote;
      return txn::Response{Verdict::rolled_back, Reason::deadline_exceeded, 2};
    };
  });
  const Reply reply = server.post(
      transaction("/votes"),
      R"({"branch":"a-1","nonce":1099511627775,"resource":"db","vote_kind":"read_only","session":7,"enlistment":"18446744073709551615"})");
  EXPECT_EQ(reply.status, 200);
  EXPECT_THAT(reply.body,
              StartsWith(R"({"verdict":"rolled_back","reason":"deadline_exceeded","unfinished":2,)"
                         R"("code":"VOW-2102","retryable":true,"remedy":"Find the slow branch)"));
  ASSERT_TRUE(received);
  EXPECT_EQ(received->xid, FakeCoordinator::some_xid());
  EXPECT_EQ(received->preparation, (txn::Preparation{branch("a-1"), txn::Nonce(txn::max_nonce)}));
  EXPECT_EQ(received->resource, "db");
  EXPECT_EQ(received->vote_kind, txn::VoteKind::read_only);
  EXPECT_EQ(received->session, txn::SessionNumber(7));
  EXPECT_EQ(received->enlistment, UINT64_MAX);
}

TEST(Transactions, EnlistPassesAllFields) {
  TestServer server;
  std::optional<txn::Enlistment> received;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_enlist = [&](const txn::Enlistment& enlistment) {
      received = enlistment;
      return txn::Response{.verdict = Verdict::accepted};
    };
  });
  const Reply reply = server.post(transaction("/enlistments"),
                                  R"({"branch":"b","resource":"db","session":7,"enlistment":99})");
  EXPECT_EQ(reply.member("verdict"), "accepted");
  ASSERT_TRUE(received);
  EXPECT_EQ(received->branch, branch("b"));
  EXPECT_EQ(received->resource, "db");
  EXPECT_EQ(received->session, txn::SessionNumber(7));
  EXPECT_EQ(received->enlistment, 99u);
}

TEST(Transactions, CommitWaitsForDecision) {
  TestServer server;
  std::promise<services::OutcomeCallback> requested;
  std::optional<services::CommitRequest> received;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_commit = [&](services::CommitRequest commit, services::OutcomeCallback done) {
      received = std::move(commit);
      requested.set_value(std::move(done));
    };
  });
  RawClient wire(server.port());
  wire.send(request_text(
      "POST", transaction("/commit"),
      R"({"preparations":[{"branch":"a","nonce":1},{"branch":"b","nonce":2}],"wait_finished_ms":4000})"));
  const services::OutcomeCallback done = requested.get_future().get();
  EXPECT_FALSE(wire.is_closed(std::chrono::milliseconds(0)));
  server.run_on_loop([&](FakeCoordinator&) { done({Verdict::committed, Reason::none, 1}); });
  EXPECT_EQ(wire.read().body, "{\"verdict\":\"committed\",\"reason\":\"none\",\"unfinished\":1}\n");
  EXPECT_EQ(received->preparations,
            (std::vector<txn::Preparation>{{branch("a"), txn::Nonce(1)}, {branch("b"), txn::Nonce(2)}}));
  EXPECT_EQ(received->wait_finished_ms, 4000u);
}

TEST(Transactions, RollbackNeedsNoBody) {
  TestServer server;
  const Reply reply = server.post(transaction("/rollback"));
  EXPECT_EQ(reply.status, 200);
  EXPECT_EQ(reply.member("verdict"), "rolled_back");
  EXPECT_EQ(reply.member("reason"), "requested");
}

TEST(Transactions, OutcomePassesInvolvedFlag) {
  TestServer server;
  std::vector<std::pair<std::optional<txn::Preparation>, txn::CallerRole>> received;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_outcome = [&](const auto&, const auto& preparation, txn::CallerRole asker) {
      received.emplace_back(preparation, asker);
      return txn::Response{.verdict = Verdict::open};
    };
  });
  EXPECT_EQ(server.get(transaction("/outcome")).member("verdict"), "open");
  EXPECT_EQ(server.post(transaction("/outcome"), R"({"branch":"a","nonce":5,"involved":true})").status, 200);
  ASSERT_EQ(received.size(), 2u);
  EXPECT_EQ(received[0], (std::pair<std::optional<txn::Preparation>, txn::CallerRole>{
                             std::nullopt, txn::CallerRole::watcher}));
  EXPECT_EQ(received[1].first, (txn::Preparation{branch("a"), txn::Nonce(5)}));
  EXPECT_EQ(received[1].second, txn::CallerRole::involved);
}

TEST(Transactions, NotLeaderVerdictReturns421) {
  TestServer server;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_outcome = [](const auto&, const auto&, auto) {
      return txn::Response{.verdict = Verdict::not_leader};
    };
    coordinator.single_node.follow(SingleNode::learner);
  });
  const Reply reply = server.get(transaction("/outcome"));
  EXPECT_EQ(reply.status, 421);
  EXPECT_EQ(reply.member("code"), "not_leader");
  EXPECT_EQ(reply.member("leader_http"), "10.0.0.2:7480");
}

TEST(Transactions, VerdictsAndReasonsAreEncodedByName) {
  TestServer server;
  for (int verdict = 1; verdict <= 12; ++verdict) {
    if (static_cast<Verdict>(verdict) == Verdict::not_leader) continue;
    for (const auto& [reason, reason_name] : wire::_Reason_VALUES_TO_NAMES) {
      const txn::Response answer{static_cast<Verdict>(verdict), static_cast<Reason>(reason), 3};
      server.run_on_loop([&](FakeCoordinator& coordinator) {
        coordinator.on_outcome = [&](const auto&, const auto&, auto) { return answer; };
      });
      const Reply reply = server.get(transaction("/outcome"));
      ASSERT_EQ(reply.status, 200);
      ASSERT_EQ(reply.member("verdict"), name(answer.verdict));
      ASSERT_EQ(reply.member("reason"), reason_name);
      if (answer.verdict != Verdict::overloaded) continue;
      ASSERT_EQ(reply.member("message"), "the script rejects the request");
    }
  }
}

// Returns the response to a query that the coordinator answers with `response`.
Reply reply_with(TestServer& server, const txn::Response& response) {
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_outcome = [response](const auto&, const auto&, auto) { return response; };
  });
  return server.get(transaction("/outcome"));
}

TEST(Transactions, FailureHasTheEntryOfItsReasonOrElseOfItsVerdict) {
  struct Failed {
    txn::Response response;
    std::string code;
    std::string retryable;
    std::string remedy;
  };
  const std::vector<Failed> failures = {
      {{Verdict::rolled_back, Reason::resource_unserved}, "VOW-2129", "true", "Start `vow agent`"},
      {{Verdict::rolled_back, Reason::vote_not_listed}, "VOW-2105", "false", "Retry the transaction"},
      {{Verdict::forgotten, Reason::history_lost}, "VOW-2117", "false", "Do not finish the branches"},
      {{Verdict::invalid, Reason::timeout_too_long}, "VOW-2121", "false", "Use a shorter timeout"},
      {{Verdict::overloaded, Reason::backlog_full}, "VOW-2134", "true", "Start more instances"},
      {{Verdict::rolled_back}, "VOW-2101", "false", "vow tx show"},
      {{Verdict::forgotten}, "VOW-2004", "false", "Find the outcome"},
      {{Verdict::wrong_cluster}, "VOW-2010", "false", "Query the cluster"},
      {{Verdict::denied}, "VOW-2013", "false", "Fix the credentials"},
      {{Verdict::overloaded}, "VOW-3003", "true", "Retry later"},
      {{Verdict::invalid}, "VOW-3004", "false", "Correct the request"}};

  TestServer server;
  for (const Failed& failure : failures) {
    const Reply reply = reply_with(server, failure.response);
    EXPECT_EQ(reply.member("code"), failure.code) << reply.body;
    EXPECT_EQ(reply.member("retryable"), failure.retryable) << reply.body;
    EXPECT_THAT(reply.member("remedy"), HasSubstr(failure.remedy));
  }
}

TEST(Transactions, OtherVerdictsHaveNoEntryEvenWithAReason) {
  TestServer server;
  for (const Verdict verdict : {Verdict::committed, Verdict::nothing_to_commit, Verdict::accepted,
                                Verdict::pending, Verdict::open, Verdict::unknown}) {
    EXPECT_THAT(reply_with(server, {verdict, Reason::forced}).body,
                ::testing::EndsWith(R"("reason":"forced","unfinished":0})"
                                    "\n"));
  }
}

TEST(Transactions, AreListedByStateAndResource) {
  TestServer server;
  std::optional<services::TransactionFilter> received;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_list = [&](const services::TransactionFilter& filter) {
      received = filter;
      return std::vector<services::TransactionInfo>(1);
    };
  });
  const Reply reply = server.get("/v1/transactions?state=open&resource=payments%20db&limit=3");
  EXPECT_EQ(reply.status, 200);
  EXPECT_EQ(reply.member("node"), "18000000000000000001");
  EXPECT_EQ(reply.member("is_leader"), "true");
  EXPECT_EQ(reply.json()->getArray("transactions")->size(), 1u);
  EXPECT_EQ(received->state, "open");
  EXPECT_EQ(received->resource, "payments db");
  EXPECT_EQ(received->limit, 3u);
}

TEST(Transactions, ShowIncludesBranchDetails) {
  TestServer server;
  server.run_on_loop([&](FakeCoordinator& coordinator) {
    coordinator.on_show = [](const auto& xid) {
      services::TransactionInfo info;
      info.xid = to_string(xid);
      info.state = "committing";
      info.blocked_on = "payments-db: not responding";
      services::BranchInfo& branch = info.branches.emplace_back();
      branch.branch = "a";
      branch.nonce = 3;
      branch.resource = "payments-db";
      branch.state = "prepared";
      branch.attempts = 4;
      branch.last_error = "not UTF-8: \xff, \"quoted\"\n";
      branch.next_attempt_in_ms = 5;
      wire::ForcedBranchInfo& forced = info.forced.emplace_back();
      forced.branch = "b";
      forced.committed = true;
      forced.at_ms = 6;
      forced.operator_name = "ann";
      forced.reason = "disk lost";
      return std::optional(info);
    };
  });
  EXPECT_THAT(
      server.get(transaction()).body,
      HasSubstr(
          R"("branches":[{"branch":"a","nonce":3,"resource":"payments-db","state":"prepared",)"
          R"("attempts":4,"last_error":"not UTF-8: )"
          "\xef\xbf\xbd"
          R"(, \"quoted\"\n","next_attempt_in_ms":5,"voted_ms":0,"confirmed_ms":0,"protocol":"","application":"","locked_rows":0,"row_summary":""}],)"
          R"("forced":[{"branch":"b","committed":true,"at_ms":6,"operator_name":"ann","reason":"disk lost"}])"));
}

TEST(Transactions, UnknownXidReturns404) {
  TestServer server;
  const Reply reply = server.get(transaction());
  EXPECT_EQ(reply.status, 404);
  EXPECT_THAT(reply.error(), HasSubstr("not_found: no details for transaction"));
}

}  // namespace
}  // namespace vow::http

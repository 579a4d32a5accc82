// A second principal tries to use what belongs to the first, and each tries names outside its grant.
#include "coordinator/api/calls/authorization.h"
#include "tests/api/access/fixture.h"

namespace vow::api {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class Ownership : public AccessTest {
 protected:
  std::string begin(const Credentials& caller) {
    return post(caller, "/v1/transactions", R"({"timeout_s":600})").member("xid");
  }
  std::string open_session(const Credentials& caller, const std::string& members = "") {
    return post(caller, "/v1/sessions", R"({"process":"test")" + members + "}").member("session");
  }
  static std::string path(const std::string& xid, const char* action) {
    return "/v1/transactions/" + xid + "/" + action;
  }
  http::Reply vote(const Credentials& caller, const std::string& xid, const char* resource,
                   const char* kind = "prepared", const std::string& session = "0") {
    return post(caller, path(xid, "votes"),
                fmt::format(R"({{"branch":"a","nonce":1,"resource":"{}","vote_kind":"{}","session":"{}"}})",
                            resource, kind, session));
  }
  http::Reply commit(const Credentials& caller, const std::string& xid, const std::string& members) {
    return post(caller, path(xid, "commit"), R"({"preparations":[],)" + members + "}");
  }
  std::string outcome(const Credentials& caller, const std::string& xid, bool involved = false) {
    wire::OutcomeRequest query;
    query.xid = xid;
    query.involved = involved;
    return to_string(connect(caller)->client.outcome(query, call_timeout)->verdict);
  }
  void expect_forbidden(const http::Reply& reply, const Credentials& caller, const char* call,
                        const std::string& text) {
    ASSERT_EQ(reply.status, 403) << call << ": " << reply.body;
    EXPECT_THAT(reply.error(), HasSubstr(text));
    EXPECT_TRUE(is_audited(caller, call, "forbidden", text)) << call;
  }
  static std::string saga(const std::string& name, const std::string& step) {
    return fmt::format(R"("sagas":[{{"saga":{{"name":"{}","steps":[{{"name":"first",{}}}]}}}}])", name, step);
  }

  const std::string both_roles_ = R"("roles":["initiator","participant"],)";
  const Credentials orders_ = add_principal(
      "orders",
      both_roles_ + R"("serves":["orders-db"],"uses":["payments*","checkout","http://shipping/*"])");
  const Credentials payments_ = add_principal("payments", both_roles_ + R"("serves":["payments*"])");
  const Credentials intruder_ =
      add_principal("intruder", both_roles_ + R"("serves":["other-db"],"uses":["checkout"])");
  const std::string not_owner_ = "does not belong to token:intruder";
};

TEST_F(Ownership, OnlyTheInitiatorCommitsOrRollsBack) {
  const std::string xid = begin(orders_);
  const std::string preparations = R"({"preparations":[{"branch":"a","nonce":1}]})";
  EXPECT_EQ(vote(payments_, xid, "payments-db").member("verdict"), "accepted");
  expect_forbidden(post(intruder_, path(xid, "commit"), preparations), intruder_, "commit", not_owner_);
  expect_forbidden(post(intruder_, path(xid, "rollback")), intruder_, "rollback", not_owner_);
  expect_forbidden(post(payments_, path(xid, "rollback")), payments_, "rollback", "does not belong");

  std::vector<wire::RollbackRequest> batch(2);
  batch[0].xid = xid;
  batch[1].xid = begin(intruder_);
  const auto responses = connect(intruder_)->client.rollbacks(batch, call_timeout);
  EXPECT_EQ(responses->at(0).verdict, wire::Verdict::denied);
  EXPECT_EQ(responses->at(1).verdict, wire::Verdict::rolled_back);
  EXPECT_TRUE(is_audited(intruder_, "rollbacks", "forbidden", xid));
  EXPECT_EQ(post(orders_, path(xid, "commit"), preparations).member("verdict"), "committed");
}

TEST_F(Ownership, VotesInACommitFollowTheRulesOfVotes) {
  const auto commit_with_vote = [&](const std::string& xid, const std::string& voted_xid,
                                    const char* resource, const std::string& session = "0",
                                    const char* extra = R"("nonce":1)") {
    return post(
        orders_, path(xid, "commit"),
        fmt::format(R"({{"preparations":[{{"branch":"a","nonce":1}}],"votes":[{{"xid":"{}","branch":"a",)"
                    R"({},"resource":"{}","vote_kind":"prepared","session":"{}"}}]}})",
                    voted_xid, extra, resource, session));
  };
  const std::string xid = begin(orders_), foreign = begin(intruder_);
  expect_forbidden(commit_with_vote(xid, xid, "payments-db"), orders_, "commit", "may not serve");
  expect_forbidden(commit_with_vote(xid, xid, "orders-db", open_session(intruder_)), orders_, "commit",
                   "does not belong");
  EXPECT_THAT(commit_with_vote(xid, foreign, "orders-db").body, HasSubstr("votes[0].xid"));
  EXPECT_EQ(commit_with_vote(xid, xid, "orders-db", "0", R"("nonce":1,"enlistment":"7")").member("reason"),
            "not_enlisted");
  for (int repetition = 0; repetition < 2; ++repetition)
    EXPECT_EQ(commit_with_vote(xid, xid, "orders-db").member("verdict"), "committed");
  EXPECT_EQ(commit_with_vote(xid, xid, "orders-db", "0", R"("nonce":2)").member("reason"), "commit_mismatch");

  const std::string aborted = begin(orders_);
  EXPECT_EQ(post(orders_, path(aborted, "rollback")).member("verdict"), "rolled_back");
  EXPECT_EQ(commit_with_vote(aborted, aborted, "orders-db").member("verdict"), "rolled_back");
}

TEST_F(Ownership, RegisteredTransactionsFollowOwnersAndNames) {
  const auto begin_registered = [&] { return post(orders_, "/v1/registered", "{}").member("xid"); };
  const std::string xid = begin_registered(), base = "/v1/registered/" + xid;
  const auto add_branch = [&](const Credentials& caller, const char* resource) {
    return post(caller, base + "/branches",
                fmt::format(R"({{"branch_id":"1","protocol":"xa","resource":"{}"}})", resource));
  };
  expect_forbidden(add_branch(intruder_, "payments-db"), intruder_, "register_branch", "may not serve");
  expect_forbidden(add_branch(intruder_, "other-db"), intruder_, "register_branch", "may not use");
  expect_forbidden(vote(intruder_, xid, "other-db", "refused"), intruder_, "vote", "may not use");
  EXPECT_EQ(add_branch(payments_, "payments-db").member("result"), "ok");
  EXPECT_EQ(vote(payments_, xid, "payments-db").member("verdict"), "accepted");
  expect_forbidden(post(intruder_, base + "/branches/1", R"({"phase_one":"failed"})"), intruder_,
                   "update_branch", "does not serve");
  expect_forbidden(post(intruder_, "/v1/rows/query", R"({"resource":"payments-db"})"), intruder_,
                   "query_rows", "may not serve");
  expect_forbidden(
      post(intruder_, "/v1/sessions", R"({"process":"p","participant":{"resources":["payments-db"]}})"),
      intruder_, "open_session", "may not serve");
  expect_forbidden(post(payments_, base + "/conclude", R"({"commit":true})"), payments_, "conclude",
                   "does not belong to token:payments");
  EXPECT_EQ(post(orders_, base + "/conclude", R"({"commit":true})").member("verdict"), "committed");
  const std::string confirmation =
      fmt::format(R"({{"reports":[{{"xid":"{}","preparation":{{"branch":"-r_0","nonce":1}},)"
                  R"("action":"commit","completed":true}}]}})",
                  xid);
  expect_forbidden(post(intruder_, "/v1/sessions/" + open_session(intruder_) + "/reports", confirmation),
                   intruder_, "report", "may not serve");
  EXPECT_EQ(post(admin_, "/v1/registered/" + begin_registered() + "/conclude", R"({"commit":false})")
                .member("verdict"),
            "rolled_back");
}

TEST_F(Ownership, PossibleParticipantRollsBackARegisteredTransaction) {
  const auto message_of = [&](const std::string& xid) {
    return request(admin_, "GET", "/v1/transactions/" + xid).member("message");
  };

  // A called service needs neither a branch nor the role initiator.
  const Credentials callee = add_principal("callee", R"("roles":["participant"],"serves":["payments-db"])");
  const std::string first = post(orders_, "/v1/registered", "{}").member("xid");
  const std::string conclude = "/v1/registered/" + first + "/conclude";
  expect_forbidden(post(callee, conclude, R"({"commit":true})"), callee, "conclude", "role initiator");
  EXPECT_EQ(post(callee, conclude, R"({"commit":false})").member("verdict"), "rolled_back");
  EXPECT_EQ(message_of(first), "requested by token:callee");

  for (const auto& [caller, message] :
       {std::pair(payments_, "requested by token:payments: declined"), std::pair(orders_, "declined")}) {
    const std::string xid = post(orders_, "/v1/registered", "{}").member("xid");
    EXPECT_EQ(post(caller, path(xid, "rollback"), R"({"reason":"declined"})").member("verdict"),
              "rolled_back");
    EXPECT_EQ(message_of(xid), message);
  }
}

TEST_F(Ownership, RefusalOfARegisteredTransactionNeedsOnlyTheRightToRollBack) {
  const Credentials callee =
      add_principal("callee", R"("roles":["participant"],"serves":["audit-db","payments-db"])");

  for (const char* resource : {"audit-db", "relay"}) {
    const std::string xid = post(orders_, "/v1/registered", "{}").member("xid");
    EXPECT_EQ(vote(callee, xid, resource).status, 403) << resource;

    // The refusal has the name of this branch, whose resource the callee does not serve.
    EXPECT_EQ(vote(orders_, xid, "orders-db").member("verdict"), "accepted");
    EXPECT_EQ(vote(callee, xid, resource, "refused").member("reason"), "vote_refused") << resource;
  }
}

TEST_F(Ownership, DeniedRollbackOfARegisteredTransactionRaisesAWarning) {
  const auto status = [&] { return request(admin_, "GET", "/v1/status").body; };
  const std::string xid = post(orders_, "/v1/registered", "{}").member("xid");
  const std::string conclude = "/v1/registered/" + xid + "/conclude";
  EXPECT_THAT(status(), Not(HasSubstr("rollback_denied")));

  expect_forbidden(post(intruder_, conclude, R"({"commit":false})"), intruder_, "conclude", "VOW-4044");
  expect_forbidden(post(intruder_, path(xid, "rollback")), intruder_, "rollback", "VOW-4044");
  EXPECT_TRUE(eventually([&] { return status().find("rollback_denied") != std::string::npos; }));
  EXPECT_THAT(status(), HasSubstr("token:intruder was not allowed to roll back transaction " + xid));
  EXPECT_EQ(post(orders_, conclude, R"({"commit":true})").member("verdict"), "committed");

  const std::string refused = post(orders_, "/v1/registered", "{}").member("xid");
  expect_forbidden(vote(intruder_, refused, "other-db", "refused"), intruder_, "vote", "may not use");
  EXPECT_TRUE(eventually([&] { return status().find(refused + ", which may have") != std::string::npos; }));
}

TEST_F(Ownership, RowHashesReachOnlyTheResourceOfTheRequest) {
  const std::string xid = post(orders_, "/v1/registered", "{}").member("xid");
  const auto query = [&](const Credentials& caller, const char* resource) {
    const std::string body = fmt::format(R"({{"resource":"{}","rows":"0123456789abcdef"}})", resource);
    return post(caller, "/v1/rows/query", body).member("result");
  };
  const char* const branch =
      R"({"branch_id":"1","protocol":"at","resource":"payments-db","rows":"0123456789abcdef"})";
  ASSERT_EQ(post(payments_, "/v1/registered/" + xid + "/branches", branch).member("result"), "ok");
  EXPECT_EQ(query(payments_, "payments-db"), "locked");
  EXPECT_EQ(query(intruder_, "other-db"), "ok");
}

TEST_F(Ownership, DenialAndAuditLogOmitThePasswordOfAResource) {
  expect_forbidden(post(intruder_, "/v1/rows/query", R"({"resource":"root:hunter2@tcp(db)/shop"})"),
                   intruder_, "query_rows", "root:***@tcp(db)");
  for (const std::string& line : audit_lines()) EXPECT_THAT(line, Not(HasSubstr("hunter2")));
}

TEST_F(Ownership, XidsOfAClosedSessionKeepTheirOwner) {
  const std::string session = open_session(orders_);
  txn::Xid minted = *txn::parse_xid(begin(intruder_));
  minted.session = txn::session_index(txn::SessionNumber(std::stoull(session)));
  EXPECT_EQ(request(orders_, "DELETE", "/v1/sessions/" + session).status, 200);
  expect_forbidden(post(intruder_, path(to_string(minted), "rollback")), intruder_, "rollback", not_owner_);
  EXPECT_EQ(post(orders_, path(to_string(minted), "rollback")).member("verdict"), "rolled_back");
}

TEST_F(Ownership, OnlyParticipantsInTheInitiatorsGrantCanAbort) {
  const std::string xid = begin(orders_);
  expect_forbidden(vote(intruder_, xid, "payments-db", "refused"), intruder_, "vote",
                   "`vow grant add token:intruder --serves payments-db`");
  expect_forbidden(vote(intruder_, xid, "other-db", "refused"), intruder_, "vote",
                   "`vow grant add token:orders --uses other-db`");
  expect_forbidden(post(intruder_, path(xid, "enlistments"),
                        R"({"branch":"a","resource":"other-db","session":0,"enlistment":1})"),
                   intruder_, "enlist", "--uses other-db");
  EXPECT_EQ(outcome(intruder_, xid, true), "open");
  EXPECT_EQ(outcome(admin_, xid, true), "open");
  EXPECT_EQ(outcome(payments_, xid, true), "rolled_back");
  EXPECT_EQ(outcome(orders_, begin(orders_), true), "rolled_back");
}

TEST_F(Ownership, ReconcileNeedsTheResourceAndAbortsOnlyWithinTheInitiatorsGrant) {
  const std::string xid = begin(orders_);
  const auto reconcile = [&](const Credentials& caller, const char* resource) {
    return post(
        caller, "/v1/reconcile",
        fmt::format(
            R"({{"resource":"{}","process":"p","branches":[{{"name":"vow.{}.a.00000001","age_ms":5000}}]}})",
            resource, xid));
  };
  expect_forbidden(reconcile(intruder_, "payments-db"), intruder_, "reconcile", "--serves payments-db");
  EXPECT_THAT(reconcile(intruder_, "other-db").body, HasSubstr(R"("action":"keep")"));
  EXPECT_EQ(outcome(orders_, xid), "open");
  EXPECT_THAT(reconcile(payments_, "payments-db").body, HasSubstr(R"("action":"rollback")"));
}

TEST_F(Ownership, ReconcileNeverCommitsABranchThatWasListedUnderAnotherResource) {
  const std::string xid = begin(intruder_);
  const auto reconcile = [&](const Credentials& caller, const char* resource) {
    return post(
               caller, "/v1/reconcile",
               fmt::format(
                   R"({{"resource":"{}","process":"p","branches":[{{"name":"vow.{}.a.00000001","age_ms":5000}}]}})",
                   resource, xid))
        .body;
  };
  ASSERT_EQ(vote(payments_, xid, "payments-db").status, 403);
  ASSERT_EQ(vote(intruder_, xid, "other-db").member("verdict"), "accepted");
  ASSERT_EQ(post(intruder_, path(xid, "commit"), R"({"preparations":[{"branch":"a","nonce":1}]})")
                .member("verdict"),
            "committed");

  EXPECT_THAT(reconcile(payments_, "payments-db"), HasSubstr(R"("action":"keep")"));
  const Credentials broad = add_principal("broad", both_roles_ + R"("serves":["*"])");
  EXPECT_THAT(reconcile(broad, "payments-db"), HasSubstr(R"("action":"keep")"));
  EXPECT_THAT(reconcile(intruder_, "other-db"), HasSubstr(R"("action":"commit")"));
}

TEST_F(Ownership, VotesAreCheckedAgainstTheStoredBranchAndSession) {
  const std::string xid = begin(orders_);
  const std::string session = open_session(orders_);
  EXPECT_EQ(vote(orders_, xid, "orders-db", "prepared", session).member("verdict"), "accepted");
  expect_forbidden(vote(payments_, xid, "payments-db", "refused"), payments_, "vote", "branch a belongs to");
  for (const std::string& foreign : {session, std::to_string(std::stoull(session) + 100)})
    expect_forbidden(vote(payments_, begin(orders_), "payments-db", "prepared", foreign), payments_, "vote",
                     "the session");
  EXPECT_EQ(outcome(orders_, xid), "open");
}

TEST_F(Ownership, SessionsAndReportsBelongToTheirPrincipal) {
  expect_forbidden(
      post(intruder_, "/v1/sessions", R"({"process":"p","resources":[{"resource":"payments-db"}]})"),
      intruder_, "open_session", "--serves payments-db");
  expect_forbidden(post(intruder_, "/v1/sessions", R"({"process":"p","steps":["payments/charge"]})"),
                   intruder_, "open_session", "--serves payments/charge");
  const std::string session = "/v1/sessions/" + open_session(payments_);
  expect_forbidden(post(intruder_, session + "/poll", R"({"wait_ms":0})"), intruder_, "poll", not_owner_);
  expect_forbidden(post(intruder_, session + "/reports", R"({"reports":[]})"), intruder_, "report",
                   not_owner_);
  expect_forbidden(post(intruder_, session + "/waits", R"({"waits":[]})"), intruder_, "find_deadlocks",
                   not_owner_);
  expect_forbidden(request(intruder_, "DELETE", session), intruder_, "close_session", not_owner_);

  const std::string xid = begin(orders_);
  (void)vote(payments_, xid, "payments-db");
  (void)post(orders_, path(xid, "commit"), R"({"preparations":[{"branch":"a","nonce":1}]})");
  const std::string report =
      R"({"reports":[{"xid":")" + xid +
      R"(","preparation":{"branch":"a","nonce":1},"action":"commit","completed":true}]})";
  const auto unfinished = [&] { return request(orders_, "GET", path(xid, "outcome")).member("unfinished"); };
  expect_forbidden(post(intruder_, "/v1/sessions/" + open_session(intruder_) + "/reports", report), intruder_,
                   "report", "--serves payments-db");
  EXPECT_EQ(unfinished(), "1");
  EXPECT_EQ(post(payments_, session + "/reports", report).status, 200);
  EXPECT_TRUE(eventually([&] { return unfinished() == "0"; }));
}

// Victims depend on the timing of reports, so this test applies the rule directly.
TEST_F(Ownership, ForeignLockWaitsAreDropped) {
  const auto is_kept = [&](const Credentials& caller, const std::string& xid, const char* held,
                           const char* awaited) {
    wire::FindDeadlocksRequest report;
    wire::LockWait& wait = report.waits.emplace_back();
    wait.xid = xid;
    wait.held_resources = {held};
    wait.awaited_resource = awaited;
    cluster_.on_loop([&](services::Coordinator& coordinator) {
      const auto grant = coordinator.access().table().find_grant(caller.principal);
      EXPECT_FALSE((Authorizer{coordinator.access(), *grant}.authorize(report)));
    });
    return !report.waits.empty();
  };
  const std::string xid = begin(orders_), foreign = begin(intruder_);
  EXPECT_TRUE(is_kept(orders_, xid, "orders-db", "payments-db"));
  EXPECT_TRUE(is_kept(payments_, xid, "orders-db", "payments-db"));
  EXPECT_FALSE(is_kept(intruder_, xid, "orders-db", "payments-db"));
  EXPECT_FALSE(is_kept(intruder_, xid, "orders-db", "other-db"));
  EXPECT_FALSE(is_kept(intruder_, foreign, "orders-db", "other-db"));
}

TEST_F(Ownership, LeasesBelongToTheirPrincipal) {
  const auto open_lease = [&](const Credentials& caller) {
    return std::stoll(post(caller, "/v1/leases", R"({"process":"p","ttl_ms":600000})").member("lease"));
  };
  const std::string lease = fmt::format("/v1/leases/{}", open_lease(orders_));
  const std::int64_t last = open_lease(intruder_);
  const std::string own = fmt::format("/v1/leases/{}", last);
  expect_forbidden(request(intruder_, "DELETE", fmt::format("/v1/leases/{}", last + 1)), intruder_,
                   "close_lease", not_owner_);
  EXPECT_EQ(post(orders_, lease + "/locks/1", R"({"name":"checkout"})").member("state"), "held");
  expect_forbidden(post(intruder_, lease + "/renew"), intruder_, "renew_lease", not_owner_);
  expect_forbidden(request(intruder_, "DELETE", lease), intruder_, "close_lease", not_owner_);
  expect_forbidden(request(intruder_, "DELETE", lease + "/locks/1"), intruder_, "release_lock", not_owner_);
  expect_forbidden(post(intruder_, lease + "/locks/2", R"({"name":"checkout","wait_ms":0})"), intruder_,
                   "acquire_lock", "the lease");
  expect_forbidden(post(intruder_, own + "/locks/1", R"({"name":"it's"})"), intruder_, "acquire_lock",
                   "may not use the lock");
  EXPECT_THAT(post(intruder_, own + "/locks/1", R"({"name":"it's"})").error(),
              HasSubstr(R"(--uses 'it'\''s'`)"));
  expect_forbidden(
      post(intruder_, own + "/locks/1", R"({"name":"checkout","wait_ms":0,"xid":")" + begin(orders_) + "\"}"),
      intruder_, "acquire_lock", "the transaction");
  EXPECT_EQ(post(orders_, lease + "/renew").status, 200);
  EXPECT_EQ(request(orders_, "DELETE", lease).status, 200);
  EXPECT_EQ(post(orders_, lease + "/renew").status, 404);
}

TEST_F(Ownership, SagasAndTheirStepsNeedTheGrant) {
  const auto expect_rejected = [&](const std::string& definition, const std::string& text) {
    expect_forbidden(commit(orders_, begin(orders_), definition), orders_, "commit", text);
  };
  expect_rejected(saga("refund", R"("call":"payments/charge")"), "--uses refund");
  expect_rejected(saga("checkout", R"("call":"bank/pay")"), "--uses bank/pay");
  expect_rejected(
      saga("checkout",
           R"("call":"POST http://shipping/send","compensate":"POST http://bank/pay?key=hunter2")"),
      "--uses 'http://bank/*'");
  EXPECT_THAT(audit_lines(), ::testing::Each(Not(HasSubstr("hunter2"))));
}

TEST_F(Ownership, OnEndCallNeedsTheGrant) {
  const std::string forbidden = R"({"saga":{"name":"checkout","steps":[{"name":"a","wait_for":"go"}],
                                            "on_end":"POST http://bank/pay"}})";
  const std::string remedy = "--uses 'http://bank/*'";

  expect_forbidden(post(orders_, "/v1/sagas", forbidden), orders_, "start_saga", remedy);
  expect_forbidden(commit(orders_, begin(orders_), R"("sagas":[)" + forbidden + "]"), orders_, "commit",
                   remedy);
}

TEST_F(Ownership, FunctionsOfSagasHaveOnlyTheirOwnRights) {
  const Credentials worker = add_principal(
      "worker", R"("roles":["participant"],"serves":["saga:checkout"],"uses":["http://mail/*"])");
  const std::string session = R"({"process":"test","sagas":["checkout"]})";
  expect_forbidden(post(orders_, "/v1/sessions", session), orders_, "open_session", "--serves saga:checkout");
  EXPECT_LT(post(worker, "/v1/sessions", session).status, 300);

  const std::string xid = begin(orders_), target = "/v1/sagas/" + xid;
  ASSERT_EQ(commit(orders_, xid, R"("sagas":[{"saga":{"name":"checkout"}}])").member("verdict"), "committed");
  const auto add_step = [&](const Credentials& caller, const std::string& members) {
    return post(caller, target + "/steps", R"({"index":0,"step":{"name":"first",)" + members + "}}");
  };
  const std::string not_defined = "may not run the function";
  for (const Credentials& caller : {orders_, intruder_}) {
    expect_forbidden(add_step(caller, R"("value":1)"), caller, "add_step", not_defined);
    expect_forbidden(post(caller, target + "/end", R"({"steps":0})"), caller, "end_saga", not_defined);
  }
  expect_forbidden(request(intruder_, "GET", target + "/end"), intruder_, "await_saga", not_owner_);
  // The starter may use both of these.
  expect_forbidden(add_step(worker, R"("call":"payments/charge")"), worker, "add_step",
                   "--uses payments/charge");
  expect_forbidden(add_step(worker, R"("call":"POST http://mail/send","compensate":"POST http://shipping/")"),
                   worker, "add_step", "http://shipping/*");
  EXPECT_EQ(add_step(worker, R"("value":1)").member("outcome"), "completed");
  EXPECT_EQ(request(admin_, "GET", target + "/end").member("state"), "running");
  EXPECT_LT(post(worker, target + "/end", R"({"steps":1})").status, 300);
  EXPECT_EQ(request(orders_, "GET", target + "/end?wait_ms=20000").member("state"), "completed");
}

TEST_F(Ownership, StarterOfASagaAsCodeNeedsTheRightToSignalIt) {
  const auto start = [&](const std::string& key, const std::string& definition) {
    return post(orders_, "/v1/sagas", R"({"key":")" + key + R"(","saga":)" + definition + "}").member("saga");
  };
  const auto by_id = [&](const Credentials& caller, const std::string& id) {
    return post(caller, "/v1/sagas/" + id + "/signals/approval", "{}");
  };
  const std::string list =
      start("list", R"({"name":"checkout","steps":[{"name":"a","wait_for":"approval"}]})");
  expect_forbidden(by_id(intruder_, list), intruder_, "signal_saga", "--uses signal:NAME/approval");
  EXPECT_EQ(by_id(orders_, list).member("result"), "accepted");

  const std::string code = start("code", R"("checkout")"), right = "--uses signal:checkout/approval";
  const std::string by_key = R"({"saga_name":"checkout","key":"code","signal":"approval"})";
  expect_forbidden(by_id(orders_, code), orders_, "signal_saga", right);
  expect_forbidden(post(orders_, "/v1/signals", by_key), orders_, "signal_saga_by_key", right);
  set_grant(orders_, both_roles_ + R"("uses":["signal:checkout/approval"])");
  EXPECT_EQ(post(orders_, "/v1/signals", by_key).member("result"), "accepted");
}

TEST_F(Ownership, HoldNeedsARightForEachResourceAndBelongsToItsCaller) {
  const std::string both =
      R"({"resources":["orders-db","payments-db"],"limit_ms":1500,"allow_unknown":true})";
  expect_forbidden(post(orders_, "/v1/holds", both), orders_, "acquire_hold", "--uses hold:orders-db");
  set_grant(orders_, both_roles_ + R"("uses":["hold:orders-db"])");
  expect_forbidden(post(orders_, "/v1/holds", both), orders_, "acquire_hold", "--uses hold:payments-db");

  EXPECT_EQ(post(admin_, "/v1/holds", R"({"resources":[]})").status, 400);
  const std::string brief = R"({"resources":["orders-db"],"limit_ms":1,"allow_unknown":true})";
  EXPECT_EQ(post(admin_, "/v1/holds", brief).status, 200) << "an operator needs no pattern";

  set_grant(orders_, both_roles_ + R"("uses":["hold:*"])");
  const http::Reply granted = post(orders_, "/v1/holds", both);
  ASSERT_EQ(granted.status, 200) << granted.body;

  // On a loaded machine the hold may have expired, and then has no owner.
  const std::string target = "/v1/holds/" + granted.member("hold");
  const http::Reply foreign = request(intruder_, "DELETE", target);
  EXPECT_THAT(foreign.body, HasSubstr(foreign.status == 403 ? not_owner_ : std::string("expired")));
  EXPECT_EQ(request(orders_, "DELETE", target).status, 200);
}

TEST_F(Ownership, OnlyTheServiceOfAStepCommitsIt) {
  const std::string xid = begin(orders_);
  const std::string step = R"("step":{"xid":")" + xid + R"(","branch":"-0_0"})";
  // The initiator does not serve the step, and sends its decision before the saga's start is applied.
  wire::CommitRequest start, early;
  start.xid = early.step.xid = xid;
  start.sagas.emplace_back().saga =
      R"({"name":"checkout","steps":[{"name":"first","call":"payments/charge"}]})";
  early.xid = begin(orders_);
  early.step.branch = "-0_0";
  early.__isset.step = true;
  const auto responses = connect(orders_)->client.commits({start, early}, call_timeout);
  EXPECT_EQ(responses->at(0).verdict, wire::Verdict::committed);
  EXPECT_EQ(responses->at(1).reason, wire::Reason::step_obsolete);

  expect_forbidden(commit(intruder_, begin(intruder_), step), intruder_, "commit",
                   "--serves payments/charge");
  EXPECT_EQ(commit(payments_, begin(payments_), step).member("verdict"), "committed");
}

TEST_F(Ownership, OperatorRollsBackUnderItsPrincipal) {
  const Credentials ann = add_principal("ann", R"("roles":["operator"])");
  const std::string xid = begin(orders_);
  (void)vote(payments_, xid, "payments-db");
  EXPECT_EQ(
      post(ann, path(xid, "admin-rollback"), R"({"operator_name":"bob","reason":"stuck"})").member("verdict"),
      "rolled_back");
  EXPECT_TRUE(
      is_audited(ann, "admin_rollback", "rolled_back", R"("target":"xid=)" + xid + R"(","reason":"stuck")"));
  const std::string report =
      R"({"reports":[{"xid":")" + xid +
      R"(","preparation":{"branch":"a","nonce":1},"action":"rollback","completed":true}]})";
  (void)post(payments_, "/v1/sessions/0/reports", report);
  EXPECT_TRUE(eventually([&] {
    return request(ann, "GET", "/v1/history?id=" + xid).body.find("operator token:ann: stuck") !=
           std::string::npos;
  }));
}

}  // namespace
}  // namespace vow::api

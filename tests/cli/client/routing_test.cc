// Routing and listings with two scripted clusters: `b` is listed first, and `a` is the home.
#include "common/types/generated_key.h"
#include "common/types/xid.h"
#include "tests/cli/commands/fixture.h"

namespace vow::cli {
namespace {

class TwoClusters : public ::testing::Test {
 protected:
  TwoClusters() {
    identify(a_, 7, 7);
    identify(b_, 8, 7);
    serve_transaction(a_, xid_a_);
    serve_transaction(b_, xid_b_);
  }

  static std::string xid_of(std::uint32_t cluster_id, std::uint32_t sequence) {
    return to_string(txn::Xid{.cluster_id = cluster_id, .sequence = sequence});
  }
  static void identify(ScriptedNode& node, std::int64_t id, std::int64_t home, bool is_drained = false) {
    wire::ClusterInfo info;
    info.node = info.leader = info.members.emplace_back().node = "1";
    info.is_leader = true;
    info.cluster_id = id;
    info.home_cluster_id = home;
    info.drained = is_drained;
    node.set_response("GET", "/v1/cluster", api::to_json(info));
  }
  static void serve_transaction(ScriptedNode& node, const std::string& id) {
    wire::ListTransactionsResponse list;
    list.is_leader = true;
    wire::TransactionInfo& open = list.transactions.emplace_back();
    open.xid = id;
    open.state = "open";
    for (const std::string query : {"", "?limit=10000", "?limit=10000&unfinished=true"})
      node.set_response("GET", "/v1/transactions" + query, api::to_json(list));
    node.set_response("GET", "/v1/history?kind=transaction&limit=10000",
                      api::to_json(wire::SearchHistoryResponse()));
    node.set_response("GET", "/v1/transactions/" + id, api::to_json(open));
    node.set_response("POST", "/v1/transactions/" + id + "/retry", "{}");
  }

  // `more` is appended to the endpoints.
  CliResult run_cli(std::vector<std::string> arguments, const std::string& more = "") {
    return run_vow(std::move(arguments),
                   {{"VOW_ENDPOINTS", "b=http://" + b_.address() + ";a=http://" + a_.address() + more},
                    {"VOW_CLUSTER_ID", home_id_}});
  }
  // Runs a subcommand and returns the name of the cluster for each change that it requested.
  std::string recipients(std::vector<std::string> arguments, const std::string& more = "") {
    const std::size_t before_a = a_.changes().size(), before_b = b_.changes().size();
    (void)run_cli(std::move(arguments), more);
    return std::string(a_.changes().size() - before_a, 'a') +
           std::string(b_.changes().size() - before_b, 'b');
  }

  ScriptedNode a_, b_;
  std::string home_id_;
  const std::string xid_a_ = xid_of(7, 1), xid_b_ = xid_of(8, 2);
  const std::string down_ = ";c=http://127.0.0.1:1";
};

TEST_F(TwoClusters, IdsLeadToTheirCluster) {
  for (const auto& [id, name] : {std::pair(xid_a_, "a"), std::pair(xid_b_, "b")}) {
    EXPECT_EQ(recipients({"tx", "retry", id, "--reason", "x"}, down_), name);
    EXPECT_EQ(recipients({"tx", "retry", id.substr(36), "--reason", "x"}), name);
    EXPECT_EQ(recipients({"tx", "force-branch", id, "1", "--committed", "--reason", "x"}), name);
    EXPECT_EQ(recipients({"saga", "pause", id + ".1", "--reason", "x"}), name);
    EXPECT_EQ(recipients({"saga", "signal", id, "paid"}), name);
    EXPECT_THAT(run_cli({"tx", "show", id}).out, HasSubstr(id));
  }
}

TEST_F(TwoClusters, IdOfAnUnlistedClusterIsExplained) {
  const CliResult result = run_cli({"tx", "show", xid_of(9, 1)}, down_);
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.err, AllOf(HasSubstr("cannot find cluster 9"), HasSubstr("cluster a has the ID 7"),
                                HasSubstr("the ID of cluster c is unknown"), HasSubstr("VOW-4007")));
}

TEST_F(TwoClusters, AdminActionNeedsAnAbbreviationThatIsUniqueOnAllClusters) {
  EXPECT_THAT(run_cli({"tx", "show", "0001"}, down_).out, HasSubstr(xid_a_));
  EXPECT_THAT(run_cli({"tx", "retry", "0001", "--reason", "x"}, down_).err,
              HasSubstr("the search was incomplete"));
  serve_transaction(b_, xid_of(8, 1));
  EXPECT_THAT(run_cli({"tx", "retry", "0001", "--reason", "x"}).err, HasSubstr("ambiguous"));
  EXPECT_THAT(a_.changes(), IsEmpty());
  EXPECT_EQ(recipients({"tx", "retry", "0001", "--reason", "x", "--cluster", "b"}), "b");
}

TEST_F(TwoClusters, LocksAndKeysGoToTheHomeEvenIfItIsDrained) {
  identify(a_, 7, 7, true);
  EXPECT_EQ(recipients({"lock", "revoke", "job", "--reason", "x"}), "a");
  EXPECT_EQ(recipients({"saga", "start", "trip", "--key", "t-1"}), "a");
  EXPECT_EQ(recipients({"saga", "signal", "trip", "paid", "--key", "t-1"}), "a");
}

TEST_F(TwoClusters, HomeNeedsItsIdOrAResponseFromEveryCluster) {
  const std::vector<std::string> revoke{"lock", "revoke", "job", "--reason", "x"};
  EXPECT_THAT(run_cli(revoke, down_).err, AllOf(HasSubstr("cluster c"), HasSubstr("Set VOW_CLUSTER_ID")));
  b_.set_response("GET", "/v1/cluster", api::to_json(wire::ClusterInfo()));
  EXPECT_THAT(run_cli(revoke).err, HasSubstr("cluster b has no leader"));
  home_id_ = "seven";
  EXPECT_THAT(run_cli(revoke).err, HasSubstr("'seven' is not a cluster ID"));
  EXPECT_THAT(a_.changes(), IsEmpty());

  home_id_ = "7";
  identify(b_, 8, 8);
  EXPECT_EQ(recipients(revoke, down_), "a");
  EXPECT_EQ(recipients({"saga", "start", "trip", "--key", "t-1", "--cluster", "b"}), "");
}

TEST_F(TwoClusters, GeneratedKeyLeadsToTheClusterOfItsSaga) {
  const auto last_key = [](const ScriptedNode& node) {
    return Json::parse(node.changes().back().body).text("key");
  };
  ASSERT_EQ(recipients({"saga", "start", "trip"}), "b");
  const std::string key = last_key(b_);
  EXPECT_EQ(recipients({"saga", "start", "trip", "--key", key}, down_), "b");
  EXPECT_EQ(recipients({"saga", "signal", "trip", "paid", "--key", key}), "b");
  identify(b_, 8, 7, true);
  ASSERT_EQ(recipients({"saga", "start", "trip", "--cluster", "b"}), "b");
  EXPECT_EQ(cluster_of_key(last_key(b_)), 8u);
}

TEST_F(TwoClusters, SagaWithoutKeyAvoidsDrainedClusters) {
  EXPECT_EQ(recipients({"saga", "start", "trip"}), "b");
  identify(b_, 8, 7, true);
  EXPECT_EQ(recipients({"saga", "start", "trip"}), "a");
  identify(a_, 7, 7, true);
  EXPECT_EQ(recipients({"saga", "start", "trip"}, down_), "a") << "the home is the last resort";
}

TEST_F(TwoClusters, HomeMustBeUniqueAndListed) {
  identify(b_, 8, 8);
  EXPECT_THAT(run_cli({"lock", "revoke", "job", "--reason", "x"}).err,
              HasSubstr("disagree about their home"));
  identify(a_, 7, 9);
  identify(b_, 8, 9);
  EXPECT_THAT(run_cli({"lock", "revoke", "job", "--reason", "x"}).err,
              HasSubstr("cannot find the home cluster 9"));
  EXPECT_THAT(a_.changes(), IsEmpty());
  EXPECT_THAT(b_.changes(), IsEmpty());
}

TEST_F(TwoClusters, ListHasAClusterColumnUnlessItIsNarrowed) {
  const CliResult all = run_cli({"tx", "list"});
  EXPECT_EQ(all.exit, Exit::ok) << all.err;
  EXPECT_THAT(all.out, ContainsRegex("^CLUSTER +XID[^\n]*\nb +" + xid_b_ + "[^\n]*\na +" + xid_a_));
  EXPECT_THAT(run_cli({"tx", "list", "--cluster", "a"}, down_).out,
              AllOf(::testing::StartsWith("XID"), HasSubstr(xid_a_), Not(HasSubstr(xid_b_))));
}

TEST_F(TwoClusters, PartialListExitsWithTwo) {
  const CliResult text = run_cli({"tx", "list"}, down_);
  EXPECT_EQ(text.exit, Exit::degraded);
  EXPECT_THAT(text.out, AllOf(HasSubstr(xid_a_), HasSubstr(xid_b_)));
  EXPECT_THAT(text.err, HasSubstr("cluster c: cannot list transactions"));

  EXPECT_FALSE(Json::parse(run_cli({"tx", "list", "-o", "json"}).out).boolean("partial"));
  const Json json = Json::parse(run_cli({"tx", "list", "-o", "json"}, down_).out);
  EXPECT_TRUE(json.boolean("partial"));
  const std::vector<Json> clusters = json.list("clusters");
  ASSERT_THAT(clusters, SizeIs(3));
  EXPECT_EQ(clusters[1].text("name"), "a");
  EXPECT_EQ(Json{clusters[1].object->getObject("result")}.list("transactions").at(0).text("xid"), xid_a_);
  EXPECT_EQ(Json{clusters[2].object->getObject("error")}.text("code"), "VOW-4001");

  EXPECT_EQ(run_cli({"tx", "list", "--endpoints", "d=http://127.0.0.1:1" + down_}).exit, Exit::error);
}

TEST_F(TwoClusters, StatusIsDegradedIfAnyClusterIs) {
  wire::Status status;
  status.is_leader = true;
  a_.set_response("GET", "/v1/status", api::to_json(status));
  status.findings.emplace_back().message = "the disk is full";
  b_.set_response("GET", "/v1/status", api::to_json(status));
  const CliResult result = run_cli({"status"});
  EXPECT_EQ(result.exit, Exit::degraded) << result.err;
  EXPECT_THAT(result.out, AllOf(ContainsRegex("^CLUSTER +STATUS\nb +warning +the disk is full\n"),
                                ContainsRegex("\na +No problems found")));
}

TEST_F(TwoClusters, AdministrationRequiresAName) {
  const std::vector<std::vector<std::string>> subcommands{{"cluster", "status"},
                                                          {"cluster", "drain", "--reason", "x"},
                                                          {"grant", "list"},
                                                          {"token", "create", "t"},
                                                          {"recover", "status"}};
  for (const auto& arguments : subcommands)
    EXPECT_THAT(run_cli(arguments).err, AllOf(HasSubstr("requires --cluster"), HasSubstr("one of: b, a.")))
        << arguments[0];
  EXPECT_THAT(b_.requests(), IsEmpty());
  EXPECT_EQ(recipients({"--cluster", "a", "token", "create", "t"}), "a");
  EXPECT_THAT(run_cli({"status", "--cluster", "c"}).err, HasSubstr("no cluster named 'c'"));
  EXPECT_THAT(run_cli({"status"}, ";127.0.0.1").err, HasSubstr("does not begin with the name of a cluster"));
}

}  // namespace
}  // namespace vow::cli

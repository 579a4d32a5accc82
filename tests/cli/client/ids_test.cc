// Abbreviated transaction IDs.
#include "tests/cli/commands/fixture.h"

namespace vow::cli {
namespace {

const std::string open_xid = "00000000000002000000000000000000000000a1";
const std::string old_xid = "00000000000001000000000000000000000000a1";  // of an earlier term
const std::string console_form = "…" + open_xid.substr(28);

class Abbreviations : public Subcommands {
 protected:
  Abbreviations() {
    wire::ListTransactionsResponse list;
    list.is_leader = true;
    node_.set_response("GET", "/v1/transactions?limit=9999&unfinished=true&after=" + open_xid,
                       api::to_json(list));
    wire::TransactionInfo& open = list.transactions.emplace_back();
    open.xid = open_xid;
    open.state = "open";
    node_.set_response("GET", "/v1/transactions?limit=10000", api::to_json(list));
    list.__set_next_cursor(open_xid);
    node_.set_response("GET", "/v1/transactions?limit=10000&unfinished=true", api::to_json(list));
    node_.set_response("GET", "/v1/transactions/" + open_xid, api::to_json(open));
    node_.set_response("POST", "/v1/transactions/" + open_xid + "/retry", "{}");
  }
  void serve_history(const std::vector<std::string>& xids) {
    wire::SearchHistoryResponse history;
    for (const std::string& id : xids) history.transactions.emplace_back().xid = id;
    node_.set_response("GET", "/v1/history?kind=transaction&limit=10000", api::to_json(history));
  }
};

TEST_F(Abbreviations, UniqueSuffixIsAccepted) {
  serve_history({xid});
  for (const std::string& input : {console_form, std::string("...00a1"), std::string("00a1")})
    EXPECT_THAT(run_cli({"tx", "retry", input, "--reason", "x"}).out, HasSubstr(open_xid)) << input;
  EXPECT_THAT(run_cli({"tx", "show", "00b1"}).err, HasSubstr("no recent transaction"));
}

TEST_F(Abbreviations, AmbiguousSuffixListsTheCandidates) {
  serve_history({old_xid});
  const CliResult result = run_cli({"tx", "retry", console_form, "--reason", "x"});
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.err, AllOf(HasSubstr("ambiguous"), HasSubstr(open_xid), HasSubstr(old_xid)));
  EXPECT_THAT(node_.changes(), IsEmpty());
}

TEST_F(Abbreviations, MemberWithoutAddressMakesSearchIncomplete) {
  serve_history({xid});
  wire::ClusterInfo cluster;
  cluster.leader = cluster.node = cluster.members.emplace_back().node = "1";
  cluster.members.emplace_back().node = "2";
  node_.set_response("GET", "/v1/cluster", api::to_json(cluster));
  EXPECT_THAT(run_cli({"tx", "retry", console_form, "--reason", "x"}).err, HasSubstr("incomplete"));
  EXPECT_THAT(node_.changes(), IsEmpty());
}

TEST_F(Abbreviations, IncompleteSearchSufficesOnlyForQueries) {
  EXPECT_THAT(run_cli({"tx", "show", console_form}).out, HasSubstr("Transaction " + open_xid));
  EXPECT_THAT(run_cli({"tx", "retry", console_form, "--reason", "x"}).err,
              AllOf(HasSubstr("incomplete"), HasSubstr(open_xid)));
  EXPECT_THAT(node_.changes(), IsEmpty());
}

}  // namespace
}  // namespace vow::cli

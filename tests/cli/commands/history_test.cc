// Outcomes survive a leader change: every node records commits, and the former leader's disk has its
// rollbacks.
#include <chrono>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/common/rpc/channel.h"
#include "coordinator/common/rpc/client.h"
#include "tests/cli/terminal.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/temporary_directory.h"

namespace vow::cli {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr rpc::CallTimeout call_max{10'000};

class HistoryOfACell : public ::testing::Test {
 protected:
  // Runs the command against the current leader.
  Said say(const std::vector<std::string>& arguments) {
    return vow_says(arguments, {{"VOW_ENDPOINTS", cell_.leader().http_address()}});
  }
  Said say_until_all_is_well(const std::vector<std::string>& arguments) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (true) {
      Said said = say(arguments);
      if (said.exit == Exit::ok || std::chrono::steady_clock::now() > end) return said;
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
  }
  template <class Ask>
  wire::Answer ask(const Ask& ask) {
    rpc::Reactor reactor;
    rpc::Channel channel(reactor, {.port = cell_.leader_port()});
    rpc::Client client(channel);
    return ask(client);
  }
  static std::string begin(rpc::Client& client) {
    wire::Begin begin;
    begin.timeout_s = 60;
    return client.begin_transaction(begin, call_max)->xid;
  }
  std::string rolled_back() {
    std::string xid;
    const wire::Answer answer = ask([&](rpc::Client& client) {
      xid = begin(client);
      wire::Rollback rollback;
      rollback.xid = xid;
      rollback.__set_name("order");
      rollback.__set_why("out of stock");
      return *client.rollback(rollback, call_max);
    });
    EXPECT_EQ(answer.verdict, wire::Verdict::rolled_back);
    return xid;
  }
  std::string committed() {
    std::string xid;
    const wire::Answer answer = ask([&](rpc::Client& client) {
      xid = begin(client);
      wire::Vote vote;
      vote.xid = xid;
      vote.branch = "a";
      vote.nonce = 7;
      vote.resource = "unserved";
      vote.ballot = wire::Ballot::prepared;
      EXPECT_EQ(client.vote(vote, call_max)->verdict, wire::Verdict::taken);
      wire::Commit commit;
      commit.xid = xid;
      commit.__set_name("refund");
      commit.preparations.emplace_back().branch = "a";
      commit.preparations.back().nonce = 7;
      return *client.commit(commit, call_max);
    });
    EXPECT_EQ(answer.verdict, wire::Verdict::committed);
    return xid;
  }

  const vow::testing::TemporaryDirectory directory_{vow::testing::TemporaryDirectory::In::memory};
  // A long election timeout prevents elections on a busy machine.
  vow::testing::CellInProcess cell_{3, directory_.path(),
                                    [](auto& config) { config.raft.election_ticks = 60; }};
};

TEST_F(HistoryOfACell, SuppliesTheNamesOfCommittedTransactions) {
  ASSERT_EQ(say_until_all_is_well({"cluster", "versions"}).exit, Exit::ok);
  const std::string first = committed();
  const std::string second = committed();
  EXPECT_THAT(say({"tx", "list"}).out,
              AllOf(ContainsRegex(first + " +refund +committing"), ContainsRegex(second + " +refund")));
  EXPECT_THAT(say({"tx", "show", first}).out, HasSubstr(first + ": refund\n"));
}

TEST_F(HistoryOfACell, SurvivesLeaderChange) {
  ASSERT_EQ(say_until_all_is_well({"cluster", "versions"}).exit, Exit::ok);
  const std::string undone = rolled_back();
  const std::string done = committed();
  const auto why = AllOf(HasSubstr(undone + ": order\n"), HasSubstr("Message: out of stock\n"));
  EXPECT_THAT(say({"tx", "show", undone}).out, why);

  const std::size_t first = cell_.stop_leader();
  const Said without = say({"history"});
  EXPECT_THAT(without.out, ContainsRegex("transaction +" + done + " +refund +committed"));
  EXPECT_THAT(without.err, HasSubstr("results may omit rollbacks from its terms as leader"));
  EXPECT_EQ(without.exit, Exit::degraded);

  cell_.start(first);
  // Retries until the other members learn the node's new address.
  const Said all = say_until_all_is_well({"history", "--name", "order"});
  EXPECT_THAT(all.out, ContainsRegex("transaction +" + undone + " +order +rolled_back +out of stock"));
  EXPECT_THAT(all.err, IsEmpty());
  EXPECT_EQ(all.exit, Exit::ok);
  EXPECT_THAT(say({"tx", "show", undone}).out, why) << "regardless of the current leader";
}

}  // namespace
}  // namespace vow::cli

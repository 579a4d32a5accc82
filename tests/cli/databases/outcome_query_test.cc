// Mapping of coordinator verdicts to outcomes, and the search for the leader.
#include "cli/databases/outcome_query.h"

#include <array>
#include <thread>

#include <Poco/Exception.h>
#include <Poco/Net/ServerSocket.h>
#include <Poco/Net/StreamSocket.h>
#include <gtest/gtest.h>

#include "tests/cli/cluster_fixture.h"
#include "tests/cli/terminal.h"
#include "tests/support/eventually.h"

namespace vow::cli {
namespace {

// A missing verdict is a compile error.
Outcome expected_outcome(txn::Verdict verdict) {
  switch (verdict) {
    case txn::Verdict::committed:
      return Outcome::committed;
    case txn::Verdict::rolled_back:
    case txn::Verdict::nothing_to_commit:
      return Outcome::rolled_back;
    case txn::Verdict::accepted:
    case txn::Verdict::pending:
    case txn::Verdict::open:
      return Outcome::open;
    case txn::Verdict::wrong_cluster:
      return Outcome::wrong_cluster;
    case txn::Verdict::forgotten:
      return Outcome::unknown;
    case txn::Verdict::unknown:
    case txn::Verdict::not_leader:
    case txn::Verdict::overloaded:
    case txn::Verdict::invalid:
    case txn::Verdict::denied:
      break;
  }
  return Outcome::undetermined;
}

TEST(OutcomeQuerier, MapsOnlyFinalVerdictsToFinalOutcomes) {
  for (int number = 1; number < 100; ++number) {
    // name() returns "unknown" for values that are not verdicts.
    const auto verdict = static_cast<txn::Verdict>(number);
    if (name(verdict) == "unknown" && verdict != txn::Verdict::unknown) continue;

    wire::TransactionResponse response;
    response.verdict = static_cast<wire::Verdict::type>(number);
    EXPECT_EQ(to_outcome(response), expected_outcome(verdict)) << name(verdict);
  }
}

TEST(OutcomeQuerier, RecognizesCompactedCommit) {
  wire::TransactionResponse response;
  response.verdict = wire::Verdict::forgotten;
  response.reason = wire::Reason::decision_compacted;
  EXPECT_EQ(to_outcome(response), Outcome::transaction_committed);
}

// Passes on the bytes that arrive within a millisecond. Returns false once the connection has ended.
bool forward_bytes(Poco::Net::StreamSocket& from, Poco::Net::StreamSocket& to) {
  try {
    if (!from.poll(Poco::Timespan(0, 1'000), Poco::Net::Socket::SELECT_READ)) return true;
    std::array<char, 4'096> bytes{};
    const int size = from.receiveBytes(bytes.data(), static_cast<int>(bytes.size()));
    return size > 0 && to.sendBytes(bytes.data(), size) == size;
  } catch (const Poco::Exception&) {
    return false;
  }
}

TEST(OutcomeQuerier, BypassesALoadBalancer) {
  TestCluster cluster;
  const preparation prepared = cluster.new_preparation();
  cluster.commit({prepared});
  ASSERT_TRUE(eventually([&] {
    return run_vow({"cluster", "status", "--endpoints", cluster.address()}).exit == Exit::ok;
  })) << "the leader has advertised its addresses";

  // Only the first connection to the load balancer reaches the leader.
  Poco::Net::ServerSocket listener(Poco::Net::SocketAddress("127.0.0.1", 0));
  const Endpoint balancer{"127.0.0.1", listener.address().port()};
  const std::jthread forwarder([&] {
    Poco::Net::StreamSocket caller = listener.acceptConnection();
    listener.close();
    Poco::Net::StreamSocket leader{Poco::Net::SocketAddress(cluster.address())};
    while (forward_bytes(caller, leader) && forward_bytes(leader, caller)) {
    }
  });

  OutcomeQuerier querier({balancer}, {});
  EXPECT_EQ(querier.outcomes({prepared}).at(0), Outcome::committed);
}

}  // namespace
}  // namespace vow::cli

// Fixture with a single-node cluster whose node is the leader.
#pragma once

#include <optional>
#include <vector>

#include <gmock/gmock.h>

#include "coordinator/service/node_coordinator.h"
#include "tests/service/single_node.h"

namespace vow::services {

using txn::Verdict;

class NodeCoordinatorTest : public ::testing::Test {
 protected:
  explicit NodeCoordinatorTest(const CoordinatorOptions& with = options()) : node(with) {
    node.until_it_leads();
    node.turn();
  }
  static constexpr std::size_t backlog_max = 60;
  static CoordinatorOptions options() {
    CoordinatorOptions options;
    options.own_addresses = {"peer:1", "client:1", "http:1"};
    options.leader.delivery.backlog_max = backlog_max;
    return options;
  }

  NodeCoordinator& coordinator() { return node.coordinator(); }
  txn::SessionNumber open_session(std::vector<Served> serves = {}) {
    auto opened = coordinator().sessions().open_session({"test", std::move(serves)});
    EXPECT_TRUE(opened.ok());
    return opened->session;
  }
  txn::Xid begin() { return coordinator().transactions().begin(30)->xid; }
  static txn::Preparation preparation(const char* branch, std::uint64_t nonce = 1) {
    return {*txn::BranchName::from(branch), txn::Nonce(nonce)};
  }
  Verdict vote(const txn::Xid& xid, const char* branch, txn::SessionNumber session = {},
               txn::Ballot ballot = txn::Ballot::prepared) {
    return coordinator().transactions().vote({xid, preparation(branch), branch, ballot, session, 0}).verdict;
  }
  // Begins a transaction with two prepared branches.
  txn::Xid begin_with_votes(txn::SessionNumber session = {}) {
    const txn::Xid xid = begin();
    EXPECT_EQ(vote(xid, "a", session), Verdict::taken);
    EXPECT_EQ(vote(xid, "b", session), Verdict::taken);
    return xid;
  }
  void commit(const txn::Xid& xid, std::uint32_t wait_ms = 0) {
    coordinator().transactions().commit({xid, {preparation("a"), preparation("b")}, wait_ms},
                                        [this](const txn::Answer& answer) { answers.push_back(answer); });
  }
  void roll_back(const txn::Xid& xid, std::uint32_t wait_ms = 0) {
    coordinator().transactions().rollback({xid, wait_ms},
                                          [this](const txn::Answer& answer) { answers.push_back(answer); });
  }
  Polled poll(txn::SessionNumber session) {
    std::optional<Polled> polled;
    coordinator().sessions().poll({session, 100, 0}, [&](Result<Polled, Problem> result) {
      ASSERT_TRUE(result.ok()) << result.error().what;
      polled = *result;
    });
    node.turn();
    node.pass(50);
    EXPECT_TRUE(polled.has_value());
    return polled.value_or(Polled());
  }
  void report_done(txn::SessionNumber session, const Command& command) {
    coordinator().sessions().report(session, {command.xid, command.key, command.action, true, {}, false});
  }
  Verdict outcome(const txn::Xid& xid, txn::Asker asker = txn::Asker::watcher) {
    return coordinator().transactions().outcome(xid, std::nullopt, asker).verdict;
  }

  double refused(const std::string& limit) {
    for (const Metric& each : coordinator().status().metrics())
      if (each.name == "vow_overloaded_total" && each.labels.at("limit") == limit) return each.value;
    return -1;
  }

  LoneNode node;
  std::vector<txn::Answer> answers;
};

}  // namespace vow::services

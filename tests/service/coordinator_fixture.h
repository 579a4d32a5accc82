// Fixture with a single-node cluster whose node is the leader.
#pragma once

#include <algorithm>
#include <optional>
#include <stop_token>
#include <vector>

#include <gmock/gmock.h>

#include "coordinator/service/node_coordinator.h"
#include "tests/service/single_node.h"

namespace vow::services {

using txn::Verdict;

class NodeCoordinatorTest : public ::testing::Test {
 protected:
  explicit NodeCoordinatorTest(const CoordinatorOptions& config = options(),
                               std::uint32_t cluster_version = 1)
      : node(config, cluster_version) {
    node.run_until_leader();
    node.turn();
  }
  static constexpr std::size_t max_backlog = 60;
  static CoordinatorOptions options() {
    CoordinatorOptions options;
    options.own_addresses = {"peer:1", "client:1", "http:1"};
    options.leader.delivery.max_backlog = max_backlog;
    return options;
  }

  NodeCoordinator& coordinator() { return node.coordinator(); }
  txn::SessionNumber open_session(std::vector<ServedResource> resources = {}) {
    auto opened = coordinator().sessions().open_session({"test", std::move(resources)});
    EXPECT_TRUE(opened.ok());
    return opened->session;
  }
  txn::Xid begin() { return coordinator().transactions().begin(30)->xid; }
  static txn::Preparation preparation(const char* branch, std::uint64_t nonce = 1) {
    return {*txn::BranchName::parse(branch), txn::Nonce(nonce)};
  }
  Verdict vote(const txn::Xid& xid, const char* branch, txn::SessionNumber session = {},
               txn::VoteKind vote_kind = txn::VoteKind::prepared) {
    return coordinator()
        .transactions()
        .vote({xid, preparation(branch), branch, vote_kind, session, 0})
        .verdict;
  }
  // Begins a transaction with two prepared branches.
  txn::Xid begin_with_votes(txn::SessionNumber session = {}) {
    const txn::Xid xid = begin();
    EXPECT_EQ(vote(xid, "a", session), Verdict::accepted);
    EXPECT_EQ(vote(xid, "b", session), Verdict::accepted);
    return xid;
  }
  void commit(const txn::Xid& xid, std::uint32_t wait_ms = 0) {
    coordinator().transactions().commit(
        {xid, {preparation("a"), preparation("b")}, wait_ms},
        [this](const txn::Response& response) { responses.push_back(response); });
  }
  void roll_back(const txn::Xid& xid, std::uint32_t wait_ms = 0) {
    coordinator().transactions().rollback(
        {xid, wait_ms}, [this](const txn::Response& response) { responses.push_back(response); });
  }
  void force_branch(const txn::Xid& xid, const std::string& branch, bool committed, Callback<void> done) {
    wire::ForceBranchRequest request;
    request.xid = to_string(xid);
    request.branch = branch;
    request.committed = committed;
    request.operator_name = "ann";
    request.reason = "database is gone";
    coordinator().transactions().force_branch(request, std::move(done));
  }
  PollResponse poll(txn::SessionNumber session) {
    std::optional<PollResponse> response;
    coordinator().sessions().poll({session, 100, 0}, [&](Result<PollResponse, Error> result) {
      ASSERT_TRUE(result.ok()) << result.error().message;
      response = *result;
    });
    node.turn();
    node.advance(50);
    EXPECT_TRUE(response.has_value());
    return response.value_or(PollResponse());
  }
  void report_done(txn::SessionNumber session, const Command& command) {
    coordinator().sessions().report(session, {command.xid, command.key, command.action, true, {}, false});
  }
  Verdict outcome(const txn::Xid& xid, txn::CallerRole role = txn::CallerRole::watcher) {
    return coordinator().transactions().outcome(xid, std::nullopt, role).verdict;
  }
  // Returns the time before which the rows of the resource may expire.
  std::uint64_t finished_before(const char* resource) {
    ReconcileRequest request;
    request.scan.resource = resource;
    return static_cast<std::uint64_t>(coordinator().sessions().reconcile(request)->finished_before);
  }
  std::string finish_recovery(bool holders_stopped) {
    wire::FinishRecoveryRequest request;
    request.holders_stopped = holders_stopped;
    std::string message = "no response";
    coordinator().restore().finish_recovery(request, [&](const Result<void, Error>& result) {
      message = result ? "done" : result.error().message;
    });
    node.turn();
    return message;
  }

  // Adds node 2, which never responds. A leader accepts a later term only from a member.
  void add_silent_member() {
    node.drop_peer_messages();
    coordinator().admin().set_members({{"peer:1", "peer:2"}}, [](const Result<void, Error>&) {});
    node.turn();
    ASSERT_TRUE(coordinator().on_join_request({NodeId(2), "peer:2", true}).ok());
    node.turn();
  }
  // Delivers an append from node 2 as the leader of the next term.
  void depose() {
    const Term term = node.node().raft().term().next();
    const node::PeerMessage append =
        raft::Message{NodeId(2), node.node().self(), term,
                      raft::Append{.prev = {Index(5'000), term}, .entries = {}, .commit = Index()}};
    node.node().receive(append);
    node.turn();
  }

  wire::Status current_status() {
    wire::Status current;
    coordinator().status().await_status(
        {}, [&](const Result<wire::Status, Error>& result) { current = *result; });
    return current;
  }
  std::vector<std::string> findings() {
    std::vector<std::string> messages;
    for (const wire::Finding& finding : current_status().findings)
      messages.push_back(finding.message + finding.error);
    return messages;
  }
  // Returns -1 if there is no such metric. `label_value` selects one of several with the same name.
  double metric_value(const std::string& metric_name, const std::string& label_value = {}) {
    const auto has_value = [&](const auto& label) { return label.second == label_value; };
    for (const Metric& metric : coordinator().status().metrics()) {
      if (metric.name != metric_name) continue;
      if (label_value.empty() || std::ranges::any_of(metric.labels, has_value)) return metric.value;
    }
    return -1;
  }
  double rejection_count(const std::string& limit) { return metric_value("vow_overloaded_total", limit); }

  // Binds a callback to a call that `cancellation` cancels.
  auto cancellable(auto callback) const { return with_context(&context, std::move(callback)); }
  void cancel_calls() {
    cancellation.request_stop();
    node.advance(50);
  }

  std::stop_source cancellation;
  const RequestContext context{.cancellation = cancellation.get_token()};
  SingleNode node;
  std::vector<txn::Response> responses;
};

}  // namespace vow::services

// An in-process, single-node cluster whose transactions the test decides.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/endpoint.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"
#include "common/types/xid.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/new_xid.h"
#include "tests/support/temporary_directory.h"

#include "vow/branch.h"

namespace vow::cli {

class TestCluster {
 public:
  TestCluster() = default;
  explicit TestCluster(std::uint32_t home)
      : cluster_(1, directory_.path(), [home](server::ServeConfig& config) { config.cluster.home = home; }) {}

  // Opens a session that serves a resource and a saga step until it expires.
  void serve(const std::string& resource, const std::string& step) {
    wire::OpenSessionRequest request;
    request.process = "test";
    request.resources.emplace_back().resource = resource;
    request.steps = {step};
    EXPECT_TRUE(client_.open_session(request, call_timeout).ok());
  }

  [[nodiscard]] std::string address() const { return cluster_.addresses().at(0); }
  [[nodiscard]] std::uint32_t id() { return txn::parse_xid(begin())->cluster_id; }

  [[nodiscard]] std::string begin(std::int32_t timeout_s = 60) {
    wire::BeginRequest request;
    request.timeout_s = timeout_s;
    const auto response = client_.begin_transaction(request, call_timeout);
    EXPECT_TRUE(response.ok());
    return response->xid;
  }
  [[nodiscard]] std::string begin_registered() {
    const auto response = client_.begin_registered({}, call_timeout);
    EXPECT_TRUE(response.ok());
    return response->xid;
  }
  void add_xa_branch(const std::string& registered_xid, std::int64_t branch_id, bool is_withdrawn) {
    wire::RegisterBranchRequest registration;
    registration.xid = registered_xid;
    registration.branch_id = branch_id;
    registration.protocol = wire::BranchProtocol::xa;
    registration.resource = "unserved";
    EXPECT_EQ(client_.register_branch(registration, call_timeout)->result, wire::BranchResult::ok);
    if (!is_withdrawn) return;
    wire::UpdateBranchRequest failure;
    failure.xid = registered_xid;
    failure.branch_id = branch_id;
    failure.phase_one = wire::PhaseOne::failed;
    EXPECT_EQ(client_.update_branch(failure, call_timeout)->result, wire::BranchResult::ok);
  }
  void conclude(const std::string& registered_xid, bool commits) {
    wire::ConcludeRequest request;
    request.xid = registered_xid;
    request.commit = commits;
    EXPECT_EQ(client_.conclude(request, call_timeout)->verdict,
              commits ? wire::Verdict::committed : wire::Verdict::rolled_back);
  }
  // Returns a preparation in a new transaction.
  [[nodiscard]] preparation new_preparation(const std::string& branch = "a") {
    return {begin(), branch, ++nonce_};
  }
  [[nodiscard]] preparation sibling(const preparation& other, const std::string& branch) {
    return {other.xid, branch, ++nonce_};
  }

  // Votes and commits. No process serves the resource, so no command is delivered.
  void commit(const std::vector<preparation>& preparations) {
    wire::CommitRequest commit;
    commit.xid = preparations.at(0).xid;
    for (const preparation& prepared : preparations) {
      wire::Vote vote;
      vote.xid = prepared.xid;
      vote.branch = prepared.branch;
      vote.nonce = static_cast<std::int64_t>(prepared.nonce);
      vote.resource = &prepared == &preparations.front() ? "unserved" : "unserved-" + prepared.branch;
      vote.vote_kind = wire::VoteKind::prepared;
      EXPECT_EQ(client_.vote(vote, call_timeout)->verdict, wire::Verdict::accepted);
      wire::Preparation& listed = commit.preparations.emplace_back();
      listed.branch = vote.branch;
      listed.nonce = vote.nonce;
    }
    EXPECT_EQ(client_.commit(commit, call_timeout)->verdict, wire::Verdict::committed);
  }
  void roll_back(const preparation& prepared) {
    wire::RollbackRequest rollback;
    rollback.xid = prepared.xid;
    EXPECT_EQ(client_.rollback(rollback, call_timeout)->verdict, wire::Verdict::rolled_back);
  }
  // Restarts the node after `fill(data directory, peer address)` has replaced its data. Returns the old directory.
  std::string replace_data(const auto& fill) {
    cluster_.stop(0);
    std::string old_directory = cluster_.data_directory(0) + ".old";
    std::filesystem::remove_all(old_directory);
    std::filesystem::rename(cluster_.data_directory(0), old_directory);
    fill(cluster_.data_directory(0), cluster_.peer_address(0));
    cluster_.start(0);
    (void)cluster_.leader();
    return old_directory;
  }

  // Returns a preparation whose transaction another cluster began `age_ms` ago.
  [[nodiscard]] static preparation foreign_preparation(std::uint32_t cluster_id,
                                                       std::uint64_t age_ms = 600'000) {
    const txn::Xid xid = new_xid(cluster_id, std::chrono::milliseconds(age_ms));
    return {to_string(xid), "a", xid.sequence + std::uint64_t{5'000}};
  }

 private:
  static constexpr rpc::CallTimeout call_timeout{10'000};
  const vow::testing::TemporaryDirectory directory_{vow::testing::TemporaryDirectory::Location::memory};
  vow::testing::InProcessCluster cluster_{1, directory_.path()};
  net::EventLoop io_loop_;
  rpc::Channel channel_{io_loop_, {.port = cluster_.leader_port()}};
  rpc::Client client_{channel_};
  std::uint64_t nonce_ = 100;
};

// Returns the cluster shared by all tests in the binary.
inline TestCluster& shared_cluster() {
  static TestCluster cluster;
  return cluster;
}

}  // namespace vow::cli

// An in-process, single-node cluster whose transactions the test decides.
#pragma once

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "coordinator/common/base/endpoint.h"
#include "coordinator/common/rpc/channel.h"
#include "coordinator/common/rpc/client.h"
#include "coordinator/common/types/xid.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/temporary_directory.h"

#include "vow/branch.h"

namespace vow::cli {

class CellOfTests {
 public:
  [[nodiscard]] std::string address() const { return cell_.addresses().at(0); }
  [[nodiscard]] std::uint32_t number() { return txn::parse_xid(begin())->cell; }

  [[nodiscard]] std::string begin(std::int32_t timeout_s = 60) {
    wire::Begin request;
    request.timeout_s = timeout_s;
    const auto begun = client_.begin_transaction(request, call_max);
    EXPECT_TRUE(begun.ok());
    return begun->xid;
  }
  // Returns a preparation in a new transaction.
  [[nodiscard]] preparation preparing(const std::string& branch = "a") { return {begin(), branch, ++nonce_}; }
  [[nodiscard]] preparation beside(const preparation& other, const std::string& branch) {
    return {other.xid, branch, ++nonce_};
  }

  // Votes and commits. No process serves the resource, so no command is delivered.
  void commit(const std::vector<preparation>& all) {
    wire::Commit commit;
    commit.xid = all.at(0).xid;
    for (const preparation& each : all) {
      wire::Vote vote;
      vote.xid = each.xid;
      vote.branch = each.branch;
      vote.nonce = static_cast<std::int64_t>(each.nonce);
      vote.resource = "unserved";
      vote.ballot = wire::Ballot::prepared;
      EXPECT_EQ(client_.vote(vote, call_max)->verdict, wire::Verdict::taken);
      wire::Preparation& named = commit.preparations.emplace_back();
      named.branch = vote.branch;
      named.nonce = vote.nonce;
    }
    EXPECT_EQ(client_.commit(commit, call_max)->verdict, wire::Verdict::committed);
  }
  void roll_back(const preparation& one) {
    wire::Rollback rollback;
    rollback.xid = one.xid;
    EXPECT_EQ(client_.rollback(rollback, call_max)->verdict, wire::Verdict::rolled_back);
  }
  // Returns a preparation whose transaction another cluster began `age_ms` ago.
  [[nodiscard]] static preparation of_cell(std::uint32_t cell, std::uint64_t begun_ago_ms = 600'000) {
    static std::uint32_t sequence = 0;
    txn::Xid xid;
    xid.cell = cell;
    xid.incarnation = xid.term = xid.session = 1;
    xid.timeout_s = 60;
    xid.sequence = ++sequence;
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    xid.begin_ms =
        static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count()) -
        begun_ago_ms;
    return {to_string(xid), "a", sequence + std::uint64_t{5'000}};
  }

 private:
  static constexpr rpc::CallTimeout call_max{10'000};
  const vow::testing::TemporaryDirectory directory_{vow::testing::TemporaryDirectory::In::memory};
  vow::testing::CellInProcess cell_{1, directory_.path()};
  rpc::Reactor reactor_;
  rpc::Channel channel_{reactor_, {.port = cell_.leader_port()}};
  rpc::Client client_{channel_};
  std::uint64_t nonce_ = 100;
};

// Returns the cluster shared by all tests in the binary.
inline CellOfTests& shared_cell() {
  static CellOfTests cell;
  return cell;
}

}  // namespace vow::cli

#include "coordinator/service/types/recent_transactions.h"

#include <gtest/gtest.h>

namespace vow::services {
namespace {

txn::Xid numbered_xid(std::uint32_t sequence) {
  return {.cluster_id = 1,
          .epoch = 1,
          .term = 1,
          .timeout_s = 1,
          .begin_ms = 1,
          .session = 1,
          .sequence = sequence};
}

txn::Preparation numbered_preparation(std::uint64_t nonce) {
  return {*txn::BranchName::parse("a"), txn::Nonce(nonce)};
}

RecentTransactions::Entry make_entry(std::uint32_t sequence, txn::Response response, std::uint64_t at_ms) {
  RecentTransactions::Entry settled{numbered_xid(sequence), response, at_ms, {}};
  settled.branches.push_back({.preparation = numbered_preparation(sequence),
                              .resource = "stock",
                              .session = {},
                              .enlistment = 0,
                              .state = txn::OpenBranch::BranchState::finished});
  return settled;
}

const txn::Response committed{txn::Verdict::committed};
const txn::Response refused{txn::Verdict::rolled_back, txn::Reason::vote_refused};

TEST(RecentTransactions, StoresOutcome) {
  RecentTransactions recent(10);
  recent.add(make_entry(1, refused, 500));
  ASSERT_NE(recent.find(numbered_xid(1)), nullptr);
  EXPECT_EQ(recent.find(numbered_xid(1))->response, refused);
  EXPECT_EQ(recent.find(numbered_xid(1))->at_ms, 500u);
  EXPECT_EQ(recent.find(numbered_xid(2)), nullptr);
}

TEST(RecentTransactions, MatchesCommittedPreparation) {
  RecentTransactions recent(10);
  recent.add(make_entry(1, committed, 500));
  recent.add(make_entry(2, refused, 500));
  EXPECT_EQ(recent.committed_with(numbered_xid(1), numbered_preparation(1)), true);
  EXPECT_EQ(recent.committed_with(numbered_xid(1), numbered_preparation(9)), false);
  EXPECT_EQ(recent.committed_with(numbered_xid(2), numbered_preparation(2)), std::nullopt);
  EXPECT_EQ(recent.committed_with(numbered_xid(3), numbered_preparation(3)), std::nullopt);
}

TEST(RecentTransactions, EvictsOldestFirst) {
  RecentTransactions recent(3);
  for (std::uint32_t i = 1; i <= 5; ++i) recent.add(make_entry(i, committed, i));
  EXPECT_EQ(recent.size(), 3u);
  EXPECT_EQ(recent.find(numbered_xid(2)), nullptr);
  for (std::uint32_t i = 3; i <= 5; ++i) {
    ASSERT_NE(recent.find(numbered_xid(i)), nullptr);
    EXPECT_EQ(recent.find(numbered_xid(i))->xid, numbered_xid(i));
  }
}

TEST(RecentTransactions, EvictsBySize) {
  RecentTransactions recent(1'000, 50'000);
  for (std::uint32_t i = 1; i <= 5; ++i) {
    RecentTransactions::Entry entry = make_entry(i, committed, i);
    entry.branches.resize(256);
    recent.add(std::move(entry));
  }
  EXPECT_EQ(recent.size(), 2u);
  EXPECT_EQ(recent.latest(0).xid, numbered_xid(5));
}

TEST(RecentTransactions, KeepsLaterEntryOfDuplicateXid) {
  RecentTransactions recent(2);
  recent.add(make_entry(1, refused, 1));
  recent.add(make_entry(1, committed, 2));
  recent.add(make_entry(2, committed, 3));
  ASSERT_NE(recent.find(numbered_xid(1)), nullptr);
  EXPECT_EQ(recent.find(numbered_xid(1))->at_ms, 2u);
}

}  // namespace
}  // namespace vow::services

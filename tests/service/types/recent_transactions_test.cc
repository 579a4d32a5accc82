#include "coordinator/service/types/recent_transactions.h"

#include <gtest/gtest.h>

namespace vow::services {
namespace {

txn::Xid xid_of(std::uint32_t sequence) {
  return {.cell = 1,
          .incarnation = 1,
          .term = 1,
          .timeout_s = 1,
          .begin_ms = 1,
          .session = 1,
          .sequence = sequence};
}

txn::Preparation preparation_of(std::uint64_t nonce) {
  return {*txn::BranchName::from("a"), txn::Nonce(nonce)};
}

RecentTransactions::Ended ended(std::uint32_t sequence, txn::Answer answer, std::uint64_t at_ms) {
  RecentTransactions::Ended settled{xid_of(sequence), answer, at_ms, {}};
  settled.branches.push_back({.preparation = preparation_of(sequence),
                              .resource = "stock",
                              .session = {},
                              .enlistment = 0,
                              .standing = txn::OpenBranch::Standing::finished});
  return settled;
}

const txn::Answer committed{txn::Verdict::committed};
const txn::Answer refused{txn::Verdict::rolled_back, txn::Reason::vote_refused};

TEST(RecentTransactions, StoresOutcome) {
  RecentTransactions recent(10);
  recent.add(ended(1, refused, 500));
  ASSERT_NE(recent.find(xid_of(1)), nullptr);
  EXPECT_EQ(recent.find(xid_of(1))->answer, refused);
  EXPECT_EQ(recent.find(xid_of(1))->at_ms, 500u);
  EXPECT_EQ(recent.find(xid_of(2)), nullptr);
}

TEST(RecentTransactions, MatchesCommittedPreparation) {
  RecentTransactions recent(10);
  recent.add(ended(1, committed, 500));
  recent.add(ended(2, refused, 500));
  EXPECT_EQ(recent.committed_with(xid_of(1), preparation_of(1)), true);
  EXPECT_EQ(recent.committed_with(xid_of(1), preparation_of(9)), false);
  EXPECT_EQ(recent.committed_with(xid_of(2), preparation_of(2)), std::nullopt);
  EXPECT_EQ(recent.committed_with(xid_of(3), preparation_of(3)), std::nullopt);
}

TEST(RecentTransactions, EvictsOldestFirst) {
  RecentTransactions recent(3);
  for (std::uint32_t i = 1; i <= 5; ++i) recent.add(ended(i, committed, i));
  EXPECT_EQ(recent.size(), 3u);
  EXPECT_EQ(recent.find(xid_of(2)), nullptr);
  for (std::uint32_t i = 3; i <= 5; ++i) {
    ASSERT_NE(recent.find(xid_of(i)), nullptr);
    EXPECT_EQ(recent.find(xid_of(i))->xid, xid_of(i));
  }
}

TEST(RecentTransactions, KeepsLaterEntryOfDuplicateXid) {
  RecentTransactions recent(2);
  recent.add(ended(1, refused, 1));
  recent.add(ended(1, committed, 2));
  recent.add(ended(2, committed, 3));
  ASSERT_NE(recent.find(xid_of(1)), nullptr);
  EXPECT_EQ(recent.find(xid_of(1))->at_ms, 2u);
}

}  // namespace
}  // namespace vow::services

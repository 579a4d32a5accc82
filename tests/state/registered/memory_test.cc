#include "tests/state/registered/replica.h"

namespace vow::registered::test {
namespace {

using Memory = Replica;

TEST_F(Memory, EntryIsChargedToItsPrincipalOrElseToItsApplication) {
  const Open anonymous{start_ms, first, "checkout", "", "orders"};
  const Open authenticated{start_ms, second, "checkout", "orders", "shop"};
  const Register locking{.xid = second, .branch_id = 1, .data = "context", .row_hashes = rows_of({1, 2})};
  const std::size_t empty_bytes = state->bytes();
  run(anonymous);
  run(authenticated);
  run(locking);
  EXPECT_EQ(table().account_bytes(account_of("", "orders")), memory_bytes(anonymous));
  EXPECT_EQ(table().account_bytes(account_of("orders", "")),
            memory_bytes(authenticated) + memory_bytes(locking));
  EXPECT_EQ(state->bytes(), empty_bytes + table().bytes());

  commit(first);
  commit(second);
  finish(second);
  EXPECT_GT(table().account_bytes(account_of("orders", "")), 0u);
  advance_to(drop_ms);
  EXPECT_TRUE(table().accounts().empty());
  EXPECT_EQ(table().bytes(), 0u);
}

TEST_F(Memory, FinishedEntryIsSmall) {
  open(first);
  add(first, 1ull << 62, Protocol::tcc);
  lock(first, 1ull << 61, {1, 2, 3});
  commit(first);
  finish(first);
  EXPECT_LT(table().account_bytes(account_of("", "orders")), 110u);
}

TEST_F(Memory, DistinctTimeoutsCannotEscapeTheAccount) {
  checks_invariants = false;
  txn::Xid xid;
  for (std::uint32_t sequence = 1; sequence <= 2'000; ++sequence) {
    xid = xid_of(sequence);
    xid.timeout_s = 80'000 + sequence;
    open(xid);
    commit(xid);
  }
  EXPECT_LT(table().bytes(), table().account_bytes(account_of("", "orders")) * 11 / 10);
  advance_to(xid.deadline_ms() + 60'000);
  EXPECT_TRUE(table().finished().contains(xid));
  advance_to(xid.deadline_ms() + 60'000 + 820'000);
  EXPECT_EQ(table().bytes(), 0u);
}

TEST_F(Memory, OnlyFinishedEntriesAreDroppedAfterTheGracePeriod) {
  for (const txn::Xid& xid : {first, second, third}) {
    open(xid);
    add(xid, 1, Protocol::tcc);
  }
  roll_back(second);
  commit(third);
  finish(third);
  EXPECT_EQ(state->advances_due(drop_ms - 1, 9), 0u);
  advance_to(drop_ms - 1);
  EXPECT_TRUE(table().finished().contains(third));
  EXPECT_EQ(state->advances_due(drop_ms, 9), 1u);
  advance_to(drop_ms);
  EXPECT_FALSE(table().finished().contains(third));
  EXPECT_EQ(table().unfinished(), 2u);
}

TEST_F(Memory, EntriesAreDroppedInBatchesInFinishOrder) {
  constexpr auto batch = static_cast<std::uint32_t>(txn::DropQueue::max_drops_per_advance);
  checks_invariants = false;
  // Dropped entries free the first two pages, so that the order of the slots differs from the finish order.
  for (std::uint32_t sequence = batch + 1; sequence <= batch + 128; ++sequence) {
    txn::Xid brief = xid_of(sequence);
    brief.timeout_s = 1;
    open(brief);
    commit(brief);
  }
  for (std::uint32_t sequence = 0; sequence <= batch; ++sequence) open(xid_of(sequence));
  for (std::uint32_t sequence = 65; sequence <= batch; ++sequence) roll_back(xid_of(sequence));
  advance_to(drop_ms - 1);
  for (std::uint32_t sequence = 65; sequence-- > 0;) roll_back(xid_of(sequence));
  reload();
  EXPECT_EQ(state->advances_due(drop_ms, 9), 2u);
  advance_to(drop_ms);
  EXPECT_EQ(table().finished().size(), 1u);
  EXPECT_TRUE(table().finished().contains(xid_of(0)));
}

}  // namespace
}  // namespace vow::registered::test

#include "storage/log/memory_log_store.h"

#include <gtest/gtest.h>

#include "tests/storage/log/log_contract.h"
#include "tests/storage/log/log_model.h"
#include "tests/support/faulty_log_store.h"

namespace vow::storage {
namespace {

// A medium in which each write is a single step and memory survives a crash.
class MemoryMedium final : public LogMedium {
 public:
  explicit MemoryMedium(std::uint64_t seed) : random_(seed) {}

  Result<void> create(Identity identity) override {
    store_ = std::make_unique<FaultyLogStore>(identity);
    return {};
  }
  Result<void> reopen_after_crash() override {
    store_->reopen();
    return {};
  }
  Result<void> reopen_after_power_loss() override { return reopen_after_crash(); }
  LogStore& store() override { return *store_; }
  void set_full(bool full) override { store_->set_full(full); }
  void fail_next(Call) override { store_->fail_write(0, random_outcome()); }
  void crash_after(std::uint64_t steps) override { store_->fail_write(steps, random_outcome()); }
  bool has_crashed() const override { return store_->is_broken(); }
  bool close_and_flip_bit(Random&) override { return false; }

 private:
  FaultyLogStore::WriteOutcome random_outcome() {
    return random_.chance(0.5) ? FaultyLogStore::WriteOutcome::stored : FaultyLogStore::WriteOutcome::lost;
  }

  Random random_;
  std::unique_ptr<FaultyLogStore> store_;
};

INSTANTIATE_TEST_SUITE_P(Memory, LogContract,
                         ::testing::Values(LogFactory{
                             "Reference",
                             [](std::uint64_t seed) { return std::make_unique<MemoryMedium>(seed); }}),
                         factory_name);

// Each test violates a rule on a log that has entries 1 to 3 and is compacted to 1.
class MemoryLogStoreRules : public ::testing::Test {
 protected:
  MemoryLogStoreRules() {
    make_checks_throw();
    const std::vector<LogWrite> history = {{.hard_state = HardState{Term(5), NodeId(1)},
                                            .entries = {entry(1, 4), entry(2, 4), entry(3, 5)},
                                            .compact_to = LogPosition{Index(1), Term(4)}}};
    EXPECT_TRUE(store_.write(history).ok());
  }

  void expect_check_fails(LogWrite write) {
    EXPECT_THROW((void)store_.write(std::vector<LogWrite>{std::move(write)}), CheckFailed);
  }

  MemoryLogStore store_{Identity{ClusterId(1), NodeId(1)}};
};

TEST_F(MemoryLogStoreRules, TermsNeverDecrease) {
  expect_check_fails({.hard_state = HardState{Term(4), NodeId(1)}});
  expect_check_fails({.entries = {entry(4, 4)}});
}

TEST_F(MemoryLogStoreRules, VoteNeverChanges) {
  expect_check_fails({.hard_state = HardState{Term(5), NodeId(2)}});
  expect_check_fails({.hard_state = HardState{Term(5), NodeId(0)}});
}

TEST_F(MemoryLogStoreRules, EntriesAreContiguous) {
  expect_check_fails({.entries = {entry(5, 5)}});
  expect_check_fails({.entries = {entry(3, 5)}});
  expect_check_fails({.entries = {entry(4, 5), entry(6, 5)}});
}

TEST_F(MemoryLogStoreRules, CompactedEntriesAreInaccessible) {
  expect_check_fails({.truncate_from = Index(1)});
  expect_check_fails({.restart_at = LogPosition{Index(0), Term(0)}});
  expect_check_fails({.compact_to = LogPosition{Index(0), Term(0)}});
  EXPECT_THROW((void)store_.read(Index(1), 100), CheckFailed);
}

TEST_F(MemoryLogStoreRules, PositionsMustBeInLog) {
  expect_check_fails({.compact_to = LogPosition{Index(2), Term(5)}});
  expect_check_fails({.compact_to = LogPosition{Index(4), Term(5)}});
  expect_check_fails({.truncate_from = Index(5)});
}

}  // namespace
}  // namespace vow::storage

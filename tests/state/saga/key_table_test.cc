#include "coordinator/state/saga/key_table.h"

#include <gtest/gtest.h>

namespace vow::sagas {
namespace {

class KeyTableTest : public ::testing::Test {
 protected:
  static constexpr std::uint64_t start_ms = 1'700'000'000'000;
  static constexpr std::size_t unlimited = SIZE_MAX;

  static SagaId id_of(std::uint32_t number) {
    SagaId id;
    id.xid.sequence = number;
    return id;
  }
  bool add(std::uint32_t number, bool is_generated = false, const std::string& principal = "") {
    return table_.insert({principal, {number}, {}, id_of(number), is_generated});
  }
  void complete(std::uint32_t number, std::uint64_t at_ms, const std::string& result = "7") {
    Saga saga({.name = "order", .is_code = true, .key = StartKey()}, start_ms);
    ASSERT_TRUE(saga.close(0, result));
    table_.finish(id_of(number), saga, at_ms);
  }
  // Applies all commands that a leader would propose at this time, and returns the number of remaining keys.
  std::size_t keys_at(std::uint64_t now_ms, std::size_t target_bytes = unlimited) {
    while (const auto command = table_.next_expiry(now_ms, target_bytes)) {
      if (!table_.expire(*command)) return SIZE_MAX;
    }
    return table_.size();
  }

  KeyTable table_;
};

TEST_F(KeyTableTest, KeyIsUniqueForItsPrincipal) {
  EXPECT_TRUE(add(1, false, "cert:a"));
  EXPECT_FALSE(table_.insert({"cert:a", {1}, {}, id_of(2)}));
  EXPECT_TRUE(table_.insert({"cert:b", {1}, {}, id_of(3)}));
  EXPECT_EQ(table_.find("cert:a", {1})->saga, id_of(1));
  EXPECT_EQ(table_.find("cert:b", {1})->saga, id_of(3));
  EXPECT_EQ(table_.find("cert:a", {1, 1}), nullptr) << "the whole hash counts";
}

TEST_F(KeyTableTest, KeepsGeneratedKeysForTenMinutesAndOthersForADay) {
  add(1, true);
  add(2);
  add(3, true);  // never finishes
  complete(1, start_ms);
  complete(2, start_ms);
  EXPECT_EQ(keys_at(start_ms + 600'000, 0), 3u);
  EXPECT_EQ(keys_at(start_ms + 660'000), 2u);
  EXPECT_EQ(table_.find(id_of(2))->detail, "7");
  EXPECT_EQ(keys_at(start_ms + KeyTable::max_retention_ms), 2u);
  EXPECT_EQ(keys_at(start_ms + KeyTable::max_retention_ms + 1'000), 1u);
  EXPECT_FALSE(table_.find(id_of(3))->is_finished());
}

TEST_F(KeyTableTest, ExpiresTheOldestKeysUntilTheRestFits) {
  for (std::uint32_t number = 1; number <= 10; ++number) {
    add(number, false, "cert:a");
    complete(number, start_ms + number * std::uint64_t{1'000}, std::string(10'000, '7'));
  }
  EXPECT_GT(table_.principal_bytes("cert:a"), 100'000u);
  EXPECT_EQ(keys_at(start_ms + 700'000, 35'000), 3u);
  EXPECT_NE(table_.find(id_of(8)), nullptr);
  EXPECT_EQ(keys_at(start_ms + 700'000, 0), 0u);
  EXPECT_EQ(table_.bytes(), 0u);
}

TEST_F(KeyTableTest, OneCommandRemovesALimitedBatch) {
  for (std::uint32_t number = 1; number <= 10'000; ++number) {
    add(number, true);
    complete(number, start_ms + number);
  }
  EXPECT_TRUE(table_.expire(table_.next_expiry(start_ms + 700'000, unlimited).value()));
  EXPECT_GE(table_.size(), 5'000u);
  EXPECT_EQ(keys_at(start_ms + 700'000), 0u);
}

TEST_F(KeyTableTest, TimeResetRestartsTheRetention) {
  add(1, true);
  complete(1, start_ms + 365 * KeyTable::max_retention_ms);
  table_.reset_time(start_ms);
  EXPECT_EQ(keys_at(start_ms + 600'000), 1u);
  EXPECT_EQ(keys_at(start_ms + 660'000), 0u);
}

}  // namespace
}  // namespace vow::sagas

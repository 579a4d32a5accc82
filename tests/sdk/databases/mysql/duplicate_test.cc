// Tests that a duplicate request never commits beside the original.
#include <atomic>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/fixture.h"

namespace vow::mysql {
namespace {

class DuplicateRequest : public OnSharedServer {
 protected:
  // Returns the code of the duplicate's error. Only its marker conflicts with the original.
  [[nodiscard]] std::string prepare_duplicate(const preparation& original) const {
    const error cause = error_of([&] { (void)database_.prepared_payment(new_preparation(original), 2); });
    EXPECT_TRUE(cause.retryable()) << cause.what();
    return cause.code();
  }
};

TEST_F(DuplicateRequest, FindsPreparationOfExitedProcess) {
  const preparation id = new_preparation();
  (void)database_.prepared_payment(id);
  EXPECT_EQ(prepare_duplicate(id), "VOW-5231");

  database_.adapter().commit_prepared(id);
  EXPECT_EQ(prepare_duplicate(id), "VOW-5012");
  EXPECT_EQ(database_.cents(1), "99");
  EXPECT_EQ(database_.cents(2), "100");
}

TEST_F(DuplicateRequest, RetrySucceedsAfterRollback) {
  const preparation id = new_preparation();
  database_.prepared_payment(id)->rollback();
  database_.prepared_payment(new_preparation(id))->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(DuplicateRequest, IgnoresOtherBranches) {
  const preparation id = new_preparation();
  const auto first = database_.prepared_payment(id, 1);
  preparation sibling = new_preparation(id);
  sibling.branch = "orders";
  const auto second = database_.begin_payment(sibling, 2);
  EXPECT_EQ(second->prepare(), prepare_result::prepared);
  first->commit();
  second->commit();
}

TEST_F(DuplicateRequest, OnlyOneConcurrentDuplicateCommits) {
  for (int round = 0; round < 5; ++round) {
    const preparation id = new_preparation();
    std::vector<std::jthread> threads;
    for (int i = 0; i < 9; ++i) {
      threads.emplace_back([&, i] {
        try {
          database_.prepared_payment(new_preparation(id), 1 + i % 3)->commit();
        } catch (const error& cause) {
          EXPECT_TRUE(cause.retryable()) << cause.what();
        }
      });
    }
  }
  EXPECT_EQ(database_.sql("SELECT SUM(cents) FROM accounts")[0][0], "295");
}

}  // namespace
}  // namespace vow::mysql

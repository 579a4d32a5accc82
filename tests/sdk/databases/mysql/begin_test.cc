// Tests that a duplicate request neither repeats the work nor blocks on the original.
#include <atomic>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/fixture.h"

namespace vow::mysql {
namespace {

class DuplicateRequest : public OnSharedServer {
 protected:
  enum class result : std::uint8_t { begun, prepared, active_elsewhere };
  // Begins the same branch with a new nonce.
  [[nodiscard]] result begin_duplicate(const preparation& source) {
    try {
      last_ = begin(database_.adapter(), new_preparation(source));
      return result::begun;
    } catch (const already_prepared& cause) {
      found_ = cause.existing();
      return result::prepared;
    } catch (const error& cause) {
      EXPECT_EQ(cause.code(), "VOW-5248");
      return result::active_elsewhere;
    }
  }

  std::unique_ptr<branch> last_;  // the last branch begun
  preparation found_;             // the existing preparation
};

TEST_F(DuplicateRequest, RejectedWhileOriginalIsActive) {
  const preparation id = new_preparation();
  const auto first = database_.begin_payment(id);
  EXPECT_EQ(begin_duplicate(id), result::active_elsewhere);
  EXPECT_EQ(first->prepare(), prepare_result::prepared);
  first->rollback();
}

TEST_F(DuplicateRequest, ReturnsExistingPreparation) {
  const preparation id = new_preparation();
  const auto first = database_.prepared_payment(id);
  EXPECT_EQ(begin_duplicate(id), result::prepared);
  EXPECT_EQ(found_, id);
  first->commit();
}

TEST_F(DuplicateRequest, FindsPreparationOfExitedProcess) {
  const preparation id = new_preparation();
  {
    const auto first = database_.prepared_payment(id);
  }
  ASSERT_TRUE(eventually([&] { return begin_duplicate(id) == result::prepared; }));
  database_.adapter().rollback_prepared(id);
}

TEST_F(DuplicateRequest, BeginsAfterOriginalFinishes) {
  const preparation id = new_preparation();
  database_.prepared_payment(id)->commit();
  EXPECT_EQ(begin_duplicate(id), result::begun);
  last_->rollback();
  EXPECT_EQ(begin_duplicate(id), result::begun);
}

TEST_F(DuplicateRequest, BeginsAfterOriginalIsAbandoned) {
  const preparation id = new_preparation();
  {
    const auto lost = database_.begin_payment(id);
  }
  ASSERT_TRUE(eventually([&] { return begin_duplicate(id) == result::begun; }));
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

TEST_F(DuplicateRequest, OnlyOneConcurrentDuplicateRuns) {
  constexpr int requests = 12;
  for (int round = 0; round < 10; ++round) {
    const preparation id = new_preparation();
    std::vector<preparation> names;
    for (int i = 0; i < requests; ++i) names.push_back(new_preparation(id));
    std::vector<std::unique_ptr<branch>> started(requests);
    std::vector<std::jthread> threads;
    std::atomic<int> active = 0;
    for (int i = 0; i < requests; ++i) {
      threads.emplace_back([&, i] {
        try {
          started[i] = begin(database_.adapter(), names[i]);
        } catch (const error& cause) {
          EXPECT_EQ(cause.code(), "VOW-5248") << cause.what();
          return;
        }
        ++active;
        run(db(*started[i]), "UPDATE accounts SET cents = cents - 1 WHERE id = 1");
        EXPECT_EQ(started[i]->prepare(), prepare_result::prepared);
      });
    }
    threads.clear();
    EXPECT_EQ(active, 1);
    for (const auto& item : started) {
      if (item != nullptr) item->commit();
    }
  }
  EXPECT_EQ(database_.cents(1), "90");
}

}  // namespace
}  // namespace vow::mysql

// Tests that a duplicate request neither repeats the work nor blocks on the original.
#include <atomic>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/fixture.h"

namespace vow::mysql {
namespace {

class Repetition : public OnSharedServer {
 protected:
  enum class result : std::uint8_t { begun, there_already, another_is_at_it };
  // Begins the same branch with a new nonce.
  [[nodiscard]] result again(const preparation& of) {
    try {
      last_ = begin(database_.served(), new_preparation(of));
      return result::begun;
    } catch (const already_prepared& why) {
      found_ = why.which();
      return result::there_already;
    } catch (const error& why) {
      EXPECT_EQ(why.code(), "VOW-5248");
      return result::another_is_at_it;
    }
  }

  std::unique_ptr<branch> last_;  // the last branch begun
  preparation found_;             // the existing preparation
};

TEST_F(Repetition, RejectedWhileOriginalIsActive) {
  const preparation as = new_preparation();
  const auto first = database_.paid(as);
  EXPECT_EQ(again(as), result::another_is_at_it);
  EXPECT_EQ(first->prepare(), ballot::prepared);
  first->rollback();
}

TEST_F(Repetition, ReturnsExistingPreparation) {
  const preparation as = new_preparation();
  const auto first = database_.prepared_payment(as);
  EXPECT_EQ(again(as), result::there_already);
  EXPECT_EQ(found_, as);
  first->commit();
}

TEST_F(Repetition, FindsPreparationOfExitedProcess) {
  const preparation as = new_preparation();
  { const auto first = database_.prepared_payment(as); }
  ASSERT_TRUE(eventually([&] { return again(as) == result::there_already; }));
  database_.served().rollback_prepared(as);
}

TEST_F(Repetition, BeginsAfterOriginalFinishes) {
  const preparation as = new_preparation();
  database_.prepared_payment(as)->commit();
  EXPECT_EQ(again(as), result::begun);
  last_->rollback();
  EXPECT_EQ(again(as), result::begun);
}

TEST_F(Repetition, BeginsAfterOriginalIsAbandoned) {
  const preparation as = new_preparation();
  { const auto lost = database_.paid(as); }
  ASSERT_TRUE(eventually([&] { return again(as) == result::begun; }));
}

TEST_F(Repetition, IgnoresOtherBranches) {
  const preparation as = new_preparation();
  const auto first = database_.prepared_payment(as, 1);
  preparation sibling = new_preparation(as);
  sibling.branch = "orders";
  const auto second = database_.paid(sibling, 2);
  EXPECT_EQ(second->prepare(), ballot::prepared);
  first->commit();
  second->commit();
}

TEST_F(Repetition, OnlyOneConcurrentDuplicateRuns) {
  constexpr int requests = 12;
  for (int round = 0; round < 10; ++round) {
    const preparation as = new_preparation();
    std::vector<preparation> names;
    for (int i = 0; i < requests; ++i) names.push_back(new_preparation(as));
    std::vector<std::unique_ptr<branch>> begun(requests);
    std::vector<std::jthread> threads;
    std::atomic<int> at_work = 0;
    for (int i = 0; i < requests; ++i) {
      threads.emplace_back([&, i] {
        try {
          begun[i] = begin(database_.served(), names[i]);
        } catch (const error& why) {
          EXPECT_EQ(why.code(), "VOW-5248") << why.what();
          return;
        }
        ++at_work;
        run(db(*begun[i]), "UPDATE accounts SET cents = cents - 1 WHERE id = 1");
        EXPECT_EQ(begun[i]->prepare(), ballot::prepared);
      });
    }
    threads.clear();
    EXPECT_EQ(at_work, 1);
    for (const auto& each : begun) {
      if (each != nullptr) each->commit();
    }
  }
  EXPECT_EQ(database_.cents(1), "90");
}

}  // namespace
}  // namespace vow::mysql

// Tests the choice of victims for deadlocks across databases.
#include "coordinator/service/txn/deadlock_detector.h"

#include <ctime>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/random.h"

namespace vow::services {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;

const txn::SessionNumber first_session(1);
const txn::SessionNumber second_session(2);

wire::LockWait wait(const std::string& xid, std::int64_t start_time_ms,
                    std::vector<std::string> held_resources, const std::string& awaited_resource) {
  wire::LockWait entry;
  entry.xid = xid;
  entry.start_time_ms = start_time_ms;
  entry.held_resources = std::move(held_resources);
  entry.awaited_resource = awaited_resource;
  return entry;
}

class DeadlocksTest : public ::testing::Test {
 protected:
  using Victims =
      std::vector<std::pair<std::string, std::string>>;  // each victim and its conflicting transaction
  Victims report(txn::SessionNumber from, std::vector<wire::LockWait> waits) {
    now_ms += DeadlockDetector::search_interval_ms;
    Victims all;
    const auto found = deadlocks.report(from, std::move(waits), now_ms);
    for (const wire::DeadlockVictim& item : found.value()) all.emplace_back(item.xid, item.conflicts_with);
    return all;
  }
  CallBudget budget;
  Ledger ledger{{}, budget};
  DeadlockDetector deadlocks{ledger};
  std::uint64_t now_ms = 1'000;
};

TEST_F(DeadlocksTest, YoungerTransactionIsVictim) {
  EXPECT_THAT(report(first_session, {wait("old", 10, {"a"}, "b")}), IsEmpty());
  EXPECT_THAT(report(second_session, {wait("young", 20, {"b"}, "a")}), ElementsAre(Pair("young", "old")));
  EXPECT_THAT(report(first_session, {wait("old", 10, {"a"}, "b")}), IsEmpty());
  EXPECT_EQ(deadlocks.victim_count(), 1u);
}

TEST_F(DeadlocksTest, HigherXidBreaksTie) {
  EXPECT_THAT(report(first_session, {wait("x1", 10, {"a"}, "b"), wait("x2", 10, {"b"}, "a")}),
              ElementsAre(Pair("x2", "x1")));
}

TEST_F(DeadlocksTest, ConsistentLockOrderHasNoVictim) {
  EXPECT_THAT(report(first_session, {wait("x1", 10, {"a"}, "b"), wait("x2", 20, {"a"}, "b"),
                                     wait("x3", 30, {"a", "b"}, "c"), wait("x4", 40, {"b"}, "c")}),
              IsEmpty());
}

// The database detects these deadlocks itself.
TEST_F(DeadlocksTest, IgnoresSelfEdges) {
  EXPECT_THAT(report(first_session, {wait("x1", 10, {"a", "b"}, "a"), wait("x2", 20, {"a", "b"}, "a")}),
              IsEmpty());
}

TEST_F(DeadlocksTest, DetectsLongCycle) {
  const std::vector<std::string> all = {"a", "b", "c", "d", "e"};
  std::vector<wire::LockWait> waits;
  for (std::size_t i = 0; i < all.size(); ++i)
    waits.push_back(wait("x" + std::to_string(i), 50 - static_cast<std::int64_t>(i), {all[i]},
                         all[(i + 1) % all.size()]));
  EXPECT_THAT(report(first_session, waits), ElementsAre(Pair("x0", "x1")));
  waits.pop_back();
  EXPECT_THAT(report(first_session, waits), IsEmpty());
}

TEST_F(DeadlocksTest, ResolvesSeveralCyclesInOneSearch) {
  EXPECT_THAT(report(first_session, {wait("x1", 10, {"a"}, "b"), wait("x2", 20, {"b"}, "a"),
                                     wait("x3", 30, {"c"}, "d"), wait("x4", 40, {"d"}, "c")}),
              ElementsAre(Pair("x2", "x1"), Pair("x4", "x3")));
}

// Concurrent calls to two services may both wait.
TEST_F(DeadlocksTest, ParallelWaitsAreNotDeadlock) {
  EXPECT_THAT(report(first_session, {wait("x1", 10, {"a"}, "b")}), IsEmpty());
  EXPECT_THAT(report(second_session, {wait("x1", 10, {"a"}, "c")}), IsEmpty());
  EXPECT_THAT(report(first_session, {wait("x1", 10, {"a"}, "b"), wait("x2", 20, {"c"}, "a")}),
              ElementsAre(Pair("x2", "x1")));
}

TEST_F(DeadlocksTest, ReturnsVictimWhileItWaits) {
  const auto old = wait("old", 10, {"a"}, "b");
  const auto young = wait("young", 20, {"b"}, "a");
  const auto youngest = wait("youngest", 30, {"b"}, "a");
  for (int i = 0; i < 3; ++i) {
    EXPECT_THAT(report(first_session, {old, young, youngest}),
                ElementsAre(Pair("young", "old"), Pair("youngest", "old")));
  }
  EXPECT_THAT(report(first_session, {old, young}), ElementsAre(Pair("young", "old")));
  EXPECT_THAT(report(first_session, {old}), IsEmpty());
  EXPECT_EQ(deadlocks.victim_count(), 2u);
}

TEST_F(DeadlocksTest, ReportsExpire) {
  EXPECT_THAT(report(first_session, {wait("old", 10, {"a"}, "b")}), IsEmpty());
  now_ms += DeadlockDetector::report_ttl_ms;
  EXPECT_THAT(report(second_session, {wait("young", 20, {"b"}, "a")}), IsEmpty());
}

TEST_F(DeadlocksTest, RejectsReportsOverLimit) {
  const std::vector<wire::LockWait> all(ledger.usage(Limit::lock_waits).max / 2, wait("x", 10, {"a"}, "b"));
  EXPECT_TRUE(deadlocks.report(first_session, all, now_ms));
  EXPECT_TRUE(deadlocks.report(first_session, all, now_ms)) << "it replaces the first";
  EXPECT_FALSE(deadlocks.report(second_session, {wait("y", 10, {"a"}, "b")}, now_ms));
  EXPECT_TRUE(deadlocks.report(first_session, {}, now_ms));
  EXPECT_TRUE(deadlocks.report(second_session, {wait("y", 10, {"a"}, "b")}, now_ms));
}

// No report can monopolize the loop.
TEST_F(DeadlocksTest, BoundsSearch) {
  std::vector<wire::LockWait> waits;
  for (int i = 0; i < 300; ++i) {
    std::vector<std::string> held_resources;
    for (int index = 0; index < 64; ++index) held_resources.push_back("r" + std::to_string(i * 64 + index));
    waits.push_back(wait("x", 10, held_resources, "w" + std::to_string(i)));
  }
  const std::clock_t start = std::clock();
  EXPECT_THAT(report(first_session, waits), IsEmpty());
  EXPECT_LT(std::clock() - start, 2 * CLOCKS_PER_SEC) << "300 x 19,200 edges";
}

// Simulates transactions that lock rows in random databases and retry when chosen as victims.
TEST_F(DeadlocksTest, AllCommitAndOldestIsNeverVictim) {
  struct Client {
    std::vector<int> wants{};  // databases, in locking order
    std::size_t held_count = 0;
    std::int64_t start_time_ms = 0;
    std::string follows{};  // the retry waits for this transaction to finish
  };
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    Random random(seed);
    deadlocks = DeadlockDetector(ledger);
    const auto databases = static_cast<int>(2 + random.below(4));
    std::map<std::string, Client> clients;
    for (int i = 0; i < 12; ++i) {
      Client entry;
      std::set<int> chosen;
      while (chosen.size() < 2)
        for (int index = 0; index < databases; ++index)
          if (random.below(2) == 0 && chosen.insert(index).second) entry.wants.push_back(index);
      for (std::size_t position = entry.wants.size(); position > 1; --position)
        std::swap(entry.wants[position - 1], entry.wants[random.below(position)]);
      entry.start_time_ms = static_cast<std::int64_t>(random.below(5));
      clients["x" + std::to_string(i)] = entry;
    }
    std::map<int, std::string> holds;  // one row in each database
    const auto release_locks = [&](const std::string& xid) {
      std::erase_if(holds, [&](const auto& item) { return item.second == xid; });
    };
    for (int step = 0; !clients.empty(); ++step) {
      ASSERT_LT(step, 10'000) << "seed " << seed << " does not end";
      std::vector<wire::LockWait> waits;
      std::optional<std::pair<std::int64_t, std::string>> oldest;
      std::vector<std::string> done;
      for (auto& [xid, client] : clients) {
        const std::pair age(client.start_time_ms, xid);
        if (!oldest || age < *oldest) oldest = age;
        if (clients.contains(client.follows)) continue;
        if (client.held_count == client.wants.size()) {
          done.push_back(xid);
        } else if (holds.emplace(client.wants[client.held_count], xid).second) {
          ++client.held_count;
        } else {
          std::vector<std::string> held_resources;
          for (std::size_t i = 0; i < client.held_count; ++i)
            held_resources.push_back(std::to_string(client.wants[i]));
          waits.push_back(wait(xid, client.start_time_ms, held_resources,
                               std::to_string(client.wants[client.held_count])));
        }
      }
      for (const std::string& xid : done) {
        release_locks(xid);
        clients.erase(xid);
      }
      for (const auto& [xid, to] : report(first_session, waits)) {
        EXPECT_NE(xid, oldest->second) << "seed " << seed;
        release_locks(xid);
        clients.at(xid).held_count = 0;
        clients.at(xid).follows = to;
      }
    }
  }
}

}  // namespace
}  // namespace vow::services

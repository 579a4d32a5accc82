// Tests the choice of victims for deadlocks across databases.
#include "coordinator/service/txn/deadlock_detector.h"

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/common/base/random.h"

namespace vow::services {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;

const txn::SessionNumber one_process(1);
const txn::SessionNumber another(2);

wire::Wait wait(const std::string& xid, std::int64_t begun_ms, std::vector<std::string> works_in,
                const std::string& waits_in) {
  wire::Wait one;
  one.xid = xid;
  one.begun_ms = begun_ms;
  one.works_in = std::move(works_in);
  one.waits_in = waits_in;
  return one;
}

class DeadlocksTest : public ::testing::Test {
 protected:
  using Victims = std::vector<std::pair<std::string, std::string>>;  // each victim and its conflicting transaction
  Victims report(txn::SessionNumber from, std::vector<wire::Wait> waits) {
    now_ms += Deadlocks::look_every_ms;
    Victims all;
    const auto found = deadlocks.report(from, std::move(waits), now_ms);
    for (const wire::Victim& each : found.value()) all.emplace_back(each.xid, each.gives_way_to);
    return all;
  }
  Deadlocks deadlocks;
  std::uint64_t now_ms = 1'000;
};

TEST_F(DeadlocksTest, YoungerTransactionIsVictim) {
  EXPECT_THAT(report(one_process, {wait("old", 10, {"a"}, "b")}), IsEmpty());
  EXPECT_THAT(report(another, {wait("young", 20, {"b"}, "a")}), ElementsAre(Pair("young", "old")));
  EXPECT_THAT(report(one_process, {wait("old", 10, {"a"}, "b")}), IsEmpty());
  EXPECT_EQ(deadlocks.found(), 1u);
}

TEST_F(DeadlocksTest, HigherXidBreaksTie) {
  EXPECT_THAT(report(one_process, {wait("x1", 10, {"a"}, "b"), wait("x2", 10, {"b"}, "a")}),
              ElementsAre(Pair("x2", "x1")));
}

TEST_F(DeadlocksTest, ConsistentLockOrderHasNoVictim) {
  EXPECT_THAT(report(one_process, {wait("x1", 10, {"a"}, "b"), wait("x2", 20, {"a"}, "b"),
                                   wait("x3", 30, {"a", "b"}, "c"), wait("x4", 40, {"b"}, "c")}),
              IsEmpty());
}

// The database detects these deadlocks itself.
TEST_F(DeadlocksTest, IgnoresSelfEdges) {
  EXPECT_THAT(report(one_process, {wait("x1", 10, {"a", "b"}, "a"), wait("x2", 20, {"a", "b"}, "a")}),
              IsEmpty());
}

TEST_F(DeadlocksTest, DetectsLongCycle) {
  const std::vector<std::string> all = {"a", "b", "c", "d", "e"};
  std::vector<wire::Wait> waits;
  for (std::size_t i = 0; i < all.size(); ++i)
    waits.push_back(wait("x" + std::to_string(i), 50 - static_cast<std::int64_t>(i), {all[i]},
                         all[(i + 1) % all.size()]));
  EXPECT_THAT(report(one_process, waits), ElementsAre(Pair("x0", "x1")));
  waits.pop_back();
  EXPECT_THAT(report(one_process, waits), IsEmpty());
}

TEST_F(DeadlocksTest, ResolvesSeveralCyclesInOneSearch) {
  EXPECT_THAT(report(one_process, {wait("x1", 10, {"a"}, "b"), wait("x2", 20, {"b"}, "a"),
                                   wait("x3", 30, {"c"}, "d"), wait("x4", 40, {"d"}, "c")}),
              ElementsAre(Pair("x2", "x1"), Pair("x4", "x3")));
}

// Concurrent calls to two services may both wait.
TEST_F(DeadlocksTest, ParallelWaitsAreNotDeadlock) {
  EXPECT_THAT(report(one_process, {wait("x1", 10, {"a"}, "b")}), IsEmpty());
  EXPECT_THAT(report(another, {wait("x1", 10, {"a"}, "c")}), IsEmpty());
  EXPECT_THAT(report(one_process, {wait("x1", 10, {"a"}, "b"), wait("x2", 20, {"c"}, "a")}),
              ElementsAre(Pair("x2", "x1")));
}

TEST_F(DeadlocksTest, ReturnsVictimWhileItWaits) {
  const auto old = wait("old", 10, {"a"}, "b");
  const auto young = wait("young", 20, {"b"}, "a");
  const auto youngest = wait("youngest", 30, {"b"}, "a");
  for (int i = 0; i < 3; ++i) {
    EXPECT_THAT(report(one_process, {old, young, youngest}),
                ElementsAre(Pair("young", "old"), Pair("youngest", "old")));
  }
  EXPECT_THAT(report(one_process, {old, young}), ElementsAre(Pair("young", "old")));
  EXPECT_THAT(report(one_process, {old}), IsEmpty());
  EXPECT_EQ(deadlocks.found(), 2u);
}

TEST_F(DeadlocksTest, ReportsExpire) {
  EXPECT_THAT(report(one_process, {wait("old", 10, {"a"}, "b")}), IsEmpty());
  now_ms += Deadlocks::valid_ms;
  EXPECT_THAT(report(another, {wait("young", 20, {"b"}, "a")}), IsEmpty());
}

TEST_F(DeadlocksTest, RejectsReportsOverLimit) {
  const std::vector<wire::Wait> all(Deadlocks::names_max / 2, wait("x", 10, {"a"}, "b"));
  EXPECT_TRUE(deadlocks.report(one_process, all, now_ms));
  EXPECT_TRUE(deadlocks.report(one_process, all, now_ms)) << "it replaces the first";
  EXPECT_FALSE(deadlocks.report(another, {wait("y", 10, {"a"}, "b")}, now_ms));
  EXPECT_TRUE(deadlocks.report(one_process, {}, now_ms));
  EXPECT_TRUE(deadlocks.report(another, {wait("y", 10, {"a"}, "b")}, now_ms));
}

// No report can monopolize the loop.
TEST_F(DeadlocksTest, BoundsSearch) {
  std::vector<wire::Wait> waits;
  for (int i = 0; i < 300; ++i) {
    std::vector<std::string> works_in;
    for (int in = 0; in < 64; ++in) works_in.push_back("r" + std::to_string(i * 64 + in));
    waits.push_back(wait("x", 10, works_in, "w" + std::to_string(i)));
  }
  const auto begun = std::chrono::steady_clock::now();
  EXPECT_THAT(report(one_process, waits), IsEmpty());
  EXPECT_LT(std::chrono::steady_clock::now() - begun, std::chrono::seconds(2)) << "300 x 19,200 edges";
}

// Simulates transactions that lock rows in random databases and retry when chosen as victims.
TEST_F(DeadlocksTest, AllCommitAndOldestIsNeverVictim) {
  struct Client {
    std::vector<int> wants{};  // databases, in locking order
    std::size_t has = 0;
    std::int64_t begun_ms = 0;
    std::string follows{};  // the retry waits for this transaction to finish
  };
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    Random random(seed);
    deadlocks = Deadlocks();
    const auto databases = static_cast<int>(2 + random.below(4));
    std::map<std::string, Client> clients;
    for (int i = 0; i < 12; ++i) {
      Client one;
      std::set<int> chosen;
      while (chosen.size() < 2)
        for (int in = 0; in < databases; ++in)
          if (random.below(2) == 0 && chosen.insert(in).second) one.wants.push_back(in);
      for (std::size_t at = one.wants.size(); at > 1; --at)
        std::swap(one.wants[at - 1], one.wants[random.below(at)]);
      one.begun_ms = static_cast<std::int64_t>(random.below(5));
      clients["x" + std::to_string(i)] = one;
    }
    std::map<int, std::string> holds;  // one row in each database
    const auto let_go = [&](const std::string& xid) {
      std::erase_if(holds, [&](const auto& each) { return each.second == xid; });
    };
    for (int step = 0; !clients.empty(); ++step) {
      ASSERT_LT(step, 10'000) << "seed " << seed << " does not end";
      std::vector<wire::Wait> waits;
      std::optional<std::pair<std::int64_t, std::string>> oldest;
      std::vector<std::string> done;
      for (auto& [xid, client] : clients) {
        const std::pair age(client.begun_ms, xid);
        if (!oldest || age < *oldest) oldest = age;
        if (clients.contains(client.follows)) continue;
        if (client.has == client.wants.size()) {
          done.push_back(xid);
        } else if (holds.emplace(client.wants[client.has], xid).second) {
          ++client.has;
        } else {
          std::vector<std::string> works_in;
          for (std::size_t i = 0; i < client.has; ++i) works_in.push_back(std::to_string(client.wants[i]));
          waits.push_back(wait(xid, client.begun_ms, works_in, std::to_string(client.wants[client.has])));
        }
      }
      for (const std::string& xid : done) {
        let_go(xid);
        clients.erase(xid);
      }
      for (const auto& [xid, to] : report(one_process, waits)) {
        EXPECT_NE(xid, oldest->second) << "seed " << seed;
        let_go(xid);
        clients.at(xid).has = 0;
        clients.at(xid).follows = to;
      }
    }
  }
}

}  // namespace
}  // namespace vow::services

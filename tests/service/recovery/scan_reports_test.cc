#include "coordinator/service/recovery/scan_reports.h"

#include <gmock/gmock.h>

namespace vow::services {
namespace {

class ScanReportsTest : public ::testing::Test {
 protected:
  ScanReportsTest() {
    request.scan.resource = "db";
    request.scan.process = "first";
  }
  // Sends a page with `count` stuck branches.
  bool send(std::size_t count, std::int32_t page = 1, bool has_more = false) {
    request.scan.page = page;
    request.scan.has_more = has_more;
    request.scan.branches.resize(count);
    return reports.record(request, std::vector(count, Ruling{.stuck = StuckCause()}), now_ms);
  }
  std::size_t stuck() const {
    const ScanReport* const report = reports.find("db");
    return report == nullptr || report->stuck.empty() ? 0 : report->stuck.begin()->second.count;
  }
  void pass(std::uint64_t ms, bool is_served) {
    reports.sweep(now_ms += ms,
                  [&](const std::string&) { return is_served ? Presence::service : Presence::none; });
  }
  // Reports new resources until one is not admitted, and returns their number.
  std::size_t fill(const std::string& principal, std::size_t stuck_branches) {
    request.principal = principal;
    for (std::size_t added = 0;; ++added) {
      request.scan.resource = principal + std::to_string(stuck_branches) + "-" + std::to_string(added);
      const bool is_recorded = send(stuck_branches);
      if (reports.find(request.scan.resource) != nullptr) continue;
      EXPECT_EQ(is_recorded, stuck_branches == 0);
      return added;
    }
  }

  CallBudget budget;
  Ledger ledger{{}, budget};
  ScanReports reports{ledger};
  ReconcileRequest request;
  std::uint64_t now_ms = 1'000'000;
};

TEST_F(ScanReportsTest, AddsUpThePagesOfAScan) {
  send(2, 1, true);
  EXPECT_EQ(stuck(), 2u);
  send(0, 0);  // a query between the pages
  send(3, 2);
  EXPECT_EQ(stuck(), 5u);
  send(1);
  EXPECT_EQ(stuck(), 1u);
}

TEST_F(ScanReportsTest, OnlyACompleteScanClearsAReport) {
  request.scan.error = "connection refused";
  send(2);
  request.scan.error.clear();
  send(0, 0);
  send(0, 2);  // the first page went to an earlier leader
  send(0, 1, true);
  send(0, 3);
  request.scan.process = "second";
  send(0, 2);
  EXPECT_EQ(stuck(), 2u);
  EXPECT_TRUE(reports.find("db")->is_failing());
  send(0);
  EXPECT_EQ(stuck(), 0u);
  EXPECT_FALSE(reports.find("db")->is_failing());
}

TEST_F(ScanReportsTest, StuckBranchesOutliveTheirReporterByADay) {
  send(1);
  pass(24 * 3'600'000 - 1, false);
  EXPECT_EQ(stuck(), 1u);
  EXPECT_FALSE(reports.find("db")->is_remembered());
  pass(1, false);
  EXPECT_EQ(reports.find("db"), nullptr);
  send(0);
  pass(599'999, false);
  EXPECT_NE(reports.find("db"), nullptr);
  pass(1, false);
  EXPECT_EQ(reports.find("db"), nullptr);
}

TEST_F(ScanReportsTest, StuckBranchesOfAServedResourceNeverExpire) {
  send(1);
  pass(0, true);
  pass(2 * ScanReports::stuck_retention_ms, false);
  EXPECT_EQ(stuck(), 1u);
  EXPECT_THAT(reports.idle_since(now_ms), ::testing::IsEmpty());

  send(0);
  EXPECT_THAT(reports.idle_since(now_ms), ::testing::ElementsAre("db"));
}

TEST_F(ScanReportsTest, ResourceIsAbandonedAfterTenSecondsWithoutAnInstance) {
  reports.on_served("db", "", Presence::service, now_ms);
  reports.require_scan("db", {.at_ms = now_ms});
  pass(60'000, true);
  pass(0, false);
  pass(9'999, false);
  EXPECT_FALSE(reports.find("db")->is_abandoned);
  pass(1, false);
  EXPECT_TRUE(reports.find("db")->is_abandoned);
}

TEST_F(ScanReportsTest, ScanThatBeganBeforeTheNeedDoesNotMeetIt) {
  send(0, 1, true);
  reports.require_scan("db", {.at_ms = now_ms});
  send(0, 2);
  EXPECT_TRUE(reports.find("db")->need.has_value());

  send(0, 1, true);
  EXPECT_TRUE(reports.find("db")->need.has_value());
  send(0, 2);
  EXPECT_FALSE(reports.find("db")->need.has_value());
}

TEST_F(ScanReportsTest, ServedResourceWithoutScansIsFailing) {
  send(0, 0);
  pass(74'999, true);
  send(0, 0);  // another process holds the recovery lock
  EXPECT_FALSE(reports.find("db")->is_failing());
  pass(1, false);
  EXPECT_FALSE(reports.find("db")->is_failing());
  pass(0, true);
  EXPECT_TRUE(reports.find("db")->is_failing());
  send(0);
  EXPECT_FALSE(reports.find("db")->is_failing());
}

TEST_F(ScanReportsTest, OnePrincipalCannotHideAnother) {
  fill("attacker", 1);
  request.principal = "shop";
  request.scan.resource = "orders-db";
  send(1);
  EXPECT_EQ(*reports.worst(2).at(1).first, "orders-db");
}

TEST_F(ScanReportsTest, PrincipalsShareTheCapacity) {
  EXPECT_EQ(fill("cert:flood", 0), 1'024u);
  EXPECT_EQ(reports.dropped_resource(), "");
  EXPECT_EQ(fill("cert:flood", 1), 1'024u);
  EXPECT_EQ(reports.dropped_resource(), "cert:flood1-1024");
  EXPECT_EQ(fill("cert:orders", 1), 1'024u);
  EXPECT_EQ(fill("", 1), 1'024u);
  EXPECT_FALSE(reports.worst(1).at(0).second->stuck.empty());
  pass(ScanReports::stuck_retention_ms, false);
  EXPECT_EQ(reports.dropped_resource(), "");
  EXPECT_EQ(fill("cert:flood", 1), 2'048u);
}

}  // namespace
}  // namespace vow::services

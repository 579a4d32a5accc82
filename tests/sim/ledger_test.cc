#include "tests/sim/ledger.h"

#include <gtest/gtest.h>

#include "tests/sim/violation.h"

namespace vow::sim {
namespace {

constexpr storage::LogPosition position{Index(5), Term(2)};
constexpr storage::LogPosition other_position{Index(6), Term(2)};

TEST(Ledger, AllowsEveryReplicaToApply) {
  Ledger ledger;
  const auto attempt = ledger.begin();
  ledger.applied(attempt, position);
  ledger.applied(attempt, position);
  ledger.done(attempt, position);
  EXPECT_TRUE(ledger.was_applied(attempt));
}

TEST(Ledger, DetectsCommandAtTwoPositions) {
  Ledger ledger;
  const auto attempt = ledger.begin();
  ledger.applied(attempt, position);
  EXPECT_THROW(ledger.applied(attempt, other_position), Violation);
}

TEST(Ledger, DetectsRejectedCommandInLog) {
  Ledger early, late;
  const auto first = early.begin(), second = late.begin();
  early.rejected(first);
  EXPECT_THROW(early.applied(first, position), Violation);
  late.applied(second, position);
  EXPECT_THROW(late.rejected(second), Violation);
}

TEST(Ledger, RequiresSuccessAtReportedPosition) {
  Ledger ledger;
  const auto attempt = ledger.begin();
  EXPECT_THROW(ledger.done(attempt, position), Violation);
  ledger.applied(attempt, position);
  EXPECT_THROW(ledger.done(attempt, other_position), Violation);
}

TEST(Ledger, DetectsUnproposedCommand) {
  Ledger ledger;
  EXPECT_THROW(ledger.applied(1, position), Violation);
}

}  // namespace
}  // namespace vow::sim

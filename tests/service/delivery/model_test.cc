// Checks under random participant behavior that no command is lost or assigned twice, and that all are
// confirmed.
#include "tests/service/delivery/model.h"

#include <gtest/gtest.h>

#include "tests/support/sampled.h"

namespace vow::services {
namespace {

TEST(DeliveryModel, EventuallyConfirmsAllCommands) {
  make_checks_throw();
  DeliverySimulation::Coverage coverage;
  for (std::uint64_t seed = 1; seed <= sampled(200); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    DeliverySimulation world(seed);
    world.run_random_steps(800);
    world.settle();
    coverage.confirmed += world.coverage().confirmed;
    coverage.repeated += world.coverage().repeated;
    coverage.overdue += world.coverage().overdue;
    coverage.expired += world.coverage().expired;
    coverage.disconnect += world.coverage().disconnect;
    coverage.superseded += world.coverage().superseded;
    coverage.waited += world.coverage().waited;
  }
  EXPECT_GT(coverage.confirmed, sampled(10'000));
  EXPECT_GT(coverage.repeated, sampled(10'000));
  EXPECT_GT(coverage.overdue, sampled(1'000));
  EXPECT_GT(coverage.expired, sampled(500));
  EXPECT_GT(coverage.superseded, sampled(1'000));
  EXPECT_GT(coverage.waited, sampled(10'000));
  EXPECT_GT(coverage.disconnect, sampled(200));
}

}  // namespace
}  // namespace vow::services

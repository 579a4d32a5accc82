// Checks under random participant behavior that no command is lost or assigned twice, and that all are
// confirmed.
#include "tests/service/delivery/model.h"

#include <gtest/gtest.h>

namespace vow::services {
namespace {

TEST(DeliveryModel, EventuallyConfirmsAllCommands) {
  make_checks_throw();
  DeliveryWorld::Seen seen;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    DeliveryWorld world(seed);
    world.disturb(800);
    world.settle();
    seen.confirmed += world.seen().confirmed;
    seen.repeated += world.seen().repeated;
    seen.overdue += world.seen().overdue;
    seen.expired += world.seen().expired;
    seen.cut_off += world.seen().cut_off;
    seen.superseded += world.seen().superseded;
    seen.waited += world.seen().waited;
  }
  EXPECT_GT(seen.confirmed, 10'000u);
  EXPECT_GT(seen.repeated, 10'000u);
  EXPECT_GT(seen.overdue, 1'000u);
  EXPECT_GT(seen.expired, 500u);
  EXPECT_GT(seen.superseded, 1'000u);
  EXPECT_GT(seen.waited, 10'000u);
  EXPECT_GT(seen.cut_off, 200u);
}

}  // namespace
}  // namespace vow::services

// Checks that the randomized model detects injected bugs.
#include <gtest/gtest.h>

#include "common/base/bug_injection.h"
#include "tests/service/delivery/model.h"

namespace vow::services {
namespace {

// Returns true if any of a few seeds violates an invariant.
bool is_caught() {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    try {
      DeliverySimulation world(seed);
      world.run_random_steps(800);
      world.settle();
    } catch (const CheckFailed&) {
      return true;
    }
  }
  return false;
}

class DeliveryInjectedBug : public ::testing::TestWithParam<const char*> {
 protected:
  DeliveryInjectedBug() { make_checks_throw(); }
  ~DeliveryInjectedBug() override { bugs::active = nullptr; }
};

TEST(DeliveryInjectedBugs, NoViolationWithoutBug) {
  make_checks_throw();
  EXPECT_FALSE(is_caught());
}

TEST_P(DeliveryInjectedBug, IsCaught) {
  bugs::active = GetParam();
  EXPECT_TRUE(is_caught());
}

INSTANTIATE_TEST_SUITE_P(Bugs, DeliveryInjectedBug,
                         ::testing::Values("disconnect_ignored", "report_timeout_ignored",
                                           "report_action_ignored"),
                         [](const auto& bug) { return std::string(bug.param); });

}  // namespace
}  // namespace vow::services

// Explores the quick bounds of the registered model completely.
#include <gmock/gmock.h>

#include "common/base/check.h"
#include "tests/explore/registered/search.h"

namespace vow::explore::registered_model {
namespace {

TEST(RegisteredModel, SatisfiesInvariantsAndCoversEveryAction) {
  make_checks_throw();
  std::array<std::uint64_t, static_cast<std::size_t>(Action::restore_backup) + 1> changes{};
  for (const Bounds& bounds : quick_bounds()) {
    const SearchResult result = explore(bounds);
    ASSERT_FALSE(result.counterexample) << ::testing::PrintToString(result.counterexample->steps) << "\n"
                                        << result.counterexample->violation;
    EXPECT_GT(result.states, 300u) << result.scope;
    for (std::size_t i = 0; i < changes.size(); ++i) changes[i] += result.steps_of_kind[i];
  }
  // Loading a snapshot must never change the state.
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const auto action = static_cast<Action>(i);
    EXPECT_EQ(changes[i] == 0, action == Action::load_snapshot) << describe({action});
  }
}

}  // namespace
}  // namespace vow::explore::registered_model

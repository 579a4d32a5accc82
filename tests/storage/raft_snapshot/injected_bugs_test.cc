// Tests the crash tests themselves: they must detect each bug injected into snapshot installation.
#include <gtest/gtest.h>

#include "common/base/bug_injection.h"
#include "tests/storage/raft_snapshot/snapshot_crashes.h"

namespace vow::storage {
namespace {

class ScopedBug {
 public:
  explicit ScopedBug(const char* name) { bugs::active = name; }
  ~ScopedBug() { bugs::active = nullptr; }
};

std::optional<std::string> find_violation(const CrashScenario& scenario) {
  for (const auto& search : {crash_at_every_step, fail_at_every_call})
    if (const auto report = search(scenario, 24); report.violation) return report.violation;
  return std::nullopt;
}

TEST(SnapshotInjectedBugs, NoViolationWithoutBug) {
  EXPECT_EQ(find_violation({.has_older = true, .receives = false}), std::nullopt);
}

class InjectedSnapshotBug : public ::testing::TestWithParam<const char*> {};

TEST_P(InjectedSnapshotBug, IsDetected) {
  const ScopedBug bug(GetParam());
  EXPECT_TRUE(find_violation({.has_older = true, .receives = false}));
  EXPECT_TRUE(find_violation({.has_older = true, .receives = true}));
}

INSTANTIATE_TEST_SUITE_P(Bugs, InjectedSnapshotBug,
                         ::testing::Values("snapshot_file_not_synced", "snapshot_name_not_synced",
                                           "snapshot_removes_older_first"),
                         [](const auto& bug) { return std::string(bug.param); });

}  // namespace
}  // namespace vow::storage

// LogStore contract tests with crashes at every step, random histories and bit flips.
#include <gmock/gmock.h>

#include "tests/storage/log/log_contract.h"
#include "tests/storage/log/log_model.h"

namespace vow::storage {
namespace {

using ::testing::AnyOf;

// Writes the batch with a crash at `step`. Returns true if that step was reached.
bool crashes_while_writing(LogMedium& medium, const std::vector<LogWrite>& batch, std::uint64_t step) {
  medium.crash_after(step);
  const auto written = medium.store().write(batch);
  EXPECT_EQ(written.ok(), !medium.has_crashed()) << "the write must fail if and only if it crashed";
  return medium.has_crashed();
}

Result<void> reopen(LogMedium& medium, Random& random) {
  return random.chance(0.5) ? medium.reopen_after_crash() : medium.reopen_after_power_loss();
}

// The sequence of states of a log, one per batch.
class History {
 public:
  explicit History(std::uint64_t seed) : random_(seed) {}

  [[nodiscard]] std::vector<LogWrite> next_batch() { return random_batch(random_, current()); }
  void add(const std::vector<LogWrite>& batch) {
    states_.push_back(current());
    for (const LogWrite& write : batch) states_.back().apply(write);
  }
  [[nodiscard]] const LogModel& current() const { return states_.back(); }
  [[nodiscard]] const LogModel& previous() const { return states_[states_.size() - 2]; }
  // Adopts the state that was recovered after a crash during the last batch.
  void adopt_recovered(const LogModel& found) {
    if (found == previous()) states_.pop_back();
  }
  Random& random() { return random_; }

 private:
  Random random_;
  std::vector<LogModel> states_ = std::vector<LogModel>(1);
};

}  // namespace

TEST_P(LogContract, IsAtomicAtEveryCrashPoint) {
  for (std::uint64_t seed = 0; seed < 6; ++seed) {
    std::uint64_t step = 0;
    for (bool crashed = true; crashed; ++step) {
      const auto medium = new_medium(seed);
      History history(seed);
      for (int i = 0; i < 5; ++i) {
        const auto batch = history.next_batch();
        history.add(batch);
        ASSERT_TRUE(medium->store().write(batch).ok());
      }
      const auto batch = history.next_batch();
      history.add(batch);
      crashed = crashes_while_writing(*medium, batch, step);
      const auto reopened = reopen(*medium, history.random());
      ASSERT_TRUE(reopened.ok()) << "seed " << seed << " step " << step << ": " << reopened.error().message;
      const LogModel found = observe(medium->store()).value();
      if (crashed) {
        ASSERT_THAT(found, AnyOf(history.previous(), history.current()))
            << "seed " << seed << " step " << step;
      } else {
        ASSERT_EQ(found, history.current()) << "an acknowledged batch was lost; seed " << seed;
      }
      ASSERT_LT(step, 10'000u) << "the write never completes";
    }
    ASSERT_GE(step, 2u) << "no crash was injected";
  }
}

TEST_P(LogContract, MatchesModelOnRandomHistories) {
  std::uint64_t crashes = 0;
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    const auto medium = new_medium(seed);
    History history(seed + 1000);
    Random& random = history.random();
    for (int iteration = 0; iteration < 60; ++iteration) {
      const auto batch = history.next_batch();
      history.add(batch);
      if (random.chance(0.25)) medium->crash_after(random.below(12));  // in this write or a later one
      const auto written = medium->store().write(batch);
      if (medium->has_crashed()) {
        ++crashes;
        ASSERT_TRUE(reopen(*medium, random).ok());
        const LogModel found = observe(medium->store()).value();
        ASSERT_THAT(found, AnyOf(history.previous(), history.current()));
        history.adopt_recovered(found);
        continue;
      }
      ASSERT_TRUE(written.ok()) << written.error().message;
      if (random.chance(0.2)) {
        ASSERT_TRUE(reopen(*medium, random).ok());
      }
      ASSERT_EQ(observe(medium->store()).value(), history.current());
    }
  }
  EXPECT_GT(crashes, 50u) << "too few crashes for a meaningful test";
}

TEST_P(LogContract, NeverReturnsCorruptEntries) {
  for (std::uint64_t seed = 0; seed < 150; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    const auto medium = new_medium(seed);
    History history(seed);
    for (int i = 0; i < 8; ++i) {
      const auto batch = history.next_batch();
      history.add(batch);
      ASSERT_TRUE(medium->store().write(batch).ok());
    }
    if (!medium->close_and_flip_bit(history.random())) GTEST_SKIP() << "this implementation has no files";
    const auto reopened = medium->reopen_after_crash();
    const auto found = reopened.ok() ? observe(medium->store()) : Result<LogModel>(Failure{reopened.error()});
    if (found.ok()) {
      EXPECT_EQ(*found, history.current()) << "wrong content returned without an error";
    } else {
      EXPECT_THAT(found.error().fault, AnyOf(Fault::corrupt, Fault::wrong_version, Fault::wrong_identity))
          << found.error().message;
    }
  }
}

}  // namespace vow::storage

// Injects a power loss or a disk error at every step of a script that covers creation, commits, checkpoints,
// compaction and truncation.
//
// Every acknowledged batch must survive, the single unacknowledged batch must be atomic, and the store must
// always reopen, because a torn tail is not corruption.
#include <gmock/gmock.h>

#include "tests/storage/log/log_model.h"
#include "tests/storage/log/sqlite_medium.h"
#include "tests/support/sampled.h"

namespace vow::storage {
namespace {

using testing::DiskFault;
using testing::FaultyDisk;

constexpr int script_length = 24;

std::vector<LogWrite> script_batch(int number, const LogModel& from) {
  const std::uint64_t next = from.last().index.value() + 1;
  LogWrite write;
  if (number % 5 == 0) write.hard_state = HardState{Term(3 + static_cast<std::uint64_t>(number)), NodeId(11)};
  if (number % 7 == 6) write.truncate_from = Index(next - 1);
  const std::uint64_t first = write.truncate_from ? next - 1 : next;
  for (std::uint64_t i = 0; i < 1 + static_cast<std::uint64_t>(number) % 4; ++i)
    write.entries.push_back(entry(first + i, 3 + static_cast<std::uint64_t>(number), 150));
  if (number % 6 == 5) write.compact_to = from.entries[from.entries.size() / 2].position();
  return {write};
}

// Runs the script until a write fails, and tracks the acknowledged and the attempted state.
class Script {
 public:
  explicit Script(SqliteMedium& medium) : medium_(medium) {}

  void run() {
    create();
    if (is_created_) resume();
  }
  void create() { is_created_ = medium_.create(test_identity).ok(); }
  // Runs the rest of the script on an open store.
  void resume() {
    while (number_ < script_length) {
      const auto batch = script_batch(number_, acknowledged_);
      attempted_ = acknowledged_;
      for (const LogWrite& write : batch) attempted_.apply(write);
      const auto written = medium_.store().write(batch);
      if (!written.ok()) {
        last_error_ = written.error();
        return;
      }
      acknowledged_ = attempted_;
      ++number_;
    }
  }

  [[nodiscard]] bool is_done() const { return number_ == script_length; }
  [[nodiscard]] const Error& last_error() const { return last_error_; }

  // Expects the acknowledged state, with or without the failed batch.
  void expect_nothing_lost() {
    const auto found = observe(medium_.store());
    ASSERT_TRUE(found.ok()) << found.error().message;
    ASSERT_THAT(*found, ::testing::AnyOf(acknowledged_, attempted_));
    if (*found == acknowledged_) return;
    acknowledged_ = *found;
    ++number_;
  }
  void expect_to_open(const Result<void>& opened) {
    if (!is_created_ && !opened.ok() && opened.error().fault == Fault::not_found) {
      const auto created = medium_.create(test_identity);
      ASSERT_TRUE(created.ok()) << "remnants of an interrupted creation block a new one: "
                                << created.error().message;
    } else {
      ASSERT_TRUE(opened.ok()) << opened.error().message;
    }
    is_created_ = true;
  }

 private:
  SqliteMedium& medium_;
  bool is_created_ = false;
  int number_ = 0;
  LogModel acknowledged_;
  LogModel attempted_;
  Error last_error_;
};

std::uint64_t count_script_steps() {
  SqliteMedium medium(1);
  Script script(medium);
  script.run();
  EXPECT_TRUE(script.is_done());
  EXPECT_GE(medium.sqlite_store().stats().checkpoints, 2u) << "the script is too short";
  return medium.disk().counters().steps;
}

TEST(SqliteLogCrash, SurvivesPowerLossAtEveryStep) {
  const std::uint64_t steps = count_script_steps();
  for (std::uint64_t step = 0; step < steps; ++step) {
    for (std::uint64_t seed = 0; seed < sampled(4); ++seed) {
      SCOPED_TRACE("step " + std::to_string(step) + ", seed " + std::to_string(seed));
      SqliteMedium medium(seed + 10 * step);
      Script script(medium);
      medium.disk().halt_after(step);
      script.run();
      ASSERT_FALSE(script.is_done());
      script.expect_to_open(medium.reopen_after_power_loss());
      script.expect_nothing_lost();
      script.resume();
      EXPECT_TRUE(script.is_done());
      script.expect_nothing_lost();
      ASSERT_FALSE(HasFailure());
    }
  }
}

// Creation writes several files and directory entries, each of which may persist independently.
TEST(SqliteLogCrash, SurvivesPowerLossDuringCreation) {
  SqliteMedium reference(1);
  ASSERT_TRUE(reference.create(test_identity).ok());
  for (std::uint64_t step = 0; step < reference.disk().counters().steps; ++step) {
    for (std::uint64_t seed = 0; seed < sampled(30); ++seed) {
      SCOPED_TRACE("step " + std::to_string(step) + ", seed " + std::to_string(seed));
      SqliteMedium medium(seed + 100 * step);
      Script script(medium);
      medium.disk().halt_after(step);
      script.create();
      script.expect_to_open(medium.reopen_after_power_loss());
      script.expect_nothing_lost();
      ASSERT_FALSE(HasFailure());
    }
  }
}

// Produces successive torn tails, with crashes during the recoveries between them.
TEST(SqliteLogCrash, SurvivesRepeatedPowerLoss) {
  std::uint64_t interrupted_opens = 0;
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Random random(seed);
    SqliteMedium medium(seed);
    Script script(medium);
    script.create();
    medium.disk().halt_after(random.below(60));
    script.resume();
    for (int crash = 0; crash < 12 && !script.is_done(); ++crash) {
      if (random.chance(0.3)) {
        medium.disk().crash_process();
      } else {
        medium.disk().lose_power();
      }
      medium.close();
      medium.disk().halt_after(random.below(40));
      const auto opened = medium.open();
      if (medium.disk().halted()) {
        ++interrupted_opens;
        ASSERT_FALSE(opened.ok());
        continue;
      }
      script.expect_to_open(opened);
      script.expect_nothing_lost();
      script.resume();
      ASSERT_FALSE(HasFailure());
    }
    script.expect_to_open(medium.reopen_after_power_loss());
    script.expect_nothing_lost();
    ASSERT_FALSE(HasFailure());
  }
  EXPECT_GT(interrupted_opens, 50u) << "too few recoveries were interrupted";
}

TEST(SqliteLogCrash, SurvivesErrorInEveryDiskCall) {
  for (const DiskFault fault :
       {DiskFault::read_error, DiskFault::short_read, DiskFault::write_error, DiskFault::truncate_error,
        DiskFault::sync_error, DiskFault::create_error, DiskFault::rename_error, DiskFault::remove_error,
        DiskFault::directory_sync_error}) {
    for (std::uint64_t skip = 0;; ++skip) {
      SCOPED_TRACE("fault " + std::to_string(static_cast<int>(fault)) + " after " + std::to_string(skip));
      SqliteMedium medium(skip);
      Script script(medium);
      medium.disk().inject(fault, skip);
      script.run();
      if (medium.disk().counters().faults == 0) break;  // no calls of this kind remain
      if (!script.is_done()) {
        EXPECT_EQ(script.last_error().message.empty() ? Fault::failed : script.last_error().fault,
                  Fault::failed);
      }
      medium.disk().heal();
      script.expect_to_open(medium.reopen_after_power_loss());
      script.expect_nothing_lost();
      ASSERT_FALSE(HasFailure());
    }
  }
}

TEST(SqliteLogCrash, RecoversFromFullDisk) {
  SqliteMedium first(1);
  ASSERT_TRUE(first.create(test_identity).ok());
  const std::uint64_t min_capacity = first.disk().bytes_used();
  std::uint64_t failures = 0;
  for (std::uint64_t capacity = min_capacity; capacity < min_capacity + (24u << 10); capacity += 100) {
    SCOPED_TRACE("capacity " + std::to_string(capacity));
    SqliteMedium medium(capacity);
    Script script(medium);
    medium.disk().set_capacity(capacity);
    script.run();
    if (!script.is_done() && !script.last_error().message.empty()) {
      ++failures;
      ASSERT_EQ(script.last_error().fault, Fault::no_space) << script.last_error().message;
      script.resume();
      ASSERT_EQ(script.last_error().fault, Fault::no_space) << script.last_error().message;
      medium.disk().heal();
      script.resume();
      EXPECT_TRUE(script.is_done()) << script.last_error().message;
    }
    medium.disk().heal();
    script.expect_to_open(medium.reopen_after_power_loss());
    script.expect_nothing_lost();
    ASSERT_FALSE(HasFailure());
  }
  EXPECT_GT(failures, 3u) << "the disk was rarely full";
}

}  // namespace
}  // namespace vow::storage

// Tests that after a single bit flip anywhere in the log's files, the store either reports an error or
// returns the original content. It must never return different or fewer entries, or crash.
//
// By default the test flips one bit per byte and writes to few of the stores that still open. With
// VOW_ALL_BITS=1 it flips all eight bits and writes to many more.
#include <cstdlib>
#include <memory>
#include <string_view>

#include <gmock/gmock.h>

#include "tests/storage/log/log_model.h"
#include "tests/storage/log/sqlite_medium.h"

namespace vow::storage {
namespace {

using testing::FaultyDisk;

constexpr LogGeometry tiny_geometry{.page_bytes = 512, .wal_bytes = 8u << 10};

// A copy of a store's files and their expected content.
struct Moment {
  FaultyDisk disk{Random(1)};
  LogModel content;
};

LogWrite append(const LogModel& to, std::size_t count, std::size_t bytes) {
  LogWrite write;
  for (std::size_t i = 0; i < count; ++i)
    write.entries.push_back(entry(to.last().index.value() + 1 + i, 3, bytes));
  return write;
}

// Drives a store into the state that a test needs.
class Life {
 public:
  Life() {
    EXPECT_TRUE(medium.create(some_identity).ok());
    write({.hard_state = HardState{Term(3), NodeId(11)}});
  }
  void write(const LogWrite& what) {
    ASSERT_TRUE(medium.store().write({&what, 1}).ok());
    content.carry_out(what);
  }
  void append_and_compact() {
    LogWrite both = append(content, 3, 150);
    if (content.entries.size() > 20) both.compact_to = content.entries[10].position();
    write(both);
  }
  void write_until_checkpoint() {
    const std::uint64_t before = medium.sqlite_store().figures().checkpoints;
    while (medium.sqlite_store().figures().checkpoints == before) append_and_compact();
  }
  std::unique_ptr<Moment> now() {
    auto moment = std::make_unique<Moment>();
    moment->disk.copy_from(medium.disk());
    moment->content = content;
    return moment;
  }

  SqliteMedium medium{1, tiny_geometry};
  LogModel content;
};

std::unique_ptr<Moment> before_any_checkpoint() {
  Life life;
  for (int i = 0; i < 4; ++i) life.append_and_compact();
  return life.now();
}

// The database is synced, but the WAL has not been restarted and the next commit is not yet written.
std::unique_ptr<Moment> right_after_a_checkpoint() {
  Life life;
  std::unique_ptr<Moment> moment;
  life.write_until_checkpoint();
  life.medium.disk().on_sync([&](const std::string& name) {
    if (name == log_database_name) moment = life.now();
  });
  life.write_until_checkpoint();
  return moment;
}

// Frames of an older generation follow those of the current one.
std::unique_ptr<Moment> write_ahead_log_begun_anew() {
  Life life;
  life.write_until_checkpoint();
  life.append_and_compact();
  return life.now();
}

// The database has free pages and garbage rows, and the base lies inside a run.
std::unique_ptr<Moment> after_a_long_life() {
  Life life;
  for (int i = 0; i < 6; ++i) life.write_until_checkpoint();
  life.write({.truncate_from = Index(life.content.last().index.value() - 3)});
  return life.now();
}

bool refuses(const Error& error) {
  return error.fault == Fault::damaged || error.fault == Fault::wrong_version ||
         error.fault == Fault::wrong_identity;
}

// Checks that an undetected bit flip does not surface after further writes, including a checkpoint.
void expect_unharmed_later(SqliteMedium& medium, const Moment& moment) {
  LogModel expected = moment.content;
  for (int i = 0; i < 12; ++i) {
    const LogWrite more = append(expected, 4, 200);
    const auto written = medium.store().write({&more, 1});
    if (!written.ok()) {
      EXPECT_TRUE(refuses(written.error())) << written.error().what;
      return;
    }
    expected.carry_out(more);
  }
  const auto reopened = medium.reopen_after_crash();
  const auto found = reopened.ok() ? observe(medium.store()) : Result<LogModel>(Failure{reopened.error()});
  if (found.ok()) {
    EXPECT_TRUE(*found == expected) << "the content differs after further writes";
  } else {
    EXPECT_TRUE(refuses(found.error())) << found.error().what;
  }
}

struct Scene {
  std::string name;
  std::unique_ptr<Moment> (*play)();
};

class BitFlip : public ::testing::TestWithParam<Scene> {};

TEST_P(BitFlip, IsDetectedOrHarmless) {
  const std::unique_ptr<Moment> moment = GetParam().play();
  ASSERT_NE(moment, nullptr);
  const char* all_bits = std::getenv("VOW_ALL_BITS");
  const bool is_thorough = all_bits != nullptr && std::string_view(all_bits) == "1";
  const std::uint64_t stride = is_thorough ? 1 : 8;
  const std::uint64_t written_to = is_thorough ? 7 : 101;
  std::uint64_t refused = 0;
  std::uint64_t harmless = 0;
  SqliteMedium medium(2);
  ASSERT_TRUE(medium.open_copy_of(moment->disk, some_identity).ok());
  ASSERT_EQ(observe(medium.store()).value(), moment->content) << "the content differs before any bit is flipped";
  for (const std::string& name : moment->disk.names()) {
    const std::uint64_t bits = moment->disk.peek(name)->size() * 8;
    for (std::uint64_t at = 0; at < bits; at += stride) {
      const std::uint64_t bit = is_thorough ? at : at + at / 8 % 8;
      FaultyDisk harmed{Random(1)};
      harmed.copy_from(moment->disk);
      harmed.flip_bit(name, bit);
      const auto opened = medium.open_copy_of(harmed, some_identity);
      if (!opened.ok()) {
        ++refused;
        ASSERT_TRUE(refuses(opened.error())) << name << " bit " << bit << ": " << opened.error().what;
        continue;
      }
      ++harmless;
      const auto found = observe(medium.store());
      ASSERT_TRUE(found.ok()) << name << " bit " << bit << ": " << found.error().what;
      ASSERT_TRUE(*found == moment->content)
          << name << " bit " << bit << ": wrong content returned without an error";
      if (harmless % written_to == 0) expect_unharmed_later(medium, *moment);
      ASSERT_FALSE(HasFailure()) << name << " bit " << bit;
    }
  }
  RecordProperty("detected", std::to_string(refused));
  RecordProperty("harmless", std::to_string(harmless));
  EXPECT_GT(refused, 1000u) << "too few flips were detected for a meaningful test";
  EXPECT_GT(harmless, 100u) << "flips of unused bits should be harmless";
}

INSTANTIATE_TEST_SUITE_P(States, BitFlip,
                         ::testing::Values(Scene{"BeforeAnyCheckpoint", before_any_checkpoint},
                                           Scene{"AfterCheckpoint", right_after_a_checkpoint},
                                           Scene{"AfterWalRestart", write_ahead_log_begun_anew},
                                           Scene{"AfterManyCheckpoints", after_a_long_life}),
                         [](const auto& scene) { return scene.param.name; });

TEST(SqliteLogClosing, WritesNothing) {
  Life life;
  life.append_and_compact();
  const std::uint64_t steps = life.medium.disk().counters().steps;
  life.medium.close();
  EXPECT_EQ(life.medium.disk().counters().steps, steps) << "a clean close must leave the same files as kill -9";
}

}  // namespace
}  // namespace vow::storage

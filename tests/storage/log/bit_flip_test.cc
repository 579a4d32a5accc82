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
struct StoreImage {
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
class StoreBuilder {
 public:
  StoreBuilder() {
    EXPECT_TRUE(medium.create(test_identity).ok());
    write({.hard_state = HardState{Term(3), NodeId(11)}});
  }
  void write(const LogWrite& change) {
    ASSERT_TRUE(medium.store().write({&change, 1}).ok());
    content.apply(change);
  }
  void append_and_compact() {
    LogWrite both = append(content, 3, 150);
    if (content.entries.size() > 20) both.compact_to = content.entries[10].position();
    write(both);
  }
  void write_until_checkpoint() {
    const std::uint64_t before = medium.sqlite_store().stats().checkpoints;
    while (medium.sqlite_store().stats().checkpoints == before) append_and_compact();
  }
  std::unique_ptr<StoreImage> capture() {
    auto image = std::make_unique<StoreImage>();
    image->disk.copy_from(medium.disk());
    image->content = content;
    return image;
  }

  SqliteMedium medium{1, tiny_geometry};
  LogModel content;
};

std::unique_ptr<StoreImage> before_any_checkpoint() {
  StoreBuilder builder;
  for (int i = 0; i < 4; ++i) builder.append_and_compact();
  return builder.capture();
}

// The database is synced, but the WAL has not been restarted and the next commit is not yet written.
std::unique_ptr<StoreImage> after_checkpoint() {
  StoreBuilder builder;
  std::unique_ptr<StoreImage> image;
  builder.write_until_checkpoint();
  builder.medium.disk().on_sync([&](const std::string& name) {
    if (name == log_database_name) image = builder.capture();
  });
  builder.write_until_checkpoint();
  return image;
}

// Frames of an older generation follow those of the current one.
std::unique_ptr<StoreImage> after_wal_restart() {
  StoreBuilder builder;
  builder.write_until_checkpoint();
  builder.append_and_compact();
  return builder.capture();
}

// The database has free pages and garbage rows, and the base lies inside a run.
std::unique_ptr<StoreImage> after_many_checkpoints() {
  StoreBuilder builder;
  for (int i = 0; i < 6; ++i) builder.write_until_checkpoint();
  builder.write({.truncate_from = Index(builder.content.last().index.value() - 3)});
  return builder.capture();
}

bool is_detected_corruption(const Error& error) {
  return error.fault == Fault::corrupt || error.fault == Fault::wrong_version ||
         error.fault == Fault::wrong_identity;
}

// Checks that an undetected bit flip does not surface after further writes, including a checkpoint.
void expect_intact_after_writes(SqliteMedium& medium, const StoreImage& image) {
  LogModel expected = image.content;
  for (int i = 0; i < 12; ++i) {
    const LogWrite more = append(expected, 4, 200);
    const auto written = medium.store().write({&more, 1});
    if (!written.ok()) {
      EXPECT_TRUE(is_detected_corruption(written.error())) << written.error().message;
      return;
    }
    expected.apply(more);
  }
  const auto reopened = medium.reopen_after_crash();
  const auto found = reopened.ok() ? observe(medium.store()) : Result<LogModel>(Failure{reopened.error()});
  if (found.ok()) {
    EXPECT_TRUE(*found == expected) << "the content differs after further writes";
  } else {
    EXPECT_TRUE(is_detected_corruption(found.error())) << found.error().message;
  }
}

struct FlipScenario {
  std::string name;
  std::unique_ptr<StoreImage> (*build)();
};

class BitFlip : public ::testing::TestWithParam<FlipScenario> {};

TEST_P(BitFlip, IsDetectedOrHarmless) {
  const std::unique_ptr<StoreImage> image = GetParam().build();
  ASSERT_NE(image, nullptr);
  const char* all_bits = std::getenv("VOW_ALL_BITS");
  const bool is_thorough = all_bits != nullptr && std::string_view(all_bits) == "1";
  const std::uint64_t stride = is_thorough ? 1 : 8;
  const std::uint64_t write_interval = is_thorough ? 7 : 101;
  std::uint64_t detected = 0;
  std::uint64_t harmless = 0;
  SqliteMedium medium(2);
  ASSERT_TRUE(medium.open_copy_of(image->disk, test_identity).ok());
  ASSERT_EQ(observe(medium.store()).value(), image->content)
      << "the content differs before any bit is flipped";
  for (const std::string& name : image->disk.names()) {
    const std::uint64_t bits = image->disk.peek(name)->size() * 8;
    for (std::uint64_t pos = 0; pos < bits; pos += stride) {
      const std::uint64_t bit = is_thorough ? pos : pos + pos / 8 % 8;
      FaultyDisk corrupted{Random(1)};
      corrupted.copy_from(image->disk);
      corrupted.flip_bit(name, bit);
      const auto opened = medium.open_copy_of(corrupted, test_identity);
      if (!opened.ok()) {
        ++detected;
        ASSERT_TRUE(is_detected_corruption(opened.error()))
            << name << " bit " << bit << ": " << opened.error().message;
        continue;
      }
      ++harmless;
      const auto found = observe(medium.store());
      ASSERT_TRUE(found.ok()) << name << " bit " << bit << ": " << found.error().message;
      ASSERT_TRUE(*found == image->content)
          << name << " bit " << bit << ": wrong content returned without an error";
      if (harmless % write_interval == 0) expect_intact_after_writes(medium, *image);
      ASSERT_FALSE(HasFailure()) << name << " bit " << bit;
    }
  }
  RecordProperty("detected", std::to_string(detected));
  RecordProperty("harmless", std::to_string(harmless));
  EXPECT_GT(detected, 1000u) << "too few flips were detected for a meaningful test";
  EXPECT_GT(harmless, 100u) << "flips of unused bits should be harmless";
}

INSTANTIATE_TEST_SUITE_P(States, BitFlip,
                         ::testing::Values(FlipScenario{"BeforeAnyCheckpoint", before_any_checkpoint},
                                           FlipScenario{"AfterCheckpoint", after_checkpoint},
                                           FlipScenario{"AfterWalRestart", after_wal_restart},
                                           FlipScenario{"AfterManyCheckpoints", after_many_checkpoints}),
                         [](const auto& param_info) { return param_info.param.name; });

TEST(SqliteLogClosing, WritesNothing) {
  StoreBuilder builder;
  builder.append_and_compact();
  const std::uint64_t steps = builder.medium.disk().counters().steps;
  builder.medium.close();
  EXPECT_EQ(builder.medium.disk().counters().steps, steps)
      << "a clean close must leave the same files as kill -9";
}

}  // namespace
}  // namespace vow::storage

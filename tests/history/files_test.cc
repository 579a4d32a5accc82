#include "coordinator/history/files.h"

#include <gmock/gmock.h>

#include "tests/support/faulty_disk.h"

namespace vow::history {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr std::uint64_t minute = 60'000;

class HistoryFiles : public ::testing::Test {
 protected:
  [[nodiscard]] FileSeries open(std::uint64_t max_bytes = 1'000'000, std::uint64_t file_bytes = 1'000'000) {
    auto opened =
        FileSeries::open(disk_, {.name = "commits", .max_bytes = max_bytes, .file_bytes = file_bytes});
    EXPECT_TRUE(opened.ok());
    return *std::move(opened);
  }
  static void append(FileSeries& files, std::uint64_t index, std::string entries) {
    EXPECT_TRUE(files.append({Index(index), index * minute, index * minute, std::move(entries)}).ok());
  }
  static std::vector<std::string> read(const FileSeries& files, std::uint64_t since_ms = 0,
                                       std::uint64_t until_ms = 1'000 * minute) {
    std::vector<std::string> result;
    EXPECT_TRUE(files
                    .read_reverse(since_ms, until_ms,
                                  [&](std::uint64_t, std::string_view entries) {
                                    result.emplace_back(entries);
                                    return true;
                                  })
                    .ok());
    return result;
  }

  vow::testing::FaultyDisk disk_{Random(1)};
};

TEST_F(HistoryFiles, ReadsNewestFirst) {
  FileSeries files = open(1'000, 100);
  for (std::uint64_t index = 1; index <= 3; ++index) append(files, index, std::to_string(index));
  EXPECT_THAT(read(files), ElementsAre("3", "2", "1"));
  EXPECT_THAT(read(files, 2 * minute, 2 * minute), ElementsAre("2"));
  std::size_t visited = 0;
  EXPECT_TRUE(
      files.read_reverse(0, 10 * minute, [&](std::uint64_t, std::string_view) { return ++visited < 2; })
          .ok());
  EXPECT_EQ(visited, 2u);
}

TEST_F(HistoryFiles, FindsBlocksByTimeAcrossRestart) {
  const auto block = [](std::uint64_t index) { return std::string(30'000, static_cast<char>('a' + index)); };
  FileSeries files = open();
  for (std::uint64_t last = 1; last <= 12; ++last) {
    if (last == 8) files = open();
    append(files, last, block(last));
    EXPECT_EQ(read(files).size(), last);
    for (std::uint64_t index = 1; index <= last; ++index)
      EXPECT_TRUE(read(files, index * minute, index * minute) == std::vector{block(index)})
          << index << " of " << last;
  }
}

TEST_F(HistoryFiles, ResumesAfterCrash) {
  FileSeries files = open();
  append(files, 5, "a");
  disk_.crash_process();
  files = open();
  EXPECT_EQ(files.applied(), Index(5));
  EXPECT_EQ(files.last_ms(), 5 * minute);
  append(files, 6, "b");
  EXPECT_THAT(read(open()), ElementsAre("b", "a"));
}

TEST_F(HistoryFiles, TruncatesAtCorruptBlock) {
  FileSeries files = open();
  append(files, 1, "first");
  append(files, 2, "second");
  const std::uint64_t size = files.bytes();
  disk_.flip_bit("commits-0000000001", (size - 1) * 8);
  files = open();
  EXPECT_EQ(files.applied(), Index(1));
  append(files, 2, "again");
  EXPECT_THAT(read(open()), ElementsAre("again", "first"));
  disk_.flip_bit("commits-0000000001", 0);
  EXPECT_THAT(read(open()), IsEmpty()) << "a file with a corrupt first block is discarded";
}

TEST_F(HistoryFiles, EnforcesSizeLimit) {
  FileSeries files = open(500, 100);
  for (std::uint64_t index = 1; index <= 30; ++index) append(files, index, std::string(50, 'x'));
  EXPECT_LE(files.bytes(), 500u);
  EXPECT_GE(files.bytes(), 400u);
  EXPECT_EQ(files.first_ms(), 26 * minute);
  EXPECT_EQ(disk_.list()->size(), 5u);
}

TEST_F(HistoryFiles, RemovesExpiredFiles) {
  FileSeries files = open(10'000, 100);
  for (std::uint64_t index = 1; index <= 10; ++index) append(files, index, std::string(50, 'x'));
  EXPECT_TRUE(files.remove_before(8 * minute).ok());
  EXPECT_EQ(files.first_ms(), 6 * minute) << "clocks of leaders may differ by a minute";
}

TEST_F(HistoryFiles, RecoversFromFullDisk) {
  FileSeries files = open();
  append(files, 1, "a");
  disk_.set_full(true);
  EXPECT_FALSE(files.append({Index(2), 2 * minute, 2 * minute, "lost"}).ok());
  disk_.set_full(false);
  append(files, 3, "b");
  EXPECT_THAT(read(open()), ElementsAre("b", "a"));
}

}  // namespace
}  // namespace vow::history

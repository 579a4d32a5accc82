#include "coordinator/history/history_store.h"

#include <future>

#include <gmock/gmock.h>

#include "storage/disk/memory_disk.h"
#include "tests/history/sample_entries.h"
#include "tests/support/scripted_coordinator.h"

namespace vow::history {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

// Lets successive stores use the same disk.
class SharedDisk final : public storage::Disk {
 public:
  explicit SharedDisk(storage::Disk& on) : on_(on) {}
  storage::Result<std::unique_ptr<storage::File>> open(const std::string& name, Open how) override {
    return on_.open(name, how);
  }
  storage::Result<bool> exists(const std::string& name) override { return on_.exists(name); }
  storage::Result<void> rename(const std::string& from, const std::string& to) override {
    return on_.rename(from, to);
  }
  storage::Result<void> remove(const std::string& name) override { return on_.remove(name); }
  storage::Result<void> sync_directory() override { return on_.sync_directory(); }
  storage::Result<std::vector<std::string>> list() override { return on_.list(); }

 private:
  storage::Disk& on_;
};

class HistoryKeeper : public ::testing::Test {
 protected:
  HistoryKeeper() {
    loop_.start();
    restart();
  }
  void restart(const Keeper::Options& options = {}) {
    keeper_.reset();
    keeper_ = std::make_unique<Keeper>(options, std::make_unique<SharedDisk>(disk_), loop_);
  }
  void commit(std::uint64_t entry) {
    const auto sequence = static_cast<std::uint32_t>(entry);
    const machine::Decide decide{{began_ms + entry, xid_of(sequence), {}}};
    keeper_->applied(Index(entry), began_ms + entry, decide, machine::encode(decide));
  }
  void roll_back(std::uint32_t sequence) {
    keeper_->rolled_back({.xid = xid_of(sequence),
                          .answer = {txn::Verdict::rolled_back, txn::Reason::asked},
                          .at_ms = began_ms + sequence,
                          .branches = {},
                          .why = "out of stock"});
  }
  wire::History all(const wire::SearchHistory& about = {}) {
    std::promise<wire::History> found;
    keeper_->search(about, [&](auto history) { found.set_value(*std::move(history)); });
    return found.get_future().get();
  }
  std::vector<std::uint32_t> transactions() {
    std::vector<std::uint32_t> found;
    for (const auto& each : all().transactions) found.push_back(txn::parse_xid(each.xid)->sequence);
    return found;
  }

  storage::MemoryDisk disk_;
  vow::testing::ScriptedCoordinator coordinator_;
  vow::testing::ThreadLoop loop_{coordinator_};
  std::unique_ptr<Keeper> keeper_;
};

TEST_F(HistoryKeeper, FindsBufferedEntries) {
  commit(1);
  roll_back(2);
  const wire::History found = all();
  ASSERT_THAT(found.transactions, SizeIs(2));
  EXPECT_EQ(found.transactions[0].why, "out of stock");
  EXPECT_EQ(found.transactions[1].state, "committed");
}

TEST_F(HistoryKeeper, IgnoresReplayedEntries) {
  for (std::uint64_t entry = 1; entry <= 3; ++entry) commit(entry);
  restart();
  EXPECT_THAT(transactions(), ElementsAre(3, 2, 1));
  const std::string before =
      *(*disk_.open("commits-0000000001", storage::Disk::Open::existing))->read(0, 10'000);
  for (std::uint64_t entry = 1; entry <= 3; ++entry) commit(entry);
  restart();
  EXPECT_EQ(*(*disk_.open("commits-0000000001", storage::Disk::Open::existing))->read(0, 10'000), before);
  commit(4);
  EXPECT_THAT(transactions(), ElementsAre(4, 3, 2, 1));
}

TEST_F(HistoryKeeper, ReportsProgressOnSearchTimeout) {
  for (std::uint64_t entry = 1; entry <= 5; ++entry) {
    commit(entry);
    restart({.search_max = std::chrono::milliseconds(0)});  // one block per entry
  }
  std::vector<std::uint32_t> found;
  wire::SearchHistory about;
  do {
    const wire::History some = all(about);
    ASSERT_THAT(some.transactions, SizeIs(1));
    found.push_back(txn::parse_xid(some.transactions[0].xid)->sequence);
    about.until_ms = some.looked_back_to_ms - 1;
  } while (found.back() != 1 && found.size() < 10);
  EXPECT_THAT(found, ElementsAre(5, 4, 3, 2, 1));
}

TEST_F(HistoryKeeper, ReportsGapAfterSnapshot) {
  commit(1);
  keeper_->skipped_to(Index(1), began_ms + 1);
  EXPECT_THAT(all().gaps, IsEmpty()) << "no entry was skipped";
  keeper_->skipped_to(Index(50), began_ms + 9'000);
  const auto gaps = all().gaps;
  ASSERT_THAT(gaps, SizeIs(1));
  EXPECT_EQ(gaps[0].from_ms, began_ms + 1);
  EXPECT_EQ(gaps[0].to_ms, began_ms + 9'000);
  restart();
  keeper_->skipped_to(Index(50), began_ms + 9'000);
  EXPECT_THAT(all().gaps, SizeIs(1)) << "a restart from the same snapshot adds no gap";
}

}  // namespace
}  // namespace vow::history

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
  explicit SharedDisk(storage::Disk& disk) : disk_(disk) {}
  storage::Result<std::unique_ptr<storage::File>> open(const std::string& name, OpenMode mode) override {
    return disk_.open(name, mode);
  }
  storage::Result<bool> exists(const std::string& name) override { return disk_.exists(name); }
  storage::Result<void> rename(const std::string& from, const std::string& to) override {
    return disk_.rename(from, to);
  }
  storage::Result<void> remove(const std::string& name) override { return disk_.remove(name); }
  storage::Result<void> sync_directory() override { return disk_.sync_directory(); }
  storage::Result<std::vector<std::string>> list() override { return disk_.list(); }

 private:
  storage::Disk& disk_;
};

class HistoryStoreTest : public ::testing::Test {
 protected:
  HistoryStoreTest() {
    loop_.start();
    restart();
  }
  void restart(const StoreOptions& options = {}) {
    store_.reset();
    store_ = open_store(options, std::make_unique<SharedDisk>(disk_), loop_);
  }
  void commit(std::uint64_t entry) {
    const auto sequence = static_cast<std::uint32_t>(entry);
    const machine::Decide decide{{base_time_ms + entry, make_xid(sequence), {}}};
    store_->applied(Index(entry), base_time_ms + entry, decide, machine::encode(decide));
  }
  void roll_back(std::uint32_t sequence) {
    store_->rolled_back({.xid = make_xid(sequence),
                         .response = {txn::Verdict::rolled_back, txn::Reason::requested},
                         .at_ms = base_time_ms + sequence,
                         .branches = {},
                         .reason = "out of stock"});
  }
  wire::SearchHistoryResponse search(const wire::SearchHistoryRequest& request = {}) {
    std::promise<wire::SearchHistoryResponse> found;
    store_->search(request, [&](auto history) { found.set_value(*std::move(history)); });
    return found.get_future().get();
  }
  std::vector<std::uint32_t> transactions() {
    std::vector<std::uint32_t> found;
    for (const auto& entry : search().transactions) found.push_back(txn::parse_xid(entry.xid)->sequence);
    return found;
  }

  storage::MemoryDisk disk_;
  vow::testing::ScriptedCoordinator coordinator_;
  vow::testing::ThreadLoop loop_{coordinator_};
  std::unique_ptr<services::HistorySink> store_;
};

TEST_F(HistoryStoreTest, FindsBufferedEntries) {
  commit(1);
  roll_back(2);
  const wire::SearchHistoryResponse found = search();
  ASSERT_THAT(found.transactions, SizeIs(2));
  EXPECT_EQ(found.transactions[0].message, "out of stock");
  EXPECT_EQ(found.transactions[1].state, "committed");
}

TEST_F(HistoryStoreTest, IgnoresReplayedEntries) {
  for (std::uint64_t entry = 1; entry <= 3; ++entry) commit(entry);
  restart();
  EXPECT_THAT(transactions(), ElementsAre(3, 2, 1));
  const std::string before =
      *(*disk_.open("commits-0000000001", storage::Disk::OpenMode::existing))->read(0, 10'000);
  for (std::uint64_t entry = 1; entry <= 3; ++entry) commit(entry);
  restart();
  EXPECT_EQ(*(*disk_.open("commits-0000000001", storage::Disk::OpenMode::existing))->read(0, 10'000), before);
  commit(4);
  EXPECT_THAT(transactions(), ElementsAre(4, 3, 2, 1));
}

TEST_F(HistoryStoreTest, KeepsWithinASmallQuota) {
  constexpr std::uint64_t quota = 16 << 10;
  for (std::uint64_t entry = 1; entry <= 2'000; ++entry) {
    if (entry % 10 == 1) restart({.max_bytes = quota});  // writes the buffered entries
    commit(entry);
  }
  std::size_t bytes = 0;
  const auto names = disk_.list();
  for (const std::string& name : *names)
    bytes += *(*disk_.open(name, storage::Disk::OpenMode::existing))->size();
  EXPECT_LE(bytes, quota);
  EXPECT_EQ(transactions().front(), 2'000u);
}

TEST_F(HistoryStoreTest, ReportsProgressOnSearchTimeout) {
  for (std::uint64_t entry = 1; entry <= 5; ++entry) {
    commit(entry);
    restart({.search_timeout = std::chrono::milliseconds(0)});  // one block per entry
  }
  std::vector<std::uint32_t> found;
  wire::SearchHistoryRequest request;
  do {
    const wire::SearchHistoryResponse page = search(request);
    ASSERT_THAT(page.transactions, SizeIs(1));
    found.push_back(txn::parse_xid(page.transactions[0].xid)->sequence);
    request.until_ms = page.scanned_to_ms - 1;
  } while (found.back() != 1 && found.size() < 10);
  EXPECT_THAT(found, ElementsAre(5, 4, 3, 2, 1));
}

TEST_F(HistoryStoreTest, ReportsGapAfterSnapshot) {
  commit(1);
  store_->skipped_to(Index(1), base_time_ms + 1);
  EXPECT_THAT(search().gaps, IsEmpty()) << "no entry was skipped";
  store_->skipped_to(Index(50), base_time_ms + 9'000);
  const auto gaps = search().gaps;
  ASSERT_THAT(gaps, SizeIs(1));
  EXPECT_EQ(gaps[0].from_ms, base_time_ms + 1);
  EXPECT_EQ(gaps[0].to_ms, base_time_ms + 9'000);
  restart();
  store_->skipped_to(Index(50), base_time_ms + 9'000);
  EXPECT_THAT(search().gaps, SizeIs(1)) << "a restart from the same snapshot adds no gap";
}

// Blocks the worker in its first search, so that further searches queue up.
TEST_F(HistoryStoreTest, SearchesTakeTurnsByClientAndSkipCancelledOnes) {
  struct BlockedLoop final : services::Loop {
    explicit BlockedLoop(services::Loop& target) : loop(target) {}
    bool post(std::function<void(services::Coordinator&)> task) override {
      is_reached = true;
      released.wait();
      return loop.post(std::move(task));
    }
    void on_iteration_end(std::function<void()>) override {}
    services::Loop& loop;
    std::atomic<bool> is_reached = false;
    std::promise<void> release;
    std::future<void> released = release.get_future();
  } blocked(loop_);
  store_.reset();
  store_ = open_store({}, std::make_unique<SharedDisk>(disk_), blocked);
  std::stop_source cancellation;
  const auto context_of = [](std::string address, std::stop_token token) {
    return services::RequestContext{
        .caller = std::make_shared<services::Caller>(services::Caller{.address = std::move(address)}),
        .cancellation = std::move(token)};
  };
  const auto attacker = context_of("10.0.0.1:1", cancellation.get_token());
  const auto admin = context_of("10.0.0.2:1", {});
  std::string order;
  std::atomic<int> completed = 0;
  const auto start = [&](const services::RequestContext& context, char name) {
    store_->search({}, with_context(&context, [&, name](const auto& result) {
                     order += result.ok() ? name : '-';
                     ++completed;
                   }));
  };
  start(attacker, 'a');
  while (!blocked.is_reached) std::this_thread::yield();
  for (int i = 0; i < 33; ++i) start(attacker, 'a');
  start(admin, 'o');
  cancellation.request_stop();
  blocked.release.set_value();
  while (completed < 35) std::this_thread::yield();
  store_.reset();
  EXPECT_EQ(order, "-a-o" + std::string(31, '-'));
}

}  // namespace
}  // namespace vow::history

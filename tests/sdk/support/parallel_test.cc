#include <array>
#include <atomic>
#include <chrono>
#include <future>
#include <latch>
#include <stdexcept>
#include <thread>

#include <gtest/gtest.h>

#include "participant-sdk/cpp/support/thread_pool.h"
#include "tests/support/eventually.h"

namespace vow::sdk {
namespace {

TEST(Parallel, RunsEachTaskOnce) {
  ThreadPool threads(4);
  for (std::size_t count = 0; count < 10; ++count) {
    std::vector<std::atomic<int>> runs(count);
    std::vector<std::function<void()>> tasks;
    for (auto& item : runs) tasks.emplace_back([&item] { ++item; });
    run_parallel(threads, std::move(tasks));
    for (const auto& item : runs) EXPECT_EQ(item, 1);
  }
}

TEST(Parallel, RunsTasksConcurrently) {
  ThreadPool threads(4);
  std::latch rendezvous(3);
  std::atomic<int> met{0};
  const auto meet = [&] {
    rendezvous.count_down();
    met += eventually([&] { return rendezvous.try_wait(); });
  };
  run_parallel(threads, {meet, meet, meet});
  EXPECT_EQ(met, 3);
}

TEST(Parallel, RunsSingleTaskOnCallingThread) {
  ThreadPool threads(4);
  std::thread::id task_thread;
  run_parallel(threads, {[&] { task_thread = std::this_thread::get_id(); }});
  EXPECT_EQ(task_thread, std::this_thread::get_id());
}

TEST(Parallel, CompletesWhenPoolIsBusy) {
  ThreadPool threads(1);
  std::promise<void> release;
  threads.post([released = release.get_future().share()] { released.wait(); });
  int runs = 0;
  const auto count = [&] { ++runs; };
  run_parallel(threads, {count, count, count});
  EXPECT_EQ(runs, 3);
  release.set_value();
}

TEST(Parallel, RethrowsAfterAllTasksFinish) {
  ThreadPool threads(4);
  std::atomic<int> finished{0};
  const auto fail = [&](const char* message) {
    return [&finished, message] {
      ++finished;
      throw std::runtime_error(message);
    };
  };
  const auto slow = [&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    ++finished;
  };
  try {
    run_parallel(threads, {slow, fail("first"), fail("second")});
    ADD_FAILURE() << "expected an exception";
  } catch (const std::runtime_error& e) {
    EXPECT_STREQ(e.what(), "first");
  }
  EXPECT_EQ(finished, 3);
}

}  // namespace
}  // namespace vow::sdk

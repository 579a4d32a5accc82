// Measures how long a failed leader pauses applications that share rows.
//
// Three client processes transfer between two PostgreSQL servers through a three-node cluster, with default timeouts.
// By default they all update one row. That is the worst case: a process that is slow to find the new leader holds the
// row, and so blocks the others. Trials alternate between killing the leader and suspending it, which leaves its
// connections open and silent.
#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <mutex>
#include <random>
#include <thread>

#include <sys/wait.h>

#include "bench/measure.h"
#include "bench/options.h"
#include "bench/processes.h"
#include "bench/xa/accounts_postgres.h"
#include "tests/support/temporary_directory.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

enum class Fault : std::uint8_t { killed, silent };

// The progress of one client process.
struct Progress {
  std::atomic<std::int64_t> committed{0};
  std::atomic<std::int64_t> rolled_back{0};                          // after all retries
  std::atomic<Clock::time_point> newest_begin{Clock::time_point()};  // of a committed transaction
  std::atomic<double> longest_gap_ms{0};                             // between two commits
  std::atomic<bool> has_stopped{false};
};

struct SharedState {
  std::array<Progress, 3> clients;
  std::atomic<bool> stopping{false};
};

class Trials {
 public:
  Trials(std::size_t threads, std::size_t rows) : threads_(threads), rows_(rows) {
    (void)cluster_.leader();
    for (Progress& progress : shared_.clients) pids_.push_back(fork_process([&] { run_client(progress); }));
    wait_for_commits();
  }
  ~Trials() {
    for (const pid_t pid : pids_) {
      ::kill(pid, SIGKILL);
      ::waitpid(pid, nullptr, 0);
    }
  }
  Trials(const Trials&) = delete;
  Trials& operator=(const Trials&) = delete;

  // Injects the fault, and returns the longest gap between two commits of any one process. Then restores the node.
  [[nodiscard]] double pause_ms(Fault fault) {
    // The random part keeps the fault out of phase with heartbeats.
    std::this_thread::sleep_for(1'500ms + 1ms * (std::random_device()() % 1'000));
    const std::size_t leader = cluster_.leader();
    for (Progress& progress : shared_.clients) progress.longest_gap_ms = 0;
    fault == Fault::killed ? cluster_.kill(leader) : cluster_.suspend(leader);
    wait_for_commits();
    double pause = 0;
    for (const Progress& progress : shared_.clients) pause = std::max(pause, progress.longest_gap_ms.load());

    const double applied = cluster_.metric((leader + 1) % nodes, "vow_applied_index").value();
    fault == Fault::killed ? cluster_.start(leader) : cluster_.signal(leader, SIGCONT);
    wait_until("the former leader has caught up",
               [&] { return cluster_.metric(leader, "vow_applied_index") > applied; });
    return pause;
  }

  // Stops the load and verifies the balances. Returns the transaction counts as JSON members.
  [[nodiscard]] std::string finish() {
    shared_.stopping = true;
    std::int64_t committed = 0;
    std::int64_t rolled_back = 0;
    for (const Progress& progress : shared_.clients) {
      wait_until("the clients have stopped", [&] { return progress.has_stopped.load(); });
      committed += progress.committed;
      rolled_back += progress.rolled_back;
    }
    if (cluster_.count_unfinished() != 0) fatal("the coordinator has unfinished decisions");
    wait_until("no branch is prepared", [&] { return from_->prepared() + to_->prepared() == 0; });
    verify_transfers(*from_, *to_, committed);
    return fmt::format(R"("committed":{},"rolled_back":{})", committed, rolled_back);
  }

 private:
  static constexpr std::size_t nodes = 3;

  // Waits until each process has committed a transaction that began after this call. An older transaction may have
  // been decided by the failed leader.
  void wait_for_commits() const {
    const Clock::time_point now = Clock::now();
    for (const Progress& progress : shared_.clients)
      wait_until("each process commits", [&] { return progress.newest_begin.load() > now; });
  }

  [[noreturn]] void run_client(Progress& progress) {
    client_options options;
    options.endpoints = cluster_.endpoints();
    client sdk_client(options);
    from_->serve(sdk_client, "from");
    to_->serve(sdk_client, "to");
    std::vector<std::thread> threads;
    for (std::size_t i = 0; i < threads_; ++i)
      threads.emplace_back([&] { transfer_until_stopped(sdk_client, progress); });
    for (std::thread& thread : threads) thread.join();
    progress.has_stopped = true;
    while (true) ::pause();  // keeps serving the resources until the process is killed
  }

  void transfer_until_stopped(client& sdk_client, Progress& progress) {
    std::mt19937_64 generator(std::random_device{}());
    while (!shared_.stopping) {
      const Clock::time_point begin = Clock::now();
      const std::size_t id = generator() % rows_;
      try {
        sdk_client.run("transfer", {.retry = {.max_attempts = 12}}, [&](tx& txn) {
          from_->work(txn, {id, -1});
          to_->work(txn, {id, 1});
        });
        record_commit(progress, begin);
      } catch (const rolled_back&) {
        ++progress.rolled_back;
      }
    }
  }

  void record_commit(Progress& progress, Clock::time_point begin) {
    const std::lock_guard lock(mutex_);
    const Clock::time_point now = Clock::now();
    const double gap_ms = std::chrono::duration<double, std::milli>(now - last_commit_).count();
    last_commit_ = now;
    if (gap_ms > progress.longest_gap_ms) progress.longest_gap_ms = gap_ms;
    progress.newest_begin = std::max(progress.newest_begin.load(), begin);
    ++progress.committed;
  }

  const std::size_t threads_;
  const std::size_t rows_;
  Network network_;
  const std::unique_ptr<Accounts> from_ = accounts_in_postgres(threads_, network_);
  const std::unique_ptr<Accounts> to_ = accounts_in_postgres(threads_, network_);
  const testing::TemporaryDirectory dir_;
  ProcessCluster cluster_{dir_.path(), nodes};
  SharedState& shared_ = make_process_shared<SharedState>();
  std::vector<pid_t> pids_;
  std::mutex mutex_;  // guards last_commit_; each client process has its own copy of both
  Clock::time_point last_commit_ = Clock::now();
};

void run(const Flags& flags) {
  // A trial of both faults takes about eight seconds.
  const std::size_t count = flags.text("seconds") == "0" ? flags.count("trials")
                                                         : static_cast<std::size_t>(flags.seconds() / 8) + 1;
  if (flags.count("rows") > max_accounts) fatal(fmt::format("--rows must be at most {}", max_accounts));
  Trials trials(flags.count("threads"), flags.count("rows"));
  std::vector<double> killed;
  std::vector<double> silent;
  for (std::size_t i = 1; i <= count; ++i) {
    killed.push_back(trials.pause_ms(Fault::killed));
    silent.push_back(trials.pause_ms(Fault::silent));
    fmt::print("{:>3}: commits paused for {:.0f} ms with a killed leader, {:.0f} ms with a silent one\n", i,
               killed.back(), silent.back());
    std::fflush(stdout);
  }
  print_result(
      fmt::format(R"({{"bench":"failover_rows","trials":{},"killed_median_ms":{:.0f},"killed_max_ms":{:.0f},)"
                  R"("silent_median_ms":{:.0f},"silent_max_ms":{:.0f},"target_ms":1500,{}}})",
                  count, median(killed), std::ranges::max(killed), median(silent), std::ranges::max(silent),
                  trials.finish()),
      flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  vow::bench::run(
      vow::bench::Flags(argc, argv, {{"trials", "7"}, {"seconds", "0"}, {"threads", "1"}, {"rows", "1"}}));
}

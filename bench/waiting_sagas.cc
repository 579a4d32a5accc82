// Measures the cost of many running sagas in a three-node cluster while the service for their steps is down.
//
//   begin     start rate and maximum start latency, while snapshots are written
//   memory    per saga, on one node
//   snapshot  time to write the largest snapshot
//   catch up  time for a member that missed the last third of the sagas
//   restart   time from kill -9 of all nodes until a leader has all sagas
//   finish    time to complete all sagas once the service is back
#include <filesystem>
#include <thread>

#include <fmt/format.h>

#include "bench/commit_load.h"
#include "bench/options.h"
#include "bench/processes.h"
#include "storage/snapshot/snapshot_names.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

double seconds_since(Clock::time_point begin) {
  return std::chrono::duration<double>(Clock::now() - begin).count();
}

class Cell {
 public:
  explicit Cell(const std::string& dir) : nodes_(dir, count) {}
  static constexpr std::size_t count = 3;

  // Waits until the node has exactly `count` sagas.
  void wait_for_sagas(std::size_t nth, std::size_t count) {
    for (const auto until = Clock::now() + 300s; Clock::now() < until; std::this_thread::sleep_for(20ms))
      if (figure(nth, "vow_sagas") == static_cast<double>(count)) return;
    stop(fmt::format("timed out after 5 minutes waiting for node {} to have {} sagas", nth, count));
  }
  double figure(std::size_t nth, const std::string& name) { return nodes_.metric(nth, name).value_or(-1); }
  Processes& nodes() { return nodes_; }

 private:
  Processes nodes_;
};

class Beginner {
 public:
  explicit Beginner(std::uint16_t port)
      : channel_(reactor_, {.port = port}), client_(channel_), minter_(open_session(client_)) {}

  // Starts one saga, retrying until the new cluster accepts saga records.
  void wait_until_sagas_may_begin(const std::string& list) {
    for (const auto until = Clock::now() + 10s; Clock::now() < until; std::this_thread::sleep_for(20ms)) {
      const auto answer = client_.commit(commit_of(list), call_timeout);
      if (answer && answer->verdict == wire::Verdict::committed) return;
    }
    stop("timed out waiting for the cluster to accept a saga");
  }
  // Starts `count` sagas and returns the maximum latency in milliseconds.
  double begin(std::size_t count, const std::string& list) {
    slowest_ms_ = 0;
    for (std::size_t n = 0; n < count; ++n) {
      while (on_their_way_ >= 256) std::this_thread::sleep_for(100us);
      ++on_their_way_;
      const auto asked = Clock::now();
      client_.commit(commit_of(list), call_timeout, [this, asked](rpc::CallResult<wire::Answer> answer) {
        if (!answer || answer->verdict != wire::Verdict::committed)
          stop("cannot start a saga: " + (answer ? answer->why : answer.error().text()));
        slowest_ms_ = std::max(slowest_ms_.load(), seconds_since(asked) * 1000);
        --on_their_way_;
      });
    }
    while (on_their_way_ > 0) std::this_thread::sleep_for(1ms);
    return slowest_ms_;
  }

 private:
  wire::Commit commit_of(const std::string& list) {
    wire::Commit commit;
    commit.xid = minter_.next(60);
    commit.sagas.emplace_back().saga = list;
    return commit;
  }

  rpc::Reactor reactor_{"vow-bench-saga"};
  rpc::Channel channel_;
  rpc::Client client_;
  Minter minter_;
  std::atomic<std::size_t> on_their_way_{0};
  std::atomic<double> slowest_ms_{0};
};

struct Snapshot {
  std::uintmax_t bytes = 0;
  double seconds = 0;
};

// Polls the node's temporary snapshot file until stopped, and returns the largest snapshot seen.
Snapshot largest_snapshot(const std::string& data, const std::stop_token& over) {
  const std::string file = data + "/snapshots/" + storage::snapshot_names::written_temporary;
  Snapshot largest;
  std::uintmax_t last = 0;
  for (auto begun = Clock::now(); !over.stop_requested(); std::this_thread::sleep_for(5ms)) {
    std::error_code none;
    const std::uintmax_t bytes = std::filesystem::file_size(file, none);
    if (none || bytes < last) begun = Clock::now();
    last = none ? 0 : bytes;
    if (last >= largest.bytes) largest = {last, seconds_since(begun)};
  }
  return largest;
}

void run(const Flags& flags) {
  const std::size_t sagas = flags.count("sagas");
  const std::string input(flags.count("bytes"), 'x');
  const std::string list =
      R"({"name":"waits","input":")" + input +
      R"(","steps":[{"name":"a","call":"r0/step"},{"name":"b","call":"r0/step","input":{"all":"$.input"},"pivot":true}]})";
  Cell cell(flags.text("dir"));
  const std::size_t leader = cell.nodes().leader();
  const std::size_t away = (leader + 1) % Cell::count;
  const std::size_t before = cell.nodes().resident_bytes(leader);

  Snapshot snapshot;
  std::jthread watcher(
      [&](const std::stop_token& over) { snapshot = largest_snapshot(cell.nodes().data_of(leader), over); });
  const auto begun_at = Clock::now();
  double slowest = 0;
  {
    Beginner beginner(cell.nodes().client_port(leader));
    beginner.wait_until_sagas_may_begin(list);
    slowest = beginner.begin(sagas * 2 / 3, list);
    cell.nodes().kill(away);
    slowest = std::max(slowest, beginner.begin(sagas - sagas * 2 / 3 - 1, list));
  }
  const double begin_s = seconds_since(begun_at);
  const double bytes_each =
      static_cast<double>(cell.nodes().resident_bytes(leader) - before) / static_cast<double>(sagas);
  fmt::print(
      "{} sagas of {} bytes started in {:.1f} s, max latency {:.0f} ms; {:.0f} bytes of memory each\n",
      sagas, input.size(), begin_s, slowest, bytes_each);

  const auto back_at = Clock::now();
  cell.nodes().start(away);
  cell.wait_for_sagas(away, sagas);
  const double catch_up_s = seconds_since(back_at);
  fmt::print("the restarted member caught up in {:.1f} s\n", catch_up_s);
  watcher = {};
  fmt::print("the leader's largest snapshot ({} MB) took {:.1f} s\n", snapshot.bytes / 1'000'000,
             snapshot.seconds);

  for (std::size_t nth = 0; nth < Cell::count; ++nth) cell.nodes().kill(nth);
  const auto restarted_at = Clock::now();
  for (std::size_t nth = 0; nth < Cell::count; ++nth) cell.nodes().start(nth);
  const std::size_t next = cell.nodes().leader();
  const double restart_s = seconds_since(restarted_at);
  if (cell.figure(next, "vow_sagas") != static_cast<double>(sagas))
    stop("sagas were lost after kill -9 of all nodes");
  fmt::print("after kill -9 of all nodes, a leader recovered all sagas in {:.1f} s\n", restart_s);

  const auto served_at = Clock::now();
  const Participant participant(cell.nodes().client_port(next), 1, {"r0/step"});
  cell.wait_for_sagas(next, 0);
  const double finish_s = seconds_since(served_at);
  fmt::print("all sagas completed {:.1f} s after the service returned\n", finish_s);
  finish(
      fmt::format(R"({{"bench":"waiting_sagas","sagas":{},"bytes":{},"begin_s":{:.1f},"max_latency_ms":{:.0f},)"
                  R"("memory_per_saga":{:.0f},"catch_up_s":{:.1f},"restart_s":{:.1f},"finish_s":{:.1f}}})",
                  sagas, input.size(), begin_s, slowest, bytes_each, catch_up_s, restart_s, finish_s),
      flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int count, char** arguments) {
  vow::bench::run(
      vow::bench::Flags(count, arguments, {{"sagas", "100000"}, {"bytes", "4096"}, {"dir", "."}}));
}

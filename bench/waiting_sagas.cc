// Measures the cost of many running sagas in a three-node cluster. With `--mode down`, the service for their steps is down:
//
//   begin     start rate and maximum start latency, while snapshots are written
//   memory    per saga, on one node
//   snapshot  time to write the largest snapshot
//   catch up  time for a member that missed the last third of the sagas
//   restart   time from kill -9 of all nodes until a leader has all sagas
//   finish    time to complete all sagas once the service is back
//
// With `--mode sleep`, they sleep until times that begin after `--sleep` seconds and are spread over `--spread` seconds:
//
//   cpu       share of a core that the busiest node uses while they sleep, and before they start
//   lateness  longest time for which a saga still ran after its time; the error is one polling interval
//
// By default, both modes run.
#include <filesystem>
#include <functional>
#include <thread>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "bench/commit_load.h"
#include "bench/options.h"
#include "bench/processes.h"
#include "storage/raft_snapshot/snapshot_names.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

double seconds_since(Clock::time_point begin) {
  return std::chrono::duration<double>(Clock::now() - begin).count();
}

class Cluster {
 public:
  explicit Cluster(const std::string& dir) : nodes_(dir, count, {}, nullptr, {"--memory.budget=16GiB"}) {}
  static constexpr std::size_t count = 3;

  // Waits until the node has exactly `expected` sagas.
  void wait_for_sagas(std::size_t index, std::size_t expected) {
    for (const auto deadline = Clock::now() + 300s; Clock::now() < deadline;
         std::this_thread::sleep_for(20ms))
      if (metric(index, "vow_sagas") == static_cast<double>(expected)) return;
    fatal(fmt::format("timed out after 5 minutes waiting for node {} to have {} sagas", index, expected));
  }
  double metric(std::size_t index, const std::string& name) {
    return nodes_.metric(index, name).value_or(-1);
  }
  ProcessCluster& nodes() { return nodes_; }

 private:
  ProcessCluster nodes_;
};

class SagaStarter {
 public:
  explicit SagaStarter(std::uint16_t port)
      : channel_(io_loop_, {.port = port}), client_(channel_), xids_(open_session(client_)) {}

  // Starts one saga, retrying until the new cluster accepts saga records.
  void start_first(const std::string& definition) {
    for (const auto deadline = Clock::now() + 10s; Clock::now() < deadline;
         std::this_thread::sleep_for(20ms)) {
      const auto response = client_.commit(make_commit(definition), call_timeout);
      if (response && response->verdict == wire::Verdict::committed) return;
    }
    fatal("timed out waiting for the cluster to accept a saga");
  }
  // Starts `count` sagas, whose definitions depend on their number, and returns the maximum latency in milliseconds.
  double begin(std::size_t count, const std::function<std::string(std::size_t)>& definition) {
    slowest_ms_ = 0;
    for (std::size_t n = 0; n < count; ++n) {
      while (in_flight_ >= 256) std::this_thread::sleep_for(100us);
      ++in_flight_;
      const auto sent_at = Clock::now();
      client_.commit(
          make_commit(definition(n)), call_timeout,
          [this, sent_at](rpc::CallResult<wire::TransactionResponse> response) {
            if (!response || response->verdict != wire::Verdict::committed)
              fatal("cannot start a saga: " + (response ? response->message : response.error().message()));
            slowest_ms_ = std::max(slowest_ms_.load(), seconds_since(sent_at) * 1000);
            --in_flight_;
          });
    }
    while (in_flight_ > 0) std::this_thread::sleep_for(1ms);
    return slowest_ms_;
  }
  // Returns the oldest running saga, if any.
  std::optional<wire::SagaInfo> oldest() {
    wire::ListSagasRequest request;
    request.limit = 1;
    request.unfinished = true;
    const auto response = client_.list_sagas(request, call_timeout);
    if (!response) fatal("cannot list sagas: " + response.error().message());
    return response->sagas.empty() ? std::nullopt : std::optional(response->sagas.front());
  }

 private:
  wire::CommitRequest make_commit(const std::string& definition) {
    wire::CommitRequest commit;
    commit.xid = xids_.next(60);
    commit.sagas.emplace_back().saga = definition;
    return commit;
  }

  net::EventLoop io_loop_{"vow-bench-saga"};
  rpc::Channel channel_;
  rpc::Client client_;
  XidGenerator xids_;
  std::atomic<std::size_t> in_flight_{0};
  std::atomic<double> slowest_ms_{0};
};

struct Snapshot {
  std::uintmax_t bytes = 0;
  double seconds = 0;
};

// Polls the node's temporary snapshot file until stopped, and returns the largest snapshot seen.
Snapshot largest_snapshot(const std::string& data, const std::stop_token& stop_token) {
  const std::string file = data + "/snapshots/" + storage::snapshot_names::written_temporary;
  Snapshot largest;
  std::uintmax_t last = 0;
  for (auto start_time = Clock::now(); !stop_token.stop_requested(); std::this_thread::sleep_for(5ms)) {
    std::error_code error;
    const std::uintmax_t bytes = std::filesystem::file_size(file, error);
    if (error || bytes < last) start_time = Clock::now();
    last = error ? 0 : bytes;
    if (last >= largest.bytes) largest = {last, seconds_since(start_time)};
  }
  return largest;
}

// Returns the members of the JSON result.
std::string measure_service_down(const Flags& flags) {
  const std::size_t sagas = flags.count("sagas");
  const std::string input(flags.count("bytes"), 'x');
  const std::string definition =
      R"({"name":"waits","input":")" + input +
      R"(","steps":[{"name":"a","call":"r0/step"},{"name":"b","call":"r0/step","input":{"all":"$.input"},"pivot":true}]})";
  Cluster cluster(flags.text("dir"));
  const std::size_t leader = cluster.nodes().leader();
  const std::size_t lagging = (leader + 1) % Cluster::count;
  const std::size_t before = cluster.nodes().resident_bytes(leader);

  Snapshot snapshot;
  std::jthread watcher([&](const std::stop_token& stop_token) {
    snapshot = largest_snapshot(cluster.nodes().data_dir(leader), stop_token);
  });
  const auto started_at = Clock::now();
  double slowest = 0;
  {
    SagaStarter starter(cluster.nodes().client_port(leader));
    starter.start_first(definition);
    const auto same = [&](std::size_t) -> const auto& { return definition; };
    slowest = starter.begin(sagas * 2 / 3, same);
    cluster.nodes().kill(lagging);
    slowest = std::max(slowest, starter.begin(sagas - sagas * 2 / 3 - 1, same));
  }
  const double begin_s = seconds_since(started_at);
  const double bytes_per_saga =
      static_cast<double>(cluster.nodes().resident_bytes(leader) - before) / static_cast<double>(sagas);
  fmt::print("{} sagas of {} bytes started in {:.1f} s, max latency {:.0f} ms; {:.0f} bytes of memory each\n",
             sagas, input.size(), begin_s, slowest, bytes_per_saga);

  const auto back_at = Clock::now();
  cluster.nodes().start(lagging);
  cluster.wait_for_sagas(lagging, sagas);
  const double catch_up_s = seconds_since(back_at);
  fmt::print("the restarted member caught up in {:.1f} s\n", catch_up_s);
  watcher = {};
  fmt::print("the leader's largest snapshot ({} MB) took {:.1f} s\n", snapshot.bytes / 1'000'000,
             snapshot.seconds);

  for (std::size_t index = 0; index < Cluster::count; ++index) cluster.nodes().kill(index);
  const auto restarted_at = Clock::now();
  for (std::size_t index = 0; index < Cluster::count; ++index) cluster.nodes().start(index);
  const std::size_t next = cluster.nodes().leader();
  const double restart_s = seconds_since(restarted_at);
  if (cluster.metric(next, "vow_sagas") != static_cast<double>(sagas))
    fatal("sagas were lost after kill -9 of all nodes");
  fmt::print("after kill -9 of all nodes, a leader recovered all sagas in {:.1f} s\n", restart_s);

  const auto served_at = Clock::now();
  const Participant participant(cluster.nodes().client_port(next), 1, {"r0/step"});
  cluster.wait_for_sagas(next, 0);
  const double finish_s = seconds_since(served_at);
  fmt::print("all sagas completed {:.1f} s after the service returned\n", finish_s);
  return fmt::format(R"(,"bytes":{},"begin_s":{:.1f},"max_latency_ms":{:.0f},"memory_per_saga":{:.0f},)"
                     R"("catch_up_s":{:.1f},"restart_s":{:.1f},"finish_s":{:.1f})",
                     input.size(), begin_s, slowest, bytes_per_saga, catch_up_s, restart_s, finish_s);
}

std::int64_t unix_time_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

// Returns the highest CPU usage of a node during `period`, in percent of a core.
double cpu_percent(const ProcessCluster& nodes, std::chrono::seconds period) {
  std::vector<double> before;
  for (std::size_t index = 0; index < Cluster::count; ++index) before.push_back(nodes.cpu_seconds(index));
  const auto started_at = Clock::now();
  std::this_thread::sleep_for(period);
  double highest = 0;
  for (std::size_t index = 0; index < Cluster::count; ++index)
    highest = std::max(highest, nodes.cpu_seconds(index) - before[index]);
  return 100 * highest / seconds_since(started_at);
}

// Returns the members of the JSON result.
std::string measure_sleep(const Flags& flags) {
  const std::size_t sagas = flags.count("sagas");
  Cluster cluster(flags.text("dir"));
  const std::size_t leader = cluster.nodes().leader();
  SagaStarter starter(cluster.nodes().client_port(leader));
  starter.start_first(R"({"name":"first","steps":[{"name":"nap","sleep":"1ms"}]})");
  cluster.wait_for_sagas(leader, 0);
  const double idle_percent = cpu_percent(cluster.nodes(), 5s);
  const std::size_t before = cluster.nodes().resident_bytes(leader);

  // The sagas wake in the order of their start, so the oldest running one is the most overdue.
  const std::int64_t first_ms = unix_time_ms() + static_cast<std::int64_t>(flags.count("sleep") * 1000);
  const std::size_t spread_ms = flags.count("spread") * 1000;
  starter.begin(sagas, [&](std::size_t n) {
    const std::int64_t wake_ms = first_ms + static_cast<std::int64_t>(n * spread_ms / sagas);
    return fmt::format(
        R"({{"name":"sleeps","steps":[{{"name":"nap","sleep":{{"until":"{:%Y-%m-%dT%H:%M:%S}.{:03}Z"}}}}]}})",
        fmt::gmtime(static_cast<std::time_t>(wake_ms / 1000)), wake_ms % 1000);
  });
  std::this_thread::sleep_for(5s);  // lets the last snapshot finish
  const double sleeping_percent = cpu_percent(cluster.nodes(), 20s);
  const double bytes_per_saga =
      static_cast<double>(cluster.nodes().resident_bytes(leader) - before) / static_cast<double>(sagas);
  if (first_ms - unix_time_ms() < 2'000)
    fatal("the sagas were due before the measurement ended; raise --sleep");
  fmt::print("{} sleeping sagas use {:.2f} % of a core (none: {:.2f} %) and {:.0f} bytes of memory each\n",
             sagas, sleeping_percent, idle_percent, bytes_per_saga);

  std::this_thread::sleep_for(std::chrono::milliseconds(first_ms - unix_time_ms() - 1'000));
  if (cluster.metric(leader, "vow_sagas") != static_cast<double>(sagas))
    fatal("sagas woke before their time");
  std::int64_t lateness_ms = 0;
  for (auto saga = starter.oldest(); saga; saga = starter.oldest()) {
    lateness_ms = std::max(lateness_ms, unix_time_ms() - saga->steps.at(0).due_ms);
    if (lateness_ms > 60'000) fatal(fmt::format("saga {} has not woken a minute after its time", saga->saga));
    std::this_thread::sleep_for(20ms);
  }
  fmt::print("they woke over {} s, at most {} ms after their time\n", spread_ms / 1000, lateness_ms);
  return fmt::format(
      R"(,"idle_cpu_percent":{:.2f},"sleeping_cpu_percent":{:.2f},"memory_per_sleeping_saga":{:.0f},"max_lateness_ms":{})",
      idle_percent, sleeping_percent, bytes_per_saga, lateness_ms);
}

void run(const Flags& flags) {
  const std::string mode = flags.text("mode");
  if (mode != "both" && mode != "down" && mode != "sleep") fatal("--mode must be down, sleep or both");
  std::string result = fmt::format(R"({{"bench":"waiting_sagas","sagas":{})", flags.count("sagas"));
  if (mode != "sleep") result += measure_service_down(flags);
  if (mode != "down") result += measure_sleep(flags);
  print_result(result + "}", flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  vow::bench::run(vow::bench::Flags(argc, argv,
                                    {{"sagas", "100000"},
                                     {"bytes", "4096"},
                                     {"dir", "."},
                                     {"mode", "both"},
                                     {"sleep", "60"},
                                     {"spread", "20"}}));
}

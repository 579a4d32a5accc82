// Measures how throughput grows with the number of clusters behind one client. Each cluster is one durable node,
// limited by a cgroup to a fraction of a core, so that a small machine has CPU time to spare. The control gives one
// cluster four times the quota. The result shows that clusters share no bottleneck; it does not predict throughput on
// several machines.
#include <csignal>
#include <ctime>
#include <deque>
#include <filesystem>
#include <set>

#include <sys/wait.h>
#include <unistd.h>

#include "bench/measure.h"
#include "bench/null_database.h"
#include "bench/options.h"
#include "bench/processes.h"
#include "common/types/xid.h"
#include "tests/api/http/wire.h"

#include "vow/client.h"
#include "vow/resource.h"

namespace vow::bench {
namespace {

namespace fs = std::filesystem;
using Clock = std::chrono::steady_clock;

constexpr std::size_t max_clusters = 4;
constexpr std::size_t period_us = 100'000;
constexpr double min_idle = 0.2;
// The fraction of its periods in which a cluster must be throttled.
constexpr double min_throttled = 0.5;

void write_file(const fs::path& path, const std::string& text) {
  if (!(std::ofstream(path) << text).flush())
    fatal(fmt::format("cannot write '{}' to {}", text, path.string()));
}

// One cgroup for each cluster, of version 1 or 2.
class Cgroups {
 public:
  Cgroups() {
    if (!is_v1_ && !(std::ofstream(root_ / "cgroup.subtree_control") << "+cpu").flush())
      fatal(
          "cannot enable the cpu controller in /sys/fs/cgroup; run this benchmark as root, outside a "
          "container");
    for (std::size_t i = 0; i < max_clusters; ++i) {
      std::error_code error;
      if (fs::create_directory(path(i), error)) continue;
      remove();
      fatal(fmt::format("cannot create the cgroup {}: {}; run this benchmark as root", path(i).string(),
                        error.message()));
    }
  }
  // A cgroup is busy until its processes have exited.
  void remove() const {
    for (std::size_t i = 0; i < max_clusters; ++i)
      wait_until(path(i).string() + " is empty",
                 [&] { return ::rmdir(path(i).c_str()) == 0 || errno != EBUSY; });
  }
  void add(std::size_t index, pid_t pid) const {
    write_file(path(index) / "cgroup.procs", std::to_string(pid));
  }
  void limit(std::size_t index, std::size_t percent) const {
    const std::size_t quota_us = period_us * percent / 100;
    if (!is_v1_) return write_file(path(index) / "cpu.max", fmt::format("{} {}", quota_us, period_us));
    write_file(path(index) / "cpu.cfs_period_us", std::to_string(period_us));
    write_file(path(index) / "cpu.cfs_quota_us", std::to_string(quota_us));
  }
  [[nodiscard]] double throttled_periods(std::size_t index) const {
    std::ifstream stat(path(index) / "cpu.stat");
    std::string name;
    for (double value = 0; stat >> name >> value;)
      if (name == "nr_throttled") return value;
    fatal("the cgroup's cpu.stat has no nr_throttled");
  }

 private:
  [[nodiscard]] fs::path path(std::size_t index) const {
    return root_ / fmt::format("vow-bench-{}-{}", owner_, index);
  }

  const bool is_v1_ = fs::exists("/sys/fs/cgroup/cpu/cpu.cfs_quota_us");
  const fs::path root_ = is_v1_ ? "/sys/fs/cgroup/cpu" : "/sys/fs/cgroup";
  const pid_t owner_ = ::getpid();
};

std::uint32_t placed_cluster(client& app, const run_options& options) {
  return txn::parse_xid(app.begin("place", options).xid())->cluster_id;
}

client_options endpoints_of(const std::deque<ProcessCluster>& clusters, std::size_t count,
                            std::uint32_t home) {
  client_options options;
  options.cluster_id = home;
  for (std::size_t i = 0; i < count; ++i)
    options.endpoints.push_back(fmt::format("c{}={}", i, clusters[i].endpoints().front()));
  return options;
}

std::uint32_t home_id(const std::deque<ProcessCluster>& clusters) {
  client app(endpoints_of(clusters, 1, 0));
  return placed_cluster(app, {});
}

std::deque<ProcessCluster> start_clusters(const std::string& dir, const Cgroups& cgroups) {
  std::deque<ProcessCluster> clusters;
  std::uint32_t home = 0;
  for (std::size_t i = 0; i < max_clusters; ++i) {
    const ProcessCluster& cluster =
        clusters.emplace_back(fmt::format("{}/{}", dir, i), 1, std::vector<std::uint16_t>(), nullptr,
                              std::vector{fmt::format("--cluster.home={}", home)});
    wait_until("the cluster is active", [&] {
      http::RawClient admin(cluster.http_port(cluster.leader()));
      admin.send(http::request_text("POST", "/v1/cluster/activate",
                                    R"({"operator_name": "bench", "reason": "bench"})"));
      return admin.read().status == 200;
    });
    cgroups.add(i, cluster.pid(0));
    home = home_id(clusters);
  }
  return clusters;
}

// Returns one routing key for each cluster, which keeps the concurrency per cluster constant.
std::vector<std::string> find_keys(client& app, std::size_t count) {
  std::set<std::uint32_t> connected;
  wait_until("all clusters are eligible", [&] {
    connected.insert(placed_cluster(app, {}));
    return connected.size() == count;
  });
  std::vector<std::string> keys;
  for (int key = 0; !connected.empty(); ++key)
    if (connected.erase(placed_cluster(app, {.routing_key = std::to_string(key)})) > 0)
      keys.push_back(std::to_string(key));
  return keys;
}

// Cumulative counters; the times are in seconds.
struct Sample {
  Sample(const std::deque<ProcessCluster>& clusters, std::size_t count, const Cgroups& cgroups) {
    for (std::size_t i = 0; i < count; ++i) {
      server_cpu += clusters[i].cpu_seconds(0);
      throttled.push_back(cgroups.throttled_periods(i));
    }
    std::ifstream stat("/proc/stat");
    stat.ignore(3);
    for (int field = 0; field < 8; ++field) {
      double value = 0;
      stat >> value;
      ticks += value;
      if (field == 3 || field == 4) idle_ticks += value;  // idle and iowait
    }
  }
  Clock::time_point time = Clock::now();
  double client_cpu = static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
  double server_cpu = 0;
  double ticks = 0;
  double idle_ticks = 0;
  std::vector<double> throttled;
};

struct Setup {
  std::string name;
  std::size_t clusters;
  std::size_t quota_factor;
  std::map<std::string, std::vector<double>> results{};  // of each run, by name
  std::size_t valid_runs = 0;
};

void record(Setup& setup, const Sample& before, const Sample& after, std::vector<double> latencies_ms) {
  if (latencies_ms.empty()) fatal("no transaction committed");
  std::ranges::sort(latencies_ms);
  const double seconds = std::chrono::duration<double>(after.time - before.time).count();
  const auto commits = static_cast<double>(latencies_ms.size());
  const double idle = (after.idle_ticks - before.idle_ticks) / (after.ticks - before.ticks);
  double throttled = 1;
  for (std::size_t i = 0; i < setup.clusters; ++i)
    throttled = std::min(throttled, (after.throttled[i] - before.throttled[i]) * period_us / (seconds * 1e6));
  const std::map<std::string, double> run{
      {"per_second", commits / seconds},
      {"p99_ms", latencies_ms[latencies_ms.size() * 99 / 100]},
      {"server_cpu_us", (after.server_cpu - before.server_cpu) * 1e6 / commits},
      {"client_cpu_us", (after.client_cpu - before.client_cpu) * 1e6 / commits},
      {"idle", idle},
      {"throttled", throttled}};
  const bool is_valid = idle >= min_idle && throttled >= min_throttled;
  fmt::print("{:8}", setup.name);
  for (const auto& [name, value] : run) {
    fmt::print("  {} {:.2f}", name, value);
    if (is_valid) setup.results[name].push_back(value);
  }
  fmt::print("{}\n", is_valid ? "" : "  (not counted)");
  setup.valid_runs += is_valid ? 1 : 0;
}

void measure(Setup& setup, const std::deque<ProcessCluster>& clusters, const Cgroups& cgroups,
             const Flags& flags, std::chrono::duration<double> length) {
  for (std::size_t i = 0; i < setup.clusters; ++i)
    cgroups.limit(i, flags.count("percent") * setup.quota_factor);
  client app(endpoints_of(clusters, setup.clusters, home_id(clusters)));
  resource from(app, "from", std::make_unique<NullDatabase>());
  resource to(app, "to", std::make_unique<NullDatabase>());
  const std::vector<std::string> keys = find_keys(app, setup.clusters);
  std::vector<std::vector<double>> latencies_ms(keys.size() * flags.count("concurrency"));
  std::atomic<bool> is_measuring{false};
  std::vector<std::jthread> threads;
  for (std::size_t i = 0; i < latencies_ms.size(); ++i) {
    threads.emplace_back([&, i](const std::stop_token& stop) {
      const run_options options{.timeout = std::chrono::seconds(5),
                                .retry = {.max_attempts = 12},
                                .routing_key = keys[i % keys.size()]};
      while (!stop.stop_requested()) {
        const Clock::time_point begun = Clock::now();
        const auto result = app.try_run("transfer", options, [&](tx& txn) {
          (void)from.branch_for(txn);
          (void)to.branch_for(txn);
        });
        if (!result) fatal(result.error().what());
        if (is_measuring)
          latencies_ms[i].push_back(std::chrono::duration<double, std::milli>(Clock::now() - begun).count());
      }
    });
  }
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  const Sample before(clusters, setup.clusters, cgroups);
  is_measuring = true;
  std::this_thread::sleep_for(length);
  is_measuring = false;
  const Sample after(clusters, setup.clusters, cgroups);
  for (std::jthread& thread : threads) thread.request_stop();
  threads.clear();
  std::vector<double> all;
  for (const std::vector<double>& part : latencies_ms) all.insert(all.end(), part.begin(), part.end());
  record(setup, before, after, std::move(all));
}

void run(const Flags& flags, const std::string& dir, const Cgroups& cgroups) {
  const std::deque<ProcessCluster> clusters = start_clusters(dir, cgroups);
  std::vector<Setup> setups{{"one", 1, 1}, {"two", 2, 1}, {"four", 4, 1}, {"control", 1, 4}};
  const std::size_t rounds = flags.count("rounds");
  const std::chrono::duration<double> length(flags.seconds() / static_cast<double>(rounds));
  for (std::size_t round = 0; round < rounds; ++round)
    for (Setup& setup : setups) measure(setup, clusters, cgroups, flags, length);
  std::string line = fmt::format(R"({{"benchmark": "scale_out", "percent": {})", flags.count("percent"));
  const double baseline = median(setups.front().results["per_second"]);
  for (const Setup& setup : setups) {
    if (setup.valid_runs == 0 && setup.quota_factor == 1)
      fatal(fmt::format(
          "no run of '{}' counts: every cluster must be throttled, and the machine 20% idle; stop other "
          "programs, or lower --percent",
          setup.name));
    line += fmt::format(R"(, "{}": {{"runs": {})", setup.name, setup.valid_runs);
    for (const auto& [name, values] : setup.results)
      line += fmt::format(R"(, "{}": {:.2f})", name, median(values));
    if (setup.valid_runs > 0)
      line += fmt::format(R"(, "ratio": {:.2f})", median(setup.results.at("per_second")) / baseline);
    line += '}';
  }
  print_result(line + '}', flags.text("json"));
}

volatile std::sig_atomic_t worker = 0;

}  // namespace
}  // namespace vow::bench

// A child process runs the benchmark, so that this one removes the cgroups and the data even after a crash or a signal.
int main(int argc, char** argv) {
  using namespace vow::bench;
  const Flags flags(
      argc, argv,
      {{"seconds", "15"}, {"rounds", "5"}, {"percent", "15"}, {"concurrency", "8"}, {"dir", "."}});
  const std::string dir = fmt::format("{}/vow-scale-out-{}", flags.text("dir"), ::getpid());
  const Cgroups cgroups;
  worker = fork_process([&] {
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    run(flags, dir, cgroups);
  });
  for (const int number : {SIGINT, SIGTERM, SIGHUP})
    std::signal(number, [](int) { ::kill(worker, SIGKILL); });
  int status = 0;
  ::waitpid(worker, &status, 0);
  cgroups.remove();
  fs::remove_all(dir);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 2;
}

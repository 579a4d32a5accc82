// Measures the transaction throughput and latency of one durable node.
//
// There are no databases: participants confirm immediately. The server and all clients share this machine.
// The main result is the ratio to no-op calls by the same client, measured alternately. A two-branch
// transaction takes three calls, so the ratio is scaled to be 1 if a transaction cost nothing beyond its
// calls.
#include <optional>
#include <string_view>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "bench/calls.h"
#include "bench/commit_load.h"
#include "bench/credentials.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "tests/support/in_process_cluster.h"

namespace vow::bench {
namespace {

using testing::InProcessCluster;

using Clock = std::chrono::steady_clock;

struct Options {
  double seconds;
  std::size_t connections;
  std::size_t calls_in_flight;  // per connection
  std::size_t clients;          // synchronous clients
  bool uses_tls;                // mutual TLS and access control
  std::string dir;
  std::string json;
};

Options parse(int argc, char** argv) {
  const Flags flags(argc, argv,
                    {{"seconds", "60"},
                     {"connections", "2"},
                     {"calls-in-flight", "512"},
                     {"clients", "64"},
                     {"tls", "false"},
                     {"dir", "."}});
  return {flags.seconds(),        flags.count("connections"),  flags.count("calls-in-flight"),
          flags.count("clients"), flags.text("tls") == "true", flags.text("dir"),
          flags.text("json")};
}

// Blocking clients, each with its own connection.
class SynchronousClients {
 public:
  SynchronousClients(std::uint16_t port, std::size_t clients, std::int64_t voter) {
    for (std::size_t i = 0; i < clients; ++i)
      clients_.push_back(std::make_unique<SynchronousCommit>(port, Shape{}, voter));
  }
  [[nodiscard]] std::vector<std::function<void()>> pings() const {
    std::vector<std::function<void()>> operations;
    for (const auto& client : clients_) operations.emplace_back([&client] { client->ping(); });
    return operations;
  }
  [[nodiscard]] std::vector<std::function<void()>> commits() const {
    std::vector<std::function<void()>> operations;
    for (const auto& client : clients_) operations.emplace_back([&client] { client->commit(); });
    return operations;
  }

 private:
  std::vector<std::unique_ptr<SynchronousCommit>> clients_;
};

// A preallocated file for measuring the cost of overwriting and syncing one page.
class SyncedFile {
 public:
  explicit SyncedFile(const std::string& dir) {
    const std::string name = fmt::format("{}/vow-bench-sync-{}", dir, ::getpid());
    file_ = ::open(name.c_str(), O_CREAT | O_RDWR, 0600);
    if (file_ < 0) fatal("cannot create a file in " + dir);
    ::unlink(name.c_str());
    for (int i = 0; i < 20; ++i) (void)sync_us();
  }
  ~SyncedFile() { ::close(file_); }
  SyncedFile(const SyncedFile&) = delete;
  SyncedFile& operator=(const SyncedFile&) = delete;

  double sync_us() {
    const auto begin = Clock::now();
    const bool ok = ::pwrite(file_, page_.data(), page_.size(), 0) == static_cast<ssize_t>(page_.size()) &&
                    ::fdatasync(file_) == 0;
    if (!ok) fatal("a sync failed");
    return std::chrono::duration<double, std::micro>(Clock::now() - begin).count();
  }

 private:
  int file_ = -1;
  const std::string page_ = std::string(4096, 'x');
};

// Compares the latency of a commit on an idle node with its lower bound: one round trip plus one sync.
Comparison unloaded(std::uint16_t port, std::int64_t voter, SyncedFile& file) {
  SynchronousCommit client(port, {}, voter);
  std::vector<double> commit_us;
  std::vector<double> baseline_us;
  std::vector<double> ratios;
  for (int i = 0; i < 200; ++i) {
    commit_us.push_back(client.commit());
    const auto begin = Clock::now();
    client.ping();
    baseline_us.push_back(std::chrono::duration<double, std::micro>(Clock::now() - begin).count() +
                          file.sync_us());
    ratios.push_back(commit_us.back() / baseline_us.back());
  }
  return {median(commit_us),
          median(baseline_us),
          median(ratios),
          *std::min_element(ratios.begin(), ratios.end()),
          *std::max_element(ratios.begin(), ratios.end()),
          ratios.size()};
}

void print(std::string_view name, const Comparison& c) {
  fmt::print("{:<34}{:>12.0f}{:>14.0f}{:>9.3f}  ({:.3f} to {:.3f}, {} pairs)\n", name, c.first, c.second,
             c.ratio, c.lowest, c.highest, c.pairs);
  std::fflush(stdout);
}

// Measures transactions with other branch counts and rollback rates. Returns the results as JSON array elements.
std::string measure_shapes(const Options& options, std::uint16_t port, Participant& participant,
                           std::chrono::milliseconds duration) {
  std::string shapes;
  for (const auto& [branches, aborts] :
       {std::pair<std::size_t, std::uint32_t>{1, 0}, {4, 0}, {8, 0}, {16, 0}, {2, 10}, {2, 50}}) {
    PipelinedCommits shaped(port, {.branches = branches, .abort_percent = aborts}, options.connections,
                            std::max<std::size_t>(1, options.calls_in_flight / branches),
                            participant.session());
    const double per_second = rate(shaped.load(), duration);
    fmt::print("{:<34}{:>12.0f}\n", fmt::format("{} branches, {} % rolled back", branches, aborts),
               per_second);
    std::fflush(stdout);
    shapes += fmt::format("{}{{\"branches\":{},\"abort_percent\":{},\"throughput_per_s\":{:.0f}}}",
                          shapes.empty() ? "" : ",", branches, aborts, per_second);
  }
  return shapes;
}

void enable_tls(server::ServeConfig& config, const tls::Options& node) {
  config.tls = {node.ca_file, node.cert_file, node.key_file, config.tls.node_names};
  config.auth.admins = Credentials::admin;
  config.client.allow_admin = true;
}

void run(const Options& options) {
  Credentials credentials;
  InProcessCluster cluster(1, options.dir, [&](server::ServeConfig& config) {
    if (options.uses_tls) enable_tls(config, credentials.node());
  });
  const std::uint16_t port = cluster.leader_port();
  if (options.uses_tls) client_tls = credentials.add_principal("bench", port);
  std::optional<Participant> participant(std::in_place, port, 16);
  const std::size_t in_flight = std::max<std::size_t>(1, options.calls_in_flight / 2);
  const auto interval = std::chrono::milliseconds(static_cast<std::int64_t>(options.seconds * 1000 / 44));

  fmt::print("{:<34}{:>12}{:>14}{:>9}\n", "", "per second", "baseline", "ratio");
  PipelinedCalls pings(port, options.connections, options.calls_in_flight, PipelinedCalls::ping());
  PipelinedCommits commits(port, {}, options.connections, in_flight, participant->session());
  const InProcessCluster::Stats before = cluster.stats();
  const OutcomeCounts outcomes_before = commits.outcomes();
  const Comparison peak = compare(commits.load(), pings.load(), 9, interval);
  const InProcessCluster::Stats after = cluster.stats();
  const auto transactions = static_cast<double>(commits.outcomes().total() - outcomes_before.total());
  print("2-branch commits vs. no-op calls", peak);
  const double ratio = peak.ratio * 3;

  // Measure the cost per transaction with no other load.
  const InProcessCluster::Stats peak_before = cluster.stats();
  const double peak_cpu_before = cpu_seconds();
  const std::uint64_t peak_done_before = commits.outcomes().total();
  commits.start();
  std::this_thread::sleep_for(interval * 3);
  const InProcessCluster::Stats while_running = cluster.stats();
  commits.stop();
  const InProcessCluster::Stats peak_after = cluster.stats();
  const auto peak_done = static_cast<double>(commits.outcomes().total() - peak_done_before);
  const double cpu_us = (cpu_seconds() - peak_cpu_before) * 1e6 / peak_done;
  const double records = static_cast<double>(peak_after.records - peak_before.records) / peak_done;
  const double syncs = static_cast<double>(peak_after.log_syncs - peak_before.log_syncs) / peak_done;
  const double bytes = static_cast<double>(peak_after.record_bytes - peak_before.record_bytes) / peak_done;
  fmt::print(
      "per transaction: {:.3f} records, {:.4f} syncs, {:.0f} bytes, {:.1f} us CPU; "
      "{} decisions unfinished at the end\n",
      records, syncs, bytes, cpu_us, while_running.unfinished);

  const std::string shapes = measure_shapes(options, port, *participant, interval * 2);

  PipelinedCommits open_loop(port, {}, options.connections, in_flight, participant->session());
  Latencies latencies = open_loop.at_rate(peak.first / 2, interval * 5);
  fmt::print("latency at half the peak load: p50 {:.0f} us, p99 {:.0f} us, p99.9 {:.0f} us\n",
             latencies.quantile(0.5), latencies.quantile(0.99), latencies.quantile(0.999));

  SyncedFile file(options.dir);
  const Comparison idle = unloaded(port, participant->session(), file);
  print("idle commit vs. RTT + sync (us)", idle);

  const SynchronousClients clients(port, options.clients, participant->session());
  SynchronousLoad sync_commits(clients.commits());
  SynchronousLoad sync_pings(clients.pings());
  const Comparison sync = compare(sync_commits.load(), sync_pings.load(), 7, interval);
  print(fmt::format("{} synchronous clients", options.clients), sync);

  const std::string line = fmt::format(
      "{{\"bench\":\"decide\",\"throughput_per_s\":{:.0f},\"p50_us\":{:.0f},\"p99_us\":{:.0f},\"p999_us\":{:."
      "0f},"
      "\"fsyncs_per_tx\":{:.5f},\"records_per_tx\":{:.4f},\"bytes_per_tx\":{:.1f},\"cpu_us_per_tx\":{:.2f},"
      "\"null_rpc_per_s\":{:.0f},\"fsync_per_s\":{:.0f},\"ratio\":{:.4f},\"sync_ratio\":{:.4f},\"unloaded_"
      "us\":{:.0f},"
      "\"unloaded_ratio\":{:.3f},\"finished_ratio\":{:.4f},\"shapes\":[{}]}}",
      peak.first, latencies.quantile(0.5), latencies.quantile(0.99), latencies.quantile(0.999), syncs,
      records, bytes, cpu_us, peak.second, 1e6 / file.sync_us(), ratio, sync.ratio * 3, idle.first,
      idle.ratio, static_cast<double>(after.finished - before.finished) / transactions, shapes);
  participant.reset();
  print_result(line, options.json);
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  vow::bench::run(vow::bench::parse(argc, argv));
  return 0;
}

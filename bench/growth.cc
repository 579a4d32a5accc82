// Measures how a node behaves as its state grows. Decisions for absent participants accumulate while other
// transactions complete normally.
//
//   cost       per transaction, with few and with very many undelivered decisions
//   snapshot   tail latency of commits while snapshots are written
//   restart    time until the node serves requests again
#include <optional>

#include <fmt/format.h>

#include "bench/commit_load.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "tests/support/in_process_cluster.h"

namespace vow::bench {
namespace {

using testing::InProcessCluster;

using namespace std::chrono_literals;

struct Options {
  double seconds;
  std::uint64_t undelivered;
  std::string dir;
  std::string json;
};

Options parse(int argc, char** argv) {
  const Flags flags(argc, argv, {{"seconds", "30"}, {"undelivered", "1000000"}, {"dir", "."}});
  return {flags.seconds(), flags.count("undelivered"), flags.text("dir"), flags.text("json")};
}

void build_backlog(InProcessCluster& cluster, PipelinedCommits& absent, std::uint64_t undelivered) {
  absent.start();
  while (absent.outcomes().total() < undelivered) {
    std::this_thread::sleep_for(200ms);
    fmt::print(stderr, "\r{} of {} undelivered", cluster.stats().unfinished, undelivered);
  }
  absent.stop();
  fmt::print(stderr, "\n");
}

// Measures latency for `length`, and longer if no snapshot has completed by then.
Latencies measure_during_snapshots(InProcessCluster& cluster, PipelinedCommits& load, double per_second,
                                   std::chrono::milliseconds length) {
  const std::uint64_t before = cluster.stats().snapshot_index;
  Latencies latencies = load.at_rate(per_second, length);
  for (int extensions = 0; cluster.stats().snapshot_index == before; ++extensions) {
    if (extensions == 10) fatal("no snapshot was written during the measurement");
    latencies.merge(load.at_rate(per_second, length));
  }
  return latencies;
}

void run(const Options& options) {
  // Take frequent snapshots: one per 4 MiB of log.
  InProcessCluster cluster(1, options.dir, [](server::ServeConfig& config) {
    config.raft.snapshot_bytes = 4u << 20;
    config.memory.shares.state = config.memory.shares.undelivered = std::size_t{16} << 30;
  });
  const auto interval = std::chrono::milliseconds(static_cast<std::int64_t>(options.seconds * 1000 / 12));

  // No participant serves "r2" and "r3".
  std::optional<Participant> participant(std::in_place, cluster.leader_port(), 2);
  auto present =
      std::make_unique<PipelinedCommits>(cluster.leader_port(), Shape{}, 2, 128, participant->session());
  auto absent =
      std::make_unique<PipelinedCommits>(cluster.leader_port(), Shape{.first_resource = 2}, 2, 256, 0);

  build_backlog(cluster, *absent, 1'000);
  const double few = rate(present->load(), interval * 2);
  Latencies few_latencies = measure_during_snapshots(cluster, *present, few / 4, interval * 4);

  build_backlog(cluster, *absent, options.undelivered);
  const double many = rate(present->load(), interval * 2);
  Latencies many_latencies = measure_during_snapshots(cluster, *present, few / 4, interval * 4);

  const std::uint64_t unfinished = cluster.stats().unfinished;
  present.reset();
  absent.reset();
  participant.reset();
  const double restart_ms = cluster.restart_ms();
  const std::uint64_t unfinished_after = cluster.stats().unfinished;

  fmt::print(
      "{:>12} undelivered: {:>8.0f} tx/s, p99.9 {:.1f} ms\n{:>12} undelivered: {:>8.0f} tx/s, p99.9 {:.1f} "
      "ms\n"
      "cost ratio {:.3f}; restart {:.0f} ms, {} of {} decisions recovered\n",
      1'000, few, few_latencies.quantile(0.999) / 1000, unfinished, many,
      many_latencies.quantile(0.999) / 1000, few / many, restart_ms, unfinished_after, unfinished);
  if (unfinished_after < options.undelivered) fatal("decisions were lost in the restart");
  const std::string line = fmt::format(
      "{{\"bench\":\"growth\",\"undelivered\":{},\"few_per_s\":{:.0f},\"many_per_s\":{:.0f},\"cost_ratio\":{:"
      ".4f},"
      "\"few_p999_us\":{:.0f},\"many_p999_us\":{:.0f},\"restart_ms\":{:.0f}}}",
      unfinished, few, many, few / many, few_latencies.quantile(0.999), many_latencies.quantile(0.999),
      restart_ms);
  print_result(line, options.json);
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  vow::bench::run(vow::bench::parse(argc, argv));
  return 0;
}

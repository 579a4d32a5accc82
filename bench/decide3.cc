// Measures the cost of replication: the same load on a three-node and a one-node cluster, alternately, with
// all nodes on the same cores.
#include <fmt/format.h>

#include "bench/commit_load.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "tests/support/in_process_cluster.h"

namespace vow::bench {
namespace {

using testing::InProcessCluster;

struct Options {
  double seconds;
  std::size_t connections;
  std::size_t calls_in_flight;  // per connection
  std::string dir;
  std::string json;
};

Options parse(int argc, char** argv) {
  const Flags flags(argc, argv,
                    {{"seconds", "30"}, {"connections", "2"}, {"calls-in-flight", "512"}, {"dir", "."}});
  return {flags.seconds(), flags.count("connections"), flags.count("calls-in-flight"), flags.text("dir"),
          flags.text("json")};
}

// A cluster with its load generators.
struct LoadedCluster {
  LoadedCluster(std::size_t nodes, const Options& options)
      : cluster(nodes, fmt::format("{}/decide3-{}", options.dir, nodes)),
        participant(cluster.leader_port(), 2),
        commits(cluster.leader_port(), {}, options.connections,
                std::max<std::size_t>(1, options.calls_in_flight / 2), participant.session()) {}
  InProcessCluster cluster;
  Participant participant;
  PipelinedCommits commits;
};

void run(const Options& options) {
  LoadedCluster three(3, options);
  LoadedCluster one(1, options);
  constexpr std::size_t pairs = 9;
  const auto interval =
      std::chrono::milliseconds(static_cast<std::int64_t>(options.seconds * 1000 / (2 * pairs + 6)));
  const Comparison c = compare(three.commits.load(), one.commits.load(), pairs, interval);
  fmt::print("three nodes {:.0f}/s, one node {:.0f}/s, ratio {:.3f} ({:.3f} to {:.3f}, {} pairs)\n", c.first,
             c.second, c.ratio, c.lowest, c.highest, c.pairs);
  Latencies latencies = three.commits.at_rate(c.first / 2, interval * 5);
  const std::string line = fmt::format(
      "{{\"bench\":\"decide3\",\"throughput_per_s\":{:.0f},\"one_node_per_s\":{:.0f},\"ratio\":{:.4f},\"p50_"
      "us\":{:.0f},"
      "\"p99_us\":{:.0f},\"p999_us\":{:.0f}}}",
      c.first, c.second, c.ratio, latencies.quantile(0.5), latencies.quantile(0.99),
      latencies.quantile(0.999));
  print_result(line, options.json);
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  vow::bench::run(vow::bench::parse(argc, argv));
  return 0;
}

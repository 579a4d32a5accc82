#include "bench/xa/two_branches.h"

#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include "bench/options.h"
#include "bench/xa/environment.h"
#include "tests/support/temporary_directory.h"

namespace vow::bench {
namespace {

using std::chrono::milliseconds;

bool is_on_disk() {
  struct statfs file_system{};
  return ::statfs(testing::TemporaryDirectory().path().c_str(), &file_system) == 0 &&
         file_system.f_type != TMPFS_MAGIC;
}

// Prints a row of the table, and returns both values as JSON members.
std::string report(const std::string& prefix, const std::string& name, double with_vow, double with_floor) {
  fmt::print("  {:<32}{:>12.2f}{:>12.2f}\n", name, with_vow, with_floor);
  std::fflush(stdout);
  return fmt::format(R"(,"{0}{1}":{2:.2f},"{0}floor_{1}":{3:.2f})", prefix, name, with_vow, with_floor);
}

std::string report(const std::string& prefix, const ComparisonResult& result) {
  fmt::print("  ratio to the floor: {:.3f} ({:.3f} to {:.3f})\n", result.ratio, result.lowest,
             result.highest);
  std::string json = fmt::format(R"(,"{0}ratio_to_floor":{1:.4f},"{0}p50_ratio":{2:.4f})", prefix,
                                 result.ratio, result.p50_ratio);
  json += report(prefix, "throughput_per_s", result.with_vow.per_second, result.floor.per_second);
  json += report(prefix, "p50_us", result.with_vow.p50, result.floor.p50);
  json += report(prefix, "p99_us", result.with_vow.p99, result.floor.p99);
  json += report(prefix, "p999_us", result.with_vow.p999, result.floor.p999);
  return json;
}

struct Variant {
  const char* title;
  const char* prefix;  // of the JSON members
  Rows rows;
  std::size_t threads;
  milliseconds throughput_time;  // for all rounds of both sides
  milliseconds cost_time;        // for each side; zero omits the cost
};

// Measures a variant and returns its JSON members.
std::string run_variant(Environment& environment, const Variant& variant, std::size_t rounds) {
  fmt::print("{:<34}{:>12}{:>12}\n", variant.title, "Vow", "floor");
  const Side vow_side = environment.vow_side(variant.rows);
  const Side floor_side = environment.floor_side(variant.rows);
  const milliseconds interval = variant.throughput_time / static_cast<std::int64_t>(2 * rounds);
  std::string json = report(variant.prefix, compare(vow_side, floor_side, variant.threads, rounds, interval));
  if (variant.cost_time == milliseconds::zero()) return json;
  const Usage vow_cost = measure_cost(vow_side, variant.threads, variant.cost_time);
  const Usage floor_cost = measure_cost(floor_side, variant.threads, variant.cost_time);
  for (std::size_t i = 0; i < vow_cost.size(); ++i)
    json += report(variant.prefix, vow_cost[i].first + "_per_tx", vow_cost[i].second, floor_cost[i].second);
  return json;
}

}  // namespace

TwoBranchesOptions TwoBranchesOptions::parse(int argc, char** argv) {
  const Flags flags(
      argc, argv,
      {{"seconds", "60"}, {"rounds", "5"}, {"threads", "32"}, {"floor", "parallel"}, {"delay-us", "0"}});
  const std::size_t threads = flags.count("threads");
  if (threads > 500) fatal("--threads must be at most 500");
  const bool is_parallel = flags.text("floor") == "parallel";
  if (!is_parallel && flags.text("floor") != "sequential") fatal("--floor must be parallel or sequential");

  const std::chrono::microseconds delay(flags.text("delay-us") == "0" ? 0 : flags.count("delay-us"));
  return {flags.seconds(), flags.count("rounds"), threads, is_parallel, flags.text("json"), Network(delay)};
}

void compare_two_branches(const std::string& name, TwoBranchesOptions& options, Accounts& from,
                          Accounts& to) {
  if (!is_on_disk()) fmt::print(stderr, "syncs are not measured: set TMPDIR to a directory on disk\n");
  const auto part = [&](double share) {
    return milliseconds(static_cast<std::int64_t>(options.seconds * 1'000 * share));
  };
  std::string json =
      fmt::format(R"({{"bench":"{}","threads":{},"rounds":{},"parallel_floor":{},"on_disk":{},"delay_us":{})",
                  name, options.threads, options.rounds, options.is_floor_parallel, is_on_disk(),
                  options.network.round_trip().count());
  const auto run = [&](Topology topology, std::initializer_list<Variant> variants) {
    Environment environment({topology, options.threads, options.is_floor_parallel}, options.network, from,
                            to);
    for (const Variant& variant : variants) json += run_variant(environment, variant, options.rounds);
    environment.finish();
  };

  run(Topology::initiator, {{"Disjoint rows", "", Rows::disjoint, options.threads, part(0.22), part(0.03)},
                            {"Eight hot rows", "hot_", Rows::hot, options.threads, part(0.18), part(0)},
                            {"One thread", "one_thread_", Rows::disjoint, 1, part(0.08), part(0)}});
  if (!from.is_embedded())
    run(Topology::called_services,
        {{"Two called services", "services_", Rows::disjoint, options.threads, part(0.22), part(0.03)},
         {"Two called services, hot rows", "services_hot_", Rows::hot, options.threads, part(0.18),
          part(0)}});
  print_result(json + "}", options.json);
}

}  // namespace vow::bench

#include "bench/xa/two_branches.h"

#include <algorithm>
#include <optional>
#include <vector>

#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include "bench/options.h"
#include "bench/xa/environment.h"
#include "tests/support/temporary_directory.h"

namespace vow::bench {
namespace {

using std::chrono::milliseconds;

constexpr std::chrono::seconds jvm_warm_up{45};

bool is_on_disk() {
  struct statfs file_system{};
  return ::statfs(testing::TemporaryDirectory().path().c_str(), &file_system) == 0 &&
         file_system.f_type != TMPFS_MAGIC;
}

struct Variant {
  const char* name;  // the prefix of its JSON members
  const char* title;
  Topology topology = Topology::initiator;
  Rows rows = Rows::disjoint;
  bool has_one_thread = false;
  bool measures_cost = false;
};

constexpr Variant all_variants[] = {
    {.name = "disjoint", .title = "Disjoint rows", .measures_cost = true},
    {.name = "hot", .title = "Eight hot rows", .rows = Rows::hot},
    {.name = "ten", .title = "Ten statements in each branch", .rows = Rows::ten},
    {.name = "one_thread", .title = "One thread", .has_one_thread = true},
    {.name = "services",
     .title = "Two called services",
     .topology = Topology::called_services,
     .measures_cost = true},
    {.name = "services_hot",
     .title = "Two called services, hot rows",
     .topology = Topology::called_services,
     .rows = Rows::hot}};

// Prints the results of a variant with a column for each side, and collects them as JSON members.
class VariantTable {
 public:
  VariantTable(const Variant& variant, const std::vector<Side>& sides) : variant_(variant), sides_(sides) {
    fmt::print("{:<36}", variant.title);
    for (const Side& side : sides) fmt::print("{:>12}", side.name);
    fmt::print("\n");
  }

  void add_row(const std::string& name, const std::vector<double>& values) {
    fmt::print("  {:<34}", name);
    for (std::size_t i = 0; i < values.size(); ++i) {
      fmt::print("{:>12.2f}", values[i]);
      json += fmt::format(R"(,"{}_{}_{}":{:.3f})", variant_.name, sides_[i].name, name, values[i]);
    }
    fmt::print("\n");
    std::fflush(stdout);
  }

  void add_row(const std::string& name, const std::vector<Stats>& stats, double Stats::* member) {
    std::vector<double> values;
    for (const Stats& of_side : stats) values.push_back(of_side.*member);
    add_row(name, values);
  }

  std::string json;

 private:
  const Variant& variant_;
  const std::vector<Side>& sides_;
};

// Measures a variant for about `time`, and returns its JSON members. The first sides are Vow and the floor.
std::string run_variant(const Variant& variant, const std::vector<Side>& sides,
                        const TwoBranchesOptions& options, milliseconds time) {
  const std::size_t threads = variant.has_one_thread ? 1 : options.threads;
  const milliseconds interval = time / static_cast<std::int64_t>(sides.size() * options.rounds);
  VariantTable table(variant, sides);

  const std::vector<Stats> stats = compare(sides, threads, options.rounds, interval);
  table.add_row("throughput_per_s", stats, &Stats::per_second);
  table.add_row("ratio", stats, &Stats::ratio);
  table.add_row("lowest_ratio", stats, &Stats::lowest_ratio);
  table.add_row("highest_ratio", stats, &Stats::highest_ratio);
  table.add_row("p50_us", stats, &Stats::p50);
  table.add_row("p99_us", stats, &Stats::p99);
  table.add_row("p999_us", stats, &Stats::p999);
  if (!variant.measures_cost) return table.json;

  const milliseconds cost_time = std::max(time / 10, milliseconds(1'000));
  const Usage vow_cost = measure_cost(sides[0], threads, cost_time);
  const Usage floor_cost = measure_cost(sides[1], threads, cost_time);
  for (std::size_t i = 0; i < vow_cost.size(); ++i)
    table.add_row(vow_cost[i].first + "_per_tx", {vow_cost[i].second, floor_cost[i].second});
  return table.json;
}

std::vector<Variant> select_variants(const TwoBranchesOptions& options, const Accounts& accounts) {
  std::vector<Variant> selected;
  for (const Variant& variant : all_variants) {
    const bool needs_server = variant.topology == Topology::called_services || variant.rows == Rows::ten;
    const bool is_named =
        fmt::format(",{},", options.only).find(fmt::format(",{},", variant.name)) != std::string::npos;
    if (needs_server && accounts.is_embedded()) continue;
    if (options.only.empty() || is_named) selected.push_back(variant);
  }

  if (selected.empty()) fatal("--only names no variant; see bench/xa/README.md");
  return selected;
}

// Returns the JSON members of variants with the same topology.
std::string run_variants(const std::vector<Variant>& variants, TwoBranchesOptions& options, Accounts& from,
                         Accounts& to, milliseconds time) {
  const Topology topology = variants.front().topology;
  Environment environment({topology, options.threads, options.is_floor_parallel}, options.network, from, to);

  // Atomikos is a library, so it cannot coordinate called services.
  std::optional<Atomikos> atomikos;
  if (!options.atomikos.empty() && !from.jdbc_url().empty() && topology == Topology::initiator) {
    atomikos.emplace(options.atomikos, from, to, options.threads);
    fmt::print("warming up the JVM for {} s\n", jvm_warm_up.count());
    std::fflush(stdout);
    (void)compare({environment.atomikos_side(*atomikos, Rows::disjoint)}, options.threads, 1, jvm_warm_up);
  }

  std::string json;
  for (const Variant& variant : variants) {
    std::vector<Side> sides{environment.vow_side(variant.rows), environment.floor_side(variant.rows)};
    if (!from.is_embedded()) sides.push_back(environment.plain_side(variant.rows));
    if (atomikos) sides.push_back(environment.atomikos_side(*atomikos, variant.rows));
    json += run_variant(variant, sides, options, time);
  }

  environment.finish();
  return json;
}

}  // namespace

TwoBranchesOptions TwoBranchesOptions::parse(int argc, char** argv) {
  const Flags flags(argc, argv,
                    {{"seconds", "240"},
                     {"rounds", "9"},
                     {"threads", "32"},
                     {"floor", "parallel"},
                     {"delay-us", "0"},
                     {"only", ""},
                     {"atomikos", ""}});
  const std::size_t threads = flags.count("threads");
  if (threads > 500) fatal("--threads must be at most 500");
  const bool is_parallel = flags.text("floor") == "parallel";
  if (!is_parallel && flags.text("floor") != "sequential") fatal("--floor must be parallel or sequential");

  const std::chrono::microseconds delay(flags.text("delay-us") == "0" ? 0 : flags.count("delay-us"));
  return {.seconds = flags.seconds(),
          .rounds = flags.count("rounds"),
          .threads = threads,
          .is_floor_parallel = is_parallel,
          .only = flags.text("only"),
          .atomikos = flags.text("atomikos"),
          .json = flags.text("json"),
          .network = Network(delay)};
}

void compare_two_branches(const std::string& name, TwoBranchesOptions& options, Accounts& from,
                          Accounts& to) {
  if (!is_on_disk()) fmt::print(stderr, "syncs are not measured: set TMPDIR to a directory on disk\n");
  std::string json =
      fmt::format(R"({{"bench":"{}","threads":{},"rounds":{},"parallel_floor":{},"on_disk":{},"delay_us":{})",
                  name, options.threads, options.rounds, options.is_floor_parallel, is_on_disk(),
                  options.network.round_trip().count());

  const std::vector<Variant> selected = select_variants(options, from);
  const milliseconds time(static_cast<std::int64_t>(options.seconds * 1'000) / std::ssize(selected));
  for (const Topology topology : {Topology::initiator, Topology::called_services}) {
    std::vector<Variant> variants = selected;
    std::erase_if(variants, [&](const Variant& variant) { return variant.topology != topology; });
    if (!variants.empty()) json += run_variants(variants, options, from, to, time);
  }

  print_result(json + "}", options.json);
}

}  // namespace vow::bench

#include "bench/xa/two_branches.h"

#include <atomic>
#include <random>
#include <string_view>

#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include "bench/measure.h"
#include "bench/options.h"
#include "bench/processes.h"
#include "bench/xa/called_service.h"
#include "bench/xa/comparison.h"
#include "bench/xa/floor.h"
#include "bench/xa/traffic.h"
#include "tests/support/temporary_directory.h"

namespace vow::bench {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t hot_accounts = 8;

enum class Rows : std::uint8_t { disjoint, hot };
// The owner of the databases.
enum class Topology : std::uint8_t { initiator, called_services };

// Both implementations of a transfer, on the same databases.
class Environment {
 public:
  Environment(const TwoBranchesOptions& options, Topology topology, Accounts& from, Accounts& to)
      : threads_(options.threads),
        transfers_(to.sum()),
        from_(place(from, topology)),
        to_(place(to, topology)),
        floor_(from_, to_, options.threads, dir_.path(), options.is_floor_parallel) {
    from_.serve(client_, "from");
    to_.serve(client_, "to");
  }

  [[nodiscard]] Side vow_side(Rows rows) {
    return side(rows, [this](std::size_t, std::size_t id) {
      client_.run("transfer", [&](tx& txn) {
        from_.work(txn, id, -1);
        to_.work(txn, id, 1);
      });
    });
  }
  [[nodiscard]] Side floor_side(Rows rows) {
    return side(rows, [this](std::size_t thread, std::size_t id) { floor_.transfer(thread, id); });
  }

  void finish() {
    if (coordinator_.count_unfinished() != 0) fatal("the coordinator has unfinished decisions");
    from_.leave();
    to_.leave();
    verify_transfers(from_, to_, transfers_);
  }

 private:
  [[nodiscard]] Accounts& place(Accounts& accounts, Topology topology) {
    if (topology == Topology::initiator) return accounts;
    return *services_.emplace_back(behind_service(accounts, client_options_));
  }

  [[nodiscard]] client_options connection_options() const {
    watch_coordinator(coordinator_.client_port(coordinator_.leader()));
    client_options options;
    options.endpoints = coordinator_.endpoints();
    options.log = [](log_level level, std::string_view message) {
      if (level == log_level::warning || level == log_level::error) fmt::print(stderr, "{}\n", message);
    };
    return options;
  }

  [[nodiscard]] std::size_t account(Rows rows, std::size_t thread, std::uint64_t index) const {
    // Each interval has new threads, so both sides draw the same sequences.
    thread_local std::mt19937_64 generator(thread);
    if (rows == Rows::hot) return generator() % hot_accounts;
    const std::size_t per_thread = max_accounts / threads_;
    return thread * per_thread + index * 7'919 % per_thread;
  }

  [[nodiscard]] Side side(Rows rows,
                          const std::function<void(std::size_t thread, std::size_t id)>& transfer) {
    return {.transact =
                [this, rows, transfer](std::size_t thread, std::uint64_t index) {
                  transfer(thread, account(rows, thread, index));
                  ++transfers_;
                },
            .usage = [this] { return used(); },
            .verify =
                [this] {
                  if (!from_.is_embedded()) verify_transfers(from_, to_, transfers_);
                }};
  }

  [[nodiscard]] Usage used() {
    const Traffic traffic = observed_traffic();
    const double client_s = cpu_seconds();
    const double coordinator_s = coordinator_.cpu_seconds(0);
    const auto floor_records = static_cast<double>(floor_.log_records());
    const double records = coordinator_.metric(0, "vow_records_applied_total").value();
    const double votes = coordinator_.metric(0, "vow_votes_total").value();
    const DatabaseUsage first = from_.usage();
    const DatabaseUsage second = to_.usage();
    return {{"database_round_trips", static_cast<double>(traffic.database_round_trips)},
            {"database_statements",
             static_cast<double>(traffic.postgres_statements + first.statements + second.statements)},
            {"database_syncs", static_cast<double>(first.syncs + second.syncs)},
            {"coordinator_round_trips", static_cast<double>(traffic.coordinator_round_trips)},
            {"coordinator_votes", votes},
            {"log_records", records + floor_records},
            {"database_cpu_us", (first.cpu_s + second.cpu_s) * 1e6},
            {"client_cpu_us", client_s * 1e6},
            {"coordinator_cpu_us", coordinator_s * 1e6}};
  }

  const std::size_t threads_;
  std::atomic<std::int64_t> transfers_;
  const testing::TemporaryDirectory dir_;
  const ProcessCluster coordinator_{dir_.path(), 1};
  const client_options client_options_ = connection_options();
  client client_{client_options_};
  std::vector<std::unique_ptr<Accounts>> services_;
  Accounts& from_;
  Accounts& to_;
  Floor floor_;
};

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
  const Flags flags(argc, argv,
                    {{"seconds", "60"}, {"rounds", "5"}, {"threads", "32"}, {"floor", "parallel"}});
  const std::size_t threads = flags.count("threads");
  if (threads > 500) fatal("--threads must be at most 500");
  const bool is_parallel = flags.text("floor") == "parallel";
  if (!is_parallel && flags.text("floor") != "sequential") fatal("--floor must be parallel or sequential");
  return {flags.seconds(), flags.count("rounds"), threads, is_parallel, flags.text("json")};
}

void compare_two_branches(const std::string& name, const TwoBranchesOptions& options, Accounts& from,
                          Accounts& to) {
  if (!is_on_disk()) fmt::print(stderr, "syncs are not measured: set TMPDIR to a directory on disk\n");
  const auto part = [&](double share) {
    return milliseconds(static_cast<std::int64_t>(options.seconds * 1'000 * share));
  };
  std::string json =
      fmt::format(R"({{"bench":"{}","threads":{},"rounds":{},"parallel_floor":{},"on_disk":{})", name,
                  options.threads, options.rounds, options.is_floor_parallel, is_on_disk());
  const auto run = [&](Topology topology, std::initializer_list<Variant> variants) {
    Environment environment(options, topology, from, to);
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

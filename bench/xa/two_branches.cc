#include "bench/xa/two_branches.h"

#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "bench/options.h"
#include "bench/xa/comparison.h"
#include "bench/xa/server_cpu.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/temporary_directory.h"

namespace vow::bench {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t rounds = 7;

// The coordinator and databases whose resource usage is measured.
class Environment {
 public:
  Environment(Accounts& from, Accounts& to) : from_(from), to_(to) {}

  [[nodiscard]] client_options client() {
    client_options options;
    options.endpoints = cluster_.addresses();
    options.log = [](log_level level, std::string_view message) {
      if (level == log_level::warning || level == log_level::error) fmt::print(stderr, "{}\n", message);
    };
    return options;
  }
  [[nodiscard]] Usage used() {
    const DatabaseUsage first = from_.usage();
    const DatabaseUsage second = to_.usage();
    return {.local_s = cpu_seconds(),
            .servers_s = first.cpu_s + second.cpu_s,
            .database_syncs = first.syncs + second.syncs,
            .coordinator_syncs = cluster_.stats().log_syncs};
  }

 private:
  Accounts& from_;
  Accounts& to_;
  const testing::TemporaryDirectory dir_;
  testing::InProcessCluster cluster_{1, dir_.path()};
};

// Returns one of the thread's own accounts, a different one each time.
std::size_t account(std::size_t thread, std::size_t threads, std::uint64_t index) {
  const std::size_t per_thread = max_accounts / threads;
  return thread * per_thread + index * 7'919 % per_thread;
}

Transactions vow_transactions(client& sdk_client, Accounts& from, Accounts& to, std::size_t threads) {
  return [&sdk_client, &from, &to, threads](std::size_t thread, std::uint64_t index) {
    const std::size_t id = account(thread, threads, index);
    sdk_client.run("transfer", [&](tx& txn) {
      from.work(txn, id, -1);
      to.work(txn, id, 1);
    });
  };
}

class BareThreads {
 public:
  BareThreads(Accounts& from, Accounts& to, std::size_t threads) : threads_(threads) {
    for (std::size_t i = 0; i < threads; ++i) branches_.emplace_back(from.connect(), to.connect());
  }
  [[nodiscard]] Transactions transactions() {
    return [this](std::size_t thread, std::uint64_t index) {
      auto& [debit, credit] = branches_[thread];
      const std::size_t id = account(thread, threads_, index);
      debit->work(id, -1);
      credit->work(id, 1);
      debit->prepare();
      credit->prepare();
      debit->commit();
      credit->commit();
    };
  }

 private:
  const std::size_t threads_;
  std::vector<std::pair<std::unique_ptr<BareBranch>, std::unique_ptr<BareBranch>>> branches_;
};

void print(const std::string& label, double vow, double bare, double ratio) {
  fmt::print("{:<44}{:>11.1f}{:>11.1f}{:>9.3f}\n", label, vow, bare, ratio);
  std::fflush(stdout);
}

void print(std::size_t threads, const ComparisonResult& v) {
  const std::string label = threads == 1 ? "1 thread" : fmt::format("{} threads", threads);
  fmt::print("{}: {} rounds, throughput ratio {:.3f} to {:.3f}\n", label, rounds, v.lowest, v.highest);
  print(label + ", transactions/s", v.with_vow.per_second, v.bare.per_second, v.ratio);
  print(label + ", p50 (us)", v.with_vow.p50, v.bare.p50, v.p50_ratio);
  print(label + ", p99 (us)", v.with_vow.p99, v.bare.p99, v.with_vow.p99 / v.bare.p99);
  print(label + ", p99.9 (us)", v.with_vow.p999, v.bare.p999, v.with_vow.p999 / v.bare.p999);
}

void print(const Cost& vow_cost, const Cost& bare) {
  const auto line = [](const std::string& label, double first, double second) {
    print(label, first, second, second > 0 ? first / second : 0);
  };
  line("CPU, clients and coordinator (us)", vow_cost.local_us, bare.local_us);
  line("CPU, database servers (us)", vow_cost.servers_us, bare.servers_us);
  line("database syncs", vow_cost.database_syncs, bare.database_syncs);
  line("coordinator syncs", vow_cost.coordinator_syncs, bare.coordinator_syncs);
}

std::string json(const Stats& stats, const std::string& prefix) {
  return fmt::format(
      "\"{0}throughput_per_s\":{1:.0f},\"{0}p50_us\":{2:.0f},\"{0}p99_us\":{3:.0f},\"{0}p999_us\":{4:.0f}",
      prefix, stats.per_second, stats.p50, stats.p99, stats.p999);
}
std::string json(const ComparisonResult& v) {
  return fmt::format("{},{},\"ratio\":{:.4f},\"p50_ratio\":{:.4f}", json(v.with_vow, ""),
                     json(v.bare, "bare_"), v.ratio, v.p50_ratio);
}
std::string json(const Cost& cost, const std::string& prefix) {
  return fmt::format("\"{0}cpu_us_per_tx\":{1:.1f},\"{0}fsyncs_per_tx\":{2:.3f}", prefix,
                     cost.local_us + cost.servers_us, cost.database_syncs + cost.coordinator_syncs);
}

void verify_databases(Accounts& from, Accounts& to) {
  const std::int64_t sum = from.sum() + to.sum();
  const std::size_t prepared = from.prepared() + to.prepared();
  if (sum != 0 || from.sum() == 0) fatal(fmt::format("balances sum to {}, or no transfer committed", sum));
  if (prepared != 0) fatal(fmt::format("{} branches are left prepared", prepared));
}

}  // namespace

TwoBranchesOptions TwoBranchesOptions::parse(int argc, char** argv) {
  const Flags flags(argc, argv, {{"seconds", "60"}, {"threads", "32"}});
  const std::size_t threads = flags.count("threads");
  if (threads > 500) fatal("--threads must be at most 500");
  return {flags.seconds(), threads, flags.text("json")};
}

void compare_two_branches(const std::string& name, const TwoBranchesOptions& options, Accounts& from,
                          Accounts& to) {
  Environment environment(from, to);
  client sdk_client(environment.client());
  from.serve(sdk_client, "from");
  to.serve(sdk_client, "to");
  const Side vow_side{vow_transactions(sdk_client, from, to, options.threads),
                      [&] { return environment.used(); }};
  BareThreads threads(from, to, options.threads);
  const Side bare{threads.transactions(), [&] { return environment.used(); }};
  const auto part = [&](double share) {
    return milliseconds(static_cast<std::int64_t>(options.seconds * 1'000 * share));
  };

  fmt::print("{:<44}{:>11}{:>11}{:>9}\n", "", "Vow", "bare", "ratio");
  const ComparisonResult concurrent =
      compare(vow_side, bare, options.threads, rounds, part(0.55) / (2 * rounds));
  print(options.threads, concurrent);
  const ComparisonResult single = compare(vow_side, bare, 1, rounds, part(0.25) / (2 * rounds));
  print(1, single);
  const Cost vow_cost = measure_cost(vow_side, options.threads, part(0.1));
  const Cost bare_cost = measure_cost(bare, options.threads, part(0.1));
  print(vow_cost, bare_cost);

  from.leave();
  to.leave();
  verify_databases(from, to);
  print_result(
      fmt::format("{{\"bench\":\"{}\",\"threads\":{},{},{},{},\"one_thread\":{{{}}}}}", name, options.threads,
                  json(concurrent), json(vow_cost, ""), json(bare_cost, "bare_"), json(single)),
      options.json);
}

}  // namespace vow::bench

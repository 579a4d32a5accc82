// Measures the cost of cross-database deadlocks. Each transaction updates the same row in two databases,
// either all in the same order or half of them in the opposite order.
#include <functional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "bench/contention.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "common/base/random.h"
#include "tests/sdk/databases/rows/databases.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/temporary_directory.h"

namespace vow::bench {
namespace {

template <class Database>
std::string measure(const std::string& name, const Flags& flags,
                    const std::vector<std::string>& coordinators) {
  const Database first_db;
  const Database second_db;
  client_options options;
  options.endpoints = coordinators;
  client client(options);
  const auto first = first_db.serve(client, "one");
  const auto second = second_db.serve(client, "other");
  const std::size_t clients = flags.count("clients");
  std::vector<Random> random;
  for (std::size_t i = 0; i < clients; ++i) random.emplace_back(i);
  std::string json;
  for (const std::size_t rows : {std::size_t{8}, std::size_t{100}}) {
    for (std::size_t row = rows == 8 ? 0 : 8; row < rows; ++row) {
      for (const Database* db : {&first_db, &second_db})
        (void)db->outside(fmt::format("insert into price (item, cents) values ('row {}', 0)", row));
    }
    const auto run_round = [&](bool mixed_order) {
      return run_clients(client, clients, flags.seconds(), [&](tx& txn, std::size_t index) {
        const std::string update = fmt::format("update price set cents = cents + 1 where item = 'row {}'",
                                               random[index].below(rows));
        const bool reversed = mixed_order && index % 2 == 1;
        Database::query((reversed ? second : first)->enlist(txn), update);
        Database::query((reversed ? first : second)->enlist(txn), update);
      });
    };
    std::vector<double> throughput;
    std::vector<double> p99_ratios;
    Summary same;
    Summary crossed;
    for (std::size_t i = 0; i < flags.count("rounds"); ++i) {
      same = run_round(false);
      crossed = run_round(true);
      throughput.push_back(crossed.per_second / same.per_second);
      p99_ratios.push_back(crossed.p99_ms / same.p99_ms);
    }
    fmt::print(
        "{:<8} {:>3} rows: same order {:>5.0f} commits/s, p99 {:>4.0f} ms; mixed order {:>5.0f} commits/s, "
        "p99 {:>4.0f} ms, {:.2f} attempts per commit; throughput ratio {:.2f}, p99 ratio {:.1f}\n",
        name, rows, same.per_second, same.p99_ms, crossed.per_second, crossed.p99_ms, crossed.runs,
        median(throughput), median(p99_ratios));
    json += fmt::format(R"({}"{}":{{"throughput_ratio":{:.2f},"p99_ratio":{:.1f},"attempts":{:.2f}}})",
                        json.empty() ? "" : ",", rows, median(throughput), median(p99_ratios), crossed.runs);
  }
  return fmt::format(R"("{}":{{{}}})", name, json);
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  using namespace vow;
  const bench::Flags flags(argc, argv, {{"clients", "16"}, {"seconds", "5"}, {"rounds", "3"}});
  const testing::TemporaryDirectory directory(testing::TemporaryDirectory::Location::memory);
  testing::InProcessCluster cluster(1, directory.path());
  std::string results = bench::measure<sdk::InPostgres>("postgres", flags, cluster.addresses());
  results += "," + bench::measure<sdk::InMariadb>("mariadb", flags, cluster.addresses());
  bench::print_result(
      fmt::format(R"({{"bench":"deadlocks","clients":{},{}}})", flags.count("clients"), results),
      flags.text("json"));
  return 0;
}

// Measures the cost of cross-database deadlocks. Each transaction updates the same row in two databases,
// either all in the same order or half of them in the opposite order.
#include <functional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "bench/crowd.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "coordinator/common/base/random.h"
#include "tests/sdk/databases/rows/databases.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/temporary_directory.h"

namespace vow::bench {
namespace {

template <class Database>
std::string measure(const std::string& name, const Flags& flags,
                    const std::vector<std::string>& coordinators) {
  const Database one;
  const Database other;
  client_options options;
  options.coordinators = coordinators;
  client client(options);
  const auto first = one.serve(client, "one");
  const auto second = other.serve(client, "other");
  const std::size_t clients = flags.count("clients");
  std::vector<Random> random;
  for (std::size_t i = 0; i < clients; ++i) random.emplace_back(i);
  std::string json;
  for (const std::size_t rows : {std::size_t{8}, std::size_t{100}}) {
    for (std::size_t row = rows == 8 ? 0 : 8; row < rows; ++row) {
      for (const Database* in : {&one, &other})
        (void)in->outside(fmt::format("insert into price (item, cents) values ('row {}', 0)", row));
    }
    const auto turn = [&](bool in_both_orders) {
      return crowd(client, clients, flags.seconds(), [&](tx& in, std::size_t nth) {
        const std::string raise =
            fmt::format("update price set cents = cents + 1 where item = 'row {}'", random[nth].below(rows));
        const bool is_other_way = in_both_orders && nth % 2 == 1;
        Database::ask((is_other_way ? second : first)->enlist(in), raise);
        Database::ask((is_other_way ? first : second)->enlist(in), raise);
      });
    };
    std::vector<double> throughput;
    std::vector<double> slower;
    Summary same;
    Summary crossed;
    for (std::size_t i = 0; i < flags.count("rounds"); ++i) {
      same = turn(false);
      crossed = turn(true);
      throughput.push_back(crossed.per_second / same.per_second);
      slower.push_back(crossed.p99_ms / same.p99_ms);
    }
    fmt::print(
        "{:<8} {:>3} rows: same order {:>5.0f} commits/s, p99 {:>4.0f} ms; mixed order {:>5.0f} commits/s, "
        "p99 {:>4.0f} ms, {:.2f} attempts per commit; throughput ratio {:.2f}, p99 ratio {:.1f}\n",
        name, rows, same.per_second, same.p99_ms, crossed.per_second, crossed.p99_ms, crossed.runs,
        median(throughput), median(slower));
    json += fmt::format(R"({}"{}":{{"throughput_ratio":{:.2f},"p99_ratio":{:.1f},"attempts":{:.2f}}})",
                        json.empty() ? "" : ",", rows, median(throughput), median(slower), crossed.runs);
  }
  return fmt::format(R"("{}":{{{}}})", name, json);
}

}  // namespace
}  // namespace vow::bench

int main(int count, char** arguments) {
  using namespace vow;
  const bench::Flags flags(count, arguments, {{"clients", "16"}, {"seconds", "5"}, {"rounds", "3"}});
  const testing::TemporaryDirectory directory(testing::TemporaryDirectory::In::memory);
  testing::CellInProcess cell(1, directory.path());
  std::string all = bench::measure<sdk::InPostgres>("postgres", flags, cell.addresses());
  all += "," + bench::measure<sdk::InMariadb>("mariadb", flags, cell.addresses());
  bench::finish(fmt::format(R"({{"bench":"deadlocks","clients":{},{}}})", flags.count("clients"), all),
                flags.text("json"));
  return 0;
}

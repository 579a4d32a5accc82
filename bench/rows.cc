// Measures throughput and fairness when many clients contend for one database row.
#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "bench/crowd.h"
#include "bench/options.h"
#include "tests/sdk/databases/rows/databases.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/temporary_directory.h"

namespace vow::bench {
namespace {

using sdk::tea;

template <class Database>
std::string measure(const std::string& name, const std::vector<std::string>& coordinators,
                    std::size_t clients, double seconds) {
  const Database prices;
  for (std::size_t nth = 0; nth < clients; ++nth)
    (void)prices.outside(fmt::format("insert into price (item, cents) values ('own {}', 0)", nth));
  client_options options;
  options.coordinators = coordinators;
  client client(options);
  const auto resource = prices.serve(client);
  const auto ask = [&](tx& in, const std::string& sql) { return Database::ask(resource->enlist(in), sql); };
  const auto read = [&](tx& in, const char* column) {
    return std::stoll(ask(in, fmt::format("select {} from price where item = 'tea'", column)));
  };
  const auto raise = [&](tx& in, std::int64_t before) {
    ask(in, fmt::format("update price set cents = {} where item = 'tea'", before + 1));
  };

  std::string json;
  const auto report = [&](const char* way, const Summary& is) {
    fmt::print(
        "{:<10} {:<8} {:>7.0f} commits/s, p50 {:>5.0f} ms, p99 {:>6.0f} ms, {:.2f} attempts per commit, "
        "fairness {:.2f}\n",
        name, way, is.per_second, is.median_ms, is.p99_ms, is.runs, is.slowest);
    json += fmt::format(
        R"({}"{}":{{"per_second":{:.0f},"p50_ms":{:.1f},"p99_ms":{:.1f},"attempts":{:.2f},"fairness":{:.2f}}})",
        json.empty() ? "" : ",", way, is.per_second, is.median_ms, is.p99_ms, is.runs, is.slowest);
  };
  report("lock", crowd(client, clients, seconds, [&](tx& in, std::size_t) {
           (void)resource->lock(in, "price", tea);
           raise(in, read(in, "cents"));
         }));
  report("advance", crowd(client, clients, seconds, [&](tx& in, std::size_t) {
           const std::int64_t version = read(in, "version");
           const std::int64_t before = read(in, "cents");
           resource->advance(in, "price", tea, version);
           raise(in, before);
         }));
  // Each client writes its own row, depending on a price that another thread changes every 100 ms.
  std::jthread changing([&](const std::stop_token& stopped) {
    while (!stopped.stop_requested()) {
      client.run("change", [&](tx& in) { resource->advance(in, "price", tea, read(in, "version")); });
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
  });
  report("expect", crowd(client, clients, seconds, [&](tx& in, std::size_t nth) {
           resource->expect(in, "price", tea, read(in, "version"));
           ask(in, fmt::format("update price set cents = cents + 1 where item = 'own {}'", nth));
         }));
  return fmt::format(R"("{}":{{{}}})", name, json);
}

}  // namespace
}  // namespace vow::bench

int main(int count, char** arguments) {
  using namespace vow;
  const bench::Flags flags(count, arguments, {{"clients", "100"}, {"seconds", "5"}});
  const testing::TemporaryDirectory directory(testing::TemporaryDirectory::In::memory);
  testing::CellInProcess cell(1, directory.path());
  sdk::is_durable = true;
  const auto of = [&]<class Database>(const char* name, const Database*) {
    return bench::measure<Database>(name, cell.addresses(), flags.count("clients"), flags.seconds());
  };
  std::string all = of("postgres", static_cast<sdk::InPostgres*>(nullptr));
  all += "," + of("mariadb", static_cast<sdk::InMariadb*>(nullptr));
  all += "," + of("sqlite", static_cast<sdk::InSqlite*>(nullptr));
  bench::finish(fmt::format(R"({{"bench":"rows","clients":{},{}}})", flags.count("clients"), all),
                flags.text("json"));
  return 0;
}

// Measures throughput and fairness when many clients contend for one database row.
#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "bench/contention.h"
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
  for (std::size_t index = 0; index < clients; ++index)
    (void)prices.outside(fmt::format("insert into price (item, cents) values ('own {}', 0)", index));
  client_options options;
  options.endpoints = coordinators;
  client client(options);
  const auto resource = prices.serve(client);
  const auto query = [&](tx& txn, const std::string& sql) {
    return Database::query(resource->enlist(txn), sql);
  };
  const auto read = [&](tx& txn, const char* column) {
    return std::stoll(query(txn, fmt::format("select {} from price where item = 'tea'", column)));
  };
  const auto raise = [&](tx& txn, std::int64_t before) {
    query(txn, fmt::format("update price set cents = {} where item = 'tea'", before + 1));
  };

  std::string json;
  const auto report = [&](const char* method, const Summary& summary) {
    fmt::print(
        "{:<10} {:<8} {:>7.0f} commits/s, p50 {:>5.0f} ms, p99 {:>6.0f} ms, {:.2f} attempts per commit, "
        "fairness {:.2f}\n",
        name, method, summary.per_second, summary.median_ms, summary.p99_ms, summary.runs, summary.fairness);
    json += fmt::format(
        R"({}"{}":{{"per_second":{:.0f},"p50_ms":{:.1f},"p99_ms":{:.1f},"attempts":{:.2f},"fairness":{:.2f}}})",
        json.empty() ? "" : ",", method, summary.per_second, summary.median_ms, summary.p99_ms, summary.runs,
        summary.fairness);
  };
  report("lock", run_clients(client, clients, seconds, [&](tx& txn, std::size_t) {
           (void)resource->lock(txn, "price", tea);
           raise(txn, read(txn, "cents"));
         }));
  report("advance", run_clients(client, clients, seconds, [&](tx& txn, std::size_t) {
           const std::int64_t version = read(txn, "version");
           const std::int64_t before = read(txn, "cents");
           resource->advance_version(txn, "price", tea, version);
           raise(txn, before);
         }));
  // Each client writes its own row, depending on a price that another thread changes every 100 ms.
  std::jthread updater([&](const std::stop_token& stopped) {
    while (!stopped.stop_requested()) {
      client.run("change", {.retry = {.max_attempts = 12}},
                 [&](tx& txn) { resource->advance_version(txn, "price", tea, read(txn, "version")); });
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
  });
  report("expect", run_clients(client, clients, seconds, [&](tx& txn, std::size_t index) {
           resource->expect_version(txn, "price", tea, read(txn, "version"));
           query(txn, fmt::format("update price set cents = cents + 1 where item = 'own {}'", index));
         }));
  return fmt::format(R"("{}":{{{}}})", name, json);
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  using namespace vow;
  const bench::Flags flags(argc, argv, {{"clients", "100"}, {"seconds", "5"}});
  const testing::TemporaryDirectory directory(testing::TemporaryDirectory::Location::memory);
  testing::InProcessCluster cluster(1, directory.path());
  sdk::is_durable = true;
  const auto run = [&]<class Database>(const char* name, const Database*) {
    return bench::measure<Database>(name, cluster.addresses(), flags.count("clients"), flags.seconds());
  };
  std::string results = run("postgres", static_cast<sdk::InPostgres*>(nullptr));
  results += "," + run("mariadb", static_cast<sdk::InMariadb*>(nullptr));
  results += "," + run("sqlite", static_cast<sdk::InSqlite*>(nullptr));
  bench::print_result(fmt::format(R"({{"bench":"rows","clients":{},{}}})", flags.count("clients"), results),
                      flags.text("json"));
  return 0;
}

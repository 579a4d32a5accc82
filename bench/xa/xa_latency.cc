// Measures the latency of a request that calls two services with a PostgreSQL server each, at several round-trip
// times between the hosts. One request runs at a time. latency.gnuplot draws the CSV file.
#include <fstream>

#include <fmt/format.h>

#include "bench/xa/accounts_postgres.h"
#include "bench/xa/environment.h"

int main(int argc, char** argv) {
  using namespace vow::bench;
  const Flags flags(argc, argv, {{"seconds", "120"}, {"rounds", "9"}, {"csv", "latency.csv"}});
  const std::vector<int> round_trips_us{100, 250, 500, 1'000, 2'000};

  Network network(std::chrono::microseconds(1));
  const auto from = accounts_in_postgres(1, network);
  const auto to = accounts_in_postgres(1, network);
  Environment environment({.topology = Topology::called_services}, network, *from, *to);
  const std::vector<Side> sides{environment.vow_side(Rows::disjoint), environment.floor_side(Rows::disjoint),
                                environment.plain_side(Rows::disjoint)};

  const std::size_t rounds = flags.count("rounds");
  const auto intervals = static_cast<double>(round_trips_us.size() * rounds * sides.size());
  const std::chrono::milliseconds interval(static_cast<std::int64_t>(flags.seconds() * 1'000 / intervals));

  std::ofstream csv(flags.text("csv"));
  const auto add_line = [&](const std::string& line) {
    if (!(csv << line << std::endl)) fatal("cannot write " + flags.text("csv"));
    fmt::print("{}\n", line);
    std::fflush(stdout);
  };
  add_line("round_trip_ms,vow_ms,floor_ms,plain_ms,added_ms");

  std::string json = R"({"bench":"xa_latency")";
  for (const int round_trip_us : round_trips_us) {
    network.set_round_trip(std::chrono::microseconds(round_trip_us));
    const std::vector<Stats> stats = compare(sides, 1, rounds, interval);
    const Stats& plain = stats[2];

    add_line(fmt::format("{},{:.1f},{:.1f},{:.1f},{:.1f}", round_trip_us / 1e3, stats[0].p50 / 1e3,
                         stats[1].p50 / 1e3, plain.p50 / 1e3, plain.added_p50 / 1e3));
    json += fmt::format(R"(,"p50_us_at_{0}":{1:.0f},"added_us_at_{0}":{2:.0f})", round_trip_us, stats[0].p50,
                        plain.added_p50);
  }

  environment.finish();
  print_result(json + "}", flags.text("json"));
  return 0;
}

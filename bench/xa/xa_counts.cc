// Counts the sequential round trips and the client's system calls for a transaction across two PostgreSQL servers.
// Unlike rates, these counts show a regression on a noisy machine. Exits with 1 if one is outside its limits.
#include <algorithm>
#include <future>
#include <vector>

#include <fmt/format.h>

#include "bench/measure.h"
#include "bench/xa/accounts_postgres.h"
#include "bench/xa/environment.h"
#include "bench/xa/system_calls.h"

namespace vow::bench {
namespace {

constexpr std::size_t many_threads = 16;
// Much longer than all other costs of a transaction.
constexpr std::chrono::milliseconds long_round_trip{200};
constexpr int max_attempts = 10;
// Slower code shares fewer requests to the coordinator, and holds its mutexes for longer.
#ifdef __OPTIMIZE__
constexpr int max_system_calls = 45;
#else
constexpr int max_system_calls = 48;
#endif

// Runs `count` transactions on each thread, and returns the median of their latencies in seconds.
double run_transactions(const Side& side, std::size_t threads, std::uint64_t count) {
  const auto run_thread = [&](std::size_t thread) {
    const auto begin = std::chrono::steady_clock::now();
    for (std::uint64_t index = 0; index < count; ++index) side.transact(thread, index);
    const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - begin;
    return elapsed.count() / static_cast<double>(count);
  };

  std::vector<std::future<double>> running;
  for (std::size_t i = 0; i < threads; ++i) running.push_back(std::async(std::launch::async, run_thread, i));

  std::vector<double> latencies;
  for (std::future<double>& latency : running) latencies.push_back(latency.get());
  return median(latencies);
}

class Counts {
 public:
  void add_round_trips(const std::string& name, const Side& side, std::size_t threads, int expected) {
    network.set_round_trip(long_round_trip);
    add(name, expected, expected, [&] {
      const std::chrono::duration<double> latency(run_transactions(side, threads, 1));
      return static_cast<int>(latency / long_round_trip);
    });
    network.set_round_trip({});
  }

  void add_system_calls(const std::string& name, const Side& side, std::size_t threads, int limit) {
    if (!count_system_calls([] {})) {
      fmt::print("{:<40}not counted, because the system forbids ptrace\n", name);
      return;
    }

    constexpr std::uint64_t transactions = 480;
    constexpr int for_the_databases = 16;  // a write and a read for each request
    add(name, for_the_databases, limit, [&] {
      const auto calls = count_system_calls([&] { run_transactions(side, threads, transactions / threads); });
      return static_cast<int>(calls.value() / transactions);
    });
  }

  Network network{std::chrono::microseconds(1)};
  std::string json = R"({"bench":"xa_counts")";
  bool is_within_limits = true;

 private:
  // Keeps the lowest count, because new connections and pauses of the machine add to it.
  void add(const std::string& name, int minimum, int limit, const std::function<int()>& measure) {
    int count = measure();
    for (int attempt = 2; attempt <= max_attempts && (attempt == 2 || count > limit); ++attempt)
      count = std::min(count, measure());

    const bool is_expected = count >= minimum && count <= limit;
    fmt::print("{:<40}{:>4}\n", name, count);
    if (!is_expected) fmt::print("FAILED: expected {} to {}\n", minimum, limit);

    json += fmt::format(R"(,"{}":{})", name, count);
    is_within_limits = is_within_limits && is_expected;
  }
};

void count_in_one_process(Counts& counts, Accounts& from, Accounts& to) {
  Environment environment({.threads = many_threads}, counts.network, from, to);
  const Side side = environment.vow_side(Rows::disjoint);

  counts.add_round_trips("floor_round_trips", environment.floor_side(Rows::disjoint), many_threads, 6);
  counts.add_round_trips("one_thread_round_trips", side, 1, 7);
  counts.add_round_trips("round_trips", side, many_threads, 7);

  counts.add_system_calls("floor_system_calls", environment.floor_side(Rows::disjoint), many_threads, 40);
  counts.add_system_calls("one_thread_system_calls", side, 1, 70);
  counts.add_system_calls("system_calls", side, many_threads, max_system_calls);
  environment.finish();
}

void count_with_called_services(Counts& counts, Accounts& from, Accounts& to) {
  Environment environment({.topology = Topology::called_services}, counts.network, from, to);

  counts.add_round_trips("services_floor_round_trips", environment.floor_side(Rows::disjoint), 1, 10);
  // The last service prepares while its response is on the way, because this network delays only responses.
  counts.add_round_trips("services_round_trips", environment.vow_side(Rows::disjoint), 1, 9);
  environment.finish();
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  using namespace vow::bench;
  const Flags flags(argc, argv, {{"seconds", "1"}});  // `./dev bench` passes it to every benchmark

  Counts counts;
  const auto from = accounts_in_postgres(many_threads, counts.network);
  const auto to = accounts_in_postgres(many_threads, counts.network);
  count_in_one_process(counts, *from, *to);
  count_with_called_services(counts, *from, *to);

  print_result(counts.json + "}", flags.text("json"));
  return counts.is_within_limits ? 0 : 1;
}

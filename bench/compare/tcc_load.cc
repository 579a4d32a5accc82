// Runs transactions of two empty TCC branches with the C++ SDK, in a closed loop, against $VOW_ENDPOINTS. Prints a
// JSON array with the latency in microseconds of each transaction that completed in the measured interval.
#include <chrono>
#include <thread>
#include <vector>

#include <fmt/ranges.h>

#include "bench/null_database.h"
#include "bench/options.h"

#include "vow/client.h"
#include "vow/resource.h"

namespace vow::bench {
namespace {

using Clock = std::chrono::steady_clock;

constexpr const char* action_name = "empty";

// Stores no rows and reports every branch as tried, like a TCC action of Seata without a fence.
class EmptyStore final : public record::store, record::rows {
  void create_table() override {}
  void transact(const preparation&, const transaction& work) override { work(nullptr, *this); }
  std::vector<row_summary> list(std::size_t, std::optional<std::uint32_t>) override { return {}; }
  bool remove_expired(const expiry_scope&, const saga_filter&) override { return false; }

  bool add(const record::row&) override { return true; }
  std::optional<record::row> find(const preparation& id) override {
    return record::row{id, record::kind::tcc, action_name, record::state::prepared, {}};
  }
  void update(const preparation&, record::state, std::string_view) override {}
};

class EmptyDatabase final : public NullDatabase {
  record::store* records() override { return &store_; }

  EmptyStore store_;
};

void run(const Flags& flags) {
  client app;
  basic_resource<void*> service(app, "service", std::make_unique<EmptyDatabase>());
  const auto nothing = [](void*, const branch_info&, std::string&) {};
  const action empty = service.tcc(action_name, nothing, nothing, nothing);

  const auto start = Clock::now() + std::chrono::seconds(flags.count("ramp-up"));
  const auto end = start + std::chrono::duration<double>(flags.seconds());
  std::vector<std::vector<std::int64_t>> latencies_us(flags.count("threads"));
  std::vector<std::jthread> threads;
  for (std::vector<std::int64_t>& samples : latencies_us) {
    threads.emplace_back([&] {
      for (auto begun = Clock::now(); begun < end;) {
        const auto result = app.try_run("default", {.retry = retry::never()}, [&](tx& txn) {
          empty(txn);
          empty(txn);
        });
        if (!result) fatal(result.error().what());
        const auto now = Clock::now();
        if (now >= start && now < end) samples.push_back((now - begun) / std::chrono::microseconds(1));
        begun = now;
      }
    });
  }
  threads.clear();
  std::vector<std::int64_t> all;
  for (const auto& samples : latencies_us) all.insert(all.end(), samples.begin(), samples.end());
  print_result(fmt::format("{}", all), flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  vow::bench::run(vow::bench::Flags(argc, argv, {{"seconds", "4"}, {"ramp-up", "1"}, {"threads", "1"}}));
}

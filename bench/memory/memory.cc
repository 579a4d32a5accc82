// Floods three nodes, and checks that they reject work instead of exceeding their memory budget.
//
//   small     the first third of the time: only two-branch transactions, which gives the size of a decision and the rate
//   mixed     also 256-branch transactions and large sagas; a follower is down for a while and installs a snapshot, and
//             then the leader is killed
//   resume    the sagas' service starts, and every kind of work must commit again
//
// With --endpoints, it floods an existing cluster instead, and neither kills nodes nor sees their resident memory.
#include <cstdlib>
#include <list>
#include <optional>

#include "bench/memory/flood.h"
#include "bench/processes.h"
#include "common/base/units.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr std::size_t node_count = 3;
constexpr FloodShape small_shape{.batch = 250, .branches = 2}, wide_shape{.batch = 4, .branches = 256},
    saga_shape{.batch = 8, .saga_bytes = 200'000}, service_shape{};

std::string variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

class MemoryBench {
 public:
  explicit MemoryBench(const Flags& flags);
  void flood_with_small();
  void flood_with_all();
  void resume();
  void report(const std::string& json_file);

 private:
  // Returns the leader's status, or nothing while there is no leader.
  [[nodiscard]] std::optional<wire::Status> status();
  // Waits for a fraction of the benchmark's duration, and prints the progress.
  void run_for(double fraction);
  void note_peaks();
  void add_floods(const FloodShape& shape, FloodCounts& counts, std::size_t sessions) {
    for (; sessions > 0; --sessions) floods_.emplace_back(target_, shape, counts);
  }

  const double seconds_;
  const std::size_t budget_bytes_;
  const std::size_t retention_s_;  // of a decision
  std::optional<ProcessCluster> nodes_;
  FloodTarget target_;
  net::EventLoop loop_{"vow-bench-stat"};
  FloodCounts small_, wide_, sagas_;
  std::list<Flood> floods_;
  const Clock::time_point started_at_ = Clock::now();
  std::size_t peak_bytes_ = 0;
  double peak_quota_use_ = 0, small_per_s_ = 0, sustainable_per_s_ = 0, charged_bytes_ = 0,
         resident_bytes_ = 0;
};

MemoryBench::MemoryBench(const Flags& flags)
    : seconds_(flags.seconds()),
      budget_bytes_(parse_size_bytes(flags.text("budget")).value_or(0)),
      retention_s_(flags.count("timeout") + flags.count("grace")) {
  target_.timeout_s = static_cast<std::int32_t>(flags.count("timeout"));
  if (!flags.text("endpoints").empty()) {
    const auto endpoints = parse_endpoints(flags.text("endpoints"));
    const auto credentials =
        rpc::Credentials::load({variable("VOW_CA_FILE"), variable("VOW_CERT_FILE"), variable("VOW_KEY_FILE")},
                               variable("VOW_TOKEN"));
    if (!endpoints) fatal("--endpoints must list client addresses, such as vow-0:7400,vow-1:7400");
    if (!credentials) fatal(credentials.error());
    target_.endpoints = *endpoints;
    target_.credentials = *credentials;
    return;
  }
  if (budget_bytes_ < 512u << 20) fatal("--budget must be a size of at least 512MiB");
  nodes_.emplace(flags.text("dir"), node_count, std::vector<std::uint16_t>(), nullptr,
                 std::vector<std::string>{"--memory.budget=" + flags.text("budget"),
                                          "--transactions.grace_period=" + flags.text("grace") + "s"});
  for (std::size_t i = 0; i < node_count; ++i)
    target_.endpoints.push_back({"127.0.0.1", nodes_->client_port(i)});
  (void)nodes_->leader();
}

std::optional<wire::Status> MemoryBench::status() {
  for (const Endpoint& endpoint : target_.endpoints) {
    rpc::Channel channel(loop_, target_.credentials.channel_to(endpoint));
    const auto result = rpc::Client(channel).show_status({}, 2s);
    if (result && result->is_leader) return *result;
  }
  return std::nullopt;
}

void MemoryBench::run_for(double fraction) {
  for (const auto end = Clock::now() + 1s * seconds_ * fraction; Clock::now() < end;) {
    std::this_thread::sleep_for(1s);
    const wire::Status now = status().value_or(wire::Status());
    if (now.is_leader)
      peak_quota_use_ = std::max(
          peak_quota_use_, static_cast<double>(now.state_bytes) / static_cast<double>(now.state_quota_bytes));
    fmt::print(stderr,
               "{:4} s  state {:4} of {} MiB  committed: {} small, {} wide, {} sagas  overloaded: {}\n",
               (Clock::now() - started_at_) / 1s, now.state_bytes >> 20, now.state_quota_bytes >> 20,
               small_.committed.load(), wide_.committed.load(), sagas_.committed.load(),
               small_.overloaded + wide_.overloaded + sagas_.overloaded);
  }
}

// Exits if a node has died.
void MemoryBench::note_peaks() {
  for (std::size_t i = 0; nodes_ && i < node_count; ++i)
    peak_bytes_ = std::max(peak_bytes_, nodes_->peak_resident_bytes(i));
}

void MemoryBench::flood_with_small() {
  const std::size_t follower = nodes_ ? (nodes_->leader() + 1) % node_count : 0;
  const std::size_t before = nodes_ ? nodes_->resident_bytes(follower) : 0;
  const auto begin = Clock::now();
  add_floods(small_shape, small_, 4);
  run_for(1.0 / 3);
  small_per_s_ =
      static_cast<double>(small_.committed) / std::chrono::duration<double>(Clock::now() - begin).count();
  if (!nodes_) return;
  const auto metric = [&](const char* name) { return nodes_->metric(follower, name).value_or(0); };
  const double decisions = std::max(metric("vow_decisions"), 1.0);
  charged_bytes_ = metric("vow_state_bytes") / decisions;
  resident_bytes_ = static_cast<double>(nodes_->resident_bytes(follower) - before) / decisions;
  sustainable_per_s_ =
      0.9 * metric("vow_state_quota_bytes") / charged_bytes_ / static_cast<double>(retention_s_);
}

void MemoryBench::flood_with_all() {
  const std::size_t follower = nodes_ ? (nodes_->leader() + 1) % node_count : 0;
  note_peaks();
  add_floods(wide_shape, wide_, 4);
  add_floods(saga_shape, sagas_, 2);
  if (!nodes_) return run_for(2.0 / 3);
  // The follower holds a large state when it falls behind, so that it needs two copies for the installation.
  run_for(1.0 / 6);
  note_peaks();
  const double missed_from = nodes_->metric(follower, "vow_applied_index").value_or(0);
  nodes_->kill(follower);
  run_for(1.0 / 6);
  const double snapshot = nodes_->metric(nodes_->leader(), "vow_snapshot_index").value_or(0);
  if (snapshot <= missed_from) fmt::print(stderr, "warning: the follower can catch up without a snapshot\n");
  nodes_->start(follower);
  run_for(1.0 / 6);
  wait_until("the follower has caught up",
             [&] { return nodes_->metric(follower, "vow_applied_index") >= snapshot; });
  note_peaks();
  const std::size_t leader = nodes_->leader();
  nodes_->kill(leader);
  nodes_->start(leader);
  run_for(1.0 / 6);
}

void MemoryBench::resume() {
  floods_.clear();
  FloodCounts unused;
  const Flood service(target_, service_shape, unused);
  const auto deadline = Clock::now() + 1s * retention_s_ + 120s;
  for (const FloodShape& shape : {small_shape, wide_shape, saga_shape}) {
    FloodCounts counts;
    const Flood probe(target_, {1, shape.branches, shape.saga_bytes}, counts);
    for (; counts.committed == 0; std::this_thread::sleep_for(10ms))
      if (Clock::now() > deadline) fatal("FAILED: admission did not resume");
  }
  wait_until("the sagas have finished", [&] {
    std::this_thread::sleep_for(200ms);
    const auto now = status();
    return now &&
           (now->sagas == 0 || (!nodes_ && Clock::now() > deadline - 60s));  // others may run sagas too
  });
}

void MemoryBench::report(const std::string& json_file) {
  note_peaks();
  const std::uint64_t overloaded = small_.overloaded + wide_.overloaded + sagas_.overloaded;
  fmt::print(
      "{:.0f} small transactions/s; the state used up to {:.0f} % of its quota; {} transactions were "
      "rejected\n",
      small_per_s_, 100 * peak_quota_use_, overloaded);
  if (nodes_) {
    fmt::print(
        "a decision is charged {:.0f} bytes, and took {:.0f} with the log and buffers; the quota sustains "
        "{:.0f} "
        "transactions/s\npeak resident memory: {} of {} MiB\n",
        charged_bytes_, resident_bytes_, sustainable_per_s_, peak_bytes_ >> 20, budget_bytes_ >> 20);
  }
  print_result(
      fmt::format(
          R"({{"bench":"memory","budget":{},"peak_resident":{},"peak_quota_use":{:.3f},"overloaded":{},)"
          R"("small_per_s":{:.0f},"sustainable_per_s":{:.0f},"charged_per_decision":{:.0f},)"
          R"("resident_per_decision":{:.0f}}})",
          budget_bytes_, peak_bytes_, peak_quota_use_, overloaded, small_per_s_, sustainable_per_s_,
          charged_bytes_, resident_bytes_),
      json_file);
  nodes_.reset();
  if (peak_bytes_ > budget_bytes_) fatal("FAILED: a node exceeded its memory budget");
  if (overloaded == 0) fatal("FAILED: nothing was rejected as overloaded; run longer, or lower --budget");
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  const vow::bench::Flags flags(argc, argv,
                                {{"budget", "512MiB"},
                                 {"seconds", "300"},
                                 {"timeout", "60"},
                                 {"grace", "60"},
                                 {"endpoints", ""},
                                 {"dir", "."}});
  vow::bench::MemoryBench bench(flags);
  bench.flood_with_small();
  bench.flood_with_all();
  bench.resume();
  bench.report(flags.text("json"));
  return 0;
}

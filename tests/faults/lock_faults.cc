// Checks named locks while three real nodes are killed, paused and partitioned. The history of each lock must
// be that of a mutex with increasing tokens. Also checks that a leader change preserves many held locks.
#include <csignal>
#include <deque>
#include <mutex>
#include <random>
#include <thread>

#include "bench/options.h"
#include "bench/processes.h"
#include "common/base/random.h"
#include "tests/support/tcp_proxy.h"
#include "tests/support/temporary_directory.h"

#include "vow/client.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

// Nodes connect to each other through proxies. Clients connect directly, so they can reach a partitioned
// leader.
class Cluster {
 public:
  static constexpr std::size_t size = 3;

  Cluster() {
    const std::lock_guard lock(starting_);
    std::vector<std::uint16_t> ports;
    for (std::size_t to = 0; to < size; ++to) {
      const auto route = [this, to](int) {
        const std::lock_guard started(starting_);
        return testing::TcpProxy::Route{.port = nodes->peer_port(to)};
      };
      const auto stalls = [this, to](std::uint16_t caller) {
        return [this, to, from = nodes->node_by_local_port(caller)] {
          return inbound_blocked == to || outbound_blocked == from;
        };
      };
      ports.push_back(proxies_.emplace_back(route, stalls).port());
    }
    nodes.emplace(dir_.path(), size, ports);
  }

  [[nodiscard]] client_options options(std::chrono::milliseconds lease) const {
    client_options result;
    result.endpoints = nodes->endpoints();
    result.lease_ttl = lease;
    result.coordinator_timeout = 2min;  // The nodes may be slow to start or to fail over.
    result.call_timeout = std::min<std::chrono::milliseconds>(lease / 2, 2s);
    return result;
  }

 private:
  const testing::TemporaryDirectory dir_{testing::TemporaryDirectory::Location::memory};
  std::mutex starting_;

 public:
  std::optional<ProcessCluster> nodes;
  // The nodes whose inbound and outbound peer traffic is blocked, or `size` for none.
  std::atomic<std::size_t> inbound_blocked{size};
  std::atomic<std::size_t> outbound_blocked{size};

 private:
  std::deque<testing::TcpProxy> proxies_;
};

void parallel_for(std::size_t count, const std::function<void(std::size_t)>& work) {
  std::atomic<std::size_t> next{0};
  std::vector<std::jthread> threads(32);
  for (std::jthread& thread : threads)
    thread = std::jthread([&] {
      for (std::size_t index = next++; index < count; index = next++) work(index);
    });
}

void check_leader_change(Cluster& cluster, std::size_t count) {
  constexpr auto lease = 15s;
  client holder(cluster.options(lease));
  client other(cluster.options(lease));
  std::vector<std::optional<lock>> held(count);
  parallel_for(count, [&](std::size_t index) { held[index] = holder.lock(fmt::format("held/{}", index)); });
  const std::size_t leader = cluster.nodes->leader();
  cluster.nodes->kill(leader);
  (void)cluster.nodes->leader();
  // Check immediately, and again after a full lease, when only renewals by the new leader can have kept the
  // locks.
  for (const auto check_time : {Clock::now(), Clock::now() + lease * 6 / 5}) {
    std::this_thread::sleep_until(check_time);
    parallel_for(count, [&](std::size_t index) {
      if (other.try_lock(held[index]->name())) fatal(held[index]->name() + " was granted twice");
      if (!held[index]->is_held()) fatal(held[index]->name() + " was lost");
    });
  }
  cluster.nodes->start(leader);
  parallel_for(count, [&](std::size_t index) { held[index].reset(); });
  fmt::print("killed the leader with {} locks held: none lost, none granted twice\n", count);
}

// Checks that renewals get through when a process has more waiters than its connection allows calls in
// flight.
void check_many_waiters(Cluster& cluster) {
  constexpr std::size_t count = 1'200;
  client sdk_client(cluster.options(30s));
  lock first = sdk_client.lock("crowded");
  std::vector<std::jthread> threads(count);
  for (std::jthread& thread : threads)
    thread = std::jthread([&] { (void)sdk_client.lock("crowded", {.wait = 200s}); });
  wait_until("all threads are waiting",
             [&] { return cluster.nodes->metric(cluster.nodes->leader(), "vow_locks_waiting") == count; });
  wait_until("the lease is renewed", [&, before = first.time_left()]() mutable {
    const auto left = first.time_left();
    return left > std::exchange(before, left);
  });
  first.release();
  threads.clear();
  fmt::print("{} threads of one process waited for one lock, and all acquired it\n", count);
}

class History {
 public:
  // Records a grant. `held_at` is the last time at which the client believed that it held the lock; the
  // release or loss takes effect after that.
  void add(const lock& held, Clock::time_point requested, Clock::time_point granted,
           Clock::time_point held_at) {
    const std::lock_guard guard(mutex_);
    if (!holds_[held.name()].emplace(held.token(), Hold{requested, granted, held_at}).second)
      fatal("a token was issued twice");
    ++grants;
  }
  // Tokens determine the order, so no search is needed: each grant and release is linearized as early as
  // possible.
  void check_linearizable() const {
    for (const auto& [name, holds] : holds_) {
      Clock::time_point free_from;
      for (const auto& [token, hold] : holds) {
        if (free_from > hold.granted)
          fatal(fmt::format(
              "not linearizable: {} was granted with token {} while an earlier holder still held it", name,
              token));
        free_from = std::max({free_from, hold.requested, hold.held_at});
      }
    }
  }
  std::atomic<std::uint64_t> grants{0}, lost{0}, reentries_rejected{0}, failed{0};

 private:
  struct Hold {
    Clock::time_point requested, granted, held_at;
  };
  std::mutex mutex_;
  std::map<std::string, std::map<std::uint64_t, Hold>> holds_;
};

// Acquires and releases one lock. The lock "long" is held for seconds, so that faults occur while it is held.
void hold_once(client& sdk_client, Random& random, History& history, bool is_long) {
  const std::string name = is_long ? "long" : fmt::format("short/{}", random.below(2));
  const auto requested = Clock::now();
  const lock held = sdk_client.lock(name, {.wait = 3s});
  const auto granted = Clock::now();
  const auto deadline = granted + std::chrono::milliseconds(random.below(is_long ? 4'000 : 5));
  try {
    if (!is_long && random.chance(0.2)) {
      // If this is granted while the first is held, the linearizability check fails.
      const auto again = sdk_client.try_lock(name, {.wait = 0s});
      again ? history.add(*again, granted, Clock::now(), granted) : void(++history.reentries_rejected);
    }
  } catch (const unavailable&) {
    ++history.failed;
  }
  auto held_at = requested;
  for (auto now = Clock::now(); held_at < deadline && held.is_held(); now = Clock::now()) {
    held_at = now;
    std::this_thread::sleep_for(1ms);
  }
  if (held_at < deadline) ++history.lost;
  history.add(held, requested, granted, held_at);
}

// Injects and then heals one fault. Returns the name of its counter.
const char* inject_fault(Cluster& cluster, Random& random, std::size_t index) {
  ProcessCluster& nodes = *cluster.nodes;
  const std::size_t victim = random.chance(0.8) ? nodes.leader() : random.below(Cluster::size);
  const auto random_delay = [&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(random.between(300, 4'000)));
  };
  switch (index % 5) {
    case 0:
    case 3:
      cluster.inbound_blocked = cluster.outbound_blocked = victim;
      if (index % 5 == 3)
        (random.chance(0.5) ? cluster.inbound_blocked : cluster.outbound_blocked) = Cluster::size;
      random_delay();
      cluster.inbound_blocked = cluster.outbound_blocked = Cluster::size;
      return "partitions";
    case 1:
      nodes.signal(victim, SIGSTOP);
      random_delay();
      nodes.signal(victim, SIGCONT);
      return "pauses";
    case 2:
      nodes.kill(victim);
      random_delay();
      nodes.start(victim);
      return "kills";
    default:
      for (std::size_t node = 0; node < Cluster::size; ++node) nodes.kill(node);
      for (std::size_t node = 0; node < Cluster::size; ++node) nodes.start(node);
      return "cluster_kills";
  }
}

void run(const Flags& flags) {
  Cluster cluster;
  check_leader_change(cluster, flags.count("held"));
  check_many_waiters(cluster);

  Random random(std::random_device{}());
  History history;
  std::vector<std::jthread> clients;
  for (std::size_t index = 0; index < 9; ++index) {
    clients.emplace_back(
        [&, index, client_random = random.fork()](const std::stop_token& stop_token) mutable {
          client sdk_client(cluster.options(std::array{400ms, 1'500ms, 4'000ms}[index % 3]));
          while (!stop_token.stop_requested()) {
            try {
              hold_once(sdk_client, client_random, history, index < 3);
            } catch (const error&) {
              ++history.failed;
            }
          }
        });
  }
  std::map<std::string, int> faults;
  const auto deadline = Clock::now() + std::chrono::duration<double>(flags.seconds());
  for (std::size_t index = 0; Clock::now() < deadline; ++index) {
    const std::size_t before = cluster.nodes->leader();
    const std::string fault = inject_fault(cluster, random, index);
    ++faults[fault];
    wait_until("locks are granted again",
               [&, baseline = history.grants.load()] { return history.grants >= baseline + 100; });
    if (cluster.nodes->leader() != before) ++faults["new_leaders_after_" + fault];
    if (index % 10 == 9) fmt::print(stderr, "{} faults, {} grants\n", index + 1, history.grants.load());
  }
  for (std::jthread& thread : clients) thread.request_stop();
  clients.clear();
  history.check_linearizable();
  wait_until("all locks are released",
             [&] { return cluster.nodes->metric(cluster.nodes->leader(), "vow_locks_held") == 0; });

  std::string json = fmt::format(
      R"({{"bench":"lock_faults","linearizable":true,"grants":{},"lost":{},"reentries_rejected":{},"not_granted":{})",
      history.grants.load(), history.lost.load(), history.reentries_rejected.load(), history.failed.load());
  for (const auto& [name, count] : faults) json += fmt::format(R"(,"{}":{})", name, count);
  print_result(json + "}", flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  vow::bench::run(vow::bench::Flags(argc, argv, {{"seconds", "600"}, {"held", "10000"}}));
}

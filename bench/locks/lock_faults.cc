// Checks named locks while three real nodes are killed, paused and partitioned. The history of each lock must
// be that of a mutex with increasing tokens. Also checks that a leader change preserves many held locks.
#include <csignal>
#include <deque>
#include <mutex>
#include <random>
#include <thread>

#include "bench/options.h"
#include "bench/processes.h"
#include "coordinator/common/base/random.h"
#include "tests/sdk/propagation/http/relay.h"
#include "tests/support/temporary_directory.h"

#include "vow/client.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

// Nodes connect to each other through relays. Clients connect directly, so they can reach a partitioned
// leader.
class Cell {
 public:
  static constexpr std::size_t size = 3;

  Cell() {
    const std::lock_guard lock(starting_);
    std::vector<std::uint16_t> ports;
    for (std::size_t to = 0; to < size; ++to) {
      const auto way = [this, to](int) {
        const std::lock_guard started(starting_);
        return testing::Relay::Way{.port = nodes->peer_port(to)};
      };
      const auto stalls = [this, to](std::uint16_t caller) {
        return [this, to, from = nodes->caller_from(caller)] { return deaf == to || mute == from; };
      };
      ports.push_back(relays_.emplace_back(way, stalls).port());
    }
    nodes.emplace(folder_.path(), size, ports);
  }

  [[nodiscard]] client_options options(std::chrono::milliseconds lease) const {
    client_options all;
    all.coordinators.clear();
    for (std::size_t nth = 0; nth < size; ++nth)
      all.coordinators.push_back(fmt::format("127.0.0.1:{}", nodes->client_port(nth)));
    all.lease = lease;
    all.call_timeout = std::min<std::chrono::milliseconds>(lease / 2, 2s);
    return all;
  }

 private:
  const testing::TemporaryDirectory folder_{testing::TemporaryDirectory::In::memory};
  std::mutex starting_;

 public:
  std::optional<Processes> nodes;
  // The nodes whose inbound and outbound peer traffic is blocked, or `size` for none.
  std::atomic<std::size_t> deaf{size};
  std::atomic<std::size_t> mute{size};

 private:
  std::deque<testing::Relay> relays_;
};

void for_each_of(std::size_t count, const std::function<void(std::size_t)>& work) {
  std::atomic<std::size_t> next{0};
  std::vector<std::jthread> threads(32);
  for (std::jthread& each : threads)
    each = std::jthread([&] {
      for (std::size_t nth = next++; nth < count; nth = next++) work(nth);
    });
}

void change_leader_under(Cell& cell, std::size_t count) {
  constexpr auto lease = 15s;
  client holder(cell.options(lease));
  client other(cell.options(lease));
  std::vector<std::optional<lock>> held(count);
  for_each_of(count, [&](std::size_t nth) { held[nth] = holder.lock(fmt::format("held/{}", nth)); });
  const std::size_t leader = cell.nodes->leader();
  cell.nodes->kill(leader);
  (void)cell.nodes->leader();
  // Check immediately, and again after a full lease, when only renewals by the new leader can have kept the
  // locks.
  for (const auto at : {Clock::now(), Clock::now() + lease * 6 / 5}) {
    std::this_thread::sleep_until(at);
    for_each_of(count, [&](std::size_t nth) {
      if (other.try_lock(held[nth]->name())) stop(held[nth]->name() + " was granted twice");
      if (!held[nth]->is_held()) stop(held[nth]->name() + " was lost");
    });
  }
  cell.nodes->start(leader);
  for_each_of(count, [&](std::size_t nth) { held[nth].reset(); });
  fmt::print("killed the leader with {} locks held: none lost, none granted twice\n",
             count);
}

// Checks that renewals get through when a process has more waiters than its connection allows calls in
// flight.
void wait_in_a_crowd(Cell& cell) {
  constexpr std::size_t count = 1'200;
  client one(cell.options(30s));
  lock first = one.lock("crowded");
  std::vector<std::jthread> threads(count);
  for (std::jthread& each : threads) each = std::jthread([&] { (void)one.lock("crowded", {.wait = 200s}); });
  wait_until("all threads are waiting",
             [&] { return cell.nodes->metric(cell.nodes->leader(), "vow_locks_waiting") == count; });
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
  void add(const lock& of, Clock::time_point asked, Clock::time_point answered, Clock::time_point held_at) {
    const std::lock_guard guard(mutex_);
    if (!holds_[of.name()].emplace(of.token(), Hold{asked, answered, held_at}).second)
      stop("a token was issued twice");
    ++grants;
  }
  // Tokens determine the order, so no search is needed: each grant and release is linearized as early as
  // possible.
  void check_linearizable() const {
    for (const auto& [name, holds] : holds_) {
      Clock::time_point free_from;
      for (const auto& [token, hold] : holds) {
        if (free_from > hold.answered)
          stop(fmt::format(
              "not linearizable: {} was granted with token {} while an earlier holder still held it", name,
              token));
        free_from = std::max({free_from, hold.asked, hold.held_at});
      }
    }
  }
  std::atomic<std::uint64_t> grants{0}, lost{0}, reentries_refused{0}, failed{0};

 private:
  struct Hold {
    Clock::time_point asked, answered, held_at;
  };
  std::mutex mutex_;
  std::map<std::string, std::map<std::uint64_t, Hold>> holds_;
};

// Acquires and releases one lock. The lock "long" is held for seconds, so that faults occur while it is held.
void hold_once(client& of, Random& random, History& history, bool for_long) {
  const std::string name = for_long ? "long" : fmt::format("short/{}", random.below(2));
  const auto asked = Clock::now();
  const lock held = of.lock(name, {.wait = 3s});
  const auto answered = Clock::now();
  const auto until = answered + std::chrono::milliseconds(random.below(for_long ? 4'000 : 5));
  try {
    if (!for_long && random.chance(0.2)) {
      // If this is granted while the first is held, the linearizability check fails.
      const auto again = of.try_lock(name, {.wait = 0s});
      again ? history.add(*again, answered, Clock::now(), answered) : void(++history.reentries_refused);
    }
  } catch (const unavailable&) {
    ++history.failed;
  }
  auto held_at = asked;
  for (auto now = Clock::now(); held_at < until && held.is_held(); now = Clock::now()) {
    held_at = now;
    std::this_thread::sleep_for(1ms);
  }
  if (held_at < until) ++history.lost;
  history.add(held, asked, answered, held_at);
}

// Injects and then heals one fault. Returns the name of its counter.
const char* harm(Cell& cell, Random& random, std::size_t nth) {
  Processes& nodes = *cell.nodes;
  const std::size_t victim = random.chance(0.8) ? nodes.leader() : random.below(Cell::size);
  const auto a_while = [&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(random.between(300, 4'000)));
  };
  switch (nth % 5) {
    case 0:
    case 3:
      cell.deaf = cell.mute = victim;
      if (nth % 5 == 3) (random.chance(0.5) ? cell.deaf : cell.mute) = Cell::size;
      a_while();
      cell.deaf = cell.mute = Cell::size;
      return "partitions";
    case 1:
      nodes.signal(victim, SIGSTOP);
      a_while();
      nodes.signal(victim, SIGCONT);
      return "pauses";
    case 2:
      nodes.kill(victim);
      a_while();
      nodes.start(victim);
      return "kills";
    default:
      for (std::size_t each = 0; each < Cell::size; ++each) nodes.kill(each);
      for (std::size_t each = 0; each < Cell::size; ++each) nodes.start(each);
      return "cluster_kills";
  }
}

void run(const Flags& flags) {
  Cell cell;
  change_leader_under(cell, flags.count("held"));
  wait_in_a_crowd(cell);

  Random random(std::random_device{}());
  History history;
  std::vector<std::jthread> clients;
  for (std::size_t nth = 0; nth < 9; ++nth) {
    clients.emplace_back([&, nth, own = random.fork()](const std::stop_token& over) mutable {
      client one(cell.options(std::array{400ms, 1'500ms, 4'000ms}[nth % 3]));
      while (!over.stop_requested()) {
        try {
          hold_once(one, own, history, nth < 3);
        } catch (const error&) {
          ++history.failed;
        }
      }
    });
  }
  std::map<std::string, int> faults;
  const auto until = Clock::now() + std::chrono::duration<double>(flags.seconds());
  for (std::size_t nth = 0; Clock::now() < until; ++nth) {
    const std::size_t before = cell.nodes->leader();
    const std::string fault = harm(cell, random, nth);
    ++faults[fault];
    wait_until("locks are granted again",
               [&, then = history.grants.load()] { return history.grants >= then + 100; });
    if (cell.nodes->leader() != before) ++faults["new_leaders_after_" + fault];
    if (nth % 10 == 9) fmt::print(stderr, "{} faults, {} grants\n", nth + 1, history.grants.load());
  }
  for (std::jthread& each : clients) each.request_stop();
  clients.clear();
  history.check_linearizable();
  wait_until("all locks are released",
             [&] { return cell.nodes->metric(cell.nodes->leader(), "vow_locks_held") == 0; });

  std::string json = fmt::format(
      R"({{"bench":"lock_faults","linearizable":true,"grants":{},"lost":{},"reentries_rejected":{},"not_granted":{})",
      history.grants.load(), history.lost.load(), history.reentries_refused.load(), history.failed.load());
  for (const auto& [name, count] : faults) json += fmt::format(R"(,"{}":{})", name, count);
  finish(json + "}", flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int count, char** arguments) {
  vow::bench::run(vow::bench::Flags(count, arguments, {{"seconds", "600"}, {"held", "10000"}}));
}

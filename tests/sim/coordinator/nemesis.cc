#include "tests/sim/coordinator/nemesis.h"

namespace vow::sim::coordinator {

void ClientNemesis::start() {
  schedule(Chaos::process_crash, 2 * second, &ClientNemesis::crash);
  schedule(Chaos::process_crash, 15 * second, &ClientNemesis::crash_with_leader);
  schedule(Chaos::process_pause, 4 * second, &ClientNemesis::pause);
  schedule(Chaos::process_cut, 4 * second, &ClientNemesis::partition);
  schedule(Chaos::database_crash, 5 * second, &ClientNemesis::crash_database);
  schedule(Chaos::clock_skew, 10 * second, &ClientNemesis::drift);
  schedule(Chaos::wall_jump, 12 * second, &ClientNemesis::jump_wall);
  schedule(Chaos::leap, 12 * second, &ClientNemesis::skip_time);
}

void ClientNemesis::schedule(Chaos chaos, Time mean, Injector inject) {
  if (!world_.options.has_fault(chaos)) return;
  const auto paced = static_cast<Time>(static_cast<double>(mean) / world_.options.fault_rate);
  world_.clock.after(jitter(random_, paced), [this, chaos, mean, inject] {
    if (stopped_) return;
    (this->*inject)();
    schedule(chaos, mean, inject);
  });
}

void ClientNemesis::heal_all() {
  stopped_ = true;
  for (Client* process : victims_.processes) {
    process->clock().heal();
    process->resume();
    process->start();
  }
}

void ClientNemesis::crash() {
  Client& process = any_process();
  process.crash();
  world_.record_event(Rare::process_crashed);
  const Time down = random_.chance(0.4) ? random_.below(50 * millisecond) : jitter(random_, 2 * second);
  world_.clock.after(down, [&process] { process.start(); });
}

void ClientNemesis::crash_with_leader() {
  Host* leader = cluster_.leader();
  if (leader == nullptr) return;
  world_.record_event(Rare::process_crashed_with_leader);
  leader->crash(Crash::process);
  cluster_.start_soon(leader->id(), jitter(random_, second));
  crash();
}

void ClientNemesis::pause() {
  Client& process = any_process();
  if (!process.is_running()) return;
  world_.record_event(Rare::process_paused);
  process.pause();
  world_.clock.after(jitter(random_, 2 * second), [&process] { process.resume(); });
}

// Partitions a process from some or all nodes, possibly in one direction only.
void ClientNemesis::partition() {
  Partition cut{{any_process().id()}, {}, true, true};
  if (random_.chance(0.5)) {
    for (const Host* host : cluster_.hosts()) {
      if (random_.chance(0.5)) cut.outside.insert(host->id());
    }
  }
  if (random_.chance(0.3)) (random_.chance(0.5) ? cut.inward : cut.outward) = false;
  world_.record_event(Rare::process_partitioned);
  ++world_.counters.partitions;
  const std::uint64_t id = network_.add_partition(cut);
  world_.clock.after(jitter(random_, 2 * second), [this, id] { network_.heal(id); });
}

void ClientNemesis::crash_database() {
  Database& database = *victims_.databases[random_.below(victims_.databases.size())];
  world_.trace.line("database {} crashes", database.resource());
  world_.record_event(Rare::database_crashed);
  database.crash();
}

// Drifts clocks by a few percent, far more than real oscillators do.
void ClientNemesis::drift() {
  for (Host* host : cluster_.hosts()) host->clock().set_speed(random_.between(970, 1'030));
  any_process().clock().set_speed(random_.between(900, 1'100));
}

void ClientNemesis::jump_wall() {
  const std::vector<Host*> hosts = cluster_.hosts();
  if (hosts.empty()) return;
  Host& host = *hosts[random_.below(hosts.size())];
  if (random_.chance(0.2)) return jump_years(random_.chance(0.3) ? hosts : std::vector{&host});
  const auto ms = static_cast<std::int64_t>(random_.below(600'000));
  const std::int64_t ahead = random_.chance(0.5) ? ms : -ms;
  world_.trace.line("node {}'s wall clock is offset by {} ms", host.id().value(), ahead);
  world_.record_event(ahead > 0 ? Rare::wall_jumped_ahead : Rare::wall_jumped_back);
  host.clock().set_wall_ahead(ahead);
}

// Temporarily moves wall clocks years ahead, possibly beyond the range of an xid's timestamp.
void ClientNemesis::jump_years(const std::vector<Host*>& hosts) {
  constexpr std::int64_t year_ms = std::int64_t{365} * 24 * 3'600 * 1'000;
  const std::int64_t years = random_.chance(0.5) ? 1'157 : 10;
  world_.trace.line("the wall clocks of {} nodes jump {} years ahead", hosts.size(), years);
  world_.record_event(Rare::wall_years_ahead);
  for (Host* host : hosts) host->clock().set_wall_ahead(years * year_ms);
  world_.clock.after(jitter(random_, 4 * second), [this] {
    for (Host* host : cluster_.hosts()) host->clock().set_wall_ahead(0);
  });
}

void ClientNemesis::skip_time() {
  world_.skipped_time +=
      random_.chance(0.5) ? random_.between(1, 60) * second : random_.between(1, 5) * 3'600 * second;
  world_.trace.line("time skips to {} s", (world_.clock.now() + world_.skipped_time) / second);
  world_.record_event(Rare::time_skipped);
}

}  // namespace vow::sim::coordinator

#include "tests/sim/nemesis.h"

#include <algorithm>
#include <array>
#include <utility>

namespace vow::sim {

void Nemesis::start() {
  static constexpr std::array schedules = {
      FaultSchedule{Chaos::split, 6 * second, &Nemesis::split},
      FaultSchedule{Chaos::one_way, 8 * second, &Nemesis::one_way},
      FaultSchedule{Chaos::partial, 8 * second, &Nemesis::partial},
      FaultSchedule{Chaos::flapping, 15 * second, &Nemesis::flapping},
      FaultSchedule{Chaos::crash, 5 * second, &Nemesis::crash},
      FaultSchedule{Chaos::crash, 1 * second, &Nemesis::crash_receiver},
      FaultSchedule{Chaos::power_loss, 8 * second, &Nemesis::lose_power},
      FaultSchedule{Chaos::power_loss_of_all, 25 * second, &Nemesis::lose_power_everywhere},
      FaultSchedule{Chaos::pause, 6 * second, &Nemesis::pause},
      FaultSchedule{Chaos::clock_skew, 10 * second, &Nemesis::skew_clock},
      FaultSchedule{Chaos::clock_jump, 8 * second, &Nemesis::jump_clock},
      FaultSchedule{Chaos::slow_disk, 8 * second, &Nemesis::slow_disk},
      FaultSchedule{Chaos::hung_disk, 8 * second, &Nemesis::hang_disk},
      FaultSchedule{Chaos::disk_error, 10 * second, &Nemesis::disk_error},
      FaultSchedule{Chaos::sync_failure, 12 * second, &Nemesis::sync_failure},
      FaultSchedule{Chaos::disk_full, 10 * second, &Nemesis::disk_full},
      FaultSchedule{Chaos::bit_flip, 6 * second, &Nemesis::bit_flip},
      FaultSchedule{Chaos::wipe, 20 * second, &Nemesis::wipe},
      FaultSchedule{Chaos::forged_terms, 12 * second, &Nemesis::forge_terms},
  };
  for (const FaultSchedule& schedule : schedules) {
    if (world_.options.has_fault(schedule.chaos)) schedule_next(schedule);
  }
}

void Nemesis::schedule_next(const FaultSchedule& schedule) {
  const auto mean = static_cast<Time>(static_cast<double>(schedule.mean) / world_.options.fault_rate);
  world_.clock.after(jitter(random_, mean), [this, schedule] {
    if (stopped_) return;
    (this->*schedule.inject)();
    schedule_next(schedule);
  });
}

void Nemesis::heal_all() {
  stopped_ = true;
  world_.trace.line("all faults stop");
  network_.heal_all();
  for (Host* host : cluster_.hosts()) {
    host->heal();
    host->resume();
    if (host->is_tainted())
      host->lose();
    else
      cluster_.start_soon(host->id(), random_.below(second));
  }
}

void Nemesis::maybe_isolate(const std::set<NodeId>& leaving) {
  if (stopped_ || leaving.empty() || !world_.options.has_fault(Chaos::split) || random_.chance(0.3)) return;
  world_.clock.after(random_.below(20 * millisecond), [this, leaving] {
    if (!stopped_) partition_for({leaving, {}, true, true}, jitter(random_, 2 * second));
  });
}

Host* Nemesis::pick_victim() {
  Host* leader = cluster_.leader();
  if (leader != nullptr && random_.chance(0.3)) return leader;
  std::vector<Host*> running = cluster_.running();
  const bool in_snapshots = random_.chance(0.2);
  if (in_snapshots &&
      std::any_of(running.begin(), running.end(), [](Host* host) { return host->is_snapshot_busy(); }))
    std::erase_if(running, [](Host* host) { return !host->is_snapshot_busy(); });
  return running.empty() ? nullptr : running[random_.below(running.size())];
}

std::set<NodeId> Nemesis::pick_nodes() {
  std::set<NodeId> chosen;
  for (const Host* host : cluster_.hosts()) {
    if (random_.chance(0.4)) chosen.insert(host->id());
  }
  const Host* target = pick_victim();
  if (target != nullptr && (chosen.empty() || random_.chance(0.3))) chosen = {target->id()};
  return chosen;
}

void Nemesis::partition_for(const Partition& partition, Time duration) {
  ++world_.counters.partitions;
  std::string inside, outside;
  for (const NodeId node : partition.inside) inside += " " + to_string(node);
  for (const NodeId node : partition.outside) outside += " " + to_string(node);
  world_.trace.line("partition:{} from{}{}{} for {} us", inside, outside.empty() ? " all others" : outside,
                    partition.outward ? ", outward" : "", partition.inward ? ", inward" : "", duration);
  const std::uint64_t id = network_.add_partition(partition);
  world_.clock.after(duration, [this, id] { network_.heal(id); });
}

void Nemesis::split() {
  world_.record_event(Rare::partition_symmetric);

  // Compilers evaluate arguments in different orders, so each random value is drawn in its own statement.
  const Time duration = jitter(random_, 3 * second);
  partition_for({pick_nodes(), {}, true, true}, duration);
}

void Nemesis::one_way() {
  const Host* host = pick_victim();
  if (host == nullptr) return;
  world_.record_event(Rare::partition_one_way);
  const bool outward = random_.chance(0.5);
  partition_for({{host->id()}, {}, outward, !outward}, jitter(random_, 3 * second));
}

void Nemesis::partial() {
  const Host* target = pick_victim();
  const Host* other = pick_victim();
  if (target == nullptr || target == other) return;
  world_.record_event(Rare::partition_partial);
  partition_for({{target->id()}, {other->id()}, true, true}, jitter(random_, 5 * second));
}

void Nemesis::flapping() {
  world_.record_event(Rare::partition_flapping);

  const std::uint64_t times = random_.between(3, 12);
  const Time period = random_.between(50, 800) * millisecond;
  flap({pick_nodes(), {}, true, random_.chance(0.7)}, period, times);
}

void Nemesis::flap(const Partition& partition, Time period, std::uint64_t times) {
  if (times == 0 || stopped_) return;
  partition_for(partition, period / 2);
  world_.clock.after(period, [this, partition, period, times] { flap(partition, period, times - 1); });
}

void Nemesis::crash() {
  if (Host* host = pick_victim()) crash(*host, Crash::process);
}

// Snapshot transfers are short, so random crashes would rarely hit one.
void Nemesis::crash_receiver() {
  for (Host* host : cluster_.running()) {
    if (host->is_receiving()) return crash(*host, random_.chance(0.5) ? Crash::process : Crash::power);
  }
}

void Nemesis::lose_power() {
  if (Host* host = pick_victim()) crash(*host, Crash::power);
}

void Nemesis::crash(Host& host, Crash kind) {
  host.crash(kind);
  cluster_.start_soon(host.id(),
                      random_.chance(0.3) ? random_.below(50 * millisecond) : jitter(random_, 3 * second));
}

void Nemesis::lose_power_everywhere() {
  world_.record_event(Rare::power_loss_of_all);
  for (Host* host : cluster_.hosts()) crash(*host, Crash::power);
}

void Nemesis::pause() {
  Host* host = pick_victim();
  if (host == nullptr) return;
  host->pause();
  world_.clock.after(jitter(random_, 2 * second), [this, id = host->id()] {
    if (Host* paused = cluster_.host(id)) paused->resume();
  });
}

void Nemesis::heal_later(NodeId node, Time delay) {
  world_.clock.after(delay, [this, node] {
    if (Host* host = cluster_.host(node)) host->heal();
  });
}

void Nemesis::skew_clock() {
  Host* host = pick_victim();
  if (host == nullptr) return;
  const bool slow = random_.chance(0.5);
  world_.record_event(slow ? Rare::slow_clock : Rare::fast_clock);
  host->set_clock_speed(slow ? random_.between(10, 80) : random_.between(120, 400));
  heal_later(host->id(), jitter(random_, 5 * second));
}

void Nemesis::jump_clock() {
  if (Host* host = pick_victim()) host->jump_clock(static_cast<std::uint32_t>(random_.between(2, 30)));
}

void Nemesis::slow_disk() {
  Host* host = pick_victim();
  if (host == nullptr) return;
  world_.record_event(Rare::disk_slow);
  host->set_slowness(random_.between(5, 60));
  heal_later(host->id(), jitter(random_, 3 * second));
}

// Sometimes hangs all disks together, as shared storage would.
void Nemesis::hang_disk() {
  Host* target = pick_victim();
  if (target == nullptr) return;
  world_.record_event(Rare::disk_hung);
  const Time duration = jitter(random_, 3 * second);
  for (Host* host : random_.chance(0.2) ? cluster_.running() : std::vector{target}) {
    host->set_disk_hangs(true);
    heal_later(host->id(), duration);
  }
}

Host* Nemesis::hang_leader() {
  Host* leader = cluster_.leader();
  if (leader == nullptr || !cluster_.survives_loss_of(leader->id())) return nullptr;
  leader->set_disk_hangs(true);
  return leader;
}

void Nemesis::disk_error() {
  Host* host = pick_victim();
  if (host == nullptr) return;
  world_.trace.line("node {}'s disk has errors", host->id().value());
  const std::uint64_t kind = random_.below(4);
  if (kind == 0) host->log_medium().fail_next_write(random_);
  if (kind == 1) host->snapshot_disk().inject(testing::DiskFault::write_error, random_.below(3));
  if (kind == 2) host->snapshot_disk().inject(testing::DiskFault::rename_error);
  if (kind == 3) {
    host->set_reads_fail();
    crash(*host, Crash::process);
  }
  heal_later(host->id(), jitter(random_, 4 * second));
}

void Nemesis::sync_failure() {
  Host* host = pick_victim();
  if (host == nullptr) return;
  world_.record_event(Rare::disk_sync_failed);
  world_.trace.line("node {}'s disk will fail a sync", host->id().value());
  const std::uint64_t kind = random_.below(4);
  if (kind <= 1) host->log_medium().fail_next_sync(random_);
  if (kind == 2) host->snapshot_disk().inject(testing::DiskFault::sync_error);
  if (kind == 3) host->snapshot_disk().inject(testing::DiskFault::directory_sync_error);
}

void Nemesis::disk_full() {
  Host* host = pick_victim();
  if (host == nullptr) return;
  if (random_.chance(0.8)) host->log_medium().set_full(true);
  const bool lacks_files = !random_.chance(0.5);
  lacks_files ? host->snapshot_disk().set_fds_exhausted(true) : host->snapshot_disk().set_full(true);
  world_.trace.line("node {}'s disk is full{}", host->id().value(),
                    lacks_files ? ", and it can open no more files" : "");
  heal_later(host->id(), jitter(random_, 4 * second));
}

void Nemesis::bit_flip() {
  Host* host = pick_victim();
  if (host == nullptr || host->is_tainted() || !cluster_.survives_loss_of(host->id())) return;
  if (host->flip_bit() && random_.chance(0.7)) crash(*host, Crash::process);
}

void Nemesis::wipe() {
  Host* host = pick_victim();
  if (host == nullptr || !cluster_.survives_loss_of(host->id())) return;
  world_.record_event(Rare::disk_wiped);
  host->lose();
}

// Attacks each chosen node for a different time, which leaves the nodes in different terms.
void Nemesis::forge_terms() {
  for (const NodeId target : pick_nodes()) {
    if (const Host* member = pick_victim(); member != nullptr && member->id() != target)
      send_forged_terms(target, member->id(), random_.between(1, 40));
  }
}

// Raises the target's term as far as it permits, as an unknown leader and in the name of `member`. Forges no
// entries, votes or acknowledgements, against which only authentication protects.
void Nemesis::send_forged_terms(NodeId target, NodeId member, std::uint64_t times) {
  Host* host = cluster_.host(target);
  if (times == 0 || stopped_ || host == nullptr) return;
  world_.record_event(Rare::terms_forged);
  world_.trace.line("node {} receives forged terms", target.value());
  host->call([target, member](node::Node& node) {
    constexpr NodeId attacker{1'000'000};
    const auto receive = [&](raft::Message message) { node.receive(node::PeerMessage(std::move(message))); };
    for (std::uint64_t jump = 1u << 20; jump > 0; jump /= 4) {
      const auto ahead = [&] { return Term(node.raft().term().value() + jump); };
      receive({attacker, target, ahead(), raft::Heartbeat{}});
      if (node.raft().leadership().leader == attacker)
        receive({attacker, target, node.raft().term(), raft::TimeoutNow{}});
      receive({member, target, ahead(), raft::VoteReply{.granted = false}});
    }
  });
  world_.clock.after(100 * millisecond, [=, this] { send_forged_terms(target, member, times - 1); });
}

}  // namespace vow::sim

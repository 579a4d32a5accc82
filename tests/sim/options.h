// The randomized parameters of one run. Each seed enables a random subset of the faults, because that
// explores more behavior than enabling all of them in every run (swarm testing).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "common/base/random.h"
#include "coordinator/node/node.h"
#include "tests/sim/event_queue.h"

namespace vow::sim {

// The kinds of faults.
enum class Chaos : std::uint8_t {
  loss,
  delay,
  duplication,
  split,
  one_way,
  partial,
  flapping,
  crash,
  power_loss,
  power_loss_of_all,
  pause,
  clock_skew,
  clock_jump,
  slow_disk,
  disk_error,
  sync_failure,
  disk_full,
  bit_flip,
  wipe,
  membership,
  transfer,
  // Faults of clients and their databases.
  process_crash,
  process_pause,
  process_cut,
  database_crash,
  stuck_branch,
  // Faults of all clocks.
  wall_jump,
  leap,
  hung_disk,
  // An attacker on the peer port.
  forged_terms,
  // The loss of the whole cluster, which is then restored from a backup.
  restore,
};
inline constexpr std::size_t chaos_count = 31;
[[nodiscard]] const char* to_string(Chaos chaos);
[[nodiscard]] std::optional<Chaos> parse_chaos(std::string_view name);

// The replicated state machine and its workload.
enum class ScenarioKind : std::uint8_t { registers, coordinator };
[[nodiscard]] const char* to_string(ScenarioKind kind);

// Overrides of the random options, used to minimize a failing run.
struct Restrictions {
  std::set<Chaos> without;
  std::optional<std::size_t> max_nodes;
  std::optional<bool> sqlite;
  std::optional<ScenarioKind> kind;
  // Ends the run early: a search for a shorter failure does not need later ones.
  std::optional<Time> until;

  [[nodiscard]] bool is_empty() const { return without.empty() && !max_nodes && !sqlite && !kind; }
};
// Formats the restrictions as vow_sim arguments. Omits `until`, which does not affect earlier events.
[[nodiscard]] std::string to_string(const Restrictions& restrictions);

struct NetworkOptions {
  Time min_latency = 0;
  Time latency_spread = 0;
  double loss = 0;
  double duplication = 0;
  double late = 0;  // probability of an extra delay of up to `max_late`
  Time max_late = 0;
};

struct DiskOptions {
  Time min_log = 0;
  Time log_spread = 0;
  Time min_snapshot = 0;
  Time snapshot_spread = 0;
};

struct WorkloadOptions {
  std::size_t clients = 0;
  std::uint32_t keys = 0;
  Time think_time = 0;
  std::uint32_t max_padding = 0;  // bytes per command
  Time timeout = 0;               // after this time, a pending operation counts as unknown
};

struct Options {
  std::uint64_t seed = 0;
  ScenarioKind kind = ScenarioKind::registers;
  std::size_t nodes = 0;
  bool sqlite = false;
  bool declares_members = false;  // the leader changes the members itself (coordinator/membership_operator.h)
  bool has_registered_workload = false;  // see tests/sim/registered
  bool has_hold_workload = false;        // see tests/sim/snapshot_hold
  bool has_identity_workload = false;    // see coordinator/identity_workload.h
  bool loses_backups = false;            // a restore may have to start from an empty state
  std::set<Chaos> chaos;
  double fault_rate = 1;  // multiplier of the fault frequency
  Time tick = 0;
  Time iteration_delay = 0;
  std::uint64_t max_slice_commands = 0;  // applied in one iteration; 0 means all
  std::uint64_t snapshot_ballast = 0;
  node::Options node;  // without the node id
  NetworkOptions network;
  DiskOptions disk;
  WorkloadOptions workload;
  std::optional<Time> until;  // ends the run early, without the liveness phase
  Time safety = 0;            // duration of the phase with faults
  Time liveness = 0;          // time limit for finishing all work after faults stop

  [[nodiscard]] bool has_fault(Chaos fault) const { return chaos.contains(fault); }
};

// Only seeds from this one on lose their backups. The tests name lower seeds for the runs that they produce.
inline constexpr std::uint64_t first_seed_without_backups = 3'000'000;

[[nodiscard]] Options draw_options(std::uint64_t seed, const Restrictions& restrictions = {});
// Returns a one-line summary for the trace.
[[nodiscard]] std::string describe(const Options& options);

// Returns a uniformly random time between 1/8 and 15/8 of `mean`.
[[nodiscard]] Time jitter(Random& random, Time mean);

}  // namespace vow::sim

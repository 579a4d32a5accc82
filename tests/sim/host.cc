#include "tests/sim/host.h"

#include <algorithm>
#include <utility>

#include "coordinator/node/batch.h"
#include "coordinator/node/boot.h"
#include "storage/raft_snapshot/file_snapshot_store.h"
#include "tests/sim/violation.h"

namespace vow::sim {
namespace {

constexpr ClusterId cluster_id{1};

}  // namespace

Host::Host(Environment env, NodeId id, ExpectedLog& expected, Random random)
    : env_(env),
      world_(env.world),
      id_(id),
      expected_(expected),
      random_(random),
      created_at_(world_.clock.now()),
      log_medium_(world_.options.sqlite ? sqlite_medium(random_.fork()) : memory_medium()),
      snapshot_disk_(std::make_unique<testing::FaultyDisk>(random_.fork())),
      clock_(world_, random_.below(1'000'000)) {}

void Host::format(const raft::Configuration& configuration, bool is_initial_member) {
  format(configuration, env_.programs.make_initial(is_initial_member)->machine(), {Index(1), Term(1)});
}

void Host::format(const raft::Configuration& configuration, node::StateMachine& machine,
                  storage::LogPosition start) {
  const auto formatted = log_medium_->format({cluster_id, id_});
  VOW_CHECK(formatted.ok(), "cannot create the log: {}", formatted.error().message);
  auto snapshots = storage::FileSnapshotStore::open_on(*snapshot_disk_);
  VOW_CHECK(snapshots.ok(), "cannot open the snapshot store: {}", snapshots.error().message);
  const auto bootstrapped = node::bootstrap(**snapshots, machine, configuration, start);
  VOW_CHECK(bootstrapped.ok(), "cannot bootstrap the disk: {}", bootstrapped.error().message);
  const auto first = (*snapshots)->latest();
  VOW_CHECK(first.ok() && first->has_value(), "the bootstrapped disk has no snapshot");
  initial_position_ = (*first)->id.position;
}

Host::StartResult Host::start() {
  VOW_CHECK(state_ == State::down, "node {} is not down", id_.value());
  const StartResult result = boot();
  if (result != StartResult::started) {
    world_.trace.line("node {} failed to start: {}", id_.value(),
                      result == StartResult::retry ? "transient error" : "corrupt disk");
    end_process();
    log_medium_->crash(Crash::process);
    snapshot_disk_->crash_process();
    if (result == StartResult::retry) world_.record_event(Rare::start_failed);
    return result;
  }
  if (tainted_) world_.record_event(Rare::corruption_survived);
  state_ = State::running;
  paused_inputs_.clear();
  iteration_scheduled_ = false;
  log_full_ = false;
  world_.trace.line("node {} started at {}, {}", id_.value(), raft::describe(node_->applied()),
                    describe(expected_.durable));
  env_.network.attach(id_, [this](const node::PeerMessage& message) {
    note_chunk(message);
    input([message](node::Node& node) { node.receive(message); });
  });
  env_.checker.started(view());
  schedule_tick();
  return result;
}

Host::StartResult Host::boot() {
  ++generation_;
  announced_ = {};
  if (disk_hangs_) return StartResult::retry;
  auto log = log_medium_->open({cluster_id, id_});
  if (!log) return classify_start_error(log.error());
  auto found = read_image(**log);
  if (!found) return classify_start_error(found.error());
  if (has_undetectable_loss(*found)) return StartResult::corrupt;
  if (!matches_expected_log(*found)) {
    throw Violation("a log holds exactly the acknowledged writes, and an interrupted batch is atomic",
                    fmt::format("node {} found {}; expected {}, with {} writes in doubt", id_.value(),
                                describe(*found), describe(expected_.durable), expected_.in_doubt.size()));
  }
  expected_ = {*std::move(found), {}};
  log_ = std::make_unique<ImagedLogStore>(world_, **log, expected_);

  auto snapshots = storage::FileSnapshotStore::open_on(*snapshot_disk_);
  if (!snapshots) return classify_start_error(snapshots.error());
  snapshots_ = *std::move(snapshots);
  program_ = env_.programs.make(id_, random_.fork());
  machine_ = std::make_unique<ObservedMachine>(program_->machine(), observers());
  auto restored = node::recover(*log_, *snapshots_, *machine_);
  if (!restored) return classify_start_error(restored.error());
  if (restored->snapshot.index < installed_snapshot_) {
    throw Violation("an installed snapshot is durable",
                    fmt::format("node {} found a snapshot at {} after one at {} was installed", id_.value(),
                                restored->snapshot.index.value(), installed_snapshot_.value()));
  }
  disk_ = std::make_unique<SimDisk>(world_, random_.fork(), SimDisk::Stores{*log_, *snapshots_},
                                    [this](node::DiskEvent event) { disk_event(std::move(event)); });
  disk_->set_slowness(slowness_);
  node::Options options = world_.options.node;
  options.raft.self = id_;
  node_ = std::make_unique<node::Node>(options, *std::move(restored),
                                       node::Node::Dependencies{*this, *disk_, *machine_}, random_.fork());
  program_->attach(*node_);
  program_->wake(clock_.now());
  return StartResult::started;
}

ObservedMachine::Observers Host::observers() {
  const auto applying = [this](storage::LogPosition at, std::string_view /*command*/) {
    env_.checker.applying(view(), at);

    // The checkers learn a whole entry in one event, although the node may take several iterations for it.
    if (std::exchange(announced_, at) == at) return;
    for (const std::string_view command : node::unpack(node_->raft().log().at(at.index).payload.view()))
      env_.programs.applying(at, command);
  };
  const auto applied_to = [this](storage::LogPosition at) {
    if (at.index.value() % env_.programs.digest_interval() == 0)
      env_.checker.applied_to(id_, at, program_->digest());
  };
  return {applying, applied_to};
}

// Destroys the process in dependency order. Clients that wait for its responses outlive it.
void Host::end_process() {
  program_.reset();
  node_.reset();
  disk_.reset();
  machine_.reset();
  log_.reset();
  snapshots_.reset();
}

bool Host::matches_expected_log(const LogImage& found) {
  if (found == expected_.durable) {
    if (!expected_.in_doubt.empty()) world_.record_event(Rare::torn_write_lost);
    return true;
  }
  if (expected_.in_doubt.empty()) return false;
  LogImage after = expected_.durable;
  for (const storage::LogWrite& write : expected_.in_doubt) after.apply(write);
  if (found != after) return false;
  world_.record_event(Rare::torn_write_survived);
  return true;
}

// After a power loss, a flipped bit in the last commits is indistinguishable from a torn write
// (docs/internals/formats/log.md). Other nodes have the missing entries; the simulated operator replaces this one.
bool Host::has_undetectable_loss(const LogImage& found) const {
  const LogImage& expected = expected_.durable;
  if (!tainted_ || last_crash_ != Crash::power || found == expected) return false;
  return found.last().index <= expected.last().index && found.hard_state.term <= expected.hard_state.term &&
         std::all_of(found.entries.begin(), found.entries.end(),
                     [&](const storage::Entry& entry) { return expected.contains(entry.position()); });
}

// The flipped bit may be in the format version.
bool Host::is_explained_by_corruption(const storage::Error& error) const {
  const bool is_corrupt =
      error.fault == storage::Fault::corrupt || error.fault == storage::Fault::wrong_version;
  return tainted_ && is_corrupt;
}

// Classifies a startup error. Throws Violation if the injected faults do not explain it.
Host::StartResult Host::classify_start_error(const storage::Error& error) {
  world_.trace.line("node {}: {}", id_.value(), error.message);
  if (is_explained_by_corruption(error)) {
    world_.record_event(Rare::corruption_detected_at_start);
    return StartResult::corrupt;
  }
  const bool is_transient = error.fault == storage::Fault::failed || error.fault == storage::Fault::no_space;
  if (is_transient || reads_fail_) return StartResult::retry;
  throw Violation("an undamaged disk is never rejected as corrupt",
                  fmt::format("node {} failed to start: {}", id_.value(), error.message));
}

void Host::crash(Crash kind) {
  if (!is_alive()) return;
  world_.trace.line("node {} {}", id_.value(), kind == Crash::process ? "crashes" : "loses power");
  world_.record_event(kind == Crash::process ? Rare::crash : Rare::power_loss);
  last_crash_ = kind;
  if (is_leader()) world_.record_event(Rare::crash_of_leader);
  ++world_.counters.crashes;
  if (disk_->is_writing_log() && random_.chance(0.7)) {
    world_.record_event(Rare::crash_during_log_write);
    log_medium_->tear_next_write(random_);
    disk_->force_log_write();
  }
  if (disk_->is_snapshot_busy() && random_.chance(0.7)) {
    world_.record_event(Rare::crash_during_snapshot);
    snapshot_disk_->halt_after(random_.below(12));
    disk_->force_snapshot_job();
  }
  env_.network.detach(id_);
  env_.checker.ended(id_);
  receiving_ = false;
  ++generation_;
  disk_->shut_down();
  if (kind == Crash::process)
    snapshot_disk_->crash_process();
  else
    snapshot_disk_->lose_power();
  end_process();
  log_medium_->crash(kind);
  paused_inputs_.clear();
  state_ = State::down;
}

void Host::pause() {
  if (state_ != State::running) return;
  world_.trace.line("node {} is paused", id_.value());
  world_.record_event(Rare::pause);
  if (is_leader()) world_.record_event(Rare::pause_of_leader);
  state_ = State::paused;
}

void Host::resume() {
  if (state_ != State::paused) return;
  world_.trace.line("node {} resumes", id_.value());
  state_ = State::running;
  std::deque<std::function<void(node::Node&)>> inputs = std::exchange(paused_inputs_, {});
  for (const auto& action : inputs) feed(action);
}

void Host::lose() {
  if (state_ == State::lost) return;
  crash(Crash::process);
  world_.trace.line("node {} has lost its disk", id_.value());
  state_ = State::lost;
}

void Host::send(node::PeerMessage message) { env_.network.send(message); }

// All simulated nodes are correct, so the only valid reasons to reject a message are an unknown sender and a term that an attacker has raised.
void Host::on_rejected(NodeId from, raft::MessageError objection) {
  if (objection == raft::MessageError::not_a_member)
    return world_.record_event(Rare::unknown_sender_rejected);
  if (objection == raft::MessageError::term_too_high && world_.options.has_fault(Chaos::forged_terms))
    return world_.record_event(Rare::term_throttled);
  throw Violation("members never send invalid messages",
                  fmt::format("node {} rejected a message from node {}: {}", id_.value(), from.value(),
                              to_string(objection)));
}

void Host::set_slowness(std::uint64_t factor) {
  slowness_ = factor;
  if (disk_) disk_->set_slowness(factor);
}

void Host::set_disk_hangs(bool hangs) {
  if (disk_hangs_ != hangs) world_.trace.line("node {}'s disk {}", id_.value(), hangs ? "hangs" : "recovers");
  disk_hangs_ = hangs;
  if (disk_) disk_->set_hangs(hangs);
}

void Host::set_reads_fail() {
  reads_fail_ = true;
  log_medium_->fail_reads();
  snapshot_disk_->set_rate(testing::DiskFault::read_error, 0.3);
  snapshot_disk_->set_rate(testing::DiskFault::short_read, 0.3);
}

void Host::heal() {
  reads_fail_ = false;
  clock_percent_ = 100;
  clock_.heal();
  set_slowness(1);
  set_disk_hangs(false);
  log_medium_->heal();
  snapshot_disk_->heal();
}

bool Host::flip_bit() {
  if (state_ == State::lost) return false;
  const bool in_log = random_.chance(0.6);
  const bool flipped = (in_log && log_medium_->flip_bit(random_)) || flip_any_bit(*snapshot_disk_, random_);
  if (!flipped) return false;
  tainted_ = true;
  world_.record_event(Rare::bit_flipped);
  world_.trace.line("a bit of node {}'s disk flips", id_.value());
  return true;
}

bool Host::is_leader() const { return node_ && node_->raft().leadership().role == raft::Role::leader; }

std::uint64_t Host::disk_faults() const {
  return log_medium_->faults() + snapshot_disk_->counters().faults + (tainted_ ? 1 : 0);
}

}  // namespace vow::sim

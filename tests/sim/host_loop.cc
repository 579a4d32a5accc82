// The event loop of a host's process: inputs, iterations, and the checks after each.
#include <algorithm>
#include <utility>

#include "tests/sim/host.h"

namespace vow::sim {
namespace {

constexpr std::size_t max_paused_inputs = 10'000;
// Checking a program's invariants is slow. This interval still localizes a violation well enough.
constexpr std::uint64_t invariant_check_interval = 16;

}  // namespace

bool Host::call(std::function<void(node::Node&)> action) {
  if (!is_alive()) return false;
  input(std::move(action));
  return true;
}

void Host::input(std::function<void(node::Node&)> action) {
  if (state_ == State::running) return feed(action);
  if (state_ == State::paused && paused_inputs_.size() < max_paused_inputs)
    paused_inputs_.push_back(std::move(action));
}

void Host::feed(const std::function<void(node::Node&)>& action) {
  if (node_->stopped()) return;
  program_->wake(clock_.now());
  action(*node_);
  check_node();
  schedule_iteration();
}

void Host::schedule_iteration() {
  if (iteration_scheduled_) return;
  iteration_scheduled_ = true;
  world_.clock.after(random_.below(world_.options.iteration_delay + 1), [this, generation = generation_] {
    if (generation != generation_) return;
    iteration_scheduled_ = false;
    if (state_ == State::running)
      run_iteration();
    else
      input([](node::Node&) {});
  });
}

void Host::run_iteration() {
  program_->wake(clock_.now());
  if (const std::uint64_t max = world_.options.max_slice_commands; max > 0)
    node_->begin_slice([left = random_.between(1, max)]() mutable { return --left == 0; });

  const bool more = program_->run_iteration(*node_);
  if (node_->is_within_entry()) world_.record_event(Rare::yielded_within_entry);
  check_node();
  if (more || node_->is_behind()) schedule_iteration();
}

void Host::check_node() {
  if (!node_->stopped()) node_->check_invariants();
  if (!node_->stopped() && ++check_count_ % invariant_check_interval == 0) program_->check_invariants();
  env_.checker.check_node(view());
  if (!node_->stopped()) return;
  world_.trace.line("node {} stopped: {}", id_.value(), node_->stopped()->message);
  world_.clock.after(0, [this, generation = generation_, error = *node_->stopped()] {
    if (generation == generation_ && stopped_) stopped_(error);
  });
}

void Host::tick(node::Node& node) {
  env_.checker.ticked(id_);
  program_->tick(node);
}

void Host::schedule_tick() {
  const Time next = world_.options.tick * 100 / clock_percent_;
  world_.clock.after(next, [this, generation = generation_] {
    if (generation != generation_) return;
    schedule_tick();
    if (state_ == State::running) feed([this](node::Node& node) { tick(node); });
  });
}

void Host::jump_clock(std::uint32_t ticks) {
  if (state_ != State::running) return;
  world_.record_event(Rare::clock_jump);
  world_.trace.line("node {}'s clock jumps by {} ticks", id_.value(), ticks);
  clock_.jump_monotonic(ticks * world_.options.tick);
  feed([this, ticks](node::Node& node) {
    for (std::uint32_t i = 0; i < ticks; ++i) tick(node);
  });
}

void Host::disk_event(node::DiskEvent event) {
  if (std::holds_alternative<node::LogFull>(event)) log_full_ = true;
  if (std::holds_alternative<node::LogWritten>(event) && std::exchange(log_full_, false))
    world_.record_event(Rare::disk_full_recovered);
  if (const auto* saved = std::get_if<node::SnapshotSaved>(&event); saved != nullptr && saved->result)
    installed_snapshot_ = std::max(installed_snapshot_, saved->result->id.position.index);
  if (const auto* stored = std::get_if<node::SnapshotStored>(&event);
      stored != nullptr && stored->result && stored->result->installed) {
    installed_snapshot_ = std::max(installed_snapshot_, stored->result->installed->id.position.index);
    receiving_ = false;
  }
  const bool loads = std::holds_alternative<node::SnapshotLoaded>(event);
  auto shared = std::make_shared<node::DiskEvent>(std::move(event));
  input([this, shared, loads](node::Node& node) {
    const Index before = node.applied().index;
    node.disk_event(std::move(*shared));
    if (!loads || node.applied().index == before) return;
    ++world_.counters.snapshot_installs;
    world_.record_event(Rare::snapshot_installed);
    world_.trace.line("node {} installed the snapshot at {}", id_.value(), raft::describe(node.snapshot()));
  });
}

void Host::note_chunk(const node::PeerMessage& message) {
  const auto* chunk = std::get_if<node::SnapshotChunk>(&message);
  if (chunk == nullptr) return;
  const bool known = last_chunk_ && last_chunk_->first == chunk->id.digest;
  if (known && last_chunk_->second != generation_ && chunk->offset > 0)
    world_.record_event(Rare::snapshot_resumed);
  receiving_ = receiving_ || chunk->offset > 0;
  if (!known || chunk->offset > 0) last_chunk_ = {chunk->id.digest, generation_};
}

}  // namespace vow::sim

#include "coordinator/node/runner.h"

#include <algorithm>

#include <pthread.h>

namespace vow::node {
namespace {

// The coarse clock is cheaper to read, but on most kernels it advances in steps that are longer than a slice.
std::uint64_t slice_clock_ms() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
}

}  // namespace

Runner::Runner(const Options& options, Hooks hooks)
    : options_(options), hooks_(std::move(hooks)), tasks_(options.slice_ms, slice_clock_ms) {}

void Runner::start(std::unique_ptr<Node> node) {
  node_ = std::move(node);
  loop_ = std::thread([this] { run(); });
  pthread_setname_np(loop_.native_handle(), "vow-node");
}

void Runner::stop() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  wake_.notify_one();

  if (loop_.joinable()) loop_.join();
  node_.reset();
}

bool Runner::post(Task task) {
  if (pending_requests_ >= options_.max_requests) return false;

  ++pending_requests_;
  return post_steps({}, [this, task = std::move(task)] {
    --pending_requests_;
    task(*node_);
    return TaskProgress();
  });
}

bool Runner::post_steps(TaskOrigin origin, TaskQueue::Step task) {
  {
    const std::lock_guard lock(mutex_);
    if (closing_ || stopped_) return false;
    inputs_.tasks.emplace_back(std::move(origin), std::move(task));
  }
  wake_.notify_one();
  return true;
}

bool Runner::deliver(std::vector<PeerMessage> messages) {
  {
    const std::lock_guard lock(mutex_);
    if (closing_ || stopped_ || inputs_.messages.size() >= options_.max_requests) return false;
    std::ranges::move(messages, std::back_inserter(inputs_.messages));
  }
  wake_.notify_one();
  return true;
}

void Runner::report(DiskEvent event) {
  {
    const std::lock_guard lock(mutex_);
    inputs_.events.push_back(std::move(event));
  }
  wake_.notify_one();
}

std::optional<storage::Error> Runner::stopped() const {
  const std::lock_guard lock(mutex_);
  return stopped_;
}

void Runner::run() {
  Inputs inputs;
  next_tick_ = Clock::now() + options_.tick;
  Clock::time_point wake_at = next_tick_;
  bool has_more = false;

  while (await_inputs(inputs, has_more, wake_at)) {
    has_more = run_iteration(inputs);
    if (node_->stopped()) {
      const std::lock_guard lock(mutex_);
      stopped_ = node_->stopped();
      return;
    }

    wake_at = next_tick_;
    if (const auto delay_ms = hooks_.timer_delay_ms())
      wake_at = std::min(wake_at, Clock::now() + std::chrono::milliseconds(*delay_ms));
  }

  // Finish a partly applied entry before stopping. After a clean stop, the history assumes that the last
  // entry it has seen is complete, and would miss the remaining commands.
  if (!node_->is_within_entry()) return;
  node_->begin_slice([this] { return !node_->is_within_entry(); });
  node_->process();
}

bool Runner::await_inputs(Inputs& inputs, bool has_more, Clock::time_point wake_at) {
  std::unique_lock lock(mutex_);
  wake_.wait_until(lock, wake_at, [&] { return has_more || closing_ || !inputs_.empty(); });
  if (closing_) return false;

  std::swap(inputs, inputs_);
  return true;
}

bool Runner::run_iteration(Inputs& inputs) {
  hooks_.wake(*node_);

  // Handle disk events and peer messages first and without a time limit, so that clients cannot delay Raft.
  for (DiskEvent& event : inputs.events) node_->disk_event(std::move(event));
  inputs.events.clear();
  for (const PeerMessage& message : inputs.messages) node_->receive(message);
  inputs.messages.clear();

  // Run the clients' tasks for one slice.
  for (auto& [origin, task] : inputs.tasks) tasks_.push(origin, std::move(task));
  inputs.tasks.clear();
  tasks_.run(/*is_throttled=*/node_->is_behind());

  if (const auto now = Clock::now(); now >= next_tick_) {
    hooks_.tick(*node_);
    // Skip missed ticks. Catching up would count a stall of this loop as silence from its peers, and could
    // start a needless election.
    next_tick_ = now + options_.tick;
  }

  // Process Raft's output and apply commands. The slice starts at its first check, so that the work of the
  // services cannot use it up before applying.
  node_->begin_slice([slice_ms = options_.slice_ms, end_ms = std::uint64_t{0}]() mutable {
    const std::uint64_t now_ms = slice_clock_ms();
    if (end_ms == 0) end_ms = now_ms + slice_ms;
    return now_ms >= end_ms;
  });
  const bool has_more = hooks_.process(*node_);
  return has_more || node_->is_behind() || !tasks_.empty();
}

}  // namespace vow::node

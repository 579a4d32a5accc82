#include "coordinator/common/net/io_thread.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <pthread.h>

#include "coordinator/common/base/check.h"

namespace vow::net {

namespace {

constexpr std::size_t read_bytes = 64u << 10;

std::uint64_t sweep_period_ms(const ServerOptions& options) {
  const std::uint64_t shortest = std::min({options.write_timeout_ms, options.idle_timeout_ms,
                                           options.frame_timeout_ms, options.first_call_timeout_ms});
  return std::clamp<std::uint64_t>(shortest / 4, 10, 1000);
}

}  // namespace

IoThread::IoThread(ServerCore& core, std::uint32_t index)
    : core_(core),
      index_(index),
      read_buffer_(read_bytes),
      sweep_interval_ms_(sweep_period_ms(core.options)),
      sweeper_(base_, -1, 0, [this] { sweep(); }),
      wake_(std::make_unique<Waker>(base_, [] {})) {}

void IoThread::start() {
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(),
                     fmt::format("{}-{}", core_.options.thread_name, index_).c_str());
}

void IoThread::stop() {
  if (thread_.joinable()) {
    post([this] { stopping_ = true; });
    thread_.join();
  }
  std::vector<std::function<void()>> dropped;
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    dropped.swap(posted_);
    wake_.reset();
  }
  slots_.clear();
  sweeper_ = Event();
}

void IoThread::post(std::function<void()> task) {
  const std::lock_guard lock(mutex_);
  if (stopped_) return;
  posted_.push_back(std::move(task));
  if (posted_.size() == 1) wake_->wake();
}

void IoThread::run() {
  sweeper_.enable_after(sweep_interval_ms_);
  while (!stopping_) {
    now_ms_ = 0;
    base_.run_once();
    core_.service.on_batch_end(*this);
    run_posted();
    end_iteration();
  }
  for (Slot& slot : slots_)
    if (slot.connection) slot.connection->close();
  closed_.clear();
}

void IoThread::run_posted() {
  {
    const std::lock_guard lock(mutex_);
    running_.swap(posted_);
  }
  for (const auto& task : running_) task();
  running_.clear();
}

void IoThread::end_iteration() {
  // A resumed connection dispatches more calls, which may complete immediately.
  while (!scheduled_.empty()) {
    flushing_.swap(scheduled_);
    bool resumed = false;
    for (Connection* connection : flushing_) {
      connection->is_scheduled = false;
      connection->flush();
      if (connection->can_resume()) {
        connection->resume();
        resumed = true;
      }
    }
    flushing_.clear();
    if (resumed) core_.service.on_batch_end(*this);
  }
  closed_.clear();
}

std::uint64_t IoThread::now_ms() {
  if (now_ms_ == 0) now_ms_ = steady_ms();
  return now_ms_;
}

void IoThread::schedule(Connection& connection) {
  if (std::exchange(connection.is_scheduled, true)) return;
  scheduled_.push_back(&connection);
}

void IoThread::adopt(Socket socket) {
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<std::uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  const std::uint32_t slot = free_slots_.back();
  free_slots_.pop_back();
  const CallId id{index_, slot, slots_[slot].generation, 0};
  slots_[slot].connection = std::make_unique<Connection>(core_, *this, std::move(socket), id);
}

void IoThread::release(const CallId& id) {
  core_.service.on_close(*this, id);
  Slot& slot = slots_[id.connection];
  ++slot.generation;
  closed_.push_back(std::move(slot.connection));
  free_slots_.push_back(id.connection);
  core_.connections.fetch_sub(1, std::memory_order_relaxed);
}

Connection* IoThread::find(const CallId& call) {
  VOW_CHECK(call.io == index_, "a call of I/O thread {} was completed on thread {}", call.io, index_);
  const Slot& slot = slots_[call.connection];
  return slot.generation == call.generation ? slot.connection.get() : nullptr;
}

std::string* IoThread::begin_response(const CallId& call) {
  Connection* connection = find(call);
  return connection != nullptr ? &connection->begin_response() : nullptr;
}

void IoThread::end_response(const CallId& call) {
  if (Connection* connection = find(call)) connection->end_response();
}

const Peer* IoThread::peer(const CallId& id) {
  const Connection* connection = find(id);
  return connection != nullptr ? &connection->peer() : nullptr;
}

void IoThread::close(const CallId& id, std::string_view reason) {
  Connection* connection = find(id);
  if (connection == nullptr) return;
  connection->flush();
  connection->close(reason);
}

void IoThread::sweep() {
  for (Slot& slot : slots_)
    if (slot.connection) slot.connection->check_timeouts(now_ms());
  sweeper_.enable_after(sweep_interval_ms_);
}

}  // namespace vow::net

#include "common/net/io_thread.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/check.h"

namespace vow::net {

namespace {

std::uint64_t sweep_period_ms(const ServerOptions& options) {
  const std::uint64_t shortest = std::min({options.write_timeout_ms, options.idle_timeout_ms,
                                           options.frame_timeout_ms, options.first_call_timeout_ms});
  return std::clamp<std::uint64_t>(shortest / 4, 10, 1000);
}

}  // namespace

IoThread::IoThread(ServerCore& core, std::uint32_t index)
    : core_(core), index_(index), loop_(fmt::format("{}-{}", core.options.thread_name, index)) {
  loop_.post([this] { sweep(); });
}

void IoThread::stop() {
  if (is_stopped_) return;
  is_stopped_ = true;

  loop_.post([this] {
    for (Slot& slot : slots_) {
      if (slot.connection) slot.connection->close();
    }
  });
  loop_.stop();
  closed_.clear();
}

void IoThread::end_iteration() {
  core_.service.on_batch_end(*this);

  // A resumed connection dispatches more calls, and is thereby scheduled again.
  flushing_.swap(scheduled_);
  for (Connection* connection : flushing_) {
    connection->is_scheduled = false;
    connection->flush();
    if (connection->can_resume()) connection->resume();
  }
  flushing_.clear();

  // A closed connection may still be scheduled, and must live until that iteration.
  if (scheduled_.empty()) closed_.clear();
}

void IoThread::schedule(Connection& connection) {
  if (connection.is_scheduled) return;
  connection.is_scheduled = true;
  if (scheduled_.empty()) iteration_end_.activate();
  scheduled_.push_back(&connection);
}

void IoThread::adopt(Transport transport) {
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<std::uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  const std::uint32_t index = free_slots_.back();
  free_slots_.pop_back();

  const CallId id{index_, index, slots_[index].generation, 0};
  slots_[index].connection = std::make_unique<Connection>(core_, *this, std::move(transport), id);
  core_.service.on_open(*this, id);
}

void IoThread::release(const CallId& id) {
  core_.service.on_close(*this, id);

  // The new generation invalidates the ids of the connection's calls.
  Slot& slot = slots_[id.connection];
  ++slot.generation;
  closed_.push_back(std::move(slot.connection));
  free_slots_.push_back(id.connection);
  iteration_end_.activate();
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

void IoThread::end_call(const CallId& call) {
  if (Connection* connection = find(call)) connection->end_call();
}

void IoThread::send(const CallId& id, std::string_view frame) {
  if (Connection* connection = find(id)) connection->send(frame);
}

const Peer* IoThread::peer(const CallId& id) {
  const Connection* connection = find(id);
  return connection != nullptr ? &connection->peer() : nullptr;
}

ConnectionSlot* IoThread::slot(const CallId& id) {
  const Connection* connection = find(id);
  return connection != nullptr ? &connection->slot() : nullptr;
}

void IoThread::close(const CallId& id, std::string_view reason) {
  Connection* connection = find(id);
  if (connection == nullptr) return;
  connection->flush();
  connection->close(reason);
}

void IoThread::sweep() {
  for (Slot& slot : slots_) {
    if (slot.connection) slot.connection->check_timeouts(coarse_ms());
  }
  sweeper_.enable_after(sweep_period_ms(core_.options));
}

}  // namespace vow::net

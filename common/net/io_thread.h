// An I/O thread of a server: an event loop and its connections.
//
// Each iteration reads input and dispatches it as calls, runs posted tasks, ends the service's batch, and
// then flushes each connection once.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/net/connection.h"

namespace vow::net {

// A counter with one writer and any number of readers.
class Counter {
 public:
  void add(std::uint64_t n) { value_.store(get() + n, std::memory_order_relaxed); }
  void subtract(std::uint64_t n) { value_.store(get() - n, std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t get() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> value_{0};
};

struct IoStats {
  Counter dropped;
  Counter calls;
  Counter calls_in_flight;
  Counter pauses;
  Counter bytes_in;
  Counter bytes_out;
};

class IoThread final : public Io {
 public:
  IoThread(ServerCore& core, std::uint32_t index);
  ~IoThread() override { stop(); }

  // Closes the connections and joins the thread. Tasks posted later are dropped.
  void stop();
  // Takes ownership of an accepted connection. Must be called on this thread.
  void adopt(Transport transport);

  [[nodiscard]] std::uint32_t index() const override { return index_; }
  [[nodiscard]] EventLoop& loop() override { return loop_; }
  void post(std::function<void()> task) override { loop_.post(std::move(task)); }
  [[nodiscard]] std::string* begin_response(const CallId& call) override;
  void end_response(const CallId& call) override;
  void end_call(const CallId& call) override;
  void send(const CallId& id, std::string_view frame) override;
  void wake_after(std::uint64_t ms) override { wakeup_.enable_after(ms); }
  [[nodiscard]] const Peer* peer(const CallId& id) override;
  [[nodiscard]] ConnectionSlot* slot(const CallId& id) override;
  void close(const CallId& id, std::string_view reason) override;

  [[nodiscard]] IoStats& stats() { return stats_; }

  // The following methods are used by connections.
  // Schedules the connection for a flush at the end of this iteration.
  void schedule(Connection& connection);
  // Releases the slot of a closed connection.
  void release(const CallId& id);

 private:
  struct Slot {
    std::uint64_t generation = 1;
    std::unique_ptr<Connection> connection;
  };

  void end_iteration();
  void sweep();
  [[nodiscard]] Connection* find(const CallId& call);

  ServerCore& core_;
  const std::uint32_t index_;
  IoStats stats_;
  std::vector<Slot> slots_;
  std::vector<std::uint32_t> free_slots_;
  std::vector<Connection*> scheduled_;
  std::vector<Connection*> flushing_;
  std::vector<std::unique_ptr<Connection>> closed_;
  bool is_stopped_ = false;
  EventLoop loop_;
  Event iteration_end_{loop_, [this] { end_iteration(); }};
  Event wakeup_{loop_, [this] { iteration_end_.activate(); }};
  Event sweeper_{loop_, [this] { sweep(); }};
};

}  // namespace vow::net

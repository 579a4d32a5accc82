// An I/O thread of a server: an event loop and its connections.
//
// Each iteration waits for events, reads input and dispatches it as calls, ends the service's batch, runs
// posted tasks, and then flushes each connection once.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "coordinator/common/net/connection.h"
#include "coordinator/common/net/events.h"
#include "coordinator/common/net/server_core.h"

namespace vow::net {

class IoThread final : public Io {
 public:
  IoThread(ServerCore& core, std::uint32_t index);
  ~IoThread() override { stop(); }

  void start();
  // Closes the connections and joins the thread. Tasks posted later are dropped.
  void stop();

  // Takes ownership of an accepted socket. Must be called before start() or on this thread.
  void adopt(Socket socket);
  // Returns the event loop, for connections and the listener.
  [[nodiscard]] const EventBase& base() const { return base_; }

  [[nodiscard]] std::uint32_t index() const override { return index_; }
  void post(std::function<void()> task) override;
  [[nodiscard]] std::string* begin_response(const CallId& call) override;
  void end_response(const CallId& call) override;
  [[nodiscard]] const Peer* peer(const CallId& id) override;
  void close(const CallId& id, std::string_view reason) override;

  [[nodiscard]] IoStats& stats() { return stats_; }

  // The following methods are used by connections.
  [[nodiscard]] std::span<std::uint8_t> read_buffer() { return read_buffer_; }
  [[nodiscard]] std::uint64_t now_ms();
  // Schedules the connection for a flush at the end of this iteration.
  void schedule(Connection& connection);
  // Releases the slot of a closed connection.
  void release(const CallId& id);

 private:
  struct Slot {
    std::uint64_t generation = 1;
    std::unique_ptr<Connection> connection;
  };

  void run();
  void run_posted();
  void end_iteration();
  void sweep();
  [[nodiscard]] Connection* find(const CallId& call);

  ServerCore& core_;
  const std::uint32_t index_;
  EventBase base_;
  IoStats stats_;
  std::vector<std::uint8_t> read_buffer_;
  std::uint64_t now_ms_ = 0;  // cached per iteration; 0 if not yet read
  std::vector<Slot> slots_;
  std::vector<std::uint32_t> free_slots_;
  std::vector<Connection*> scheduled_;
  std::vector<Connection*> flushing_;
  std::vector<std::unique_ptr<Connection>> closed_;
  std::uint64_t sweep_interval_ms_;
  Event sweeper_;
  std::vector<std::function<void()>> running_;
  bool stopping_ = false;

  std::mutex mutex_;  // guards the members below
  std::vector<std::function<void()>> posted_;
  bool stopped_ = false;

  std::unique_ptr<Waker> wake_;  // guarded by mutex_; null after stop()
  std::thread thread_;
};

}  // namespace vow::net

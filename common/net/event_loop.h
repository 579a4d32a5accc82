// A thread that runs a libevent loop, and the events on it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include <event2/event.h>

#include "common/net/socket.h"

namespace vow::net {

class EventLoop;

// Runs an action on a loop. An event may be used and destroyed only on that loop, or after the loop has
// stopped. Its action may destroy it.
class Event {
 public:
  Event() = default;
  // Creates a timer.
  Event(const EventLoop& loop, std::function<void()> action) : Event(loop, -1, 0, std::move(action)) {}
  // `flags` is EV_READ or EV_WRITE. While the event is enabled, the action runs whenever the socket is ready.
  Event(const EventLoop& loop, int socket, short flags, std::function<void()> action);

  void enable();
  void enable_after(std::uint64_t ms);
  void disable();
  // Runs the action once in this iteration, after the actions that are already due.
  void activate() { event_active(event_.get(), 0, 0); }
  [[nodiscard]] bool is_enabled() const { return enabled_; }

 private:
  std::unique_ptr<std::function<void()>> action_;
  std::unique_ptr<event, void (*)(event*)> event_{nullptr, event_free};
  bool enabled_ = false;
};

// The queue through which other threads reach a loop. It may outlive the loop.
class Mailbox : public std::enable_shared_from_this<Mailbox> {
 public:
  Mailbox();

  // Runs `task` on the loop, in FIFO order. Tasks posted together share one wakeup. Drops the task if the
  // loop has stopped.
  void post(std::function<void()> task);

 private:
  friend class EventLoop;

  const Socket wakeup_;  // an eventfd
  std::mutex mutex_;     // guards the members below
  std::vector<std::function<void()>> tasks_;
  bool is_closed_ = false;
};

class EventLoop {
 public:
  // Starts the thread. Its name has at most 15 characters.
  explicit EventLoop(const std::string& thread_name = "vow-calls");
  ~EventLoop() { stop(); }

  // Runs the tasks that were posted so far, and joins the thread.
  void stop();

  // These methods are thread-safe.
  void post(std::function<void()> task) { mailbox_->post(std::move(task)); }
  // Runs `task` on the loop, which must not have stopped, and waits for it.
  void run_and_wait(const std::function<void()>& task);
  [[nodiscard]] const std::shared_ptr<Mailbox>& mailbox() const { return mailbox_; }
  [[nodiscard]] bool is_current_thread() const;

  // Returns the buffer that the loop's streams read into, so that idle connections need none.
  [[nodiscard]] std::span<std::uint8_t> read_buffer() { return read_buffer_; }

 private:
  friend class Event;

  void run();
  void run_posted();

  const std::unique_ptr<event_base, void (*)(event_base*)> base_;
  const std::shared_ptr<Mailbox> mailbox_ = std::make_shared<Mailbox>();
  Event wakeup_;
  std::vector<std::function<void()>> running_;
  std::vector<std::uint8_t> read_buffer_ = std::vector<std::uint8_t>(64u << 10);
  std::thread thread_;
};

}  // namespace vow::net

// RAII wrappers for libevent.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include <event2/event.h>

namespace vow::net {

// A single-threaded event loop without locks. Other threads may only wake it, through a Waker.
class EventBase {
 public:
  EventBase();
  [[nodiscard]] event_base* get() const { return base_.get(); }
  // Waits for events and runs their callbacks.
  void run_once();

 private:
  struct Deleter {
    void operator()(event_base* base) const { event_base_free(base); }
  };
  std::unique_ptr<event_base, Deleter> base_;
};

// An event that runs its action on the loop when it is enabled and triggered.
class Event {
 public:
  Event() = default;
  // `flags` is EV_READ or EV_WRITE, optionally with EV_PERSIST. For a timer, `socket` is -1.
  Event(const EventBase& base, int socket, short flags, std::function<void()> action);
  void enable();
  void enable_after(std::uint64_t ms);
  void disable();
  [[nodiscard]] bool is_enabled() const { return enabled_; }
  [[nodiscard]] bool is_initialized() const { return event_ != nullptr; }

 private:
  struct Deleter {
    void operator()(event* event) const { event_free(event); }
  };
  std::unique_ptr<std::function<void()>> action_;
  std::unique_ptr<event, Deleter> event_;
  bool enabled_ = false;
};

// Wakes a loop from any thread.
class Waker {
 public:
  Waker(const EventBase& base, std::function<void()> action);
  ~Waker();
  Waker(const Waker&) = delete;
  Waker& operator=(const Waker&) = delete;
  void wake() const;

 private:
  const int descriptor_;
  Event event_;
};

}  // namespace vow::net

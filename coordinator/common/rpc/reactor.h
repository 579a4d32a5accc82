// A thread that performs the I/O of any number of channels.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "coordinator/common/net/events.h"

struct evdns_base;

namespace vow::rpc {

class Reactor {
 public:
  // `thread_name` has at most 15 characters.
  explicit Reactor(const std::string& thread_name = "vow-calls");
  // All channels must be destroyed first.
  ~Reactor();
  Reactor(const Reactor&) = delete;
  Reactor& operator=(const Reactor&) = delete;

  // An object with work to do at the end of a loop iteration.
  class Handler {
   public:
    virtual ~Handler() = default;
    virtual void on_iteration_end() = 0;
  };
  // Schedules one call to `handler` at the end of the iteration. Thread-safe.
  void schedule(Handler& handler);
  // Runs `task` on the reactor thread and waits for it.
  void run_and_wait(const std::function<void()>& task);
  // Cancels the scheduled calls to `handler`. Must be called on the reactor thread.
  void cancel(const Handler& handler);

  [[nodiscard]] bool is_current_thread() const { return std::this_thread::get_id() == thread_.get_id(); }
  // These accessors must be called on the reactor thread.
  [[nodiscard]] const net::EventBase& base() const { return base_; }
  [[nodiscard]] std::span<std::uint8_t> read_buffer() { return read_buffer_; }
  [[nodiscard]] evdns_base* resolver();

 private:
  void run();
  void run_posted();

  net::EventBase base_;
  evdns_base* resolver_ = nullptr;  // created on first use
  std::vector<std::uint8_t> read_buffer_;
  std::vector<Handler*> scheduled_;
  std::vector<Handler*> running_;
  bool stopping_ = false;

  std::mutex mutex_;  // guards the members below
  std::vector<Handler*> posted_handlers_;
  std::vector<std::function<void()>> posted_tasks_;

  net::Waker wake_;
  std::thread thread_;
};

}  // namespace vow::rpc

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
  class Member {
   public:
    virtual ~Member() = default;
    virtual void end_of_turn() = 0;
  };
  // Schedules one call to `handler` at the end of the iteration. Thread-safe.
  void list(Member& member);
  // Runs `task` on the reactor thread and waits for it.
  void run_and_wait(const std::function<void()>& task);
  // Cancels the scheduled calls to `handler`. Must be called on the reactor thread.
  void forget(const Member& member);

  [[nodiscard]] bool is_here() const { return std::this_thread::get_id() == thread_.get_id(); }
  // These accessors must be called on the reactor thread.
  [[nodiscard]] const net::EventBase& base() const { return base_; }
  [[nodiscard]] std::span<std::uint8_t> read_buffer() { return read_buffer_; }
  [[nodiscard]] evdns_base* resolver();

 private:
  void run();
  void take_posted();

  net::EventBase base_;
  evdns_base* resolver_ = nullptr;  // created on first use
  std::vector<std::uint8_t> read_buffer_;
  std::vector<Member*> listed_;
  std::vector<Member*> turn_;
  bool stopping_ = false;

  std::mutex mutex_;  // guards the members below
  std::vector<Member*> posted_members_;
  std::vector<std::function<void()>> posted_tasks_;

  net::Wake wake_;
  std::thread thread_;
};

}  // namespace vow::rpc

// A client process, with volatile memory and the clocks of its machine.
//
//             start                 pause
//    down ────────────▶ running ◀────────────▶ paused
//     ▲                    │       resume         │
//     └──── crash ─────────┴──────────────────────┘
//
// Timers and responses from before a crash never reach the restarted process.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "tests/sim/coordinator/wire.h"
#include "tests/sim/machine_clock.h"

namespace vow::sim::coordinator {

class Process {
 public:
  Process(World& world, Wire& wire, NodeId id, std::string name, Random random)
      : world_(world),
        wire_(wire),
        random_(random),
        clock_(world, random_.below(1'000'000)),
        id_(id),
        name_(std::move(name)) {}
  virtual ~Process() = default;
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  void start();
  void crash();
  void pause();
  void resume();

  [[nodiscard]] bool is_running() const { return state_ == State::running; }
  [[nodiscard]] bool is_down() const { return state_ == State::down; }
  [[nodiscard]] NodeId id() const { return id_; }
  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] MachineClock& clock() { return clock_; }

  // Runs `action` in the process. Drops it if the process is down, and queues it if the process is paused.
  void receive(std::function<void()> action);

 protected:
  // Called after each start.
  virtual void on_start() = 0;
  // Called after a crash, to discard the volatile state.
  virtual void on_crash() = 0;

  // Wraps `action` so that it is dropped after a crash and deferred during a pause.
  [[nodiscard]] std::function<void()> guard(std::function<void()> action);
  void after(Time delay, std::function<void()> action) {
    world_.clock.after(delay, guard(std::move(action)));
  }
  [[nodiscard]] std::uint64_t monotonic_ms() const { return clock_.now().monotonic_ms; }
  // Makes a remote call. Unless this process crashes, `done` is called exactly once: with the response, or
  // with nullopt after `timeout`. `request` runs at the receiver for each copy that arrives, and is passed a
  // reply function.
  template <class Response>
  void call(NodeId to, Time timeout, std::function<void(std::function<void(Response)>)> request,
            std::function<void(std::optional<Response>)> done);

  World& world_;
  Wire& wire_;
  Random random_;
  MachineClock clock_;

 private:
  enum class State : std::uint8_t { down, running, paused };

  const NodeId id_;
  const std::string name_;
  State state_ = State::down;
  std::uint64_t generation_ = 0;
  std::deque<std::function<void()>> paused_actions_;  // actions queued while paused
};

template <class Response>
void Process::call(NodeId to, Time timeout, std::function<void(std::function<void(Response)>)> request,
                   std::function<void(std::optional<Response>)> done) {
  const auto waiting = std::make_shared<std::function<void(std::optional<Response>)>>(std::move(done));
  const auto complete = [waiting](std::optional<Response> response) {
    const auto callback = std::exchange(*waiting, nullptr);
    if (callback) callback(std::move(response));
  };
  wire_.send(id_, to, [this, to, generation = generation_, complete, request = std::move(request)] {
    request([this, to, generation, complete](Response response) {
      wire_.send(to, id_, [this, generation, complete, response = std::move(response)] {
        if (generation == generation_) receive([complete, response] { complete(response); });
      });
    });
  });
  after(timeout, [complete] { complete(std::nullopt); });
}

}  // namespace vow::sim::coordinator

// Simulates the process of a client under test, which can crash at any protocol step.
//
//    alive ──injected crash──▶ dying ──in-flight calls complete──▶ dead
//
// A dying process reaches no further step, and a dead one sends nothing.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>

#include "testkit/cluster_state.h"

namespace vow::testing {

class Process final : public sdk::Probe, public std::enable_shared_from_this<Process> {
 public:
  Process(std::string name, std::shared_ptr<ClusterState> state)
      : name_(std::move(name)), state_(std::move(state)) {}

  void begin(sdk::ProbeTarget& client) override;
  void end() override;
  void reached(step at, sdk::Edge edge, const std::string& resource) override;
  void check_alive() override;
  [[nodiscard]] std::chrono::nanoseconds offset() const override { return state_->clock().offset(); }
  [[nodiscard]] std::chrono::milliseconds adjust_age(std::chrono::milliseconds age) const override {
    return state_->clock().adjust_age(age);
  }
  [[nodiscard]] std::unique_ptr<sdk::Interceptor> intercept(rpc::Caller& target) override;

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] ClusterState& state() { return *state_; }
  // Registers an outgoing call, which a crash waits for. Returns false if the process has crashed.
  [[nodiscard]] bool begin_call();
  // Unregisters a completed call.
  void end_call();
  [[nodiscard]] bool is_dead() const;

 private:
  enum class Liveness : std::uint8_t { alive, dying, dead };

  const std::string name_;
  const std::shared_ptr<ClusterState> state_;
  sdk::ProbeTarget* client_ = nullptr;

  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  Liveness liveness_ = Liveness::alive;
  step died_at_ = step::enlist;
  std::size_t in_flight_ = 0;
};

}  // namespace vow::testing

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

#include "participant-sdk/testing/cluster_state.h"

namespace vow::testing {

class Process final : public sdk::Probe, public std::enable_shared_from_this<Process> {
 public:
  Process(std::string name, std::shared_ptr<Stage> stage)
      : name_(std::move(name)), stage_(std::move(stage)) {}

  void begin(sdk::Probed& client) override;
  void end() override;
  void reached(step at, sdk::Edge edge, const std::string& resource) override;
  void check_alive() override;
  [[nodiscard]] std::chrono::nanoseconds ahead() const override { return stage_->clock().ahead(); }
  [[nodiscard]] std::chrono::milliseconds aged(std::chrono::milliseconds age) const override {
    return stage_->clock().aged(age);
  }
  [[nodiscard]] std::unique_ptr<sdk::Gate> before(rpc::Caller& to) override;

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] Stage& stage() { return *stage_; }
  // Registers an outgoing call, which a crash waits for. Returns false if the process has crashed.
  [[nodiscard]] bool sends();
  // Unregisters a completed call.
  void arrived();
  [[nodiscard]] bool is_dead() const;

 private:
  enum class Life : std::uint8_t { alive, dying, dead };

  const std::string name_;
  const std::shared_ptr<Stage> stage_;
  sdk::Probed* client_ = nullptr;

  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  Life life_ = Life::alive;
  step died_at_ = step::enlist;
  std::size_t on_their_way_ = 0;
};

}  // namespace vow::testing

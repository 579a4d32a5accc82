// A randomized model of unreliable participants around one Delivery. Every command and confirmation is
// checked against a reference list of the enqueued commands. Violations fail a VOW_CHECK, which the tests
// turn into an exception.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "coordinator/service/delivery/delivery.h"

namespace vow::services {

class DeliverySimulation {
 public:
  explicit DeliverySimulation(std::uint64_t seed);

  // Runs random steps, including faults.
  void run_random_steps(int steps);
  // Stops enqueuing and adds a healthy instance of each resource, while the existing ones keep misbehaving.
  // Checks that all commands except poisoned ones are confirmed in time.
  void settle();

  // Event counts, with which tests verify their coverage.
  struct Coverage {
    std::uint64_t confirmed = 0;
    std::uint64_t repeated = 0;
    std::uint64_t overdue = 0;
    std::uint64_t expired = 0;
    std::uint64_t disconnect = 0;
    std::uint64_t superseded = 0;
    std::uint64_t waited = 0;
  };
  [[nodiscard]] const Coverage& coverage() const { return coverage_; }

 private:
  using Key = std::tuple<txn::Xid, txn::BranchName, txn::Nonce>;
  static Key make_key(const txn::Xid& xid, const txn::Preparation& preparation) {
    return {xid, preparation.branch, preparation.nonce};
  }
  struct Assignment {
    txn::SessionNumber session;
    std::uint64_t since_ms = 0;
    bool returned = false;
  };
  struct Expected {
    txn::Instruction instruction;
    std::uint32_t attempts = 0;
    std::optional<Assignment> last;
    std::uint64_t not_before_ms = 0;  // end of the backoff after a failure
    bool poisoned = false;            // fails on every instance
    bool reported_done = false;
  };
  struct Process {
    enum class Behavior : std::uint8_t { mixed, good, fails, refuses, mute, idle } behavior = Behavior::mixed;
    std::vector<std::string> resources;
    std::vector<Command> received;
    std::optional<PollToken> polling;
    std::uint64_t connection_id = 0;                 // the connection of its last poll
    std::optional<std::uint64_t> disconnected_at{};  // reset by a later poll
  };

  [[nodiscard]] bool is_executable(const Expected& expected) const;
  void step();
  void advance(std::uint64_t ms);
  void take();
  void take(const Delivery::PollResult& result);
  void take_command(txn::SessionNumber session, const Command& command);
  void enqueue();
  void supersede();
  void open(Process::Behavior behavior, const std::vector<std::string>& served);
  void poll(txn::SessionNumber session, Process& process);
  void report(txn::SessionNumber session, Process& process);
  void send(txn::SessionNumber session, const Command& command, bool done, bool reassign);
  void disconnect(txn::SessionNumber session);
  void cancel();
  void retry();
  void check();
  [[nodiscard]] txn::SessionNumber any_session();
  [[nodiscard]] Expected* find(const Command& command);

  static DeliveryOptions options(Random& random);

  Random random_;
  DeliveryOptions options_;
  Delivery delivery_;
  std::uint64_t now_ = 1'000;
  std::uint64_t last_session_ = 0;
  std::uint64_t last_token_ = 0;
  std::uint32_t last_sequence_ = 0;
  std::map<Key, Expected> expected_;
  std::map<txn::SessionNumber, Process> processes_;  // the participants' own view
  std::map<PollToken, txn::SessionNumber> polls_;    // pending polls
  Coverage coverage_;
};

}  // namespace vow::services

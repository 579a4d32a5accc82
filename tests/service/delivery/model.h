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

class DeliveryWorld {
 public:
  explicit DeliveryWorld(std::uint64_t seed);

  // Runs random steps, including faults.
  void disturb(int steps);
  // Stops enqueuing and adds a healthy instance of each resource, while the existing ones keep misbehaving.
  // Checks that all commands except poisoned ones are confirmed in time.
  void settle();

  // Event counts, with which tests verify their coverage.
  struct Seen {
    std::uint64_t confirmed = 0;
    std::uint64_t repeated = 0;
    std::uint64_t overdue = 0;
    std::uint64_t expired = 0;
    std::uint64_t cut_off = 0;
    std::uint64_t superseded = 0;
    std::uint64_t waited = 0;
  };
  [[nodiscard]] const Seen& seen() const { return seen_; }

 private:
  using Name = std::tuple<txn::Xid, txn::BranchName, txn::Nonce>;
  static Name name_of(const txn::Xid& xid, const txn::Preparation& preparation) {
    return {xid, preparation.branch, preparation.nonce};
  }
  struct Hand {
    txn::SessionNumber session;
    std::uint64_t since_ms = 0;
    bool given_back = false;
  };
  struct Told {
    txn::Instruction instruction;
    std::uint32_t attempts = 0;
    std::optional<Hand> last;
    std::uint64_t not_before_ms = 0;  // end of the backoff after a failure
    bool poisoned = false;            // fails on every instance
    bool reported_done = false;
  };
  struct Process {
    enum class Manner : std::uint8_t { mixed, good, fails, refuses, mute, idle } manner = Manner::mixed;
    std::vector<Command> in_hand;
    std::optional<PollToken> polling;
    std::uint64_t over = 0;                     // the connection of its last poll
    std::optional<std::uint64_t> cut_off_at{};  // reset by a later poll
  };

  void step();
  void pass(std::uint64_t ms);
  void take();
  void take(const Delivery::Answered& answered);
  void take_command(txn::SessionNumber session, const Command& command);
  void instruct();
  void supersede();
  void open(Process::Manner manner, const std::vector<std::string>& resources);
  void poll(txn::SessionNumber session, Process& process);
  void report(txn::SessionNumber session, Process& process);
  void send(txn::SessionNumber session, const Command& command, bool done, bool elsewhere);
  void cut_off(txn::SessionNumber session);
  void forget();
  void retry();
  void check();
  [[nodiscard]] txn::SessionNumber any_session();
  [[nodiscard]] Told* find(const Command& command);

  static DeliveryOptions options(Random& random);

  Random random_;
  DeliveryOptions options_;
  Delivery delivery_;
  std::uint64_t now_ = 1'000;
  std::uint64_t last_session_ = 0;
  std::uint64_t last_token_ = 0;
  std::uint32_t last_sequence_ = 0;
  std::map<Name, Told> told_;
  std::map<txn::SessionNumber, Process> processes_;  // the participants' own view
  std::map<PollToken, txn::SessionNumber> polls_;    // pending polls
  Seen seen_;
};

}  // namespace vow::services

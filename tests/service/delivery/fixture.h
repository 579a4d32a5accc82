// Fixture with a Delivery, a virtual clock, and helpers to poll and report.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/service/delivery/test_util.h"

namespace vow::services {

class DeliveryTest : public ::testing::Test {
 protected:
  DeliveryTest() { restart(); }
  void restart() { delivery = std::make_unique<Delivery>(options, Random(3)); }

  void open(std::uint64_t session, const std::vector<std::string>& resources = {"stock"}) {
    OpenSessionRequest request{.process = "process-" + std::to_string(session), .resources = {}};
    for (const std::string& resource : resources) request.resources.push_back({resource, 1});
    delivery->open(txn::SessionNumber(session), request, now);
  }
  void enqueue(const txn::Instruction& instruction) { delivery->enqueue(instruction, now); }
  void report(std::uint64_t session, const Report& report) {
    delivery->report(txn::SessionNumber(session), report, now);
  }
  // Starts a poll, whose result take() returns. The token encodes the session.
  PollToken poll(std::uint64_t session, std::uint32_t max_commands = 1'000, std::uint32_t wait_ms = 20'000,
                 std::uint64_t connection_id = 1) {
    const PollToken token(session * polls_per_session + polls[session]++);
    delivery->poll({txn::SessionNumber(session), max_commands, wait_ms, connection_id}, token, now);
    return token;
  }
  Delivery::Output take() {
    Delivery::Output output = delivery->take_output();
    delivery->check_invariants();
    return output;
  }
  // Returns the commands available to a session. Starts a poll if needed, which stays pending if there are
  // none.
  std::vector<Command> commands(std::uint64_t session, std::uint32_t max_commands = 1'000) {
    for (int n = 0; n < 2; ++n) {
      if (n == 1) poll(session, max_commands);
      for (Delivery::PollResult& result : take().polls) {
        if (result.token.value() / polls_per_session == session && !result.commands.empty())
          return result.commands;
      }
    }
    return {};
  }
  std::vector<std::uint32_t> sequences(std::uint64_t session, std::uint32_t max_commands = 1'000) {
    std::vector<std::uint32_t> found;
    for (const Command& command : commands(session, max_commands)) found.push_back(command.xid.sequence);
    return found;
  }
  void advance(std::uint64_t ms) {
    for (const std::uint64_t until = now + ms; now < until;) {
      now = std::min(until, now + 10);
      delivery->tick(now);
    }
    delivery->check_invariants();
  }
  Delivery::Progress progress(std::uint32_t sequence) {
    return delivery->find_progress(make_xid(sequence), make_preparation("a")).value();
  }
  ResourceInfo stock() { return delivery->resources(now).at(0); }

  using Status = Delivery::PollResult::Status;
  using Sequences = std::vector<std::uint32_t>;
  static constexpr std::uint64_t polls_per_session = 1'000'000;
  DeliveryOptions options;
  std::unique_ptr<Delivery> delivery;
  std::uint64_t now = 1'000;
  std::map<std::uint64_t, std::uint64_t> polls;
};

}  // namespace vow::services

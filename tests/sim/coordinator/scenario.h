// The coordinator scenario: the production coordinator on every node, with participants and their databases,
// initiators, lock clients, a watcher and an operator.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/coordinator/lock_client.h"
#include "tests/sim/coordinator/nemesis.h"
#include "tests/sim/coordinator/operator.h"
#include "tests/sim/coordinator/options.h"
#include "tests/sim/coordinator/watcher.h"
#include "tests/sim/scenario.h"

namespace vow::sim::coordinator {

class CellScenario final : public Scenario {
 public:
  explicit CellScenario(World& world);
  ~CellScenario() override;

  [[nodiscard]] std::unique_ptr<Program> make(NodeId node, Random random) override;
  [[nodiscard]] std::unique_ptr<Program> make_beginning(bool founds) override;
  void applying(storage::LogPosition at, std::string_view command) override {
    checker_.applying(at, command);
    lock_checker_.applying(at, command);
  }
  // A digest covers all decisions, so it is too expensive to compute at every index.
  [[nodiscard]] std::uint64_t compare_every() const override { return 8; }

  void begin(const Stage& stage) override;
  void settle() override;
  [[nodiscard]] std::optional<std::string> what_users_miss() const override;
  [[nodiscard]] std::optional<std::string> what_is_missing() override;
  void check_end() override;

 private:
  void add_participants(const Client::Surroundings& around, Random& random);
  void add_initiators(const Client::Surroundings& around, Random& random);
  [[nodiscard]] std::optional<std::string> what_leader_misses() const;
  [[nodiscard]] std::optional<std::string> what_is_kept() const;
  [[nodiscard]] std::optional<std::string> what_is_written();

  World& world_;
  const CellOptions options_;
  OutcomeChecker checker_;
  LockChecker lock_checker_{world_, checker_};
  Cluster* cluster_ = nullptr;
  std::unique_ptr<Wire> wire_;
  Business business_;
  std::vector<std::unique_ptr<Database>> databases_;
  std::vector<std::unique_ptr<Participant>> participants_;
  std::vector<std::unique_ptr<Initiator>> initiators_;
  std::vector<std::unique_ptr<Locker>> lockers_;
  std::unique_ptr<Watcher> watcher_;
  std::unique_ptr<CellNemesis> nemesis_;
  std::unique_ptr<CellOperator> operator_;
  NodeId next_process_;
  std::optional<Time> leapt_at_;  // when time last skipped past all deadlines to trigger compaction
  std::optional<std::pair<Time, Index>> idle_since_;
};

}  // namespace vow::sim::coordinator

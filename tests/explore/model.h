// The transition system: the steps that are enabled in a state, and their effects.
//
//    leaders        the production code (leader_cache.h); each keeps its own table, even when deposed
//    Raft           one log, all of whose entries commit. A leader appends entries of its term only until a
//                   later leader has appended its own, so proposals may be lost. A leader serves requests
//                   once its first entry is applied.
//    participants   follow docs/protocol.md, as does the initiator
//    invariants     invariants.h
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tests/explore/leader_cache.h"
#include "tests/explore/world.h"

namespace vow::explore {

class Model {
 public:
  explicit Model(const Scope& scope);

  [[nodiscard]] World initial_state();
  // Fills `steps` with all enabled steps, including those that leave the state unchanged.
  void enabled_steps(const World& world, std::vector<Step>& steps) const;
  // Returns the state after `step`, and describes the step in `description` unless that is null. Throws
  // InvariantViolation.
  [[nodiscard]] World apply_step(const World& before, Step step, std::string* description = nullptr);

  // Runs from `world` without faults, under the latest leader or, with `fail_over`, under the next one.
  // Throws InvariantViolation if work remains.
  void check_liveness(World world, bool fail_over);

  [[nodiscard]] const Scope& scope() const { return scope_; }
  // Returns the number of distinct leader states reached.
  [[nodiscard]] std::size_t leader_state_count() const;
  // Returns how often each verdict was returned.
  [[nodiscard]] const std::array<std::uint64_t, 16>& verdicts() const { return verdicts_; }

 private:
  void add_participant_steps(const World& world, std::vector<Step>& steps) const;
  static void add_late_vote_steps(const World& world, std::uint8_t preparation, std::vector<Step>& steps);
  void add_message_steps(const World& world, std::uint8_t term, std::vector<Step>& steps) const;
  void add_commit_requests(const World& world, std::vector<Step>& steps) const;
  void add_log_steps(const World& world, std::vector<Step>& steps) const;

  static void apply_participant_step(World& world, Step step);
  void deliver_message(World& world, Step step, std::string* description);
  void query_non_leader(World& world, Step step, std::string* description);
  void apply_log_step(World& world, Step step);
  void append(World& world, Entry entry);
  void apply_next(World& world, std::uint8_t term);
  void elect(World& world, std::uint8_t term);

  // Passes an input to a leader and applies its output to `world`. Returns the verdict, if any.
  txn::Verdict feed(World& world, std::uint8_t term, Input input);
  static void record_verdict(World& world, std::uint8_t preparation, txn::Verdict verdict);
  [[nodiscard]] txn::Verdict foreign_cluster_verdict(std::uint8_t preparation) const;

  // Runs one round in which every actor makes progress.
  void run_fault_free_round(World& world, std::uint8_t term);
  void check_end(const World& world, std::uint8_t term) const;

  [[nodiscard]] bool in_scope(std::uint8_t preparation) const;
  [[nodiscard]] LeaderCache& cache(std::uint8_t term) const { return *caches_[term - 1u]; }
  [[nodiscard]] std::string describe(Step step) const;

  const Scope scope_;
  std::array<std::unique_ptr<LeaderCache>, terms> caches_;
  std::array<std::uint64_t, 16> verdicts_{};
  std::array<txn::Verdict, preparations> foreign_cluster_verdicts_{};
  std::vector<Step> liveness_steps_;
};

// Returns the input that applies `entry`, which must not be a leader's first entry.
[[nodiscard]] Input input_for_entry(const Entry& entry);

[[nodiscard]] std::string name_of(std::uint8_t preparation);
[[nodiscard]] std::string names_of(Set set);

}  // namespace vow::explore

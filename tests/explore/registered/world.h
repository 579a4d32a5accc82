// The model of registered transactions: a real state machine, and the facts that clients have learned from it.
//
// The replicated state depends only on the log, so the model needs no leaders and no network. Any command that a leader
// could have proposed may be appended at any time, any number of times, in any term. A lagging replica is an earlier state
// of the same path.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/state/machine/machine.h"

namespace vow::explore::registered_model {

// Branch 1 of transaction 1 is AT with the rows x and y, and its branch 2 is XA. The branches of transaction 2 are AT, with
// the rows z and y, and z and x.
struct Bounds {
  const char* name;
  std::array<std::uint8_t, 2> branches;  // of each transaction; 0 omits the transaction
  bool has_disasters;                    // time resets and restores
};

enum class Action : std::uint8_t {
  // Actions on one transaction.
  open,
  add_first_branch,
  add_second_branch,
  withdraw,
  commit,
  roll_back,
  release_rows,
  finish,
  force_commit,
  force_rollback,
  // Actions on the cluster.
  pass_time,
  drop_entries,
  elect,
  reset_time,
  load_snapshot,
  restore_backup,
};

struct Move {
  Action action = Action::open;
  std::uint8_t transaction = 0;
};

[[nodiscard]] std::string describe(Move move);

class Cluster {
 public:
  explicit Cluster(const Bounds& bounds);

  [[nodiscard]] std::vector<Move> enabled_moves() const;
  // Executes the move. Throws InvariantViolation or CheckFailed unless all of these hold afterwards:
  //    one outcome    no replica contradicts a reported outcome, and nothing commits after its deadline
  //    truthfulness   a transaction that may have changed after a backup has no outcome until an operator forces one
  //    completeness   the outcome covers every acknowledged branch and withdrawal, until phase two is done
  //    isolation      a row is held by exactly the one transaction that may still have to undo it
  void execute(Move move);
  // Runs without faults, and throws InvariantViolation if an entry, a row or charged memory remains.
  void check_liveness();
  // Returns a string that is equal for states that behave alike.
  [[nodiscard]] std::string fingerprint() const;

 private:
  // The facts about one transaction, which are derived from the results of commands and queries.
  struct Facts {
    bool is_opened = false;
    std::array<bool, 2> acknowledged{};  // for each branch
    bool is_withdrawn = false;
    std::optional<bool> committed{};  // the reported outcome
    bool are_rows_undone = false;
    bool is_phase_two_done = false;
    bool is_expired = false;
    bool is_in_doubt = false;
    bool was_in_doubt = false;
  };

  bool apply(const machine::Command& command);
  void execute_for_transaction(Action action, std::uint8_t index);
  void add_branch(std::uint8_t index, std::uint8_t branch);
  void pass_time();
  void begin_term(Term term);
  void load_snapshot();
  void restore_backup();
  void check_outcome(std::uint8_t index, bool is_leader);
  void check_branches(std::uint8_t index) const;
  void check_rows() const;

  Bounds bounds_;
  std::uint8_t count_;  // of transactions
  std::unique_ptr<machine::Machine> machine_ = std::make_unique<machine::Machine>();
  Term term_;
  std::array<Facts, 2> facts_{};
};

}  // namespace vow::explore::registered_model

#include "tests/explore/registered/world.h"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "common/base/bytes.h"
#include "coordinator/state/machine/raft_snapshot.h"
#include "tests/explore/invariants.h"

namespace vow::explore::registered_model {
namespace {

using registered::RowHash;

// Every command has this timestamp, as if it was proposed in time and then delayed.
constexpr std::uint64_t proposed_ms = 1'700'000'000'000;
// The deadline, the end of the grace period, and a time at which the horizon has passed the deadline.
constexpr std::array<std::uint64_t, 3> milestones_ms{proposed_ms + 10'000, proposed_ms + 71'000,
                                                     proposed_ms + 7'200'000};
constexpr RowHash row_x{0, 1}, row_y{0, 2}, row_z{0, 3};

txn::Xid xid_at(std::uint8_t index) { return {1, 1, 1, 10, proposed_ms, txn::Xid::registered_bit, index}; }

std::vector<RowHash> rows_at(std::uint8_t index, std::uint8_t branch) {
  if (index == 1) return {row_z, branch == 0 ? row_y : row_x};
  if (branch == 0) return {row_x, row_y};
  return {};
}

void expect(bool condition, std::uint8_t index, std::string_view violation) {
  if (!condition) throw InvariantViolation(fmt::format("transaction {} {}", index + 1, violation));
}

}  // namespace

std::string describe(Move move) {
  constexpr std::array descriptions{"Open",
                                    "Register of branch 1",
                                    "Register of branch 2",
                                    "the withdrawal of branch 2",
                                    "Conclude with commit",
                                    "Conclude with rollback",
                                    "ReleaseRows, after the undo",
                                    "Finish, after phase two",
                                    "a forced commit",
                                    "a forced rollback",
                                    "the time passes the deadline, or else the grace period or the horizon",
                                    "finished entries that are due are dropped",
                                    "the next leader is elected",
                                    "the next leader is elected, and resets the time",
                                    "the replica loads its snapshot",
                                    "the cluster is restored from a backup of this state"};
  const char* const text = descriptions.at(static_cast<std::size_t>(move.action));
  if (move.action >= Action::pass_time) return text;
  return fmt::format("transaction {}: {}", move.transaction + 1, text);
}

Cluster::Cluster(const Bounds& bounds) : bounds_(bounds), count_(bounds.branches[1] == 0 ? 1 : 2) {
  apply(machine::Bootstrap{1, 1});
  begin_term(Term(1));
  apply(txn::AdvanceTime{proposed_ms, 0});
}

bool Cluster::apply(const machine::Command& command) {
  const storage::LogPosition position{machine_->applied().index.next(), term_};
  const machine::Effect effect = machine_->apply(position, command);
  machine_->set_applied(position);
  return effect == machine::Effect::applied;
}

std::vector<Move> Cluster::enabled_moves() const {
  std::vector<Move> moves;
  for (std::uint8_t index = 0; index < count_; ++index) {
    const Facts& facts = facts_[index];
    const auto add_if = [&](bool is_enabled, Action action) {
      if (is_enabled) moves.push_back({action, index});
    };
    for (const Action action : {Action::open, Action::add_first_branch, Action::commit, Action::roll_back})
      add_if(true, action);
    add_if(bounds_.branches[index] == 2, Action::add_second_branch);
    add_if(index == 0 && facts.acknowledged[1], Action::withdraw);
    // A leader starts phase two only after the conclusion is applied.
    add_if(facts.is_opened && facts.committed == false, Action::release_rows);
    add_if(facts.is_opened && facts.committed.has_value(), Action::finish);
    add_if(facts.was_in_doubt, Action::force_commit);
    add_if(facts.was_in_doubt, Action::force_rollback);
  }
  for (const Action action : {Action::pass_time, Action::drop_entries, Action::load_snapshot})
    moves.push_back({action});
  if (term_ == Term(1)) moves.push_back({Action::elect});
  if (bounds_.has_disasters && term_ == Term(1)) moves.push_back({Action::reset_time});
  if (bounds_.has_disasters && term_ <= Term(2)) moves.push_back({Action::restore_backup});
  return moves;
}

void Cluster::execute(Move move) {
  if (move.action < Action::pass_time) execute_for_transaction(move.action, move.transaction);
  if (move.action == Action::pass_time) pass_time();
  if (move.action == Action::drop_entries) apply(txn::AdvanceTime{0, 0});
  if (move.action == Action::elect || move.action == Action::reset_time) begin_term(term_.next());
  if (move.action == Action::reset_time) {
    apply(txn::ResetTime{proposed_ms - 1'000});
    apply(txn::AdvanceTime{proposed_ms, 0});
    for (Facts& facts : facts_) facts.is_expired = true;
  }
  if (move.action == Action::load_snapshot) load_snapshot();
  if (move.action == Action::restore_backup) restore_backup();

  for (std::uint8_t index = 0; index < count_; ++index) {
    check_outcome(index, true);
    check_outcome(index, false);
    check_branches(index);
  }
  check_rows();
}

void Cluster::execute_for_transaction(Action action, std::uint8_t index) {
  const txn::Xid xid = xid_at(index);
  Facts& facts = facts_[index];
  if (action == Action::open) {
    if (apply(registered::Open{proposed_ms, xid})) facts.is_opened = true;
  } else if (action == Action::add_first_branch || action == Action::add_second_branch) {
    add_branch(index, action == Action::add_first_branch ? 0 : 1);
  } else if (action == Action::withdraw) {
    if (!apply(registered::UpdateBranch{proposed_ms, xid, 2, std::nullopt, registered::Withdrawal::failed}))
      return;
    expect(facts.is_withdrawn || !facts.committed.has_value(), index, "lost a branch after its outcome");
    facts.is_withdrawn = true;
  } else if (action == Action::commit || action == Action::roll_back) {
    // The reason has no effect, so using that of a late commit avoids equivalent states.
    apply(registered::Conclude{proposed_ms, xid, action == Action::commit, txn::Reason::deadline_exceeded});
  } else if (action == Action::release_rows) {
    facts.are_rows_undone = true;
    apply(registered::ReleaseRows{proposed_ms, xid});
  } else if (action == Action::finish) {
    facts.are_rows_undone = facts.is_phase_two_done = true;
    apply(txn::Finish{proposed_ms, {xid}});
  } else if (apply(txn::ForceOutcome{proposed_ms, xid, action == Action::force_commit, {}, "", ""})) {
    expect(facts.committed != (action != Action::force_commit), index, "was forced to both outcomes");
    facts.committed = action == Action::force_commit;
    facts.is_in_doubt = false;
  }
}

void Cluster::add_branch(std::uint8_t index, std::uint8_t branch) {
  registered::Register command{.timestamp_ms = proposed_ms,
                               .xid = xid_at(index),
                               .branch_id = branch + 1u,
                               .row_hashes = rows_at(index, branch)};
  if (command.row_hashes.empty()) command.protocol = registered::Protocol::xa;
  if (!apply(command) && machine_->registered().effect().result != registered::Result::duplicate) return;
  Facts& facts = facts_[index];
  expect(facts.is_opened, index, "acknowledged a branch without an Open");
  expect(!facts.committed.has_value() || (*facts.committed && facts.acknowledged[branch]), index,
         "acknowledged a branch that phase two may already have passed");
  facts.acknowledged[branch] = true;
}

void Cluster::pass_time() {
  const auto next = std::ranges::upper_bound(milestones_ms, machine_->decisions().time_ms());
  if (next == milestones_ms.end()) return;
  apply(txn::AdvanceTime{*next, next + 1 == milestones_ms.end() ? *next : 0});
  for (Facts& facts : facts_) facts.is_expired = true;
}

void Cluster::begin_term(Term term) {
  term_ = term;
  apply(txn::BeginEpoch{0, term, static_cast<std::uint32_t>(term.value())});
}

void Cluster::load_snapshot() {
  const storage::LogPosition position = machine_->applied();
  machine::SnapshotWriter writer(machine_->freeze());
  machine::SnapshotReader reader({});
  while (const auto chunk = writer.next_chunk()) {
    if (!reader.add_chunk(*chunk)) throw InvariantViolation("the snapshot is rejected");
  }
  machine_ = reader.finish();
  machine_->set_applied(position);
  machine_->check_invariants();
}

// The lost history may have given either outcome to each transaction that had none.
void Cluster::restore_backup() {
  for (Facts& facts : facts_) facts.is_in_doubt = facts.was_in_doubt = !facts.committed.has_value();
  machine_->restore_from_backup({proposed_ms, 2, NodeId(1), "", 0, "", ""});
  begin_term(machine_->applied().term.next());
}

void Cluster::check_outcome(std::uint8_t index, bool is_leader) {
  using registered::Status;
  Facts& facts = facts_[index];
  const registered::Resolution resolution = machine_->resolve_registered(xid_at(index), is_leader);
  if (!resolution.is_commit() && !resolution.is_rollback()) {
    const Status status = resolution.status;
    const bool is_undecided =
        status == Status::open || status == Status::in_doubt || status == Status::invalid;
    expect(!is_undecided || !facts.committed.has_value(), index,
           "is undecided after its outcome was reported");
    return;
  }
  expect(!facts.is_in_doubt, index, "has an outcome that the lost history may contradict");
  if (!facts.committed.has_value()) {
    expect(resolution.is_rollback() || !facts.is_expired, index, "committed after its deadline");
    facts.committed = resolution.is_commit();
  }
  expect(*facts.committed == resolution.is_commit(), index, "was reported both committed and rolled back");
}

void Cluster::check_branches(std::uint8_t index) const {
  const Facts& facts = facts_[index];
  const registered::Transaction* const entry = machine_->registered().find(xid_at(index));
  for (std::uint8_t branch = 0; branch < 2 && !facts.is_phase_two_done; ++branch) {
    const registered::Branch* const stored = entry != nullptr ? entry->find(branch + 1u) : nullptr;
    expect((stored != nullptr) == facts.acknowledged[branch], index,
           "differs from its acknowledged branches");
    if (stored != nullptr && branch == 1)
      expect((stored->withdrawal != registered::Withdrawal::none) == facts.is_withdrawn, index,
             "differs from its acknowledged withdrawal");
  }
}

void Cluster::check_rows() const {
  for (const RowHash& row : {row_x, row_y, row_z}) {
    const std::optional<registered::Holder> holder = machine_->registered().find_conflict({&row, 1}, {});
    for (std::uint8_t index = 0; index < count_; ++index) {
      const Facts& facts = facts_[index];
      const auto changed_by = [&](std::uint8_t branch) {
        return facts.acknowledged[branch] && std::ranges::count(rows_at(index, branch), row) > 0;
      };
      const bool may_undo =
          (changed_by(0) || changed_by(1)) && facts.committed != true && !facts.are_rows_undone;
      const bool holds = holder && holder->xid == xid_at(index);
      expect(holds || !may_undo, index, "does not hold a row that it may have to undo");
      expect(may_undo || !holds, index, "holds a row that it has released");
    }
  }
}

void Cluster::check_liveness() {
  for (std::uint8_t index = 0; index < count_; ++index) {
    execute({facts_[index].is_in_doubt ? Action::force_rollback : Action::roll_back, index});
    if (facts_[index].is_opened) execute({Action::finish, index});
  }
  apply(txn::AdvanceTime{milestones_ms.back(), 0});
  const registered::Table& table = machine_->registered();
  if (table.unfinished() + table.finished().size() + table.locked_rows() + table.bytes() != 0)
    throw InvariantViolation(
        "an entry, a row or charged memory remains after all transactions have finished");
}

// Omits the times of conclusions and the finish order, which affect no rule in a table this small.
std::string Cluster::fingerprint() const {
  const txn::Decisions& decisions = machine_->decisions();
  ByteWriter out;
  const auto add_flags = [&](auto... flags) { (out.u8(static_cast<std::uint8_t>(flags)), ...); };
  out.u64(term_.value());
  out.u64(decisions.time_ms());
  for (std::uint8_t index = 0; index < count_; ++index) {
    const Facts& facts = facts_[index];
    const txn::Xid xid = xid_at(index);
    const registered::Resolution resolution = machine_->resolve_registered(xid, true);
    add_flags(facts.is_opened, facts.committed.has_value(), facts.committed == true, facts.is_expired,
              facts.is_in_doubt, facts.was_in_doubt);
    add_flags(resolution.status, resolution.finished.has_value(), decisions.has_bit(xid),
              decisions.is_beyond_horizon(xid), decisions.epochs().history(xid),
              decisions.forced_outcomes().find(xid) != nullptr);
    out.u64(decisions.expiry_time_ms(xid));
    const std::size_t branches =
        resolution.transaction != nullptr ? resolution.transaction->branches.size() : 0;
    add_flags(branches, branches > 0 && facts.are_rows_undone);
    for (std::size_t i = 0; i < branches; ++i) {
      const registered::Branch& branch = resolution.transaction->branches[i];
      add_flags(branch.branch_id, branch.row_hashes.size(), branch.withdrawal, branch.failed_after_commit);
    }
  }
  return out.take();
}

}  // namespace vow::explore::registered_model

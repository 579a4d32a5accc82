#include "tests/sim/coordinator/outcome_checker.h"

#include <algorithm>

#include <fmt/format.h>

#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

using txn::Reason;
using txn::Verdict;

constexpr const char* never_contradicted = "a final outcome is never contradicted";
constexpr const char* atomic = "databases commit exactly the decided branches";

std::string subject(const txn::Xid& xid, const std::optional<txn::Preparation>& preparation) {
  return preparation ? brief(BranchKey{xid, *preparation}) : brief(xid);
}

bool lists(const OutcomeChecker::DecisionRecord& decided, const txn::Preparation& preparation) {
  return std::find(decided.branches.begin(), decided.branches.end(), preparation) != decided.branches.end();
}

// Returns true if the reason applies only to one preparation, so that the transaction may commit without it.
bool concerns_preparation(Reason reason) {
  return reason == Reason::preparation_mismatch || reason == Reason::voted_after_commit;
}

void record_coverage(World& world, Reason reason) {
  static const std::map<Reason, Rare> rare = {
      {Reason::requested, Rare::reason_requested},
      {Reason::deadline_exceeded, Rare::reason_deadline_exceeded},
      {Reason::vote_refused, Rare::reason_vote_refused},
      {Reason::vote_missing, Rare::reason_vote_missing},
      {Reason::vote_not_listed, Rare::reason_vote_not_listed},
      {Reason::vote_mismatch, Rare::reason_vote_mismatch},
      {Reason::outcome_queried, Rare::reason_outcome_queried},
      {Reason::leader_changed, Rare::reason_leader_changed},
      {Reason::enlistment_mismatch, Rare::reason_enlistment_mismatch},
      {Reason::preparation_mismatch, Rare::reason_preparation_mismatch},
      {Reason::voted_after_commit, Rare::reason_voted_after_commit},
      {Reason::too_many_tombstones, Rare::reason_too_many_tombstones},
      {Reason::session_retired, Rare::reason_session_retired},
      {Reason::resource_unserved, Rare::reason_resource_unserved},
  };
  if (const auto known = rare.find(reason); known != rare.end()) world.record_event(known->second);
}

}  // namespace

std::optional<machine::Command> OutcomeChecker::applying(storage::LogPosition at, std::string_view command) {
  // The first replica announces all commands of an entry within one event.
  if (at.index > applied_) applied_in_event_ = world_.clock.executed();
  applied_ = std::max(applied_, at.index);
  if (at.index < applied_ || applied_in_event_ != world_.clock.executed()) return std::nullopt;
  auto decoded = machine::decode(command);
  VOW_CHECK(decoded.has_value(), "entry {} holds an undecodable command", to_string(at.index));
  if (const auto xid = sagas_.transaction_of(*decoded)) check_step_transaction(*decoded, *xid);
  const bool is_rejected = sagas_.apply(at, *decoded) == machine::Effect::rejected;
  if (const auto* decide = std::get_if<machine::Decide>(&*decoded);
      decide != nullptr && !is_rejected && decide->xid.cluster_id == identity_.cluster_id &&
      decide->xid.deciding_term() == at.term)
    record_decision(at.index, *decide);
  if (const auto* finish = std::get_if<txn::Finish>(&*decoded)) record_finish(*finish);
  if (const auto* begin = std::get_if<txn::BeginEpoch>(&*decoded);
      begin != nullptr && begin->term == at.term) {
    if (begin->timestamp_ms != 0) world_.record_event(Rare::epoch_advanced);
    epochs_.emplace(at.term, begin->epoch);
    complete_.emplace(at.term, begin->epoch);
  }
  if (const auto* advance = std::get_if<txn::AdvanceTime>(&*decoded)) {
    max_horizon_ms_ = std::max(max_horizon_ms_, advance->horizon_ms);
    if (advance->horizon_ms > horizon_ms_) world_.record_event(Rare::horizon_raised);
    horizon_ms_ = std::max(horizon_ms_, advance->horizon_ms);
  }
  // Transactions of earlier terms now count as expired, and may be forgotten an hour later.
  if (const auto* set = std::get_if<txn::ResetTime>(&*decoded)) {
    world_.record_event(Rare::time_set_back);
    expired_before_ = at.term;
    horizon_ms_ = std::min(horizon_ms_, set->timestamp_ms);
  }
  if (const auto* force = std::get_if<txn::ForceBranch>(&*decoded)) {
    if (decisions_.contains(force->xid) && forced_.emplace(force->xid, force->branch).second)
      world_.record_event(Rare::branch_forced);
  }
  return decoded;
}

// The cluster finishes such a transaction without the branches that it has lost.
void OutcomeChecker::record_in_doubt(const txn::Xid& xid) {
  in_doubt_.insert(xid);
  if (const auto at = decisions_.find(xid); at != decisions_.end()) at->second.finished = true;
}

OutcomeChecker::Checkpoint OutcomeChecker::checkpoint(storage::LogPosition at) const {
  return {{complete_.begin(), complete_.lower_bound({at.term, 0})}, max_horizon_ms_, expired_before_};
}

void OutcomeChecker::restored(const Checkpoint& checkpoint, const machine::Machine& state) {
  applied_ = state.applied().index;
  complete_ = checkpoint.complete;
  horizon_ms_ = checkpoint.horizon_ms;
  expired_before_ = checkpoint.expired_before;
}

// Checks that the transaction which executed or compensated a step is durable, and records the step's effect.
void OutcomeChecker::check_step_transaction(const machine::Command& command, const txn::Xid& xid) {
  world_.record_event(Rare::step_by_transaction);
  for (const txn::Preparation& branch_preparation : decisions_.at(xid).branches) {
    if (is_durably_committed({xid, branch_preparation}) || is_forced(xid, branch_preparation.branch))
      continue;
    throw Violation("a transactional step completes only after all its branches have committed",
                    brief(BranchKey{xid, branch_preparation}) + " is not committed");
  }
  const auto settled = [&](const sagas::SagaId& saga, std::size_t step, bool has_effect) {
    sagas_.record_effect({saga.xid, {sagas::to_branch_name({saga.index, step}), txn::Nonce(1)}}, has_effect);
  };
  if (const auto* done = std::get_if<sagas::CompleteStep>(&command)) settled(done->saga, done->step, true);
  if (const auto* compensated = std::get_if<sagas::CompensateStep>(&command))
    settled(compensated->saga, compensated->step, false);
}

void OutcomeChecker::record_decision(Index at, const txn::Decide& decide) {
  if (decisions_.contains(decide.xid)) return;
  DecisionRecord& decided = decisions_[decide.xid];
  decided.at = at;
  std::set<txn::BranchName> branches;
  for (const txn::ProposedBranch& branch : decide.branches) {
    decided.branches.push_back(branch.preparation);
    if (!branches.insert(branch.preparation.branch).second)
      throw Violation("a branch is committed once",
                      fmt::format("the decision on {} lists {} twice", brief(decide.xid),
                                  branch.preparation.branch.view()));
  }
  world_.trace.line("decided: {} at {}, with {} branches", brief(decide.xid), at.value(),
                    decide.branches.size());
  ++world_.counters.transactions_committed;
  check_responses(decide.xid);
  if (const auto report = rolled_back_.find(decide.xid); report != rolled_back_.end()) {
    throw Violation(never_contradicted,
                    fmt::format("{} is decided, but {}", brief(decide.xid), report->second.source));
  }
  for (const txn::Preparation& preparation : decided.branches) {
    const auto report = preparations_rolled_back_.find({decide.xid, preparation});
    if (report == preparations_rolled_back_.end()) continue;
    throw Violation(never_contradicted,
                    fmt::format("{} is decided, but {}", brief(BranchKey{decide.xid, preparation}),
                                report->second.source));
  }
}

void OutcomeChecker::record_response(const txn::Xid& xid, const txn::Preparation& preparation) {
  responded_.emplace(xid, preparation);
  check_responses(xid);
}

void OutcomeChecker::check_responses(const txn::Xid& xid) const {
  const DecisionRecord* const decided = decision(xid);
  if (decided == nullptr) return;

  const auto [first, last] = responded_.equal_range(xid);
  for (auto it = first; it != last; ++it) {
    if (std::ranges::count(decided->branches, it->second) > 0) continue;
    throw Violation(
        "a decision includes each branch that has responded",
        fmt::format("the decision on {} lacks {}", brief(xid), brief(BranchKey{xid, it->second})));
  }
}

void OutcomeChecker::record_finish(const txn::Finish& finish) {
  for (const txn::Xid& xid : finish.xids) {
    const auto at = decisions_.find(xid);
    if (at == decisions_.end() || std::exchange(at->second.finished, true)) continue;
    world_.trace.line("finished: {}", brief(xid));
    for (const txn::Preparation& preparation : at->second.branches) {
      if (is_durably_committed({xid, preparation}) || is_forced(xid, preparation.branch)) continue;
      throw Violation("a decision is finished only after all its branches have committed durably",
                      fmt::format("{} is not durably committed", brief(BranchKey{xid, preparation})));
    }
  }
}

void OutcomeChecker::check_response(NodeId node, const txn::Xid& xid,
                                    const std::optional<txn::Preparation>& preparation,
                                    const txn::Response& response) {
  const std::string source =
      fmt::format("node {} reported {} as {} ({})", node.value(), subject(xid, preparation),
                  txn::name(response.verdict), txn::name(response.reason));
  world_.trace.line("{}", source);
  if (xid.cluster_id != identity_.cluster_id) {
    if (response.verdict == Verdict::wrong_cluster || response.verdict == Verdict::not_leader) return;
    throw Violation("a cluster reports no outcome for another cluster's transaction", source);
  }
  const Epoch epoch(xid.deciding_term(), xid.epoch);
  if (response.reason == Reason::history_lost) {
    if (complete_.contains(epoch) && !in_doubt_.contains(xid))
      throw Violation("only a restore loses history", source);
    if (epochs_.contains(epoch)) world_.record_event(Rare::history_lost);
    return;
  }
  if (!epochs_.contains(epoch) && response.verdict != Verdict::not_leader)
    throw Violation("a cluster reports no outcome for an epoch that never existed", source);
  if (response.reason == Reason::outcome_queried && !involved_.contains(xid))
    throw Violation("only a party to an unknown transaction can roll it back", source);
  record_coverage(world_, response.reason);
  switch (response.verdict) {
    case Verdict::committed:
      return check_committed(source, xid, preparation);
    case Verdict::rolled_back:
      if (preparation && concerns_preparation(response.reason))
        return record_rollback(source, xid, preparation);
      record_rollback(source, xid, std::nullopt);
      if (preparation) record_rollback(source, xid, preparation);
      return;
    case Verdict::nothing_to_commit:
      world_.record_event(Rare::nothing_to_commit);
      return record_rollback(source, xid, std::nullopt);
    case Verdict::forgotten:
      world_.record_event(xid.is_registered() ? Rare::registered_forgotten : Rare::forgotten);
      return check_forgotten(source, xid, response.reason);
    case Verdict::wrong_cluster:
      throw Violation("a cluster recognizes its own transactions", source);
    default:
      return;
  }
}

void OutcomeChecker::check_enlist_response(NodeId node, const txn::Xid& xid, const txn::Response& response) {
  record_coverage(world_, response.reason);
  if (response.verdict == Verdict::rolled_back && concerns_preparation(response.reason)) return;
  check_response(node, xid, std::nullopt, response);
}

void OutcomeChecker::check_committed(const std::string& source, const txn::Xid& xid,
                                     const std::optional<txn::Preparation>& preparation) {
  const DecisionRecord* decided = decision(xid);
  if (decided == nullptr)
    throw Violation("a transaction reported as committed has a decision", source + ": no decision");
  if (preparation && !lists(*decided, *preparation))
    throw Violation("a transaction reported as committed has a decision",
                    source + ": the decision does not list it");
}

void OutcomeChecker::record_rollback(const std::string& source, const txn::Xid& xid,
                                     const std::optional<txn::Preparation>& preparation) {
  const DecisionRecord* decided = decision(xid);
  if (decided != nullptr && (!preparation || lists(*decided, *preparation)))
    throw Violation(never_contradicted,
                    fmt::format("{}, but it was decided at {}", source, decided->at.value()));
  if (preparation)
    preparations_rolled_back_.try_emplace({xid, *preparation}, RollbackReport{source});
  else
    rolled_back_.try_emplace(xid, RollbackReport{source});
}

void OutcomeChecker::check_forgotten(const std::string& source, const txn::Xid& xid, Reason reason) const {
  if (reason == Reason::decision_compacted) {
    if (decision(xid) == nullptr) throw Violation("a committed bit implies a decision", source);
  } else if (xid.deadline_ms() >= horizon_ms_ && xid.deciding_term() >= expired_before_) {
    throw Violation("transactions newer than the horizon are not forgotten", source);
  }
}

void OutcomeChecker::check_command(const BranchKey& key, txn::Action action) {
  if (key.preparation.branch.is_saga_step()) sagas_.check_resumed(saga_of(key));
  const DecisionRecord* decided = decision(key.xid);
  const bool is_listed = decided != nullptr && lists(*decided, key.preparation);
  if (action == txn::Action::commit && !is_listed)
    throw Violation("commands match the decision", brief(key) + " is sent commit, but no decision lists it");
  if (action == txn::Action::rollback && is_listed)
    throw Violation("commands match the decision",
                    brief(key) + " is sent rollback, but the decision lists it");
}

void OutcomeChecker::check_branch_outcome(const BranchKey& key, bool committed, bool ended_otherwise) {
  world_.trace.line("{} {}", brief(key), committed ? "commits" : "rolls back");
  if (is_forced(key.xid, key.preparation.branch)) return;
  if (ended_otherwise)
    throw Violation("a branch has one outcome",
                    fmt::format("{} already has the opposite outcome", brief(key)));
  const DecisionRecord* decided = decision(key.xid);
  const bool is_listed = decided != nullptr && lists(*decided, key.preparation);
  if (committed && !is_listed) throw Violation(atomic, brief(key) + " commits, but no decision lists it");
  if (committed) return;
  record_rollback(brief(key) + " rolled back in its database", key.xid, key.preparation);
}

void OutcomeChecker::check_acknowledged(const txn::Xid& xid,
                                        const std::vector<txn::Preparation>& listed) const {
  const DecisionRecord* decided = decision(xid);
  if (decided == nullptr) throw Violation("an acknowledged commit has a decision", brief(xid) + " has none");
  const auto is_decided = [&](const txn::Preparation& wanted) {
    return std::any_of(decided->branches.begin(), decided->branches.end(),
                       [&](const txn::Preparation& branch_preparation) {
                         return branch_preparation.branch == wanted.branch &&
                                (branch_preparation.nonce == wanted.nonce || wanted.nonce.is_zero());
                       });
  };
  const bool same =
      listed.size() == decided->branches.size() && std::all_of(listed.begin(), listed.end(), is_decided);
  if (!same) {
    throw Violation("a decision holds exactly the preparations that the initiator listed",
                    fmt::format("{}: {} preparations listed, {} decided", brief(xid), listed.size(),
                                decided->branches.size()));
  }
}

void OutcomeChecker::check_finished(NodeId node, const txn::Xid& xid) const {
  world_.record_event(Rare::waited_for_phase_two);
  for (const txn::Preparation& preparation : decision(xid)->branches) {
    if (is_durably_committed({xid, preparation}) || is_forced(xid, preparation.branch)) continue;
    throw Violation("a commit that waits for phase two returns after all branches have committed",
                    fmt::format("node {} reported {} as finished, but {} is not committed", node.value(),
                                brief(xid), brief(BranchKey{xid, preparation})));
  }
}

const OutcomeChecker::DecisionRecord* OutcomeChecker::decision(const txn::Xid& xid) const {
  const auto at = decisions_.find(xid);
  return at == decisions_.end() ? nullptr : &at->second;
}

void OutcomeChecker::check_end() const {
  sagas_.check_end();
  for (const auto& [xid, decided] : decisions_) {
    for (const txn::Preparation& preparation : decided.branches) {
      if (is_durably_committed({xid, preparation}) || is_forced(xid, preparation.branch)) continue;
      throw Violation("every decided branch eventually commits",
                      fmt::format("{} is not committed", brief(BranchKey{xid, preparation})));
    }
  }
}

}  // namespace vow::sim::coordinator

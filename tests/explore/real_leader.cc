#include "tests/explore/real_leader.h"

#include <algorithm>

#include "tests/explore/world.h"

namespace vow::explore {
namespace {

using txn::CallerRole;
using txn::VoteKind;

constexpr std::uint64_t begin_ms = 1'700'000'000'000;
constexpr std::uint32_t timeout_s = 30;
constexpr std::uint64_t deadline_ms = begin_ms + std::uint64_t{timeout_s} * 1'000;
constexpr std::uint64_t noticed_ms = deadline_ms + 1'000;
constexpr std::uint64_t other_noticed_ms = begin_ms + 3'000;
constexpr std::uint64_t grace_past_ms = deadline_ms + 62'000;
constexpr std::uint64_t hours_later_ms = deadline_ms + 7'200'000;
constexpr std::uint64_t first_enlistment = 11;
constexpr std::uint32_t enlisting_session = 2;  // of a branch that votes late

const txn::BranchName branch_a = *txn::BranchName::parse("a");
const txn::BranchName branch_b = *txn::BranchName::parse("b");

std::uint8_t number_of(const txn::Preparation& preparation) {
  if (preparation.nonce.is_zero()) return shared_branch;
  return static_cast<std::uint8_t>((preparation.branch == branch_a ? 0 : 2) + preparation.nonce.value() - 1);
}

std::vector<txn::Preparation> preparations_of(Set set) {
  std::vector<txn::Preparation> all;
  for (std::uint8_t p = 0; p <= shared_branch; ++p) {
    if (has(set, p)) all.push_back(preparation_of(p));
  }
  return all;
}

txn::Decide decide_of(const txn::Xid& xid, Set set) {
  txn::Decide decide{.timestamp_ms = begin_ms, .xid = xid, .branches = {}};
  for (const txn::Preparation& p : preparations_of(set))
    decide.branches.push_back({p, p.branch == branch_a ? "stock" : "money"});
  return decide;
}

}  // namespace

txn::Xid xid_of_term(std::uint8_t term) {
  return {.cluster_id = cluster_id,
          .epoch = incarnation,
          .term = term,
          .timeout_s = timeout_s,
          .begin_ms = begin_ms,
          .session = 1,
          .sequence = 1};
}

txn::Preparation preparation_of(std::uint8_t preparation) {
  if (preparation == shared_branch) return {branch_b, txn::Nonce()};
  return {preparation < 2 ? branch_a : branch_b, txn::Nonce(preparation % 2u + 1u)};
}

RealLeader::RealLeader(const Scope& scope, std::uint8_t own_term)
    : scope_(scope),
      own_term_(own_term),
      xid_(xid_of_term(scope.term)),
      other_(xid_),
      other_open_(xid_),
      now_ms_(begin_ms + 10) {
  other_.sequence = 2;
  other_.timeout_s = 1;
  other_open_.sequence = 3;
  other_open_.timeout_s = 1;
  decisions_.bootstrap(cluster_id, incarnation);
  decisions_.begin_epoch({.term = xid_.deciding_term(), .epoch = xid_.epoch}, xid_.deciding_term());
}

Transition RealLeader::feed(Input input) {
  Transition transition;
  switch (input.kind) {
    case InputKind::deadline_passes:
    case InputKind::tick:
    case InputKind::fill_tables:
    case InputKind::free_tables:
      advance_time(input.kind);
      break;
    case InputKind::session_ends:
      if (scope_.votes_late) table_->retire_session(enlisting_session);
      table_->sweep(now_ms_, [](const txn::OpenBranch& branch) { return !branch.awaits_vote(); });
      break;
    case InputKind::apply_decide:
    case InputKind::apply_leftover_decide:
    case InputKind::apply_finish:
    case InputKind::apply_advance:
    case InputKind::apply_horizon:
      apply(input);
      break;
    case InputKind::lead:
      table_.emplace(scope_.capped ? txn::TransactionLimits{.max_open = 1, .max_tombstones = 1}
                                   : txn::TransactionLimits(),
                     Term(own_term_), decisions_);
      table_->set_last_session(txn::SessionNumber(1));
      break;
    case InputKind::resume:
      resume_decisions();
      break;
    case InputKind::confirm_commit:
      table_->confirm(xid_, preparation_of(input.operand), txn::Action::commit);
      break;
    case InputKind::confirm_rollback:
      table_->confirm(xid_, preparation_of(input.operand), txn::Action::rollback);
      break;
    default:
      transition.verdict = static_cast<std::uint8_t>(handle_request(input).verdict);
  }
  take_output(transition);
  decisions_.check_invariants();
  if (table_) table_->check_invariants();
  return transition;
}

txn::Response RealLeader::handle_request(Input input) {
  switch (input.kind) {
    case InputKind::vote_prepared:
      return table_->vote(vote_of(input.operand, VoteKind::prepared), now_ms_);
    case InputKind::vote_read_only:
      return table_->vote(vote_of(input.operand, VoteKind::read_only), now_ms_);
    case InputKind::vote_refused:
      return table_->vote(vote_of(input.operand, VoteKind::refused), now_ms_);
    case InputKind::vote_withdrawn:
      return table_->vote(vote_of(input.operand, VoteKind::withdrawn), now_ms_);
    case InputKind::enlist: {
      const txn::Vote as_vote = vote_of(input.operand, VoteKind::prepared);
      if (scope_.votes_late) {
        const txn::SessionNumber session(enlisting_session);
        return table_->enlist({xid_, branch_b, "money", session, 0, as_vote.preparation.nonce}, now_ms_);
      }
      return table_->enlist({xid_, branch_b, "money", as_vote.session, as_vote.enlistment}, now_ms_);
    }
    case InputKind::query:
      return table_->outcome(xid_, preparation_of(input.operand), CallerRole::involved, now_ms_);
    case InputKind::watch:
      return table_->outcome(xid_, preparation_of(input.operand), CallerRole::watcher, now_ms_);
    case InputKind::query_transaction:
      return table_->outcome(xid_, std::nullopt, CallerRole::involved, now_ms_);
    case InputKind::watch_transaction:
      return table_->outcome(xid_, std::nullopt, CallerRole::watcher, now_ms_);
    case InputKind::commit:
      return table_->commit(xid_, preparations_of(input.operand), now_ms_);
    default:
      return table_->rollback(xid_, now_ms_);
  }
}

txn::Vote RealLeader::vote_of(std::uint8_t preparation, VoteKind vote_kind) const {
  const bool shared = scope_.shared && preparation >= 2;
  return {.xid = xid_,
          .preparation = preparation_of(preparation),
          .resource = preparation < 2 ? "stock" : "money",
          .vote_kind = vote_kind,
          .session = txn::SessionNumber(1),
          .enlistment = shared ? first_enlistment + preparation : 0};
}

void RealLeader::advance_time(InputKind kind) {
  switch (kind) {
    case InputKind::deadline_passes:
      now_ms_ = std::max(now_ms_, deadline_ms);
      return;
    case InputKind::tick:
      // A tick before the deadline must have no effect.
      if (now_ms_ >= deadline_ms) {
        now_ms_ = noticed_ms;
        ticked_past_ = true;
      }
      table_->tick(now_ms_);
      return table_->sweep(now_ms_, [](const txn::OpenBranch&) { return true; });
    case InputKind::fill_tables:
      (void)table_->rollback(other_, now_ms_);
      (void)table_->vote({.xid = other_open_,
                          .preparation = {branch_a, txn::Nonce(1)},
                          .resource = "money",
                          .vote_kind = VoteKind::read_only,
                          .session = {}},
                         now_ms_);
      return;
    default:
      now_ms_ = std::max(now_ms_, other_noticed_ms);
      return table_->tick(now_ms_);
  }
}

void RealLeader::apply(Input input) {
  switch (input.kind) {
    case InputKind::apply_decide:
    case InputKind::apply_leftover_decide: {
      const std::uint64_t entry_term = scope_.term + (input.kind == InputKind::apply_decide ? 0u : 1u);
      const auto result = decisions_.decide(decide_of(xid_, input.operand), Term(entry_term));
      if (table_ && result == txn::Decisions::DecideResult::applied && own_term_ == xid_.term)
        table_->decided(xid_);
      return;
    }
    case InputKind::apply_finish:
      return decisions_.finish({.timestamp_ms = begin_ms, .xids = {xid_}});
    case InputKind::apply_advance:
      return decisions_.advance({.timestamp_ms = grace_past_ms, .horizon_ms = 0});
    default:
      return decisions_.advance({.timestamp_ms = hours_later_ms, .horizon_ms = deadline_ms + 1});
  }
}

// Mirrors coordinator/service/txn/phase_two.cc.
void RealLeader::resume_decisions() {
  for (std::size_t slot = 0; slot < decisions_.slots(); ++slot) {
    const auto decision = decisions_.at(slot);
    if (decision && !decision->is_finished() && decision->xid.term != own_term_) table_->resume(*decision);
  }
}

void RealLeader::take_output(Transition& transition) {
  if (!table_) return;
  const txn::OpenTransactions::Output output = table_->take_output();
  for (const txn::Decide& decide : output.proposals) {
    VOW_CHECK(transition.proposed == 0, "two decisions are proposed in one step");
    for (const txn::ProposedBranch& named : decide.branches)
      transition.proposed = static_cast<Set>(transition.proposed | set_of(number_of(named.preparation)));
  }
  for (const txn::Instruction& instruction : output.instructions) {
    if (instruction.xid != xid_) continue;
    Set& sent = instruction.action == txn::Action::commit     ? transition.sent_commit
                : instruction.action == txn::Action::rollback ? transition.sent_rollback
                                                              : transition.sent_prepare;
    sent = static_cast<Set>(sent | set_of(number_of(instruction.preparation)));
  }
  for (const txn::OutcomeEvent& event : output.outcome_events) {
    if (event.xid == xid_)
      transition.settled =
          static_cast<std::uint8_t>(transition.settled | outcome_bit(event.response.verdict));
  }
  transition.finished = !output.finished.empty();
}

std::string RealLeader::key() const {
  std::string key;
  const auto put = [&](std::size_t value) { key.push_back(static_cast<char>(value)); };
  put(table_.has_value());
  put(now_ms_ >= other_noticed_ms);
  put(now_ms_ >= deadline_ms);
  put(ticked_past_);
  put(decisions_.has_bit(xid_));
  put(decisions_.is_beyond_horizon(xid_));
  put(decisions_.time_ms() >= grace_past_ms);
  if (const auto decision = decisions_.find(xid_)) {
    put(decision->is_finished() ? 2 : 1);
    for (std::uint8_t p = 0; p < preparations; ++p) put(decision->includes(preparation_of(p)));
  }
  key.push_back('|');
  if (!table_) return key;
  put(table_->find(other_) != nullptr);
  put(table_->find(other_open_) != nullptr);
  put(table_->is_below_watermark(xid_));
  put(table_->is_retired(enlisting_session));
  if (const txn::Transaction* transaction = table_->find(xid_)) {
    put(static_cast<std::size_t>(transaction->state));
    put(transaction->reason == txn::Reason::all_read_only);
    // The order in which the branches arrived does not affect behavior.
    std::vector<std::array<std::size_t, 4>> branches;
    for (const txn::OpenBranch& branch : transaction->branches) {
      branches.push_back({number_of(branch.preparation), static_cast<std::size_t>(branch.state),
                          static_cast<std::size_t>(branch.enlistment), branch.votes_late ? 1u : 0u});
    }
    std::sort(branches.begin(), branches.end());
    for (const auto& branch : branches) {
      for (const std::size_t value : branch) put(value);
    }
  }
  return key;
}

std::string RealLeader::describe() const {
  std::string text;
  if (const auto decision = decisions_.find(xid_)) {
    text = decision->is_finished() ? "decided and finished" : "decided";
  } else if (decisions_.has_bit(xid_)) {
    text = "compacted to its committed bit";
  } else {
    text = "no decision";
  }
  if (!table_) return text;
  const txn::Transaction* transaction = table_->find(xid_);
  return text + ", " + (transaction == nullptr ? "not in the table" : std::string(name(transaction->state)));
}

bool RealLeader::is_idle() const {
  const auto decision = decisions_.find(xid_);
  const bool decided = decision && !decision->is_finished();
  return !decided && (!table_ || table_->find(xid_) == nullptr);
}

}  // namespace vow::explore

#include "coordinator/state/txn/decisions.h"

#include <algorithm>

#include "common/base/bug_injection.h"
#include "common/base/check.h"

namespace vow::txn {
namespace {

// Minimum age of the horizon, regardless of the bitmaps' size.
constexpr std::uint64_t min_horizon_age_ms = 3'600'000;
// Minimum increase of the horizon. The command that raises it also advances the time, which would otherwise
// call for another command immediately.
constexpr std::uint64_t horizon_step_ms = 60'000;

// Returns the latest horizon that is permitted at this time.
std::uint64_t latest_horizon_ms(std::uint64_t time_ms) {
  return time_ms - std::min(time_ms, min_horizon_age_ms);
}

}  // namespace

void Decisions::bootstrap(std::uint32_t cluster_id, std::uint32_t incarnation) {
  VOW_CHECK(cluster_id != 0 && incarnation != 0, "invalid cluster id {} or incarnation {}", cluster_id,
            incarnation);
  VOW_CHECK(cluster_id_ == 0, "cannot change the cluster id from {} to {}", cluster_id_, cluster_id);
  cluster_id_ = cluster_id;
  incarnations_ = {incarnation};
}

void Decisions::begin_incarnation(std::uint32_t incarnation, Term last_term) {
  incarnations_.push_back(incarnation);
  if (!VOW_INJECTED_BUG(restore_presumes_abort)) epochs_.truncate(last_term);
}

bool Decisions::begin_epoch(const BeginEpoch& command, Term entry_term) {
  observe_time(command.timestamp_ms);
  return epochs_.begin(command, entry_term);
}

// A bit is not keyed by the epoch, so it counts only if the epoch belongs to this history.
bool Decisions::is_history_lost(const Xid& xid) const {
  const History history = epochs_.history(xid);
  const bool may_be_lost = history == History::missing || (history == History::truncated && !has_bit(xid));
  return may_be_lost && is_local(xid) && !contains(xid);
}

bool Decisions::force(const ForceOutcome& force) {
  observe_time(force.timestamp_ms);
  return is_history_lost(force.xid) && forced_outcomes_.add(force);
}

void Decisions::observe_time(std::uint64_t timestamp_ms) { time_ms_ = std::max(time_ms_, timestamp_ms); }

std::uint64_t Decisions::drop_second(const Xid& xid) const {
  return (resets_.expiry_time_ms(xid) + options_.grace_period_ms) / 1000 + 1;
}

Decisions::DecideResult Decisions::check_decide(const Xid& xid, Term entry_term) const {
  if (!is_local(xid) || xid.is_registered()) return DecideResult::ignored;

  // Ignore a decision in an entry of another term. A leader that was deposed and re-elected could otherwise
  // commit a transaction that a leader in between has reported as rolled back.
  if (xid.deciding_term() != entry_term && !VOW_INJECTED_BUG(leftover_decision_applied))
    return DecideResult::ignored;

  const bool is_decided = contains(xid) || bits_.contains(xid);
  return is_decided ? DecideResult::duplicate : DecideResult::applied;
}

Decisions::DecideResult Decisions::decide(const Decide& decide, Term entry_term) {
  observe_time(decide.timestamp_ms);
  const DecideResult result = check_decide(decide.xid, entry_term);
  if (result != DecideResult::applied) return result;

  Decision decision;
  decision.xid = decide.xid;
  decision.decided_ms = time_ms_;
  decision.branches.reserve(decide.branches.size());
  for (const ProposedBranch& branch : decide.branches) {
    const ResourceNumber resource = resources_.acquire(branch.resource);
    decision.branches.push_back({branch.preparation, resource, /*forced=*/false});
  }
  insert(decision);
  return DecideResult::applied;
}

void Decisions::insert(const Decision& decision) {
  const Slot slot = decisions_.insert(decision);
  const std::size_t added = slot_bytes(slot);
  decision_bytes_ += added;
  by_session_[session_of(decision.xid)] += added;
  if (!decision.is_finished()) ++unfinished_;
}

std::size_t Decisions::bytes() const {
  constexpr std::size_t chunk_bytes = sizeof(CommittedBits::Chunk) + 96;  // with its index entry
  // A session is charged in advance for the chunk that its decisions leave behind.
  constexpr std::size_t per_session = chunk_bytes + 64;
  constexpr std::size_t per_name = 320;
  constexpr std::size_t per_forced = 1'536;

  return decision_bytes_ + bits_.chunks().size() * chunk_bytes + by_session_.size() * per_session +
         resources_.size() * per_name + forced_.size() * per_forced;
}

void Decisions::finish(const Finish& finish) {
  observe_time(finish.timestamp_ms);
  for (const Xid& xid : finish.xids) {
    const Slot slot = decisions_.find(xid);
    if (slot == DecisionTable::no_slot || decisions_.is_finished(slot)) continue;
    decisions_.set_finish_order(slot, next_finish_order());
    --unfinished_;
    drop_queue_.push(drop_second(xid), slot);
  }
}

void Decisions::advance(const AdvanceTime& advance) {
  observe_time(advance.timestamp_ms);

  // Compact the decisions that are due, in a limited batch, so that one command cannot stall the event loop.
  for (std::size_t count = 0; count < DropQueue::max_drops_per_advance; ++count) {
    const std::optional<Slot> slot = drop_queue_.pop_due(time_ms_);
    if (!slot) break;
    drop(*slot);
  }

  // Raise the horizon, and forget the bits before it.
  const std::uint64_t target = std::min(advance.horizon_ms, latest_horizon_ms(time_ms_));
  if (target <= horizon_ms_) return;
  horizon_ms_ = target;
  bits_.drop_before(horizon_ms_);
}

void Decisions::reset_time(const ResetTime& reset, Term entry_term) {
  if (reset.timestamp_ms >= time_ms_) {
    observe_time(reset.timestamp_ms);
    return;
  }

  resets_.add({.term = entry_term, .time_ms = reset.timestamp_ms, .previous_horizon_ms = horizon_ms_});
  time_ms_ = reset.timestamp_ms;
  horizon_ms_ = std::min(horizon_ms_, latest_horizon_ms(time_ms_));

  // The transactions of earlier terms count as expired from now on, whatever their deadlines.
  bits_.cap_expiry(time_ms_);
  rebuild_drop_queue();
}

void Decisions::set_bit(const Xid& xid) {
  if (!VOW_INJECTED_BUG(compacts_without_committed_bit)) bits_.set(xid, resets_.expiry_time_ms(xid));
}

void Decisions::drop(Slot slot) {
  // Replace the decision by its bit. Without the bit, presumed abort would report the transaction as rolled
  // back.
  const std::optional<Decision> decision = decisions_.at(slot);
  const Xid& xid = decision->xid;
  for (const DecidedBranch& branch : decision->branches) resources_.release(branch.resource_index);
  set_bit(xid);
  forced_.erase(xid);

  const std::size_t removed = slot_bytes(slot);
  decision_bytes_ -= removed;
  const auto session = by_session_.find(session_of(xid));
  session->second -= removed;
  if (session->second == 0) by_session_.erase(session);

  decisions_.erase(slot, xid);
}

bool Decisions::force(const ForceBranch& force) {
  observe_time(force.timestamp_ms);
  const Slot slot = decisions_.find(force.xid);
  std::optional<Decision> decision = decisions_.at(slot);
  if (!decision) return false;

  for (DecidedBranch& branch : decision->branches) {
    if (branch.preparation.branch != force.branch) continue;
    if (branch.forced) return true;

    branch.forced = true;
    decisions_.update(slot, *decision);
    ForceBranch& stored = forced_[force.xid].emplace_back(force);
    stored.timestamp_ms = time_ms_;
    return true;
  }
  return false;
}

const std::vector<ForceBranch>* Decisions::forced(const Xid& xid) const {
  const auto it = forced_.find(xid);
  return it == forced_.end() ? nullptr : &it->second;
}

std::optional<std::uint64_t> Decisions::proposed_horizon(std::size_t budget_bytes) const {
  if (bits_.bytes() <= budget_bytes) return std::nullopt;
  const std::uint64_t target = std::min(bits_.median_expiry_ms(), latest_horizon_ms(time_ms_));
  if (target < horizon_ms_ + horizon_step_ms) return std::nullopt;
  return target;
}

}  // namespace vow::txn

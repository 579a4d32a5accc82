// Snapshots and invariant checks of the decisions.
#include <algorithm>
#include <set>

#include "common/base/check.h"
#include "coordinator/state/txn/decisions.h"

namespace vow::txn {
namespace {

// An unused number has an empty name. If its placeholder equals a real name, the resources are only renumbered.
std::string name_or_placeholder(const std::vector<std::string>& names, std::size_t number) {
  return names[number].empty() ? fmt::format("(unused {})", number) : names[number];
}

}  // namespace

Decisions::Header Decisions::header() const {
  std::vector<ForceBranch> all_forced;
  for (const auto& [xid, branches] : forced_)
    all_forced.insert(all_forced.end(), branches.begin(), branches.end());

  return {.cluster_id = cluster_id_,
          .incarnations = incarnations_,
          .grace_period_ms = options_.grace_period_ms,
          .horizon_ms = horizon_ms_,
          .time_ms = time_ms_,
          .finished_count = finished_count_,
          .resources = resources_.all(),
          .forced = std::move(all_forced),
          .time_resets = resets_.all(),
          .epochs = epochs_.terms(),
          .forced_outcomes = forced_outcomes_.all()};
}

void Decisions::restore(Header header) {
  VOW_CHECK(decisions_.size() == 0, "cannot restore over {} existing decisions", decisions_.size());

  cluster_id_ = header.cluster_id;
  incarnations_ = std::move(header.incarnations);
  options_.grace_period_ms = header.grace_period_ms;
  horizon_ms_ = header.horizon_ms;
  time_ms_ = header.time_ms;
  finished_count_ = header.finished_count;

  // Occupy every number until finish_restore(), so that the resources keep theirs and the loaded state encodes
  // to the same snapshot.
  restoring_resources_ = std::move(header.resources);
  for (std::size_t number = 0; number < restoring_resources_.size(); ++number)
    resources_.acquire(name_or_placeholder(restoring_resources_, number));

  for (const ForceBranch& branch : header.forced) restore(branch);
  for (const TimeReset& reset : header.time_resets) resets_.add(reset);
  epochs_ = Epochs(std::move(header.epochs));
  for (const ForceOutcome& outcome : header.forced_outcomes) forced_outcomes_.add(outcome);
}

void Decisions::restore(Decision decision) {
  for (DecidedBranch& branch : decision.branches) {
    const std::string& resource = restoring_resources_.at(static_cast<std::size_t>(branch.resource_index));
    branch.resource_index = resources_.acquire(resource);
  }

  VOW_CHECK(!contains(decision.xid), "duplicate decision for {}", to_string(decision.xid));
  insert(decision);
}

void Decisions::finish_restore() {
  for (std::size_t number = 0; number < restoring_resources_.size(); ++number) {
    // Look the name up by taking another reference, and then drop that one and the one from restore().
    const ResourceNumber occupied = resources_.acquire(name_or_placeholder(restoring_resources_, number));
    resources_.release(occupied);
    resources_.release(occupied);
  }
  restoring_resources_ = {};

  rebuild_drop_queue();
}

void Decisions::rebuild_drop_queue() {
  std::vector<std::pair<std::uint64_t, Slot>> finished;
  finished.reserve(size() - unfinished_);
  for (std::size_t slot = 0; slot < decisions_.slots(); ++slot) {
    const std::optional<Decision> decision = decisions_.at(slot);
    if (!decision || !decision->is_finished()) continue;
    finished.emplace_back(decision->finish_order, static_cast<Slot>(slot));
  }

  // Slots may differ between replicas, but all replicas must drop decisions in the same order.
  std::sort(finished.begin(), finished.end());
  drop_queue_ = {};
  for (const auto& [order, slot] : finished) drop_queue_.push(drop_second(decisions_.at(slot)->xid), slot);
}

void Decisions::check_invariants() const {
  VOW_CHECK(horizon_ms_ <= time_ms_, "the horizon {} is after the time {}", horizon_ms_, time_ms_);

  // Check each decision, and recompute the counters.
  std::size_t total_bytes = 0;
  std::size_t unfinished = 0;
  std::size_t finished = 0;
  std::set<std::string> resources;
  std::unordered_map<SessionNumber, std::size_t> by_session;
  for (std::size_t slot = 0; slot < decisions_.slots(); ++slot) {
    const std::optional<Decision> decision = decisions_.at(slot);
    if (!decision) continue;
    VOW_CHECK(decisions_.find(decision->xid) == slot, "{} is indexed under the wrong slot",
              to_string(decision->xid));
    VOW_CHECK(!bits_.contains(decision->xid), "{} has both a decision and a bit", to_string(decision->xid));

    if (decision->is_finished()) {
      ++finished;
    } else {
      ++unfinished;
    }
    by_session[session_of(decision->xid)] += slot_bytes(static_cast<Slot>(slot));
    total_bytes += slot_bytes(static_cast<Slot>(slot));
    for (const DecidedBranch& branch : decision->branches)
      resources.insert(resources_.name(branch.resource_index));
  }

  VOW_CHECK(finished + unfinished == size() && total_bytes == decision_bytes_,
            "{} decisions take {} bytes, but the counters are {} and {}", finished + unfinished, total_bytes,
            size(), decision_bytes_);
  VOW_CHECK(resources.size() == resources_.size(), "{} resources are referenced, but {} names are interned",
            resources.size(), resources_.size());
  VOW_CHECK(by_session == by_session_, "the decision counters of {} sessions are wrong", by_session_.size());
  VOW_CHECK(unfinished == unfinished_, "{} decisions are unfinished, but the counter is {}", unfinished,
            unfinished_);
  const std::size_t to_drop = drop_queue_.size();
  VOW_CHECK(to_drop == finished, "{} decisions are finished, but {} are queued for dropping", finished,
            to_drop);
}

}  // namespace vow::txn

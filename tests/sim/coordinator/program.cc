#include "tests/sim/coordinator/program.h"

#include <utility>

#include <fmt/format.h>

#include "tests/sim/violation.h"
#include "tests/state/machine/digest.h"

namespace vow::sim::coordinator {

std::uint64_t CoordinatorProgram::digest() const { return digest_of(replica_.machine()); }

void CoordinatorProgram::tick(node::Node& /*node*/) {
  coordinator_.tick();
  if (const services::Leader* const leader = coordinator_.leader_state())
    session_checker_.after_tick(*leader);
}

void CoordinatorProgram::close_session(txn::SessionNumber session) {
  const services::Leader* const leader = coordinator_.leader_state();
  if (leader == nullptr) return;

  session_checker_.before_close(*leader, session);
  coordinator_.sessions().close_session(session);
}

bool CoordinatorProgram::run_iteration(node::Node& node) {
  http_.deliver();
  const bool more = coordinator_.turn();
  if (more) world_.record_event(Rare::resume_took_iterations);
  if (!node.is_within_entry())
    access_checker_.check(node.self(), replica_.machine().applied().index, *published_);
  const services::Leader* leader = coordinator_.leader_state();
  if (leader != nullptr) check_leader(*leader, node.self());
  if (leader != nullptr && on_leader_iteration_) on_leader_iteration_(*leader);
  check_memory(node.self());
  const bool was_skewed = std::exchange(clock_skewed_, leader != nullptr && leader->clock_has_drifted());
  if (was_skewed && leader == nullptr) world_.record_event(Rare::skewed_leader_stepped_down);
  return more;
}

// A request is admitted below a threshold and then charged, so a tiny quota can be exceeded by the largest item. A new leader
// also resumes decisions whose branches have finished unrecorded, so its table is checked only for what it admits itself.
void CoordinatorProgram::check_memory(NodeId node) {
  const services::StatusService& status = coordinator_.status();
  const services::Leader* const leader = coordinator_.leader_state();
  const bool has_resumed = leader != nullptr && leader->transactions().counters().resumed > 0;
  const std::size_t used = has_resumed ? replica_.machine().bytes() : status.state_bytes();

  // Running sagas may store outputs until the quota is exceeded by an eighth (Ledger::admit_output).
  const std::size_t quota = status.state_quota_bytes();
  const std::size_t for_outputs = std::min(quota / 8, replica_.machine().sagas().bytes());
  if (used > quota + std::max(for_outputs, locks::LockTable::lease_bytes)) {
    throw Violation("the state stays within its quota",
                    fmt::format("node {} uses {} of {} bytes", node.value(), used, quota));
  }
  if (leader != nullptr &&
      leader->ledger().usage(services::Limit::state).level() == services::LimitUsage::Level::reached)
    world_.record_event(Rare::state_quota_full);
}

// Measures by the leader's own clock, because a node that is paused itself cannot end a hold.
void CoordinatorProgram::check_pause(const services::Leader& leader, NodeId node) {
  constexpr std::uint64_t max_limit_ms = 1'500;
  if (!leader.context().pause.is_active()) return paused_since_ms_.reset();

  const std::uint64_t now = leader.context().monotonic_ms();
  if (!paused_since_ms_ && now < next_pause_ms_) {
    throw Violation("holds pause commits for at most a tenth of the time",
                    fmt::format("node {} paused them {} ms too early", node.value(), next_pause_ms_ - now));
  }
  if (!paused_since_ms_) paused_since_ms_ = now;

  const std::uint64_t paused_ms = now - *paused_since_ms_;
  if (paused_ms >= max_limit_ms) {
    throw Violation("a hold pauses commits for at most its limit",
                    fmt::format("node {} has paused them for {} ms", node.value(), paused_ms));
  }
  next_pause_ms_ = now + 9 * paused_ms;
}

void CoordinatorProgram::check_leader(const services::Leader& leader, NodeId node) {
  const std::uint64_t now = leader.clock_ms();
  if (leader.term() == led_term_ && now < clock_ms_) {
    throw Violation("the term clock never goes back",
                    fmt::format("node {} went from {} to {} in term {}", node.value(), clock_ms_, now,
                                led_term_.value()));
  }
  const bool is_new_term = std::exchange(led_term_, leader.term()) != leader.term();
  clock_ms_ = now;
  if (is_new_term) {
    paused_since_ms_.reset();
    next_pause_ms_ = 0;
  }
  check_pause(leader, node);
  session_checker_.after_iteration(leader);
  if (leader.transactions().counters().resumed > 0) world_.record_event(Rare::decision_resumed);
  if (leader.transactions().counters().unserved > 0) world_.record_event(Rare::rollback_unserved);
  if (leader.clock_has_drifted()) world_.record_event(Rare::leader_clock_skewed);
  const auto sometimes = [&](txn::State state, Rare rare) {
    if (leader.transactions().open().count(state) > 0) world_.record_event(rare);
  };
  sometimes(txn::State::preparing, Rare::state_preparing);
  sometimes(txn::State::deciding, Rare::state_deciding);
  sometimes(txn::State::committing, Rare::state_committing);
  sometimes(txn::State::rolling_back, Rare::state_rolling_back);
  sometimes(txn::State::rolled_back, Rare::state_rolled_back);
  if (is_new_term && on_leader_ready_) on_leader_ready_(node);
}

}  // namespace vow::sim::coordinator

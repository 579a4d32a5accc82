#include "coordinator/service/node_coordinator.h"

#include <algorithm>
#include <utility>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"

namespace vow::services {

NodeCoordinator::NodeCoordinator(const CoordinatorOptions& options, Replica& replica, Random random)
    : options_(options), random_(random), local_(replica, options.history_max) {
  replica.on_applied([this](const Replica::Change& change) {
    if (leading_) leading_->applied(change.command, change.effect);
    if (change.effect == machine::Effect::done) status_.monitor().applied(change.command);
    const std::uint64_t time_ms = machine().decisions().time_ms();
    History& history = *local_.history;
    // Skip records that had no effect. The exception is a forced rollback, which takes effect without
    // changing a decision.
    if (change.effect == machine::Effect::done || std::holds_alternative<txn::Force>(change.command))
      history.applied(change.at.index, time_ms, change.command, change.bytes);
    if (!machine().ended()) return;
    local_.recent_sagas.add(*machine().ended(), time_ms);
    history.ended(change.at.index, local_.recent_sagas.all().front());
  });
  replica.on_adopted(
      [this] { local_.history->skipped_to(machine().applied().index, machine().decisions().time_ms()); });
}

void NodeCoordinator::wake(txn::Moment now) {
  local_.node->now(now);
  local_.now = {.monotonic_ms = now.monotonic_ms, .wall_ms = local_.node->wall_ms()};
  if (leading_) leading_->now(now);
}

void NodeCoordinator::tick() {
  local_.node->tick();
  status_.tick();
  if (!leading_) return give_way();
  leading_->tick();
  for (const std::string& news : limit_watch_.look(leading_->limits(), local_.now.monotonic_ms)) warn_(news);
  for (const std::string& news : leading_->transactions().room_for_sagas().take_news()) warn_(news);
  keep_time();
}

bool NodeCoordinator::turn() {
  do {
    follow_leadership();
    if (leading_) leading_->pump();
    local_.node->turn();
    follow_leadership();
  } while (leading_ && leading_->pump());
  return leading_ && leading_->has_more();
}

void NodeCoordinator::follow_leadership() {
  const raft::Leadership now = local_.node->raft().leadership();
  const bool leads = now.role == raft::Role::leader && !local_.node->stopped();
  if (leading_ && !(leads && now.term == leading_->term())) {
    // Callbacks may retry immediately. `leader_` is null by then, so the retries are redirected.
    const auto lost = std::exchange(leading_, nullptr);
    lost->end();
  }
  if (leading_ || !leads) return;
  const bool knows_all_before =
      machine().applied().term == now.term || VOW_INJECTED_BUG(answers_before_own_entry);
  if (!knows_all_before) return;

  if (!has_true_time(now.term)) return;

  VOW_CHECK(now.term.value() <= txn::Xid::term_max, "term {} does not fit an xid", now.term.value());
  ++local_.leaderships;
  leading_ = std::make_unique<Leader>(options_.leader, now.term, local_, Random(random_.next()));
  const NodeId self = local_.node->self();
  if (options_.own_addresses != MemberAddresses()) described(self, options_.own_addresses);
}

// A term's clock starts no earlier than the last timestamp in the log. A timestamp far in the future comes
// from a wrong clock, so the log's time is reset first. A node whose own time is unreliable continues from
// the timestamp.
bool NodeCoordinator::has_true_time(Term term) {
  constexpr std::uint64_t ahead_ms_max = 3'600'000;
  const std::uint64_t last_ms = machine().decisions().time_ms();
  if (!local_.node->knows_time()) return false;
  local_.now.wall_ms = local_.node->wall_ms();  // peers may have reported their clocks during this iteration
  if (local_.now.wall_ms > txn::Xid::clock_ms_max) return false;
  if (last_ms <= local_.now.wall_ms + ahead_ms_max) return true;
  const bool may_set = local_.node->is_sure_of_time() || last_ms > txn::Xid::clock_ms_max;
  if (!may_set) return last_ms <= txn::Xid::clock_ms_max;
  if (std::exchange(time_set_in_, term) == term) return false;
  local_.node->submit(Payload(machine::encode(txn::SetTime{local_.now.wall_ms})),
                      [this](const node::CommandResult&) { time_set_in_ = Term(); });
  return false;
}

// Transfers leadership if this node is the Raft leader but cannot start its term, because its clock is
// invalid or the members have not reported theirs.
void NodeCoordinator::give_way() {
  constexpr std::uint64_t patience_ms = 5'000;
  if (local_.node->raft().leadership().role != raft::Role::leader) {
    followed_at_ms_ = local_.now.monotonic_ms;
  } else if (local_.now.monotonic_ms >= followed_at_ms_ + patience_ms) {
    hand_over();
  }
}

void NodeCoordinator::described(NodeId node, const MemberAddresses& addresses) {
  if (leading_) leading_->admin().set_addresses(node, addresses);
}

// Deadlines use the term clock, which never jumps, so the leader must step down if that clock drifts too far
// from real time. It also steps down if the system clock is skewed, because the node then knows the real time
// only while it can reach other members.
void NodeCoordinator::keep_time() {
  if (leading_->clock_is_off() || local_.node->clock_astray_ms(local_.node->self())) hand_over();
}

bool NodeCoordinator::hand_over() {
  constexpr std::uint64_t between_ms = 1'000;
  const raft::Status status = local_.node->raft().status();
  const raft::FollowerStatus* best = nullptr;
  for (const raft::FollowerStatus& follower : status.followers) {
    const bool may_lead = follower.active && status.configuration.is_voter(follower.node) &&
                          !local_.node->clock_astray_ms(follower.node);
    if (may_lead && (best == nullptr || follower.match > best->match)) best = &follower;
  }
  if (best == nullptr) return false;
  // A failed transfer times out, so it is retried periodically.
  if (handed_over_at_ms_ == 0 || local_.now.monotonic_ms >= handed_over_at_ms_ + between_ms) {
    handed_over_at_ms_ = local_.now.monotonic_ms;
    (void)local_.node->transfer_leadership(best->node);
  }
  return true;
}

bool NodeCoordinator::drain() {
  local_.draining = true;
  if (!leading_) return false;
  // Calls that wait for branches do not delay shutdown: they receive the decision when leadership ends.
  return hand_over() || leading_->transactions().open().count(txn::State::deciding) > 0;
}

Leader& NodeCoordinator::require_leader() {
  VOW_CHECK(leading_ != nullptr, "a leader-only service was requested on a node that is not the leader");
  return *leading_;
}

void NodeCoordinator::check_invariants() const {
  machine().check_invariants();
  if (leading_) leading_->check_invariants();
}

}  // namespace vow::services

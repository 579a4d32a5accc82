#include "coordinator/service/node_coordinator.h"

#include <utility>

#include "common/base/bug_injection.h"
#include "common/base/check.h"

namespace vow::services {
namespace {

// Passes an applied record to the history, with the registered transactions and the saga that it finished.
void add_change_to_history(NodeContext& local, const machine::Machine& state, const Replica::Change& change) {
  const std::uint64_t time_ms = state.decisions().time_ms();
  HistorySink& history = *local.history;

  // Skip records that had no effect. The exception is a forced rollback, which takes effect without changing
  // a decision.
  if (change.effect == machine::Effect::applied || std::holds_alternative<txn::ForceBranch>(change.command))
    history.applied(change.position.index, time_ms, change.command, change.bytes);

  for (const registered::Transaction& entry : state.registered().effect().finished)
    history.finished(change.position.index, time_ms, entry);

  if (state.finished_saga()) {
    local.recent_sagas.add(*state.finished_saga(), time_ms);
    history.ended(change.position.index, local.recent_sagas.all().front());
  }
}

}  // namespace

NodeCoordinator::NodeCoordinator(const CoordinatorOptions& options, Replica& replica, Random random)
    : options_(options), random_(random), local_(replica, options.max_history, options.max_recent_bytes) {
  local_.state_quota_bytes = options.leader.max_state_bytes;
  local_.consoles = options.consoles;
  local_.max_backup_age_ms = options.max_backup_age_ms;
  local_.call_budget = std::make_shared<CallBudget>(options.max_pending_bytes);

  replica.on_applied([this](const Replica::Change& change) {
    local_.expiry_clock.observe(local_.now.monotonic_ms, local_.machine().decisions().time_ms());
    if (std::holds_alternative<access::Record>(change.command)) publish_access_(machine().access());
    if (leader_) leader_->on_applied(change.command, change.effect);
    if (change.effect == machine::Effect::applied) status_.monitor().on_applied(change.command);
    add_change_to_history(local_, machine(), change);
  });

  replica.on_adopted([this] {
    if (!VOW_INJECTED_BUG(snapshot_keeps_old_grants)) publish_access_(machine().access());
    local_.history->skipped_to(machine().applied().index, machine().decisions().time_ms());
  });
}

void NodeCoordinator::wake(txn::ClockTime now) {
  local_.node->set_time(now);
  local_.now = {.monotonic_ms = now.monotonic_ms, .wall_ms = local_.node->wall_ms()};
  if (leader_) leader_->set_time(now);
}

void NodeCoordinator::tick() {
  local_.node->tick();
  status_.tick();
  if (const auto warning = status_.check_overload()) warn_(*warning);

  if (!leader_) {
    transfer_if_stuck();
    return;
  }
  leader_->tick();

  Ledger& ledger = leader_->ledger();
  for (const std::string& warning : limit_monitor_.check(ledger.monitored_usage(), local_.now.monotonic_ms))
    warn_(warning);
  for (const std::string& warning : ledger.saga_quota().take_warnings()) warn_(warning);

  transfer_if_clock_skewed();
}

bool NodeCoordinator::turn() {
  while (true) {
    update_leadership();
    if (leader_) leader_->pump();
    local_.node->process();

    update_leadership();
    if (!leader_) return false;
    const bool has_proposed = leader_->pump();
    if (!has_proposed) return leader_->has_more();

    // Each pump does bounded work, but every one of them may propose while the services have a backlog.
    if (local_.node->should_yield()) return true;
  }
}

void NodeCoordinator::update_leadership() {
  const raft::Leadership now = local_.node->raft().leadership();
  const bool is_raft_leader = now.role == raft::Role::leader && !local_.node->stopped();
  if (leader_ && !(is_raft_leader && now.term == leader_->term())) {
    // Callbacks may retry immediately. `leader_` is null by then, so the retries are redirected.
    const auto previous = std::exchange(leader_, nullptr);
    previous->shutdown();
  }
  if (leader_ || !is_raft_leader) return;

  // Do not serve until this leader has applied an entry of its own term. It could otherwise presume the abort
  // of a transaction whose decision it has yet to apply. Until its epoch and its clock are ready, each call
  // checks again.
  if (!prepare_epoch(now.term) && !VOW_INJECTED_BUG(responds_before_own_entry)) return;
  if (!prepare_term_clock(now.term)) return;

  VOW_CHECK(now.term.value() <= txn::Xid::max_term, "term {} does not fit an xid", now.term.value());
  ++local_.terms_led;
  if (options_.home_cluster_id != 0 && options_.home_cluster_id != machine().home_cluster_id()) {
    warn_(fmt::format(
        "ignoring cluster.home = {}: this cluster was bootstrapped with the home {}, which cannot change",
        options_.home_cluster_id, machine().home_cluster_id()));
  }

  leader_ = std::make_unique<Leader>(options_.leader, now.term, local_, Random(random_.next()));
  const NodeId self = local_.node->self();
  if (options_.own_addresses != MemberAddresses()) on_peer_addresses(self, options_.own_addresses);
}

// The epoch is an entry of the term, so all entries of earlier terms are applied before it. The first epoch
// of a cluster fixes its home, so another home is replicated before it.
bool NodeCoordinator::prepare_epoch(Term term) {
  if (machine().decisions().epochs().latest_term() == term) return true;

  // Before an entry of this term is applied, the state may be that of a new cluster although the log has
  // activated it.
  const std::uint32_t home = options_.home_cluster_id;
  if (home != 0 && machine().applied().term != term && !VOW_INJECTED_BUG(placement_before_own_entry))
    return false;

  if (epoch_term_ == term) return false;  // a proposal is pending
  epoch_term_ = term;

  const auto epoch = static_cast<std::uint32_t>(random_.below(txn::Xid::max_epoch + 1));
  machine::Command command = txn::BeginEpoch{.term = term, .epoch = epoch};
  if (home != 0 && home != machine().home_cluster_id() && machine().decisions().epochs().terms().empty())
    command = machine::Placement{.home_cluster_id = home, .drained = true};
  local_.node->submit(Payload(machine::encode(command)),
                      [this](const node::CommandResult&) { epoch_term_ = Term(); });
  return false;
}

// A term's clock starts no earlier than the last timestamp in the log. A timestamp far in the future comes
// from a wrong clock, so the log's time is reset first. A node whose own time is unreliable continues from
// the timestamp.
bool NodeCoordinator::prepare_term_clock(Term term) {
  constexpr std::uint64_t max_ahead_ms = 3'600'000;
  const std::uint64_t last_ms = machine().decisions().time_ms();

  if (!local_.node->knows_time()) return false;
  local_.now.wall_ms = local_.node->wall_ms();  // peers may have reported their clocks during this iteration
  if (local_.now.wall_ms > txn::Xid::max_clock_ms) return false;
  if (last_ms <= local_.now.wall_ms + max_ahead_ms) return true;

  const bool can_reset = local_.node->is_time_reliable() || last_ms > txn::Xid::max_clock_ms;
  if (!can_reset) return last_ms <= txn::Xid::max_clock_ms;

  if (time_reset_term_ == term) return false;  // a proposal is pending
  time_reset_term_ = term;
  local_.node->submit(Payload(machine::encode(txn::ResetTime{local_.now.wall_ms})),
                      [this](const node::CommandResult&) { time_reset_term_ = Term(); });
  return false;
}

// Transfers leadership if this node is the Raft leader but cannot start its term, because its clock is
// invalid or the members have not reported theirs.
void NodeCoordinator::transfer_if_stuck() {
  constexpr std::uint64_t timeout_ms = 5'000;
  if (local_.node->raft().leadership().role != raft::Role::leader) {
    last_follower_ms_ = local_.now.monotonic_ms;
  } else if (local_.now.monotonic_ms >= last_follower_ms_ + timeout_ms) {
    transfer_leadership();
  }
}

void NodeCoordinator::on_peer_addresses(NodeId node, const MemberAddresses& addresses) {
  if (leader_) leader_->admin().set_addresses(node, addresses);
}

Result<void, JoinError> NodeCoordinator::on_join_request(const JoinRequest& request) {
  if (!leader_) return Failure{JoinError{.message = "the leader has changed", .is_transient = true}};
  return leader_->membership().admit(request, [](const node::CommandResult&) {});
}

// Deadlines use the term clock, which never jumps, so the leader must step down if that clock drifts too far
// from real time. It also steps down if the system clock is skewed, because the node then knows the real time
// only while it can reach other members.
void NodeCoordinator::transfer_if_clock_skewed() {
  if (leader_->clock_has_drifted() || local_.node->clock_skew_ms(local_.node->self())) transfer_leadership();
}

bool NodeCoordinator::transfer_leadership() {
  constexpr std::uint64_t retry_interval_ms = 1'000;

  // Choose the eligible follower whose log is the most up to date.
  const raft::Status status = local_.node->raft().status();
  const raft::FollowerStatus* best = nullptr;
  for (const raft::FollowerStatus& follower : status.followers) {
    const bool is_eligible = follower.active && status.configuration.is_voter(follower.node) &&
                             !local_.node->clock_skew_ms(follower.node);
    if (is_eligible && (best == nullptr || follower.match > best->match)) best = &follower;
  }
  if (best == nullptr) return false;

  // A failed transfer times out, so it is retried periodically.
  if (last_transfer_ms_ == 0 || local_.now.monotonic_ms >= last_transfer_ms_ + retry_interval_ms) {
    last_transfer_ms_ = local_.now.monotonic_ms;
    (void)local_.node->transfer_leadership(best->node);
  }
  return true;
}

bool NodeCoordinator::drain() {
  local_.draining = true;
  if (!leader_) return false;
  // Calls that wait for branches do not delay shutdown: they receive the decision when leadership ends.
  return transfer_leadership() || leader_->transactions().open().count(txn::State::deciding) > 0;
}

Leader& NodeCoordinator::require_leader() {
  VOW_CHECK(leader_ != nullptr, "a leader-only service was requested on a node that is not the leader");
  return *leader_;
}

void NodeCoordinator::check_invariants() const {
  machine().check_invariants();
  if (leader_) leader_->check_invariants();
}

}  // namespace vow::services

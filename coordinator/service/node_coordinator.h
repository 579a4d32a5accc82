// The coordinator of a node: the replicated state, plus a Leader while the node is the leader.
//
//            elected, and the first epoch of its term is applied
//   follower ────────────────────────────────────────────────▶ leader
//            ◀────────────────────────────────────────────────
//            the term changes, or the node steps down
//
// The owner (the loop or the simulator) calls wake() before passing events to the node, tick() periodically,
// and turn() after passing all events.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "common/base/log_line.h"
#include "coordinator/service/coordinator.h"
#include "coordinator/service/leader/leader.h"
#include "coordinator/service/status/status_service.h"
#include "coordinator/service/txn/follower_txn_service.h"

namespace vow::services {

struct CoordinatorOptions {
  LeaderOptions leader;
  MemberAddresses own_addresses;
  std::uint32_t home_cluster_id = 0;  // for a new cluster; 0 makes it its own home
  std::vector<wire::ConsoleLink> consoles{};
  std::size_t max_history = 100'000;
  std::size_t max_recent_bytes = 128u << 20;  // of the finished transactions and sagas in memory
  std::size_t max_pending_bytes = CallBudget::default_bytes;
  std::uint64_t max_backup_age_ms = 0;  // 0 if backups are not monitored
};

class NodeCoordinator final : public Coordinator {
 public:
  NodeCoordinator(const CoordinatorOptions& options, Replica& replica, Random random);
  // Sets the node that hosts the replica. Must be called first.
  void attach(node::Node& node) { local_.node = &node; }

  // These setters must be called before the loop starts.
  void set_own_addresses(const MemberAddresses& addresses) { options_.own_addresses = addresses; }
  void set_http_step_client(HttpStepClient& client) { options_.leader.http_step_client = &client; }
  void set_history(HistorySink& history) { local_.history = &history; }
  // Sets the callback for warnings to log. It runs on the loop.
  void on_warning(LogSink warn) { warn_ = std::move(warn); }
  // Sets the callback for the log line of each membership change that this node starts. It runs on the loop.
  void on_membership_change(LogSink log) { local_.log_membership = std::move(log); }
  // Enables debug messages. The callback runs on the loop.
  void on_debug(LogSink log) { local_.log_debug = std::move(log); }
  // Passes the grants and tokens to `publish` now, and after each change before the change is acknowledged.
  using AccessCallback = std::function<void(const std::shared_ptr<const access::AccessTable>&)>;
  void on_access_changed(AccessCallback publish) {
    publish_access_ = std::move(publish);
    publish_access_(machine().access());
  }

  void wake(txn::ClockTime now);
  void tick();
  // Runs the node until it is idle or its slice is over. Returns true if the services have more work, in
  // which case the caller should call again without waiting for an event.
  bool turn();
  // Returns the delay after which the caller should call wake() and turn() even without an event or a tick.
  [[nodiscard]] std::optional<std::uint64_t> timer_delay_ms() const {
    return leader_ ? leader_->timer_delay_ms() : std::nullopt;
  }
  // Handles a peer's announcement of its addresses.
  void on_peer_addresses(NodeId node, const MemberAddresses& addresses);
  void set_peer_health(PeerHealth health) { local_.peers = std::move(health); }
  // Sets the size of the heap as the allocator measures it (LeaderOptions::max_heap_bytes). Thread-safe.
  void set_heap_bytes(std::size_t bytes) { local_.heap_bytes.store(bytes, std::memory_order_relaxed); }
  // Handles an empty node's request to join. Success means that its admission has been proposed.
  [[nodiscard]] Result<void, JoinError> on_join_request(const JoinRequest& request);
  // Prepares for shutdown: rejects new work and transfers leadership. Returns true while a transfer is
  // pending or a decision is being replicated.
  bool drain();

  TxnApi& transactions() override {
    if (leader_) return leader_->router();
    return follower_transactions_;
  }
  StatusService& status() override { return status_; }
  SessionApi& sessions() override { return require_leader().sessions(); }
  RegisteredApi& registered() override { return require_leader().registered(); }
  SagaApi& sagas() override { return require_leader().sagas(); }
  SagaStartApi& saga_starts() override { return require_leader().saga_starts(); }
  LockApi& locks() override { return require_leader().locks(); }
  HoldApi& holds() override { return require_leader().holds(); }
  AdminApi& admin() override { return require_leader().admin(); }
  RestoreApi& restore() override { return require_leader().restore(); }
  AccessApi& access() override { return require_leader().access(); }
  bool is_leader() const override { return leader_ != nullptr; }
  Error not_leader_error() const override { return local_.not_leader_error(); }
  std::string describe_overload() const override {
    return leader_ ? leader_->ledger().last_rejection().message : std::string();
  }
  std::shared_ptr<const txn::Refusal> find_refusal(const txn::Xid& xid) const override {
    return leader_ ? std::as_const(*leader_).transactions().find_refusal(xid) : nullptr;
  }
  MemberAddresses leader() const override { return local_.leader(); }
  std::map<NodeId, MemberAddresses> members() const override { return machine().members(); }
  const node::Node& node() const override { return *local_.node; }

  [[nodiscard]] const StatusService& status() const { return status_; }
  // Returns the budget that the front ends charge. Thread-safe.
  [[nodiscard]] const std::shared_ptr<CallBudget>& call_budget() const { return local_.call_budget; }
  [[nodiscard]] const Leader* leader_state() const { return leader_.get(); }
  [[nodiscard]] const machine::Machine& machine() const { return local_.machine(); }
  void check_invariants() const;

 private:
  [[nodiscard]] Leader& require_leader();
  void update_leadership();
  // Returns true once the first epoch of a new term is applied.
  [[nodiscard]] bool prepare_epoch(Term term);
  // Returns true once the clock of a new term can start.
  [[nodiscard]] bool prepare_term_clock(Term term);
  void transfer_if_stuck();
  void transfer_if_clock_skewed();
  // Transfers leadership to the most up-to-date voter. Returns false if there is no candidate.
  bool transfer_leadership();

  CoordinatorOptions options_;
  Random random_;
  NodeContext local_;
  std::unique_ptr<Leader> leader_;
  FollowerTxnService follower_transactions_{local_};
  StatusService status_{local_, leader_};
  std::uint64_t last_transfer_ms_ = 0;
  std::uint64_t last_follower_ms_ = 0;  // last time this node was seen not to be the leader
  Term time_reset_term_;                // term of the pending ResetTime proposal, if any
  Term epoch_term_;                     // term of the pending proposal of a first epoch, if any
  LimitMonitor limit_monitor_;
  LogSink warn_ = [](const LogLine&) {};
  AccessCallback publish_access_ = [](const auto&) {};
};

}  // namespace vow::services

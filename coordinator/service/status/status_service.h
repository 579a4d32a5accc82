// Serves views, metrics and readiness checks on every node, whether leader or follower.
#pragma once

#include <functional>
#include <memory>

#include "coordinator/service/leader/leader.h"
#include "coordinator/service/restore/backup_export.h"
#include "coordinator/service/status/monitor.h"

namespace vow::services {

// A TLS certificate of this node. Times are in milliseconds since the Unix epoch.
struct CertificateStatus {
  std::string kind;  // "node" or "authority"
  std::uint64_t renewal_ms = 0;
  std::uint64_t expiry_ms = 0;
};

// Work budget for one list, which is built on the loop. Scanning a transaction or branch costs 1.
inline constexpr std::size_t max_list_cost = 500'000;

class StatusService final : public StatusApi {
 public:
  // `leader` is null whenever the node is not the leader. Both arguments must outlive this object.
  StatusService(const NodeContext& local, const std::unique_ptr<Leader>& leader)
      : local_(local), leader_(leader) {}

  Page<TransactionInfo> list_transactions(const TransactionFilter& filter) const override;
  std::optional<TransactionInfo> show(const txn::Xid& xid) const override;
  Page<SagaInfo> list_sagas(const SagaFilter& filter) const override;
  std::optional<SagaInfo> show(const sagas::SagaId& id) const override;
  Page<wire::LockInfo> list_locks(const wire::ListLocksRequest& request) const override;
  std::vector<wire::RowLockInfo> list_row_locks(const wire::ListLocksRequest& request) const override;
  std::vector<SessionInfo> list_sessions() const override;
  std::vector<ResourceInfo> list_resources() const override;
  void search(const wire::SearchHistoryRequest& request, HistoryCallback done) override {
    local_.history->search(request, std::move(done));
  }
  void save_snapshot(const wire::SaveSnapshotRequest&, Callback<wire::SnapshotInfo> done) override {
    services::save_snapshot(local_, std::move(done));
  }
  void read_snapshot(const wire::ReadSnapshotRequest& request, Callback<wire::SnapshotData> done) override {
    services::read_snapshot(local_, request, std::move(done));
  }
  void await_status(const wire::StatusRequest& request, Callback<wire::Status> done) override {
    monitor_.await(request, local_.now, std::move(done));
  }
  wire::ListSamplesResponse samples(const wire::ListSamplesRequest& request) const override {
    return monitor_.time_series().between(static_cast<std::uint64_t>(request.since_ms), local_.now.wall_ms);
  }
  std::vector<Metric> metrics() const override;
  void describe_cluster(wire::ClusterInfo& cluster) const override;
  std::vector<Check> checks() const override;

  // Returns the resources for findings and metrics. Failing commands that have a finding of their own are
  // left out, so that an unknown XA branch, which is retried for hours, does not make its resource look
  // broken.
  [[nodiscard]] std::vector<ResourceInfo> monitored_resources() const;

  void tick();
  // Notes calls that the front ends have rejected or cut short. Returns a warning, at a limited rate.
  [[nodiscard]] std::optional<std::string> check_overload();
  // Returns the cause of an overload in the last few seconds, or an empty string.
  [[nodiscard]] const std::string& overload_cause() const { return overload_.cause; }
  // Sets the callback for when the disk hangs, fills up or recovers.
  void on_disk_changed(std::function<void(const Check&)> notify) { disk_changed_ = std::move(notify); }

  void set_certificates(std::function<std::vector<CertificateStatus>()> source) {
    certificates_ = std::move(source);
  }
  [[nodiscard]] std::vector<CertificateStatus> certificates() const { return certificates_(); }
  [[nodiscard]] std::uint64_t wall_ms() const { return local_.now.wall_ms; }

  // Returns the time since the latest recorded backup, or else since the latest restore, or else since 1970.
  [[nodiscard]] std::uint64_t backup_age_ms() const;
  // Returns 0 if backups are not monitored.
  [[nodiscard]] std::uint64_t max_backup_age_ms() const { return local_.max_backup_age_ms; }

  [[nodiscard]] const PeerHealth& peers() const { return local_.peers; }
  [[nodiscard]] std::uint64_t memory_budget_bytes() const {
    return node().memory_budget_bytes(node().self());
  }
  [[nodiscard]] std::size_t state_quota_bytes() const { return local_.state_quota_bytes; }
  // Returns the usage of the state quota, which on the leader includes the transactions in progress.
  [[nodiscard]] std::size_t state_bytes() const {
    return leader_ ? leader_->ledger().usage(Limit::state).used : machine().bytes();
  }

  [[nodiscard]] Monitor& monitor() { return monitor_; }
  [[nodiscard]] const Leader* leader_state() const { return leader_.get(); }
  [[nodiscard]] const node::Node& node() const { return *local_.node; }
  [[nodiscard]] const machine::Machine& machine() const { return local_.machine(); }

 private:
  [[nodiscard]] const SagaService* saga_service() const { return leader_ ? &leader_->sagas() : nullptr; }
  void add_finished(PageBuilder<TransactionInfo>& page, const TransactionFilter& filter) const;
  // Returns the view of a transaction without the reports of recovery scans, which are too costly for a list.
  [[nodiscard]] std::optional<TransactionInfo> show_recorded(const txn::Xid& xid) const;
  [[nodiscard]] std::optional<TransactionInfo> show_native(const txn::Xid& xid) const;
  // Returns the oldest matching registered transactions that are unfinished (registered_status.cc).
  [[nodiscard]] std::vector<txn::Xid> find_oldest_registered(const TransactionFilter& filter) const;
  [[nodiscard]] std::optional<TransactionInfo> show_registered(const txn::Xid& xid) const;
  void add_leader_metrics(std::vector<Metric>& result) const;
  void add_delivery_metrics(std::vector<Metric>& result) const;
  void update_disk_health();
  [[nodiscard]] Check check_disk() const;
  [[nodiscard]] Check check_clock() const;

  const NodeContext& local_;
  const std::unique_ptr<Leader>& leader_;
  Monitor monitor_{*this};
  std::function<void(const Check&)> disk_changed_ = [](const Check&) {};
  struct {
    std::string cause;
    std::uint64_t count = 0;
    std::uint64_t clear_at_ms = 0;
    std::uint64_t next_warning_ms = 0;
  } overload_;
  std::function<std::vector<CertificateStatus>()> certificates_ = [] {
    return std::vector<CertificateStatus>();
  };
  bool disk_healthy_ = true;
  // The current wait for the disk, which ends when a write completes or the node becomes idle.
  struct {
    std::uint64_t since_ms = 0;
    bool is_for_snapshot = false;
  } disk_wait_;
};

}  // namespace vow::services

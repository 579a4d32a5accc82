// Serves views, metrics and readiness checks on every node, whether leader or follower.
#pragma once

#include <functional>
#include <memory>

#include "coordinator/service/leader/leader.h"
#include "coordinator/service/status/monitor.h"

namespace vow::services {

class StatusService final : public StatusApi {
 public:
  // `leader` is null whenever the node is not the leader. Both arguments must outlive this object.
  StatusService(const NodeContext& local, const std::unique_ptr<Leader>& leading)
      : local_(local), leading_(leading) {}

  std::vector<TransactionShown> list_transactions(const TransactionFilter& filter) const override;
  std::optional<TransactionShown> show(const txn::Xid& xid) const override;
  std::vector<SagaShown> list_sagas(const SagaFilter& filter) const override;
  std::optional<SagaShown> show(const sagas::SagaId& saga) const override;
  std::vector<wire::LockShown> list_locks(const wire::ListLocks& request) const override;
  std::vector<SessionShown> list_sessions() const override;
  std::vector<ResourceShown> list_resources() const override;
  void search(const wire::SearchHistory& about, HistoryDone done) override {
    local_.history->search(about, std::move(done));
  }
  void await_status(const wire::AwaitStatus& request, Done<wire::Status> done) override {
    monitor_.await(request, local_.now, std::move(done));
  }
  wire::Samples samples(const wire::ListSamples& request) const override {
    return monitor_.last_hour().between(static_cast<std::uint64_t>(request.since_ms), local_.now.wall_ms);
  }
  std::vector<Metric> metrics() const override;
  std::vector<Check> checks() const override;

  void tick();
  // Sets the callback for when the disk hangs, fills up or recovers.
  void on_disk_changed(std::function<void(const Check&)> notify) { disk_changed_ = std::move(notify); }

  [[nodiscard]] Monitor& monitor() { return monitor_; }
  [[nodiscard]] const Leader* leading() const { return leading_.get(); }
  [[nodiscard]] const node::Node& node() const { return *local_.node; }
  [[nodiscard]] const machine::Machine& machine() const { return local_.machine(); }

 private:
  [[nodiscard]] const SagaService* saga_service() const { return leading_ ? &leading_->sagas() : nullptr; }
  void add_metrics_of_leader(std::vector<Metric>& all) const;
  void look_at_disk();
  [[nodiscard]] Check check_disk() const;
  [[nodiscard]] Check check_clock() const;

  const NodeContext& local_;
  const std::unique_ptr<Leader>& leading_;
  Monitor monitor_{*this};
  std::function<void(const Check&)> disk_changed_ = [](const Check&) {};
  bool disk_works_ = true;
  std::uint64_t disk_worked_at_ms_ = 0;  // the last time that no write was pending
};

}  // namespace vow::services

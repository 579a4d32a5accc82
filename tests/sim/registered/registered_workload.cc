#include "tests/sim/registered/registered_workload.h"

#include <fmt/format.h>

#include "tests/sim/coordinator/operator.h"
#include "tests/sim/coordinator/program.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

std::vector<Client*> RegisteredWorkload::start(const Client::Environment& env,
                                               const Client::Timeouts& timeouts, Registry& registry,
                                               NodeId last_process) {
  const std::size_t store_count = random_.between(1, 3);
  for (std::size_t index = 0; index < store_count; ++index)
    stores_.push_back(std::make_unique<BranchStore>(checker_, index, random_.between(2, 8)));
  const Application::Shared shared{checker_, registry, stores_, draw_behavior()};
  std::vector<Client*> processes;
  for (std::uint64_t left = random_.between(3, 6); left > 0; --left) {
    last_process = last_process.next();
    applications_.push_back(std::make_unique<Application>(env, last_process, fmt::format("app{}", left % 2),
                                                          timeouts, shared, random_.fork()));
    processes.push_back(applications_.back().get());
  }
  schedule_operator(env.cluster);
  schedule_stale_queries(env.cluster);
  return processes;
}

Application::Behavior RegisteredWorkload::draw_behavior() {
  Application::Behavior behavior;
  behavior.think_time = random_.between(20, 400) * millisecond;
  behavior.work_time = random_.between(1, 60) * millisecond;
  behavior.max_timeout_ms = static_cast<std::uint32_t>(random_.between(1'000, 8'000));
  behavior.give_up = random_.chance(0.6) ? 0.1 : 0;
  behavior.linger = random_.chance(0.5) ? 0.08 : 0;
  behavior.ignore_failure = random_.chance(0.5) ? 0.5 : 0;
  behavior.fail_command = random_.chance(0.5) ? 0.15 : 0;
  behavior.change_row = world_.options.has_fault(Chaos::stuck_branch) ? 0.05 : 0;
  return behavior;
}

void RegisteredWorkload::restored(services::Replica& replica) {
  for (const registered::Register& branch : checker_.restored(replica)) {
    for (const auto& store : stores_) {
      if (store->resource() == branch.resource)
        store->finish_manually({branch.xid, branch.branch_id}, *checker_.outcome(branch.xid));
    }
  }
}

void RegisteredWorkload::settle() {
  for (const auto& process : applications_) process->settle();
  for (const auto& store : stores_) store->repair_all();
}

std::vector<std::string> RegisteredWorkload::resources() const {
  std::vector<std::string> names;
  for (const auto& store : stores_) names.push_back(store->resource());
  return names;
}

std::optional<std::string> RegisteredWorkload::pending_work() const {
  for (const auto& process : applications_) {
    if (!process->is_finished()) return fmt::format("{} waits for its transactions", process->name());
  }
  for (const auto& store : stores_) {
    const std::vector<BranchRef> pending = store->pending();
    if (!pending.empty())
      return fmt::format("{} is pending in {}", brief(pending.front()), store->resource());
  }
  return std::nullopt;
}

void RegisteredWorkload::schedule_operator(Cluster& cluster) {
  world_.clock.after(jitter(random_, 1'500 * millisecond), [this, &cluster] {
    for (const auto& store : stores_) finish_orphans(*store);
    if (Host* leader = cluster.leader()) {
      call_if_leader(*leader, [this](services::NodeCoordinator& coordinator) {
        resolve_in_doubt(coordinator);
        for (const auto& store : stores_) unblock(coordinator, *store);
      });
    }
    schedule_operator(cluster);
  });
}

// The admin always finds the true outcome, but sometimes only after the deadline has passed.
void RegisteredWorkload::resolve_in_doubt(services::NodeCoordinator& leader) {
  std::vector<txn::Xid> xids;
  leader.machine().registered().for_each_after({}, [&](const registered::Transaction& transaction) {
    if (transaction.state == registered::State::in_doubt && random_.chance(0.6))
      xids.push_back(transaction.xid);
    return true;
  });
  for (const txn::Xid& xid : xids) {
    wire::ForceOutcomeRequest request;
    request.xid = to_string(xid);
    request.committed = *checker_.outcome(xid);
    leader.restore().force_outcome(request, [xid](const Result<void, services::Error>& result) {
      if (!result && result.error().code == services::Code::invalid)
        throw Violation("an admin can resolve every transaction that is in doubt",
                        brief(xid) + ": " + result.error().message);
    });
  }
}

// Either repairs the changed row and requests a retry, or undoes the branch manually and forces it.
void RegisteredWorkload::unblock(services::NodeCoordinator& leader, BranchStore& store) {
  for (const BranchRef& ref : store.take_reported()) {
    world_.record_event(Rare::rollback_blocked_by_row);
    if (random_.chance(0.5)) {
      store.repair(ref);
      (void)leader.admin().retry(ref.xid);
      continue;
    }
    store.finish_manually(ref, false);
    leader.transactions().force_branch(to_force_request(ref.xid, std::to_string(ref.id), false),
                                       [](const Result<void, services::Error>&) {});
  }
}

// Only an XA branch that was reported as unknown can outlive its transaction. `vow doctor --orphans` finds it.
void RegisteredWorkload::finish_orphans(BranchStore& store) {
  for (const BranchRef& ref : store.pending()) {
    if (checker_.is_finished(ref.xid)) store.finish_manually(ref, *checker_.outcome(ref.xid));
  }
}

// Clients rarely reach a deposed leader in the short time before it steps down.
void RegisteredWorkload::schedule_stale_queries(Cluster& cluster) {
  world_.clock.after(jitter(random_, 100 * millisecond), [this, &cluster] {
    for (Host* host : cluster.hosts()) {
      if (!host->is_leader() || host == cluster.leader()) continue;
      const BranchStore& store = *stores_[random_.below(stores_.size())];
      const registered::Register query{.resource = store.resource(), .row_hashes = store.pick_rows(random_)};
      call_if_leader(*host, [this, query, sent_at = checker_.now()](services::NodeCoordinator& coordinator) {
        world_.record_event(Rare::rows_queried_at_deposed_leader);
        query_rows_and_check(checker_, coordinator, query, sent_at, [](const auto&) {});
      });
    }
    schedule_stale_queries(cluster);
  });
}

}  // namespace vow::sim::coordinator

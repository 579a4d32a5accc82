#include "tests/sim/snapshot_hold/hold_workload.h"

#include <algorithm>
#include <utility>

#include "tests/sim/coordinator/operator.h"
#include "tests/sim/coordinator/program.h"

namespace vow::sim::coordinator {

using services::NodeCoordinator;

void HoldWorkload::start(Cluster& cluster, std::vector<Database*> databases,
                         std::vector<std::string> seata_resources) {
  cluster_ = &cluster;
  databases_ = std::move(databases);
  resources_ = std::move(seata_resources);
  for (const Database* database : databases_) resources_.push_back(database->resource());

  think_time_ = random_.between(100, 1'000) * millisecond;
  snapshot_time_ = random_.between(1, 20) * millisecond;
  schedule_requests();
  schedule_stale_requests();
}

void HoldWorkload::call(NodeId node, const std::function<void(NodeCoordinator&)>& action) {
  if (Host* host = cluster_->host(node)) call_if_leader(*host, action);
}

void HoldWorkload::schedule_requests() {
  world_.clock.after(jitter(random_, think_time_), [this] {
    if (settling_) return;
    if (const Host* leader = cluster_->leader()) {
      acquire(leader->id(), draw_resources(), static_cast<std::int32_t>(random_.below(2'000)));
      query_completions(leader->id());
      if (random_.chance(0.3)) prepare_late_branch(leader->id());
    }
    schedule_requests();
  });
}

// Clients rarely reach a deposed leader in the short time before it steps down. Its commits cannot finish, so
// it grants a hold only on a resource without any.
void HoldWorkload::schedule_stale_requests() {
  world_.clock.after(jitter(random_, 50 * millisecond), [this] {
    if (settling_) return;
    for (const Host* host : cluster_->hosts()) {
      if (!host->is_leader() || host == cluster_->leader()) continue;
      acquire(host->id(), random_.chance(0.5) ? draw_resources() : std::vector<std::string>{"idle"}, 0);
      query_completions(host->id());
    }
    schedule_stale_requests();
  });
}

void HoldWorkload::on_leader_ready(NodeId leader) {
  // The leader is within an iteration of its loop.
  world_.clock.after(0, [this, leader] {
    if (settling_ || cluster_ == nullptr) return;
    acquire(leader, resources_, 2'000);
    query_completions(leader);
  });
}

std::vector<std::string> HoldWorkload::draw_resources() {
  std::vector<std::string> chosen{resources_[random_.below(resources_.size())]};
  for (const std::string& resource : resources_) {
    if (resource != chosen.front() && random_.chance(0.5)) chosen.push_back(resource);
  }
  return chosen;
}

void HoldWorkload::acquire(NodeId node, std::vector<std::string> resources, std::int32_t wait_ms) {
  const auto reader = std::make_shared<Reader>();
  reader->node = node;
  reader->request.resources = std::move(resources);
  reader->request.limit_ms =
      static_cast<std::int32_t>(random_.chance(0.05) ? 1'500 : random_.between(30, 400));
  reader->request.wait_ms = wait_ms;
  reader->request.allow_unknown = true;

  call(node, [this, reader](NodeCoordinator& coordinator) {
    const auto on_response = [this, reader,
                              &coordinator](const Result<wire::Hold, services::Error>& granted) {
      if (!granted) return;
      reader->term = coordinator.leader_state()->term();
      reader->hold = *granted;
      world_.trace.line("node {} granted hold {}", reader->node.value(), reader->hold.hold);

      if (random_.chance(0.05)) return;  // the holder dies
      world_.clock.after(0, [this, reader] { commit_late_branch(*reader); });
      open_next_snapshot(reader);
    };
    coordinator.holds().acquire_hold(reader->request, on_response);
  });
}

void HoldWorkload::open_next_snapshot(const ReaderPtr& reader) {
  // A stalled reader outlasts its hold, and perhaps its leader.
  const Time delay = random_.chance(0.02) ? jitter(random_, second) : random_.below(snapshot_time_);
  world_.clock.after(delay, [this, reader] {
    const std::vector<std::string>& resources = reader->request.resources;
    if (reader->snapshots.size() == resources.size()) {
      release(reader);
      if (random_.chance(0.1)) release(reader);
      return;
    }

    reader->snapshots.push_back(checker_.take_snapshot(resources[reader->snapshots.size()]));
    open_next_snapshot(reader);
  });
}

void HoldWorkload::release(const ReaderPtr& reader) {
  const auto on_response = [this, reader, released = checker_.prefix()](
                               const Result<wire::ReleaseHoldResponse, services::Error>& response) {
    if (!response) return;
    world_.trace.line("hold {} was released: {}", reader->hold.hold,
                      response->intact ? std::string("intact") : response->reason);
    world_.record_event(response->intact ? Rare::hold_intact : Rare::hold_not_intact);
    if (response->intact) checker_.check_intact(reader->hold, reader->term, reader->snapshots, released);
  };

  wire::ReleaseHoldRequest request;
  request.hold = reader->hold.hold;
  call(reader->node, [request, on_response](NodeCoordinator& coordinator) {
    coordinator.holds().release_hold(request, on_response);
  });
}

// A transaction that is never committed rolls back at its deadline, and recovery then finds its branch.
void HoldWorkload::prepare_late_branch(NodeId leader) {
  Database* const database = databases_[random_.below(databases_.size())];
  const auto on_begun = [this, database](const Result<wire::BeginResponse, services::Error>& begun) {
    if (!begun) return;
    const BranchKey key{*txn::parse_xid(begun->xid), {*txn::BranchName::parse("late"), txn::Nonce(1)}};
    Row row;
    row.since = world_.clock.now();
    database->prepare(key, row,
                      [this, key, database] { late_branch_ = LateBranch{key, database->resource()}; });
  };

  call(leader, [on_begun](NodeCoordinator& coordinator) {
    wire::BeginRegisteredRequest request;
    request.timeout_ms = 5'000;
    request.application = "reader";
    coordinator.registered().begin_registered(request, on_begun);
  });
}

// Sends the vote and the commit together, so that the commit is proposed before the transaction has a branch
// on a held resource. It escapes the queue, and must break the hold.
void HoldWorkload::commit_late_branch(const Reader& reader) {
  if (!late_branch_ || std::ranges::count(reader.request.resources, late_branch_->resource) == 0) return;

  const LateBranch late = *std::exchange(late_branch_, std::nullopt);
  call(reader.node, [this, late](NodeCoordinator& coordinator) {
    world_.record_event(Rare::commit_raced_with_hold);
    const txn::Vote vote{late.key.xid, late.key.preparation, late.resource, txn::VoteKind::prepared, {}, 0};
    const auto ignore = [](const txn::Response&) {};
    (void)coordinator.transactions().vote(vote, [&]() -> services::OutcomeCallback { return ignore; });
    coordinator.transactions().commit({late.key.xid, {}, 0}, ignore);
  });
}

void HoldWorkload::query_completions(NodeId node) {
  const std::vector<txn::Xid> xids = checker_.recent_commits(30);
  wire::CompletionRequest request;
  for (const txn::Xid& xid : xids) request.xids.push_back(to_string(xid));

  const auto on_response = [this, xids](const Result<wire::CompletionResponse, services::Error>& response) {
    for (std::size_t index = 0; response && index < xids.size(); ++index) {
      if (response->results.at(index) == wire::Completion::complete)
        checker_.check_complete(xids[index]);
      else
        world_.record_event(Rare::commit_incomplete);
    }
  };
  call(node, [request, on_response](NodeCoordinator& coordinator) {
    coordinator.transactions().completions(request, on_response);
  });
}

}  // namespace vow::sim::coordinator

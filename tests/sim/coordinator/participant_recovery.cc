// Recovery: periodic scans of the database, whose branches are resolved by the production rules of `reconcile`.
#include <algorithm>

#include <fmt/format.h>

#include "common/types/prepared_name.h"
#include "coordinator/service/node_coordinator.h"
#include "tests/sim/coordinator/participant.h"
#include "tests/sim/coordinator/recovery_checker.h"

namespace vow::sim::coordinator {

void Participant::schedule_recovery() {
  after(jitter(random_, behavior_.in_doubt_timeout), [this] {
    drop_stale_branches();
    if (is_stateless()) return schedule_recovery();

    repeat_enlistments();
    std::vector<BranchKey> found = database_.prepared();
    for (const BranchKey& key : found) {
      if (world_.clock.now() >= database_.find(key)->since + behavior_.in_doubt_timeout)
        maybe_repeat_vote(key);
    }
    // The rows of steps are never deleted, so a few recent ones stand for all.
    const std::vector<BranchKey> steps = is_agent() ? std::vector<BranchKey>() : database_.recent_steps(3);
    found.insert(found.end(), steps.begin(), steps.end());
    send_scan_page(std::move(found), 1);
    schedule_recovery();
  });
}

wire::FoundBranch Participant::describe(const BranchKey& key) const {
  wire::FoundBranch found;
  found.name = to_string(key.xid);
  if (key.preparation.branch.is_saga_step()) {
    found.state = wire::FoundState::finished;
    return found;
  }
  found.name =
      txn::format_prepared_name(found.name, key.preparation.branch.view(), key.preparation.nonce.value());
  if (const Row* row = database_.find(key))
    found.age_ms = static_cast<std::int64_t>((world_.clock.now() - row->since) / millisecond);
  if (database_.is_stuck(key)) found.error = "the branch is stuck";
  return found;
}

void Participant::send_scan_page(std::vector<BranchKey> remaining, std::int32_t page) {
  const auto size =
      static_cast<std::ptrdiff_t>(std::min<std::size_t>(remaining.size(), random_.between(1, 30)));
  const std::vector<BranchKey> keys(remaining.begin(), remaining.begin() + size);
  remaining.erase(remaining.begin(), remaining.begin() + size);
  services::ReconcileRequest request;
  request.scan.resource = database_.resource();
  request.scan.process = name();
  if (is_agent()) request.scan.__set_is_agent(true);
  request.scan.page = page;
  request.scan.has_more = !remaining.empty();
  request.scan.min_age_ms = static_cast<std::int64_t>(behavior_.in_doubt_timeout / millisecond);
  for (const BranchKey& key : keys) request.scan.branches.push_back(describe(key));

  using Response = Result<wire::ReconcileResponse, services::Error>;
  const NodeId to = pick_target();
  send_request<Response>(
      to, timeouts_.request,
      [this, to, keys, request](services::NodeCoordinator& coordinator,
                                const std::function<void(Response)>& respond) {
        respond(reconcile_and_check(checker_, to, coordinator, request, keys));
      },
      [this, keys, remaining, page](const std::optional<Response>& response) {
        if (!response || !response->ok()) return;
        for (std::size_t i = 0; i < keys.size(); ++i)
          execute_resolution(keys[i], response->value().resolutions.at(i));
        if (!remaining.empty()) send_scan_page(remaining, page + 1);
      });
}

void Participant::execute_resolution(const BranchKey& key, const wire::BranchResolution& resolution) {
  const txn::Response outcome{static_cast<txn::Verdict>(resolution.verdict),
                              static_cast<txn::Reason>(resolution.reason)};
  if (maybe_roll_back_wrongly(key, outcome)) return;
  switch (resolution.action) {
    case wire::RecoveryAction::commit:
      world_.record_event(Rare::recovery_committed);
      return finish(key, true);
    case wire::RecoveryAction::rollback:
      world_.record_event(Rare::recovery_rolled_back);
      return finish(key, false);
    case wire::RecoveryAction::needs_operator:
      return handle_outcome(key, outcome);
    case wire::RecoveryAction::delete_rows:
      return world_.record_event(Rare::recovery_released_saga_rows);
    case wire::RecoveryAction::keep:
      return;
  }
}

}  // namespace vow::sim::coordinator

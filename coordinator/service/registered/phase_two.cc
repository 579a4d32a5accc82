#include "coordinator/service/registered/phase_two.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "coordinator/service/registered/registered_view.h"
#include "coordinator/service/txn/txn_view.h"
#include "coordinator/service/types/routes.h"

namespace vow::services {
namespace {

WorkKey command_key(const registered::Branch& branch) {
  if (branch.preparation) return *branch.preparation;
  return RegisteredKey{branch.branch_id};
}

bool is_committed(const registered::Transaction& entry, const registered::Branch& branch) {
  return entry.state == registered::State::committing && branch.withdrawal == registered::Withdrawal::none;
}

// Returns whether the changes of a branch become visible only in phase two. AT and saga annotation branches
// have committed theirs in phase one.
bool commits_in_phase_two(const registered::Transaction& entry, const registered::Branch& branch) {
  return is_committed(entry, branch) && branch.protocol != registered::Protocol::at &&
         branch.protocol != registered::Protocol::saga_annotation;
}

std::string first_route(const registered::Branch& branch) {
  return branch.preparation ? branch.resource : route_name(branch.application, branch.resource);
}

// Returns the routes in order of preference.
std::vector<std::string> all_routes(const registered::Branch& branch) {
  std::vector<std::string> routes{first_route(branch)};
  if (branch.protocol == registered::Protocol::at) routes.push_back(route_name(any_route, branch.resource));
  if (!branch.preparation) routes.push_back(route_name(branch.application, any_route));
  return routes;
}

// Returns the cost of routing a branch, in units of `work_budget`. Deriving a route scans the resource.
std::size_t routing_cost(const registered::Branch& branch) { return 1 + branch.resource.size() / 32; }

// Returns the name of the group within which a rollback is ordered, if the branch has one.
std::optional<std::string_view> rollback_group(const registered::Branch& branch) {
  if (branch.protocol == registered::Protocol::at) return branch.resource;

  // All actions of a transaction form one group. No resource has its empty name.
  if (branch.protocol == registered::Protocol::tcc) return std::string_view();
  if (branch.protocol == registered::Protocol::saga_annotation &&
      !VOW_INJECTED_BUG(compensations_are_unordered))
    return std::string_view();
  return std::nullopt;
}

wire::BranchProtocol::type to_wire_protocol(registered::Protocol protocol) {
  if (protocol == registered::Protocol::at) return wire::BranchProtocol::at;
  if (protocol == registered::Protocol::tcc) return wire::BranchProtocol::tcc;
  if (protocol == registered::Protocol::saga_annotation) {
    return VOW_INJECTED_BUG(annotation_sent_as_tcc) ? wire::BranchProtocol::tcc
                                                    : wire::BranchProtocol::saga_annotation;
  }
  return wire::BranchProtocol::xa;
}

BranchProblem::Kind to_problem_kind(const registered::Branch& branch, wire::BranchFailure::type failure) {
  // The database cannot know a branch that has failed, so "unknown" does not suggest that it has committed.
  if (branch.failed_after_commit) return BranchProblem::Kind::failed_after_commit;
  if (failure == wire::BranchFailure::permanent) return BranchProblem::Kind::blocked;
  return BranchProblem::Kind::xa_unknown;
}

wire::BranchTask to_task(const registered::Branch& branch) {
  wire::BranchTask task;
  task.branch_id = number(branch.branch_id);
  task.protocol = to_wire_protocol(branch.protocol);
  task.data = branch.data;
  return task;
}

}  // namespace

const registered::Branch* find_branch(const registered::Transaction& entry, const WorkKey& key) {
  if (key.is_registered_branch()) return entry.find(key.branch_id());
  return key.is_preparation() ? entry.find(key.preparation().branch) : nullptr;
}

std::optional<PhaseTwo::Target> PhaseTwo::find(const txn::Xid& xid, const WorkKey& key) {
  const auto it = running_.find(xid);
  const registered::Transaction* const entry = leader_.machine.registered().find(xid);
  if (it == running_.end() || entry == nullptr) return std::nullopt;
  const registered::Branch* const branch = find_branch(*entry, key);
  if (branch == nullptr) return std::nullopt;
  return Target{*entry, it->second, static_cast<std::uint32_t>(branch - entry->branches.data())};
}

// Includes the timers, and the commands with their errors.
std::size_t PhaseTwo::progress_bytes(const Progress& progress) {
  return 384 + 304 * progress.branches.size();
}

void PhaseTwo::start(const registered::Transaction& entry) {
  const auto [it, is_new] = running_.try_emplace(entry.xid);
  if (!is_new) return;

  Progress& progress = it->second;
  const auto count = static_cast<std::uint32_t>(entry.branches.size());
  progress.branches.resize(count);
  progress.charge = leader_.ledger.charge(Limit::registered, nullptr, progress_bytes(progress));

  for (const registered::Force& force : entry.conclusion.forced) {
    if (const auto target = find(entry.xid, RegisteredKey{force.branch_id}))
      progress.branches[target->index].state = BranchProgress::State::done;
  }

  // Chain the branches of each rollback group. The first of each chain, and every branch without a group, is
  // ready immediately.
  const bool is_commit = entry.state == registered::State::committing;
  std::map<std::string_view, std::uint32_t> last_of_group;
  std::vector<std::uint32_t> first;
  for (std::uint32_t n = 0; n < count; ++n) {
    const std::uint32_t index = is_commit || VOW_INJECTED_BUG(rollback_in_forward_order) ? n : count - 1 - n;
    const registered::Branch& branch = entry.branches[index];
    if (branch.failed_after_commit) {
      add_incident({.kind = BranchProblem::Kind::failed_after_commit,
                    .xid = entry.xid,
                    .branch_id = branch.branch_id,
                    .resource = branch.resource,
                    .is_commit = true});
    }

    if (branch.withdrawal == registered::Withdrawal::read_only)
      progress.branches[index].state = BranchProgress::State::done;
    if (progress.branches[index].state == BranchProgress::State::done) continue;

    ++progress.remaining;
    if (branch.protocol == registered::Protocol::at) ++progress.remaining_at;
    progress.branches[index].is_invisible = commits_in_phase_two(entry, branch);
    if (progress.branches[index].is_invisible) ++progress.invisible;

    const std::optional<std::string_view> group = is_commit ? std::nullopt : rollback_group(branch);
    if (group && last_of_group.contains(*group))
      progress.branches[last_of_group[*group]].next = index;
    else
      first.push_back(index);
    if (group) last_of_group[*group] = index;
  }

  if (progress.remaining == 0) {
    on_complete(entry);
    return;
  }

  ready_.push_back({entry.xid, std::move(first)});
  reroute_timers_.push_back({leader_.monotonic_ms() + options_.reroute_interval_ms, entry.xid});
  if (progress.remaining_at == 0 && entry.locked_rows() > 0)
    release_timers_.push_back({leader_.monotonic_ms() + options_.release_rows_after_ms, entry.xid});
}

void PhaseTwo::send_ready() {
  const std::size_t budget = leader_.delivery.options().work_budget;
  constexpr std::size_t turns_per_batch = 64;

  for (std::size_t cost = 0; cost < budget && !ready_.empty();) {
    ReadyBranches ready = std::move(ready_.front());
    ready_.pop_front();

    // The Finish of an earlier leader may have been applied meanwhile.
    const auto running = running_.find(ready.xid);
    const registered::Transaction* const entry = leader_.machine.registered().find(ready.xid);
    if (running == running_.end() || entry == nullptr) continue;

    const std::size_t turn_end = cost + budget / turns_per_batch;
    for (; cost <= turn_end && ready.sent < ready.indexes.size(); ++ready.sent)
      cost += send(*entry, running->second, ready.indexes[ready.sent]);
    if (ready.sent < ready.indexes.size()) ready_.push_back(std::move(ready));
  }
}

// Returns the local number of the session that registered the branch, or 0 if it must not get the command.
// Clients state the connection id, both in the branch and in the session, so it proves no right. This checks
// the session's grant, because Delivery sends a command to its preferred session whichever resources that
// session has declared.
txn::SessionNumber PhaseTwo::preferred_session(const registered::Branch& branch) const {
  // For a branch of Vow's SDK, the connection id is the session id of its vote.
  const txn::SessionNumber local_session =
      branch.preparation ? leader_.local_session(txn::SessionNumber(branch.connection_id))
                         : leader_.delivery.find_participant(branch.connection_id);
  // Do not prefer a session that is not open, because any client could open it later.
  if (!leader_.delivery.has_session(local_session)) return {};

  const auto& authenticated = leader_.owners.open_sessions();
  const auto found = authenticated.find(txn::session_index(local_session));
  if (found == authenticated.end()) return local_session;
  return found->second.caller->grant->may_serve(branch.resource) ? local_session : txn::SessionNumber();
}

std::size_t PhaseTwo::send(const registered::Transaction& entry, Progress& progress, std::uint32_t index) {
  while (index != no_branch && progress.branches[index].state == BranchProgress::State::done)
    index = progress.branches[index].next;
  if (index == no_branch) return 1;

  progress.branches[index].state = BranchProgress::State::sent;
  const registered::Branch& branch = entry.branches[index];
  Delivery& delivery = leader_.delivery;
  std::string route = first_route(branch);

  // Clients choose the names, so the routes without sessions share one queue beyond the limit.
  if (delivery.resource_count() >= max_routes_ && delivery.instance_count(route) == 0) route = overflow_route;

  const txn::Action action = is_committed(entry, branch) ? txn::Action::commit : txn::Action::rollback;
  delivery.enqueue(entry.xid, command_key(branch), action, route, leader_.monotonic_ms(),
                   preferred_session(branch));
  return routing_cost(branch);
}

void PhaseTwo::on_report(txn::SessionNumber session, const Report& report) {
  if (report.completed) return;

  // As in Delivery, only the session that holds the command can report a failure.
  const auto command = leader_.delivery.find_progress(report.xid, report.key);
  const bool is_current = command && command->state == CommandState::in_flight &&
                          command->session == session && command->action == report.action;
  const std::optional<Target> target = is_current ? find(report.xid, report.key) : std::nullopt;
  if (!target) return;

  const bool is_xa = target->entry.branches[target->index].protocol == registered::Protocol::xa;
  if (report.failure == wire::BranchFailure::unknown_branch && !is_xa) return;
  target->progress.branches[target->index].failure = report.failure;
  if (report.failure == wire::BranchFailure::retryable) return;

  failing_.insert(report.xid);
  if (report.failure == wire::BranchFailure::permanent)
    on_settled_(report.xid);
  else
    on_unknown_branch(*target, report.error);
}

// An unknown branch may be finished, lost, not yet prepared, or prepared and still owned by another
// connection. Only a branch that has reported its own failure is known not to be prepared later.
void PhaseTwo::on_unknown_branch(const Target& target, const std::string& error) {
  const registered::Branch& branch = target.entry.branches[target.index];
  BranchProgress& progress = target.progress.branches[target.index];
  if (branch.withdrawal == registered::Withdrawal::failed || progress.has_ended) {
    complete(target);
    return;
  }

  // Usually the branch has committed, and only its confirmation was lost. Messages must not wait for the hours
  // of retries.
  mark_visible(target);

  if (!progress.unknown_since_ms) progress.unknown_since_ms = leader_.monotonic_ms();
  const std::uint64_t expiry_ms = leader_.machine.decisions().expiry_time_ms(branch.xid);
  const bool is_within_minimum =
      leader_.monotonic_ms() < *progress.unknown_since_ms + options_.xa_retry_min_ms;
  const bool is_within_window = leader_.clock_ms() < expiry_ms + options_.xa_retry_window_ms;
  if (progress.is_abandoned || is_within_minimum || is_within_window) return;

  // The retries are over. The branch is done once this record is applied.
  progress.is_abandoned = true;
  const registered::Force unconfirmed{
      .timestamp_ms = leader_.clock_ms(),
      .xid = branch.xid,
      .branch_id = branch.branch_id,
      .committed = is_committed(target.entry, branch) && !branch.failed_after_commit,
      .reason = "unconfirmed: the database does not know the XA branch: " + error.substr(0, 200)};
  leader_.propose(machine::Command(registered::Record(unconfirmed)));
}

void PhaseTwo::on_late_withdrawal(const registered::Transaction& entry, std::uint64_t branch_id) {
  start(entry);
  if (const auto target = find(entry.xid, RegisteredKey{branch_id}))
    target->progress.branches[target->index].has_ended = true;
}

void PhaseTwo::on_confirmed(const Delivery::Confirmed& confirmed) {
  if (const auto target = find(confirmed.xid, confirmed.key)) complete(*target);
}

void PhaseTwo::on_forced(const registered::Force& force) {
  const auto target = find(force.xid, RegisteredKey{force.branch_id});
  if (!target) return;

  const registered::Branch& branch = target->entry.branches[target->index];
  if (is_unconfirmed(force)) {
    const BranchProblem::Kind kind = branch.failed_after_commit ? BranchProblem::Kind::failed_after_commit
                                                                : BranchProblem::Kind::unconfirmed;
    add_incident({.kind = kind,
                  .xid = force.xid,
                  .branch_id = force.branch_id,
                  .resource = branch.resource,
                  .error = force.reason,
                  .is_commit = target->entry.state == registered::State::committing});
  }

  complete(*target);
}

void PhaseTwo::mark_visible(const Target& target) {
  if (std::exchange(target.progress.branches[target.index].is_invisible, false)) --target.progress.invisible;
}

void PhaseTwo::complete(const Target& target) {
  BranchProgress& progress = target.progress.branches[target.index];
  const registered::Branch& branch = target.entry.branches[target.index];
  const BranchProgress::State previous = std::exchange(progress.state, BranchProgress::State::done);
  if (previous == BranchProgress::State::done) return;

  mark_visible(target);
  progress.failure = wire::BranchFailure::retryable;
  leader_.delivery.cancel(branch.xid, command_key(branch));
  if (previous == BranchProgress::State::sent && progress.next != no_branch)
    ready_.push_back({branch.xid, {progress.next}});

  const bool is_at = branch.protocol == registered::Protocol::at;
  if (is_at) --target.progress.remaining_at;
  --target.progress.remaining;
  if (target.progress.remaining == 0) {
    on_complete(target.entry);
    return;
  }

  // Only AT branches need the rows, so the other branches must not keep them locked for long.
  const bool is_last_at = is_at && target.progress.remaining_at == 0;
  if (is_last_at && target.entry.locked_rows() > 0)
    release_timers_.push_back({leader_.monotonic_ms() + options_.release_rows_after_ms, branch.xid});
}

// A repeated AT commit only deletes undo records again. Any other repeat may run application code or look
// like a lost branch, and a rollback holds its rows until Finish.
void PhaseTwo::on_complete(const registered::Transaction& entry) {
  const bool is_commit = entry.state == registered::State::committing;
  if (complete_.empty()) finish_due_ms_ = leader_.monotonic_ms() + options_.finish_delay_ms;
  if (!is_commit || !has_only_at_branches(entry)) finish_due_ms_ = 0;

  complete_.push_back(entry.xid);
  failing_.erase(entry.xid);
  if (is_commit) on_settled_(entry.xid);
}

void PhaseTwo::propose_finish() {
  constexpr std::size_t batch_size = 1'000;
  while (complete_.size() >= batch_size || (!complete_.empty() && leader_.monotonic_ms() >= finish_due_ms_)) {
    // Every node applies the record in one step, at a cost that is proportional to its branches and to the
    // rows that it releases.
    const auto limit = complete_.begin() + number(std::min(complete_.size(), batch_size));
    auto end = complete_.begin();
    for (std::size_t cost = 0; end != limit && cost < leader_.delivery.options().work_budget; ++end) {
      if (const registered::Transaction* const entry = leader_.machine.registered().find(*end))
        cost += entry->branches.size() + entry->locked_rows();
    }

    leader_.propose(machine::Command(txn::Finish{leader_.clock_ms(), {complete_.begin(), end}}));
    complete_.erase(complete_.begin(), end);
  }
}

void PhaseTwo::on_finished(const txn::Xid& xid) {
  const auto finished = running_.extract(xid);
  if (finished.empty()) return;
  if (finished.mapped().remaining > 0) leader_.delivery.cancel(xid);  // another leader has finished it
  failing_.erase(xid);
}

void PhaseTwo::attach_tasks(std::vector<Command>& commands) {
  if (running_.empty()) return;

  constexpr std::size_t max_bytes = 256u << 10;
  constexpr std::size_t command_bytes = 200;
  std::size_t bytes = 0;
  for (Command& command : commands) {
    if (!command.xid.is_registered()) continue;

    const std::optional<Target> target = bytes < max_bytes ? find(command.xid, command.key) : std::nullopt;
    if (!target) {
      leader_.delivery.requeue(command);
      command.resource.clear();  // marks the command for removal
      continue;
    }

    const registered::Branch& branch = target->entry.branches[target->index];
    command.resource = branch.resource;
    if (!branch.preparation) command.branch = to_task(branch);
    bytes += command_bytes + branch.resource.size() + branch.data.size();
  }

  std::erase_if(commands, [](const Command& command) { return command.resource.empty(); });
}

void PhaseTwo::tick() {
  const std::uint64_t now_ms = leader_.monotonic_ms();
  for (; !release_timers_.empty() && release_timers_.front().at_ms <= now_ms; release_timers_.pop_front()) {
    const txn::Xid xid = release_timers_.front().xid;
    if (running_.contains(xid))
      leader_.propose(machine::Command(registered::Record(registered::ReleaseRows{leader_.clock_ms(), xid})));
  }

  reroute_due();

  constexpr std::uint64_t incident_ms = 3'600'000;
  while (!incidents_.empty() && incidents_.front().at_ms + incident_ms <= now_ms) incidents_.pop_front();
}

void PhaseTwo::reroute_due() {
  constexpr std::size_t max_cost = 5'000;
  const std::uint64_t now_ms = leader_.monotonic_ms();
  std::size_t cost = 0;

  for (std::size_t left = reroute_timers_.size(); left > 0 && reroute_timers_.front().at_ms <= now_ms;
       --left) {
    const txn::Xid xid = reroute_timers_.front().xid;
    const auto running = running_.find(xid);
    const bool is_pending = running != running_.end() && running->second.remaining > 0;
    const registered::Transaction* const entry =
        is_pending ? leader_.machine.registered().find(xid) : nullptr;

    for (; entry != nullptr && rerouted_ < entry->branches.size(); ++rerouted_) {
      if (cost >= max_cost) return;  // the next tick continues with this branch
      const registered::Branch& branch = entry->branches[rerouted_];
      cost += routing_cost(branch);
      if (running->second.branches[rerouted_].state == BranchProgress::State::sent) reroute(branch);
    }

    rerouted_ = 0;
    reroute_timers_.pop_front();
    if (entry != nullptr) reroute_timers_.push_back({now_ms + options_.reroute_interval_ms, xid});
  }
}

void PhaseTwo::reroute(const registered::Branch& branch) {
  const WorkKey key = command_key(branch);
  const auto command = leader_.delivery.find_progress(branch.xid, key);
  if (!command) return;

  // If the application's own sessions keep failing, every fourth attempt goes to any that serves the
  // resource.
  if (command->state == CommandState::backing_off && command->attempts % 4 == 3 &&
      branch.protocol == registered::Protocol::at)
    leader_.delivery.redirect(branch.xid, key, route_name(any_route, branch.resource));

  if (command->state != CommandState::waiting) return;
  for (const std::string& route : all_routes(branch))
    if (leader_.delivery.redirect(branch.xid, key, route)) break;
}

void PhaseTwo::add_incident(BranchProblem problem) {
  constexpr std::size_t max_incidents = 100;
  const auto is_same = [&](const Incident& known) {
    return known.problem.kind == problem.kind && known.problem.xid == problem.xid &&
           known.problem.branch_id == problem.branch_id;
  };
  if (std::ranges::any_of(incidents_, is_same)) return;

  if (incidents_.size() == max_incidents) incidents_.pop_front();
  incidents_.push_back({std::move(problem), leader_.monotonic_ms()});
}

std::uint32_t PhaseTwo::unfinished(const registered::Transaction& entry) const {
  const auto it = running_.find(entry.xid);
  if (it == running_.end()) return static_cast<std::uint32_t>(entry.branches.size());
  return std::max<std::uint32_t>(it->second.remaining,
                                 entry.state == registered::State::rolling_back ? 1 : 0);
}

PhaseTwo::Visibility PhaseTwo::visibility(const txn::Xid& xid, std::size_t index) const {
  const auto it = running_.find(xid);
  if (it == running_.end()) return Visibility::invisible;

  const BranchProgress& branch = it->second.branches[index];
  if (branch.is_invisible) return Visibility::invisible;
  return branch.state == BranchProgress::State::done ? Visibility::visible : Visibility::unconfirmed;
}

bool PhaseTwo::needs_operator(const txn::Xid& xid) const {
  return failing_.contains(xid) &&
         std::ranges::count(running_.at(xid).branches, wire::BranchFailure::permanent,
                            &BranchProgress::failure) > 0;
}

void PhaseTwo::describe(const registered::Transaction& entry, TransactionInfo& info) const {
  const auto it = running_.find(entry.xid);
  if (it == running_.end()) return;

  info.blocked_on = it->second.remaining == 0 ? "a majority of the nodes to persist its end" : "";
  for (std::size_t index = 0; index < entry.branches.size(); ++index) {
    const registered::Branch& branch = entry.branches[index];
    BranchInfo& shown = info.branches[index];
    const bool is_done = it->second.branches[index].state == BranchProgress::State::done;
    if (is_done && shown.state == name(wire::BranchState::prepared))
      shown.state = name(wire::BranchState::finished);

    const auto command = leader_.delivery.find_progress(entry.xid, command_key(branch));
    if (!command) continue;
    shown.attempts = command->attempts;
    if (!command->last_error.empty()) shown.last_error = command->last_error;
    shown.next_attempt_in_ms = number(command->next_attempt_in_ms);

    // Prefer a failing branch.
    if (info.blocked_on.empty() || !shown.last_error.empty()) {
      info.blocked_on = describe_blocking_branch(shown, is_committed(entry, branch) ? "commit" : "roll back",
                                                 command->state != CommandState::waiting);
    }
  }
}

std::vector<BranchProblem> PhaseTwo::problems() const {
  constexpr std::size_t max_problems = 1'000;
  constexpr std::size_t max_scanned = 100'000;
  std::vector<BranchProblem> found;
  for (const Incident& incident : incidents_) found.push_back(incident.problem);

  std::size_t scanned = 0;
  for (const txn::Xid& xid : failing_) {
    const registered::Transaction* const entry = leader_.machine.registered().find(xid);
    const Progress& progress = running_.at(xid);
    for (std::size_t index = 0; entry != nullptr && index < entry->branches.size(); ++index) {
      ++scanned;
      if (found.size() >= max_problems || scanned > max_scanned) return found;
      const wire::BranchFailure::type failure = progress.branches[index].failure;
      if (failure == wire::BranchFailure::retryable) continue;

      // A branch that is still failing replaces its incident.
      const registered::Branch& branch = entry->branches[index];
      if (branch.failed_after_commit) {
        std::erase_if(found, [&](const BranchProblem& incident) {
          return incident.xid == xid && incident.branch_id == branch.branch_id;
        });
      }

      const auto command = leader_.delivery.find_progress(xid, command_key(branch));
      const bool is_served = std::ranges::any_of(all_routes(branch), [&](const std::string& route) {
        return leader_.delivery.instance_count(route) > 0;
      });
      found.push_back({.kind = to_problem_kind(branch, failure),
                       .xid = xid,
                       .branch_id = branch.branch_id,
                       .resource = branch.resource,
                       .error = command ? command->last_error : std::string(),
                       .is_commit = entry->state == registered::State::committing,
                       .is_retried = is_served});
    }
  }
  return found;
}

}  // namespace vow::services

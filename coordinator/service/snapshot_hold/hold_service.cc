#include "coordinator/service/snapshot_hold/hold_service.h"

#include <algorithm>
#include <chrono>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/strings.h"
#include "coordinator/service/types/routes.h"

namespace vow::services {
namespace {

// Commits run for this many times the duration of a pause before the next one.
constexpr std::uint64_t hold_ration_factor = 9;
// A longer pause means that the process was suspended, which must not prevent holds for hours.
constexpr std::uint64_t max_rationed_pause_ms = 2'000;
constexpr std::size_t max_ended_holds = 64;
constexpr std::size_t max_served_clients = 64;

// Rejects the names that `vow participants` lists although no branch has them.
std::optional<Error> check_held_name(const std::string& name) {
  const std::string shown = display_resource(name);
  if (is_saga_resource(name)) {
    return Error{Code::invalid,
                 fmt::format("{} is a saga, and a hold needs the resource of a database", vow::quoted(shown)),
                 {}};
  }
  if (!name.starts_with("app:")) return std::nullopt;

  const std::string resource = shown.substr(shown.find('/') + 1);
  return Error{Code::invalid,
               fmt::format("{} is a route to a Seata application; name only its resource, {}",
                           vow::quoted(shown), vow::quoted(resource)),
               {}};
}

}  // namespace

HoldService::HoldService(LeaderContext& leader, const TxnService& native,
                         const RegisteredService& registered_service, Random random)
    : leader_(leader), sources_{leader, native, registered_service}, random_(random) {}

// Rule 1: admission

void HoldService::acquire_hold(const wire::AcquireHoldRequest& request, Callback<wire::Hold> done) {
  Account* const account = leader_.ledger.account(done.owner());
  if (std::optional<Error> error = check_admission(request, account)) {
    ++counters_.rejected;
    return done(Failure{*std::move(error)});
  }

  Request& added = requests_.emplace_back(sources_, request.resources);
  added.owner = done.owner();
  if (done.context() != nullptr) added.client = done.context()->client();
  added.limit_ms = static_cast<std::uint64_t>(request.limit_ms);
  added.deadline_ms = now_ms() + static_cast<std::uint64_t>(request.wait_ms);
  added.done = std::move(done);
  added.charge = leader_.ledger.charge(Limit::holds, account, 1);
}

std::optional<Error> HoldService::check_admission(const wire::AcquireHoldRequest& request,
                                                  const Account* account) {
  if (request.resources.empty()) return Error{Code::invalid, "a hold needs at least one resource", {}};
  if (leader_.local.draining) return leader_.local.not_leader_error();

  // After a restore, a lost transaction may have committed in only some of its databases.
  if (leader_.machine.restore_info().is_recovering) {
    return Error{Code::not_ready,
                 "the cluster is in recovery mode, and grants no hold until `vow recover finish`",
                 {}};
  }

  // A hold on a misspelled name would be intact, and protect nothing.
  for (const std::string& resource : request.resources) {
    if (std::optional<Error> error = check_held_name(resource)) return error;
    if (request.allow_unknown || is_known(resource)) continue;

    const Code code = leader_.awaits_sessions() ? Code::not_ready : Code::not_found;
    return Error{code,
                 fmt::format("no connected process serves the resource {}; compare the name with `vow "
                             "participants`, or set allow_unknown if its service is stopped",
                             vow::quoted(display_resource(resource))),
                 {}};
  }

  return leader_.ledger.admit(Limit::holds, account);
}

bool HoldService::is_known(const std::string& resource) const {
  const auto is_served = [this](const std::string& name) {
    return leader_.delivery.instance_count(name) > 0;
  };
  if (leader_.machine.decisions().resources().contains(resource)) return true;
  if (is_served(route_name(any_route, resource))) return true;
  if (is_served(route_name(any_route, seata_database(resource)))) return true;

  // The saga steps of a resource are served too, as RESOURCE/STEP.
  const std::size_t slash = resource.rfind('/');
  const bool is_step = slash != std::string::npos && is_served(resource.substr(0, slash));
  return is_served(resource) && !is_step;
}

Owner HoldService::owner(const std::string& hold) const {
  return is_granted(hold) ? Owner(active_->owner) : Owner();
}

void HoldService::advance() {
  end_overdue_pause();

  // The native scan also passes the decisions of this term, so is_resuming() can become true again.
  if (!sources_.native.is_resuming() && !sources_.registered.is_resuming()) has_resumed_ = true;
  if (has_resumed_ || VOW_INJECTED_BUG(hold_before_resumed)) {
    advance_waiting();
    start_next_pause();
    advance_pausing();
  }

  reject_overdue();
}

bool HoldService::has_more() const {
  return std::ranges::any_of(requests_, [](const Request& request) { return request.drain.has_more(); });
}

std::optional<std::uint64_t> HoldService::timer_delay_ms() const {
  std::optional<std::uint64_t> delay_ms;
  for (const Request& request : requests_) {
    std::uint64_t at_ms = request.deadline_ms;
    if (request.stage == Stage::ready && active_ == nullptr) at_ms = std::min(at_ms, next_pause_ms_);

    const std::uint64_t remaining_ms = at_ms - std::min(at_ms, now_ms());
    delay_ms = std::min(delay_ms.value_or(remaining_ms), remaining_ms);
  }
  return delay_ms;
}

// Rules 2 and 8: waiting for earlier commits, and for a turn

// The requests share one batch, and rotate so that each gets its part.
void HoldService::advance_waiting() {
  std::size_t cost = 0;
  for (std::size_t left = requests_.size(); left > 0 && cost < batch_size(); --left) {
    requests_.splice(requests_.end(), requests_, requests_.begin());
    Request& request = requests_.back();
    if (request.stage != Stage::waiting) continue;

    cost += request.drain.advance(batch_size());
    if (!request.drain.is_done()) continue;

    request.stage = Stage::ready;
    request.ready_order = ++ready_count_;
  }
}

// The client whose last pause is the oldest comes first. Its backlog then delays no other client, and it keeps
// its place when it repeats a request that has timed out.
std::pair<std::ptrdiff_t, std::uint64_t> HoldService::turn_of(const Request& request) const {
  const std::ptrdiff_t recency = served_.end() - std::ranges::find(served_, request.client);
  return {recency, request.ready_order};
}

void HoldService::reject_overdue() {
  reject_waiting([this](const Request& request) -> std::optional<Error> {
    if (now_ms() >= request.deadline_ms) return timeout_error(request);
    if (!request.done.is_cancelled()) return std::nullopt;

    // A client that has cancelled the call reads no response, so this one is for a node that has cancelled it.
    return Error{
        Code::overloaded,
        "the hold would have to wait, and the node has no capacity for waiting calls (budget.calls); "
        "retry later",
        {}};
  });
}

Error HoldService::timeout_error(const Request& request) const {
  if (request.stage == Stage::ready) {
    return {
        Code::overloaded,
        "other holds have used up the time for which commits may be paused, which is a tenth; retry later, "
        "or take fewer snapshots",
        {}};
  }
  if (!has_resumed_)
    return {Code::not_ready, "the new leader is still resuming earlier commits; retry the request", {}};
  return {Code::not_ready, "an earlier commit has not finished: " + request.drain.describe_blocker(), {}};
}

// The requests are removed before their callbacks run, because a callback may add another one.
template <class Function>
void HoldService::reject_waiting(Function error_of) {
  std::vector<std::pair<Callback<wire::Hold>, Error>> rejected;
  for (auto it = requests_.begin(); it != requests_.end();) {
    std::optional<Error> error;
    if (&*it != active_) error = error_of(*it);
    if (!error) {
      ++it;
      continue;
    }

    rejected.emplace_back(std::move(it->done), *std::move(error));
    it = requests_.erase(it);
  }

  counters_.rejected += rejected.size();
  for (auto& [done, error] : rejected) done(Failure{std::move(error)});
}

// Rules 3 and 4: the pause and the grant

void HoldService::start_next_pause() {
  if (active_ != nullptr) return;
  if (now_ms() < next_pause_ms_ && !VOW_INJECTED_BUG(holds_not_rationed)) return;

  for (Request& request : requests_) {
    if (request.stage != Stage::ready || request.done.is_cancelled()) continue;
    if (active_ == nullptr || turn_of(request) < turn_of(*active_)) active_ = &request;
  }
  if (active_ == nullptr) return;

  std::erase(served_, active_->client);
  served_.push_front(active_->client);
  if (served_.size() > max_served_clients) served_.pop_back();

  paused_since_ms_ = now_ms();
  active_->stage = Stage::pausing;
  active_->deadline_ms = now_ms() + active_->limit_ms;
  leader_.pause.start(active_->drain.resources());

  // Further commits have begun during the wait.
  if (!VOW_INJECTED_BUG(hold_granted_before_phase_two)) active_->drain.restart();
}

void HoldService::advance_pausing() {
  if (active_ == nullptr || active_->stage != Stage::pausing) return;
  active_->drain.advance(batch_size());
  if (!active_->drain.is_done()) return;

  active_->stage = Stage::granted;
  active_->id = fmt::format("{}.{:016x}", leader_.term.value(), random_.next());

  wire::Hold hold;
  hold.hold = active_->id;
  hold.unconfirmed = active_->drain.unconfirmed();
  const Callback<wire::Hold> done = std::exchange(active_->done, Callback<wire::Hold>());
  done(std::move(hold));
}

// Rule 5: commands that break a hold

template <class Predicate>
void HoldService::on_forced(const txn::Xid& xid, Predicate is_affected) {
  // The operator may change the database before or after the record is applied.
  const std::string reason =
      fmt::format("transaction {} was finished without a confirmation from its database", to_string(xid));

  if (active_ != nullptr && is_affected(active_->drain.resources())) end_pause(&Counters::broken, reason);
  reject_waiting([&](const Request& request) -> std::optional<Error> {
    if (!is_affected(request.drain.resources())) return std::nullopt;
    return Error{Code::not_ready, reason, {}};
  });
}

void HoldService::on_applied(const machine::Command& command) {
  if (const auto* decide = std::get_if<machine::Decide>(&command)) {
    if (leader_.pause.applies_to(*decide)) on_commit(decide->xid);
    return;
  }

  // The branches of a lost transaction are unknown, so they may be on any resource.
  if (const auto* outcome = std::get_if<txn::ForceOutcome>(&command))
    return on_forced(outcome->xid, [](const HeldResources&) { return true; });

  if (const auto* force = std::get_if<txn::ForceBranch>(&command)) {
    const txn::Decisions& decisions = leader_.machine.decisions();
    const std::optional<txn::Decision> decision = decisions.find(force->xid);
    for (const txn::DecidedBranch& branch : decision->branches) {
      if (branch.preparation.branch != force->branch) continue;
      const std::string& resource = decisions.resources().name(branch.resource_index);
      on_forced(force->xid, [&](const HeldResources& held) { return held.covers(force->branch, resource); });
    }
    return;
  }

  if (const auto* record = std::get_if<registered::Record>(&command)) on_registered_record(*record);
}

void HoldService::on_registered_record(const registered::Record& record) {
  const txn::Xid xid = std::visit([](const auto& alternative) { return alternative.xid; }, record);
  const registered::Transaction* const entry = leader_.machine.registered().find(xid);
  if (entry == nullptr || entry->state != registered::State::committing) return;

  if (std::holds_alternative<registered::Conclude>(record) && leader_.pause.applies_to(*entry))
    on_commit(xid);
  if (const auto* force = std::get_if<registered::Force>(&record)) {
    const registered::Branch& branch = *entry->find(force->branch_id);
    on_forced(xid, [&](const HeldResources& held) { return held.covers(branch); });
  }
}

// Safety rests on this function and not on the queue, which can miss a commit: a Register that is in flight
// may add the first covered branch ahead of its Conclude.
void HoldService::on_commit(const txn::Xid& xid) {
  if (active_->stage == Stage::pausing) return active_->drain.add(xid);
  if (VOW_INJECTED_BUG(hold_survives_commit)) return;

  end_pause(&Counters::broken, fmt::format("transaction {} committed during the hold", to_string(xid)));
}

// Rules 6 and 7: release and expiry

void HoldService::release_hold(const wire::ReleaseHoldRequest& request,
                               Callback<wire::ReleaseHoldResponse> done) {
  if (!is_granted(request.hold)) return done(describe_ended(request.hold));
  if (VOW_INJECTED_BUG(hold_released_without_majority)) return done(release(request.hold));

  // A snapshot may show a commit of a later leader, or one that a follower has applied before this node. The
  // read fails in the first case, and in the second it waits until on_commit() has broken the hold.
  leader_.read_confirmed(std::move(done), [this, hold = request.hold] { return release(hold); });
}

wire::ReleaseHoldResponse HoldService::release(const std::string& hold) {
  if (!is_granted(hold)) return describe_ended(hold);

  // A deposed leader may apply entries of a later term before it is destroyed.
  if (leader_.machine.applied().term != leader_.term)
    return end_pause(&Counters::broken, "the leader has changed during the hold");
  return end_pause(&Counters::intact, "");
}

wire::ReleaseHoldResponse HoldService::describe_ended(const std::string& hold) const {
  const auto ended = std::ranges::find(ended_, hold, &EndedHold::id);
  if (ended != ended_.end()) return ended->response;

  wire::ReleaseHoldResponse response;
  response.reason = "the hold is unknown: the leader has changed, or the hold has already ended";
  return response;
}

void HoldService::end_overdue_pause() {
  if (active_ == nullptr) return;

  if (now_ms() >= active_->deadline_ms && !VOW_INJECTED_BUG(hold_never_expires)) {
    std::string reason = fmt::format("the hold expired after {} ms", active_->limit_ms);
    if (active_->stage == Stage::pausing)
      reason += ", before its grant: " + active_->drain.describe_blocker();
    end_pause(&Counters::expired, reason);
  } else if (active_->done.is_cancelled()) {
    end_pause(&Counters::broken, "the request was cancelled");
  }
}

wire::ReleaseHoldResponse HoldService::end_pause(std::uint64_t Counters::* result,
                                                 const std::string& reason) {
  for (const auto& [xid, command] : leader_.pause.end())
    leader_.proposals.propose(command, leader_.ledger.owner_of(xid.session));

  // A failed hold has delayed commits just as much, so it is rationed too.
  const std::uint64_t paused_ms = now_ms() - paused_since_ms_;
  next_pause_ms_ =
      now_ms() + hold_ration_factor * std::clamp<std::uint64_t>(paused_ms, 1, max_rationed_pause_ms);
  pauses_.observe(std::chrono::milliseconds(paused_ms));
  ++(counters_.*result);

  wire::ReleaseHoldResponse response;
  response.intact = reason.empty();
  response.reason = reason;
  response.paused_ms = number(paused_ms);

  // The owner of a granted hold learns the reason from its release.
  if (active_->stage == Stage::granted && !response.intact) {
    if (ended_.size() == max_ended_holds) ended_.pop_front();
    ended_.push_back({active_->id, response});
  }

  const Callback<wire::Hold> done = std::exchange(active_->done, Callback<wire::Hold>());
  const Request* const ended = std::exchange(active_, nullptr);
  requests_.remove_if([ended](const Request& request) { return &request == ended; });
  if (done) done(reject(Code::not_ready, reason));
  return response;
}

// The queued commits are dropped. Like any commit that was proposed, their callers receive `unknown`.
void HoldService::shutdown() {
  (void)leader_.pause.end();
  active_ = nullptr;

  for (const Request& request : std::exchange(requests_, {})) {
    if (request.done) request.done(Failure{leader_.local.not_leader_error()});
  }
}

}  // namespace vow::services

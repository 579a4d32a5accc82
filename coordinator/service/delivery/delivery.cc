// State transitions of a command, from enqueue to confirmation.
#include "coordinator/service/delivery/delivery.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "common/base/bug_injection.h"
#include "common/errors/codes.h"

namespace vow::services {
namespace {

// The longest backoff of the commands that block their resource, which so resumes soon after its repair.
constexpr std::uint64_t max_blocking_backoff_ms = 1'000;

// Returns true if the error shows that the branch is no longer prepared, and so occupies no slot of the server.
bool is_about_missing_branch(std::string_view error) {
  return std::ranges::any_of(
      std::array{codes::branch_lost, codes::branch_committed_manually, codes::wrong_database},
      [&](std::string_view code) { return error.find(code) != std::string_view::npos; });
}

}  // namespace

Resources::Number Delivery::resource_number(const std::string& name) {
  return resources_.intern(name, [&] {
    const auto it = options_.policies.find(name);
    return make_balancer(it == options_.policies.end() ? options_.policy : it->second, random_.fork());
  });
}

void Delivery::enqueue(const txn::Instruction& instruction, std::uint64_t now_ms) {
  if (instruction.action != txn::Action::prepare) {
    // A branch has no nonce until it votes.
    const Slot slot = table_.find(instruction.xid, txn::Preparation{instruction.preparation.branch, {}});
    if (slot != no_slot && table_[slot].action == txn::Action::prepare) drop(slot);
  }

  enqueue(instruction.xid, instruction.preparation, instruction.action, instruction.resource, now_ms,
          instruction.session);
}

void Delivery::enqueue(const txn::Xid& xid, const WorkKey& key, txn::Action action,
                       const std::string& resource, std::uint64_t now_ms, txn::SessionNumber voter) {
  advance_time(now_ms);
  if (const Slot known = table_.find(xid, key); known != no_slot) {
    VOW_CHECK(table_[known].action == action, "conflicting commands for {} in {}: {}, then {}", resource,
              to_string(xid), name(table_[known].action), name(action));
    return;
  }

  const Slot slot = table_.add(xid, key);
  PendingCommand& record = table_[slot];
  record.action = action;
  record.enqueued_ms = now_ms_;
  record.voter = static_cast<std::uint32_t>(voter.value());
  record.resource = resource_number(resource);
  resources_[record.resource].backlog.push_back(table_, slot);
  assign(slot);
}

void Delivery::cancel(const txn::Xid& xid) {
  table_.for_each_in_transaction(xid, [&](Slot slot) {
    if (!table_[slot].key.is_saga_work()) drop(slot);
  });
}

void Delivery::cancel(const txn::Xid& xid, const WorkKey& key) {
  if (const Slot slot = table_.find(xid, key); slot != no_slot) drop(slot);
}

bool Delivery::redirect(const txn::Xid& xid, const WorkKey& key, const std::string& resource) {
  const Slot slot = table_.find(xid, key);
  if (slot == no_slot || instance_count(resource) == 0) return false;
  PendingCommand& record = table_[slot];
  if (record.state != CommandState::waiting && record.state != CommandState::backing_off) return false;

  const Instances& instances = resources_[*resources_.find(resource)].instances;
  record.voter = static_cast<std::uint32_t>(instances[random_.below(instances.size())].session.value());

  // A command that is backing off is assigned when its backoff ends.
  if (record.state == CommandState::waiting) {
    unlink(slot);
    assign(slot);
  }
  return true;
}

void Delivery::requeue(const Command& command) {
  const Slot slot = table_.find(command.xid, command.key);
  if (slot == no_slot || table_[slot].state != CommandState::in_flight) return;

  --table_[slot].attempts;
  unlink(slot);
  assign(slot);
}

void Delivery::cancel(const txn::Xid& xid, const txn::BranchName& branch) {
  table_.for_each_in_transaction(xid, [&](Slot slot) {
    if (table_[slot].key.is_branch(branch)) drop(slot);
  });
}

bool Delivery::retry(const txn::Xid& xid, std::uint64_t now_ms) {
  advance_time(now_ms);
  bool found = false;
  table_.for_each_in_transaction(xid, [&](Slot slot) {
    found = true;
    if (table_[slot].state != CommandState::backing_off) return;
    unlink(slot);
    assign(slot);
  });
  return found;
}

void Delivery::report(txn::SessionNumber number, const Report& report, std::uint64_t now_ms) {
  advance_time(now_ms);
  const Slot slot = table_.find(report.xid, report.key);
  if (slot == no_slot) return;

  // A run takes no reports. Any session may report a success, but only the holder a failure.
  const PendingCommand& record = table_[slot];
  if (record.action == txn::Action::run_saga) return;
  if (record.action != report.action && !VOW_INJECTED_BUG(report_action_ignored)) return;
  const bool is_holder = record.state == CommandState::in_flight && record.holder == number.value();
  if (!report.completed && !is_holder) return;

  // Only a report that changes state counts as a heartbeat, so a session that stops polling eventually
  // expires.
  if (Session* session = sessions_.find(number)) {
    session->last_heartbeat_ms = now_ms_;
    if (is_holder) session->load.record_latency(now_ms_ - record.state_time_ms);
  }

  if (record.key.is_saga_work()) {
    finish_step(slot, report);
  } else if (report.completed) {
    confirm(slot);
  } else {
    handle_failure(slot, report);
  }
}

void Delivery::fail_run(const txn::Xid& xid, const RunKey& run, std::string error, std::uint64_t now_ms) {
  advance_time(now_ms);
  const Slot slot = table_.find(xid, run);
  if (slot == no_slot || table_[slot].state == CommandState::backing_off) return;

  Report report;
  report.error = std::move(error);
  report.reassign = true;
  handle_failure(slot, report);
}

void Delivery::finish_step(Slot slot, const Report& report) {
  PendingCommand& record = table_[slot];

  // One other instance gets the attempt before it counts as failed.
  if (report.reassign && !record.reassigned && has_other_instance(record)) {
    record.reassigned = true;
    unlink(slot);
    assign(slot);
    return;
  }

  output_.steps.push_back(report);
  if (report.completed) resources_[record.resource].record_completion(now_ms_ - record.enqueued_ms);
  drop(slot);
}

void Delivery::fail_lost_step(Slot slot, const std::string& process) {
  const PendingCommand& record = table_[slot];
  Report report;
  report.xid = record.xid;
  report.key = record.key;
  report.action = record.action;
  const bool is_run = record.action == txn::Action::run_saga;
  report.error = process + " crashed or disconnected while running the " + (is_run ? "function" : "step");

  // A run stays pending for the next process. An attempt at a step ends, and the saga service retries it.
  if (is_run && !VOW_INJECTED_BUG(saga_run_not_reassigned))
    handle_failure(slot, report);
  else
    drop(slot);
  output_.steps.push_back(std::move(report));
}

void Delivery::confirm(Slot slot) {
  const PendingCommand& record = table_[slot];
  output_.confirmed.push_back({record.xid, record.key, record.action});
  resources_[record.resource].record_completion(now_ms_ - record.enqueued_ms);
  drop(slot);
}

void Delivery::handle_failure(Slot slot, const Report& report) {
  PendingCommand& record = table_[slot];
  unlink(slot);
  count_failure(record, report.error);

  // One failure proves little, because another process may be finishing the branch at that moment.
  set_stuck(record,
            record.key.is_prepared_xa() && record.failures > 1 && !is_about_missing_branch(report.error));

  const bool has_voter_attempts_left =
      record.failures < options_.max_voter_failures && !record.key.is_registered_branch();
  if (report.reassign || !has_voter_attempts_left) stop_preferring_voter(record);

  // A failure that needs an operator skips the short backoffs.
  constexpr std::uint8_t permanent_failures = 6;
  if (report.failure == wire::BranchFailure::permanent)
    record.failures = std::max(record.failures, permanent_failures);

  // Only the first reassignment is immediate. Later ones back off, to avoid a busy loop if no instance
  // accepts the command.
  if (report.reassign && !record.reassigned && has_other_instance(record)) {
    record.reassigned = true;
    assign(slot);
    return;
  }

  std::uint64_t delay_ms = backoff_ms(options_.backoff, record.failures, random_);
  if (record.is_stuck && resources_[record.resource].stuck >= options_.max_stuck)
    delay_ms = std::min(delay_ms, max_blocking_backoff_ms);

  record.state_time_ms = now_ms_ + delay_ms;
  record.state = CommandState::backing_off;
  wheel_.add(table_, slot);
}

// Only the process that has an unprepared branch can finish it. Retries rotate through the instances of the
// resource, so they would never return to a stateless participant, which is no instance.
void Delivery::stop_preferring_voter(PendingCommand& record) const {
  const Session* const voter = sessions_.find(txn::SessionNumber(record.voter));
  const bool is_stateless = voter != nullptr && voter->find_instance(record.resource) == nullptr;
  if (is_stateless && record.key.is_unprepared()) return;

  record.voter = 0;
}

void Delivery::count_failure(PendingCommand& record, std::string error) {
  if (record.failures == 0) ++resources_[record.resource].failing;
  if (record.failures < std::numeric_limits<std::uint8_t>::max()) ++record.failures;

  error.resize(std::min(error.size(), options_.max_error_size));
  resources_[record.resource].last_error = error;

  // Shorten the error in a large backlog, because the state quota allows for only a short one in each
  // command.
  constexpr std::size_t large_backlog = 2'048;
  constexpr std::size_t short_error_size = 64;
  const std::size_t kept_size = table_.size() > large_backlog ? short_error_size : error.size();
  record.error = std::make_unique<std::string>(error, 0, kept_size);
}

void Delivery::set_stuck(PendingCommand& record, bool is_stuck) {
  if (record.is_stuck == is_stuck) return;
  record.is_stuck = is_stuck;

  for (std::size_t* count : {&resources_[record.resource].stuck, &stuck_count_})
    is_stuck ? ++*count : --*count;
}

bool Delivery::has_other_instance(const PendingCommand& record) const {
  const auto& instances = resources_[record.resource].instances;
  return std::ranges::any_of(instances, [&](const Instance& instance) {
    return instance.session.value() != record.holder &&
           sessions_.find(instance.session)->can_execute(record.key);
  });
}

Session* Delivery::choose(const PendingCommand& record) {
  // The voter comes first. Its capacity counts only if it is an instance of the resource.
  Session* const voter = record.voter != 0 ? sessions_.find(txn::SessionNumber(record.voter)) : nullptr;
  if (voter != nullptr && voter->can_execute(record.key)) {
    if (has_capacity(voter->load) || voter->find_instance(record.resource) == nullptr) return voter;
  }

  // Otherwise take the first instance with capacity, starting at first_choice().
  const Resource& resource = resources_[record.resource];
  if (resource.instances.empty()) return nullptr;
  Session* slow_agent = nullptr;
  std::size_t index = first_choice(record, resource);
  for (std::size_t n = 0; n < resource.instances.size(); ++n) {
    const Instance& instance = resource.instances[index];
    if (has_capacity(*instance.load)) {
      Session* const session = sessions_.find(instance.session);
      if (session->can_execute(record.key) || VOW_INJECTED_BUG(agent_gets_any_command)) {
        // A retry skips no instance, because the slow one may be the only one that can execute the command.
        const bool is_retry = record.failures > 0 || record.is_hedged;
        if (is_retry || !is_slow_agent(*session, resource)) return session;
        if (slow_agent == nullptr) slow_agent = session;
      }
    }
    index = (index + 1) % resource.instances.size();
  }
  return slow_agent;
}

// Agents are interchangeable, so one that takes much longer than another only delays commits. It still gets a command
// now and then, which shows when it has recovered.
bool Delivery::is_slow_agent(const Session& session, const Resource& resource) const {
  constexpr double margin_ms = 10;
  constexpr std::uint64_t trial_interval_ms = 2'000;
  if (!session.is_agent || now_ms_ >= session.assigned_at_ms + trial_interval_ms) return false;

  return std::ranges::any_of(resource.instances, [&](const Instance& other) {
    return session.load.latency_ms > 2 * other.load->latency_ms + margin_ms;
  });
}

// Returns the instance after the previous holder, or the policy's choice if there is no previous holder.
std::size_t Delivery::first_choice(const PendingCommand& record, const Resource& resource) {
  const Session* last = sessions_.find(txn::SessionNumber(record.holder));
  const InstanceRef* served = last == nullptr ? nullptr : last->find_instance(record.resource);
  if (served != nullptr) return (served->index + 1) % resource.instances.size();
  return resource.balancer->pick(resource.instances, record.xid);
}

void Delivery::assign(Slot slot) {
  PendingCommand& record = table_[slot];
  if (Session* session = choose(record)) {
    assign_to(slot, *session);
    return;
  }

  record.state = CommandState::waiting;
  resources_[record.resource].waiting_list(record.key).push_back(table_, slot);
}

// The older command goes first, so that neither list can starve the other at a service that is always full.
void Delivery::assign_waiting(Resource& resource) {
  const auto waiting_since_ms = [this](const StateList& list) {
    return list.empty() ? Session::never : table_[list.front()].enqueued_ms;
  };

  for (; has_budget(); consume_budget()) {
    StateList* older = &resource.waiting_xa;
    StateList* newer = &resource.waiting_callbacks;
    if (waiting_since_ms(*newer) < waiting_since_ms(*older)) std::swap(older, newer);
    if (!assign_first(*older) && !assign_first(*newer)) return;
  }
}

bool Delivery::assign_first(StateList& waiting) {
  if (waiting.empty()) return false;

  const Slot slot = waiting.front();
  Session* const session = choose(table_[slot]);
  if (session == nullptr) return false;

  waiting.erase(table_, slot);
  assign_to(slot, *session);
  return true;
}

void Delivery::assign_to(Slot slot, Session& session) {
  PendingCommand& record = table_[slot];
  record.state = CommandState::queued;
  record.holder = static_cast<std::uint32_t>(session.number.value());
  record.state_time_ms = now_ms_;

  session.queue.push_back(table_, slot);
  ++session.load.outstanding;
  session.assigned_at_ms = now_ms_;
  sessions_.set_timer(session, std::min(now_ms_ + options_.max_queued_ms, hedge_at_ms(session)));
  mark_ready(session);
}

void Delivery::unlink(Slot slot) {
  const PendingCommand& record = table_[slot];
  if (record.state == CommandState::waiting) {
    resources_[record.resource].waiting_list(record.key).erase(table_, slot);
    return;
  }
  if (record.state == CommandState::backing_off) {
    wheel_.erase(table_, slot);
    return;
  }

  // The record is in a list of its holder. The lists of an ended session are in `orphans_`.
  const txn::SessionNumber holder(record.holder);
  const bool is_queued = record.state == CommandState::queued;
  if (Session* session = sessions_.find(holder)) {
    StateList& list = is_queued ? session->queue : session->in_flight;
    list.erase(table_, slot);
    release_slot(*session);
  } else {
    Orphans& orphans = orphans_.at(holder);
    StateList& list = is_queued ? orphans.queue : orphans.in_flight;
    list.erase(table_, slot);
  }
}

void Delivery::release_slot(Session& session) {
  const bool was_full = !has_capacity(session.load);
  --session.load.outstanding;
  if (was_full && has_capacity(session.load)) mark_freed(session);
  mark_ready(session);
}

void Delivery::mark_freed(Session& session) {
  if (session.is_freed) return;
  session.is_freed = true;
  freed_.push_back(session.number);
}

void Delivery::drop(Slot slot) {
  unlink(slot);

  Resource& resource = resources_[table_[slot].resource];
  resource.backlog.erase(table_, slot);
  if (table_[slot].failures > 0) --resource.failing;
  set_stuck(table_[slot], false);

  const Resources::Number number = table_[slot].resource;
  table_.erase(slot);
  resources_.drop_if_unused(number);
}

void Delivery::tick(std::uint64_t now_ms) {
  advance_time(now_ms);
  process_timers();
}

void Delivery::process_timers() {
  reset_budget();

  wheel_.advance(table_, now_ms_, [this](Slot slot) {
    assign(slot);
    consume_budget();
    return has_budget();
  });

  for (; has_budget(); consume_budget()) {
    Session* session = sessions_.pop_expired(now_ms_);
    if (session == nullptr) break;
    on_timer(*session);
  }

  is_behind_ = !has_budget();
}

Delivery::Output Delivery::take_output() {
  if (is_behind_) process_timers();
  reassign_orphans();
  assign_to_freed();
  dispatch_ready();
  return std::exchange(output_, {});
}

void Delivery::reassign_orphans() {
  reset_budget();
  while (!orphans_.empty()) {
    Orphans& orphans = orphans_.begin()->second;
    for (StateList* list : {&orphans.in_flight, &orphans.queue}) {
      for (; !list->empty(); consume_budget()) {
        if (!has_budget()) return;

        const Slot slot = list->front();
        const bool was_running = list == &orphans.in_flight && table_[slot].key.is_saga_work();
        if (was_running && orphans.lost_process) {
          fail_lost_step(slot, *orphans.lost_process);
          continue;
        }

        list->erase(table_, slot);
        table_[slot].holder = 0;
        assign(slot);
      }
    }
    orphans_.erase(orphans_.begin());
  }
}

// Assigns waiting commands to sessions that have regained capacity.
void Delivery::assign_to_freed() {
  reset_budget();
  while (!freed_.empty() && has_budget()) {
    if (Session* session = sessions_.find(freed_.front())) {
      for (const InstanceRef& served : session->resources) assign_waiting(resources_[served.resource]);
      if (!has_budget()) return;  // the session may have capacity left
      session->is_freed = false;
      consume_budget(session->resources.size());
    }
    freed_.pop_front();
  }
}

void Delivery::dispatch_ready() {
  reset_budget();
  while (!ready_.empty() && has_budget()) {
    Session* session = sessions_.find(ready_.front());
    ready_.pop_front();
    if (session == nullptr) continue;
    session->is_ready = false;
    dispatch(*session);
  }
}

}  // namespace vow::services

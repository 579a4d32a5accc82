// State transitions of a command, from enqueue to confirmation.
#include "coordinator/service/delivery/delivery.h"

#include <algorithm>
#include <utility>

#include "coordinator/common/base/bug_injection.h"

namespace vow::services {

Resources::Number Delivery::resource_number(const std::string& name) {
  return resources_.intern(name, [&] {
    const auto own = options_.policies.find(name);
    return make_balancer(own == options_.policies.end() ? options_.policy : own->second, random_.fork());
  });
}

void Delivery::instruct(const txn::Instruction& instruction, std::uint64_t now_ms) {
  pass(now_ms);
  bool is_known = false;
  table_.for_each_of(instruction.xid, [&](Slot slot) {
    const Undelivered& record = table_[slot];
    if (!record.key.is_branch(instruction.preparation.branch)) return;
    if (record.action == txn::Action::prepare && instruction.action != txn::Action::prepare)
      return drop(slot);
    if (record.key != instruction.preparation) return;
    VOW_CHECK(record.action == instruction.action, "conflicting commands for branch {} of {}: {}, then {}",
              instruction.preparation.branch.view(), to_string(record.xid), name(record.action),
              name(instruction.action));
    is_known = true;
  });
  if (is_known) return;
  add(instruction.xid, instruction.preparation, instruction.action, instruction.resource,
      instruction.session);
}

void Delivery::instruct(const txn::Xid& xid, const StepKey& step, const std::string& resource,
                        std::uint64_t now_ms) {
  pass(now_ms);
  if (table_.find(xid, step) != no_slot) return;
  add(xid, step, step.compensates ? txn::Action::undo_step : txn::Action::do_step, resource, {});
}

void Delivery::add(const txn::Xid& xid, const WorkKey& key, txn::Action action, const std::string& resource,
                   txn::SessionNumber voter) {
  const Slot slot = table_.add(xid, key);
  Undelivered& record = table_[slot];
  record.action = action;
  record.since_ms = now_ms_;
  record.voter = static_cast<std::uint32_t>(voter.value());
  record.resource = resource_number(resource);
  resources_[record.resource].all.push_back(table_, slot);
  assign(slot);
}

void Delivery::forget(const txn::Xid& xid) {
  table_.for_each_of(xid, [&](Slot slot) {
    if (!table_[slot].key.is_step()) drop(slot);
  });
}

void Delivery::forget(const txn::Xid& xid, const WorkKey& key) {
  if (const Slot slot = table_.find(xid, key); slot != no_slot) drop(slot);
}

void Delivery::was_not_sent(const Command& command) {
  const Slot slot = table_.find(command.xid, command.key);
  if (slot == no_slot || table_[slot].place != Place::in_flight) return;
  --table_[slot].attempts;
  leave_place(slot);
  assign(slot);
}

void Delivery::forget(const txn::Xid& xid, const txn::BranchName& branch) {
  table_.for_each_of(xid, [&](Slot slot) {
    if (table_[slot].key.is_branch(branch)) drop(slot);
  });
}

bool Delivery::retry(const txn::Xid& xid, std::uint64_t now_ms) {
  pass(now_ms);
  bool found = false;
  table_.for_each_of(xid, [&](Slot slot) {
    found = true;
    if (table_[slot].place != Place::backing_off) return;
    leave_place(slot);
    assign(slot);
  });
  return found;
}

void Delivery::report(txn::SessionNumber number, const Report& report, std::uint64_t now_ms) {
  pass(now_ms);
  const Slot slot = table_.find(report.xid, report.key);
  if (slot == no_slot) return;
  const Undelivered& record = table_[slot];
  if (record.action != report.action && !VOW_INJECTED_BUG(report_of_another_action_counts)) return;
  const bool is_in_hand = record.place == Place::in_flight && record.holder == number.value();
  if (!report.done && !is_in_hand) return;

  // Only a report that changes state counts as a heartbeat, so a session that stops polling eventually
  // expires.
  if (Session* session = sessions_.find(number)) {
    session->last_sign_ms = now_ms_;
    if (is_in_hand) session->load.took(now_ms_ - record.when_ms);
  }
  if (record.key.is_step()) {
    step_ended(slot, report);
  } else if (report.done) {
    confirm(slot);
  } else {
    failed(slot, report);
  }
}

void Delivery::step_ended(Slot slot, const Report& report) {
  Undelivered& record = table_[slot];
  if (report.elsewhere && !record.moved && has_another(record)) {
    record.moved = true;
    leave_place(slot);
    return assign(slot);
  }
  output_.steps.push_back(report);
  if (report.done) resources_[record.resource].count_done(now_ms_ - record.since_ms);
  drop(slot);
}

void Delivery::step_lost(Slot slot, const std::string& process) {
  const Undelivered& record = table_[slot];
  Report report;
  report.xid = record.xid;
  report.key = record.key;
  report.action = record.action;
  report.error = process + " crashed or disconnected while running the step";
  output_.steps.push_back(std::move(report));
  drop(slot);
}

void Delivery::confirm(Slot slot) {
  const Undelivered& record = table_[slot];
  output_.confirmed.push_back({record.xid, record.key.preparation(), record.action});
  resources_[record.resource].count_done(now_ms_ - record.since_ms);
  drop(slot);
}

void Delivery::failed(Slot slot, const Report& report) {
  Undelivered& record = table_[slot];
  leave_place(slot);
  count_failure(record, report.error);
  if (report.elsewhere || record.failures >= options_.voter_failures_max) record.voter = 0;
  // Only the first reassignment is immediate. Later ones back off, to avoid a busy loop if no instance
  // accepts the command.
  if (report.elsewhere && !record.moved && has_another(record)) {
    record.moved = true;
    return assign(slot);
  }
  record.when_ms = now_ms_ + backoff_ms(options_.backoff, record.failures, random_);
  record.place = Place::backing_off;
  wheel_.add(table_, slot);
}

void Delivery::count_failure(Undelivered& record, std::string error) {
  if (record.failures == 0) ++resources_[record.resource].failing;
  if (record.failures < 255) ++record.failures;
  error.resize(std::min(error.size(), options_.error_size_max));
  resources_[record.resource].last_error = error;
  record.error = std::make_unique<std::string>(std::move(error));
}

bool Delivery::has_another(const Undelivered& record) const {
  const auto& instances = resources_[record.resource].instances;
  return std::any_of(instances.begin(), instances.end(),
                     [&](const Instance& instance) { return instance.session.value() != record.holder; });
}

Session* Delivery::choose(const Undelivered& record) {
  if (record.voter != 0) {
    Session* voter = sessions_.find(txn::SessionNumber(record.voter));
    if (voter != nullptr && (has_room(voter->load) || voter->served(record.resource) == nullptr))
      return voter;
  }
  const Resource& resource = resources_[record.resource];
  if (resource.instances.empty()) return nullptr;
  std::size_t at = first_choice(record, resource);
  for (std::size_t n = 0; n < resource.instances.size(); ++n) {
    const Instance& instance = resource.instances[at];
    if (has_room(*instance.load)) return sessions_.find(instance.session);
    at = (at + 1) % resource.instances.size();
  }
  return nullptr;
}

// Returns the instance after the previous holder, or the policy's choice if there is no previous holder.
std::size_t Delivery::first_choice(const Undelivered& record, const Resource& resource) {
  const Session* last = sessions_.find(txn::SessionNumber(record.holder));
  const ServedResource* served = last == nullptr ? nullptr : last->served(record.resource);
  if (served != nullptr) return (served->at + 1) % resource.instances.size();
  return resource.balancer->pick(resource.instances, record.xid);
}

void Delivery::assign(Slot slot) {
  Undelivered& record = table_[slot];
  if (Session* session = choose(record)) return give(slot, *session);
  record.place = Place::waiting;
  resources_[record.resource].waiting.push_back(table_, slot);
}

void Delivery::assign_waiting(Resource& resource) {
  for (; !resource.waiting.empty() && may_go_on(); step()) {
    const Slot slot = resource.waiting.front();
    Session* session = choose(table_[slot]);
    if (session == nullptr) return;
    resource.waiting.erase(table_, slot);
    give(slot, *session);
  }
}

void Delivery::give(Slot slot, Session& session) {
  Undelivered& record = table_[slot];
  record.place = Place::queued;
  record.holder = static_cast<std::uint32_t>(session.number.value());
  record.when_ms = now_ms_;
  session.queue.push_back(table_, slot);
  ++session.load.outstanding;
  sessions_.wake(session, now_ms_ + options_.queued_ms_max);
  mark_ready(session);
}

void Delivery::leave_place(Slot slot) {
  const Undelivered& record = table_[slot];
  if (record.place == Place::waiting) return resources_[record.resource].waiting.erase(table_, slot);
  if (record.place == Place::backing_off) return wheel_.erase(table_, slot);
  const txn::SessionNumber holder(record.holder);
  if (Session* session = sessions_.find(holder)) {
    (record.place == Place::queued ? session->queue : session->in_flight).erase(table_, slot);
    return leave_session(*session);
  }
  Orphans& left = orphans_.at(holder);
  (record.place == Place::queued ? left.queue : left.in_flight).erase(table_, slot);
}

void Delivery::leave_session(Session& session) {
  const bool was_full = !has_room(session.load);
  --session.load.outstanding;
  if (was_full && has_room(session.load)) mark_freed(session);
  mark_ready(session);
}

void Delivery::mark_freed(Session& session) {
  if (session.is_freed) return;
  session.is_freed = true;
  freed_.push_back(session.number);
}

void Delivery::drop(Slot slot) {
  leave_place(slot);
  Resource& resource = resources_[table_[slot].resource];
  resource.all.erase(table_, slot);
  if (table_[slot].failures > 0) --resource.failing;
  const Resources::Number number = table_[slot].resource;
  table_.erase(slot);
  resources_.drop_if_unused(number);
}

void Delivery::tick(std::uint64_t now_ms) {
  pass(now_ms);
  catch_up();
}

void Delivery::catch_up() {
  begin_part();
  wheel_.advance(table_, now_ms_, [this](Slot slot) {
    assign(slot);
    step();
    return may_go_on();
  });
  for (; may_go_on(); step()) {
    Session* session = sessions_.next_awake(now_ms_);
    if (session == nullptr) break;
    awake(*session);
  }
  is_behind_ = !may_go_on();
}

Delivery::Output Delivery::take_output() {
  if (is_behind_) catch_up();
  pass_on_left();
  fill_freed();
  hand_out_ready();
  return std::exchange(output_, {});
}

void Delivery::pass_on_left() {
  begin_part();
  while (!orphans_.empty()) {
    Orphans& left = orphans_.begin()->second;
    for (PlaceList* list : {&left.in_flight, &left.queue}) {
      for (; !list->empty(); step()) {
        if (!may_go_on()) return;
        const Slot slot = list->front();
        if (list == &left.in_flight && table_[slot].key.is_step() && left.lost) {
          step_lost(slot, *left.lost);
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
void Delivery::fill_freed() {
  begin_part();
  while (!freed_.empty() && may_go_on()) {
    if (Session* session = sessions_.find(freed_.front())) {
      for (const ServedResource& served : session->serves) assign_waiting(resources_[served.resource]);
      if (!may_go_on()) return;  // the session may have capacity left
      session->is_freed = false;
      step(session->serves.size());
    }
    freed_.pop_front();
  }
}

void Delivery::hand_out_ready() {
  begin_part();
  while (!ready_.empty() && may_go_on()) {
    Session* session = sessions_.find(ready_.front());
    ready_.pop_front();
    if (session == nullptr) continue;
    session->is_ready = false;
    hand_out(*session);
  }
}

}  // namespace vow::services

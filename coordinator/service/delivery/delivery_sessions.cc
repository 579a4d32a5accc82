// Session lifecycle: opening, polling, expiry and closing.
#include <algorithm>
#include <utility>

#include "common/base/bug_injection.h"
#include "common/base/checksum.h"
#include "coordinator/service/delivery/delivery.h"

namespace vow::services {

void Delivery::open(txn::SessionNumber number, const OpenSessionRequest& request, std::uint64_t now_ms) {
  advance_time(now_ms);
  VOW_CHECK(!number.is_zero() && number.value() <= txn::Xid::max_session, "invalid session number {}",
            number.value());

  Session& session = sessions_.add(number);
  session.process = request.process;
  session.is_agent = request.is_agent;
  session.is_stateless = request.is_stateless;
  session.participant_id = request.participant_id.value_or(0);
  if (session.participant_id != 0) participants_[session.participant_id] = number;
  session.report_timeout_ms =
      request.participant_id ? options_.registered_report_timeout_ms : options_.report_timeout_ms;
  session.last_heartbeat_ms = now_ms_;

  // The session of a listener's connection polls immediately. If that connection closed while the session was
  // being opened, the listener cannot close the session.
  session.is_disconnected = session.participant_id != 0;

  add_instances(session, request);

  sessions_weight_ += session_weight(session.resources.size());
  if (request.participant_id) {
    session.host = request.host;
    HostUsage& usage = hosts_[request.host];
    usage.session_weight += session_weight(session.resources.size());
    usage.served_names += session.resources.size();
  }

  schedule(session);
}

void Delivery::add_instances(Session& session, const OpenSessionRequest& request) {
  // Session::resources is sorted. A resource that is listed twice keeps its first weight.
  std::vector<std::pair<Resources::Number, std::uint32_t>> weights;
  for (const ServedResource& served : request.resources)
    weights.emplace_back(resource_number(served.resource), served.weight);
  std::stable_sort(weights.begin(), weights.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });

  const std::uint64_t process_hash = checksum(request.process);
  for (const auto& [resource, weight] : weights) {
    const auto index = static_cast<std::uint32_t>(session.resources.size());
    const bool is_duplicate = index > 0 && session.resources.back().resource == resource;
    if (is_duplicate) continue;

    Instances& instances = resources_[resource].instances;
    session.resources.push_back({resource, static_cast<std::uint32_t>(instances.size())});
    if (instances.empty()) ++served_count_;
    instances.push_back({session.number, weight, index, process_hash, &session.load});
    if (session.is_agent) ++resources_[resource].agents;
    if (session.is_stateless) ++resources_[resource].stateless;
    if (resources_[resource].has_waiting()) mark_freed(session);
  }
}

void Delivery::close(txn::SessionNumber number, std::uint64_t now_ms) {
  advance_time(now_ms);
  Session* session = sessions_.find(number);
  if (session == nullptr) return;
  if (session->poll) complete_poll(*session, PollResult::Status::ended);
  remove(*session);
}

void Delivery::expire(Session& session) {
  // No quota covers these copies, so omit routes, whose names may be long and which no process scans.
  ExpiredSession expired{session.number, session.process, {}};
  if (!session.host) {
    for (const InstanceRef& served : session.resources)
      expired.resources.push_back(resources_[served.resource].name);
  }
  expired_.push_back(std::move(expired));

  remove(session, /*lost=*/true);
}

void Delivery::remove(Session& session, bool lost) {
  // A resource that loses its last instance remembers a lost process, for display.
  for (const InstanceRef& served : session.resources) {
    Resource& resource = resources_[served.resource];
    if (resource.instances.size() == 1) {
      resource.lost_process = lost ? session.process : std::string();
      resource.lost_at_ms = now_ms_;
    }
    remove_instance(session, served);
  }
  consume_budget(session.resources.size());

  sessions_weight_ -= session_weight(session.resources.size());
  if (session.host) {
    HostUsage& usage = hosts_[*session.host];
    usage.served_names -= session.resources.size();
    usage.session_weight -= session_weight(session.resources.size());
    if (usage.session_weight == 0) hosts_.erase(*session.host);
  }

  // The commands are reassigned incrementally, by reassign_orphans().
  if (session.load.outstanding > 0) {
    orphans_[session.number] = {session.in_flight, session.queue,
                                lost ? std::optional(session.process) : std::nullopt};
  }

  if (find_participant(session.participant_id) == session.number) participants_.erase(session.participant_id);
  sessions_.erase(session.number);
}

// Swaps with the last instance, for removal in constant time.
void Delivery::remove_instance(const Session& session, const InstanceRef& served) {
  Instances& instances = resources_[served.resource].instances;
  instances[served.index] = instances.back();
  const Instance& moved = instances[served.index];
  sessions_.find(moved.session)->resources[moved.resource_index].index = served.index;
  instances.pop_back();
  if (instances.empty()) --served_count_;
  if (session.is_agent) --resources_[served.resource].agents;
  if (session.is_stateless) --resources_[served.resource].stateless;

  const bool keep_for_diagnostics =
      !resources_[served.resource].lost_process.empty() && resources_.size() <= Resources::max_unused;
  if (!keep_for_diagnostics) resources_.drop_if_unused(served.resource);
}

void Delivery::poll(const PollRequest& poll, PollToken token, std::uint64_t now_ms) {
  advance_time(now_ms);
  Session* session = sessions_.find(poll.session);
  if (session == nullptr) {
    output_.polls.push_back({token, PollResult::Status::no_session, {}});
    return;
  }

  if (session->poll) complete_poll(*session, PollResult::Status::commands);
  session->connection_id = poll.connection_id;
  session->is_disconnected = false;

  const std::uint64_t wait_ms = std::min<std::uint64_t>(poll.wait_ms, options_.max_poll_wait_ms);
  session->last_heartbeat_ms = now_ms_;
  session->poll = PendingPoll{token, poll.max_commands, now_ms_ + wait_ms};

  mark_ready(*session);
  schedule(*session);
}

void Delivery::end_poll(txn::SessionNumber number, PollToken token, bool is_abandoned, std::uint64_t now_ms) {
  advance_time(now_ms);
  Session* session = sessions_.find(number);
  if (session == nullptr || !session->poll || session->poll->token != token) return;

  if (is_abandoned) {
    on_disconnect(number, session->connection_id, now_ms);
  } else {
    complete_poll(*session, PollResult::Status::commands);
    schedule(*session);
  }
}

void Delivery::on_disconnect(txn::SessionNumber number, std::uint64_t connection_id, std::uint64_t now_ms) {
  advance_time(now_ms);
  Session* session = sessions_.find(number);
  if (session == nullptr || session->connection_id != connection_id || VOW_INJECTED_BUG(disconnect_ignored))
    return;

  if (session->poll) complete_poll(*session, PollResult::Status::commands);  // the response is discarded
  session->last_heartbeat_ms = now_ms_;
  session->is_disconnected = true;
  schedule(*session);
}

bool Delivery::uses_other_connection(txn::SessionNumber number, std::uint64_t connection_id) const {
  const Session* const session = sessions_.find(number);
  return session != nullptr && session->connection_id != 0 && session->connection_id != connection_id;
}

std::uint64_t Delivery::expires_at_ms(const Session& session) const {
  return session.last_heartbeat_ms +
         (session.is_disconnected ? options_.disconnect_timeout_ms : options_.session_timeout_ms);
}

void Delivery::mark_ready(Session& session) {
  if (session.is_ready || !session.poll || session.queue.empty()) return;
  session.is_ready = true;
  ready_.push_back(session.number);
}

void Delivery::dispatch(Session& session) {
  if (!session.poll) return;
  const std::size_t requested = session.poll->max_commands;
  const std::size_t allowed =
      options_.max_in_flight - std::min(session.in_flight.size(), options_.max_in_flight);
  const std::size_t count = std::min({session.queue.size(), requested, allowed});
  if (count == 0) return;

  std::vector<Command> commands;
  commands.reserve(count);
  while (commands.size() < count) {
    const Slot slot = session.queue.front();
    PendingCommand& record = table_[slot];
    session.queue.erase(table_, slot);
    session.in_flight.push_back(table_, slot);

    record.state = CommandState::in_flight;
    record.state_time_ms = now_ms_;
    ++record.attempts;
    commands.push_back(
        {record.action, record.xid, record.key, resources_[record.resource].name, record.attempts});
  }

  consume_budget(count);
  complete_poll(session, PollResult::Status::commands, std::move(commands));
  schedule(session);
}

void Delivery::complete_poll(Session& session, PollResult::Status status, std::vector<Command> commands) {
  // A pending poll counts as a heartbeat, but only until its deadline.
  session.last_heartbeat_ms = std::min(now_ms_, session.poll->deadline_ms);
  output_.polls.push_back({session.poll->token, status, std::move(commands)});
  session.poll.reset();
}

void Delivery::schedule(Session& session) {
  std::uint64_t at_ms = session.poll ? session.poll->deadline_ms : expires_at_ms(session);
  if (!session.queue.empty()) {
    at_ms = std::min(at_ms, table_[session.queue.front()].state_time_ms + options_.max_queued_ms);
  }
  sessions_.set_timer(session, std::min({at_ms, overdue_at_ms(session), hedge_at_ms(session)}));
}

std::uint64_t Delivery::overdue_at_ms(const Session& session) const {
  if (session.in_flight.empty() || VOW_INJECTED_BUG(report_timeout_ignored)) return Session::never;
  return table_[session.in_flight.front()].state_time_ms + session.report_timeout_ms;
}

void Delivery::on_timer(Session& session) {
  // If the budget runs out, schedule() arms the timer again for the remaining commands.
  for (; overdue_at_ms(session) <= now_ms_ && has_budget(); consume_budget())
    on_report_timeout(session, session.in_flight.front());
  reassign_stale(session);
  if (hedge_at_ms(session) <= now_ms_) hedge(session);

  // A pending poll keeps the session alive.
  if (session.poll && session.poll->deadline_ms <= now_ms_)
    complete_poll(session, PollResult::Status::commands);
  if (!session.poll && expires_at_ms(session) <= now_ms_)
    expire(session);
  else
    schedule(session);
}

void Delivery::on_report_timeout(Session& session, Slot slot) {
  PendingCommand& record = table_[slot];
  session.load.record_latency(now_ms_ - record.state_time_ms);
  unlink(slot);

  if (record.key.is_saga_work()) {
    record.voter = record.holder;  // the step may still be running
  } else {
    count_failure(record, fmt::format("session {} ({}) did not report within {} ms", session.number.value(),
                                      session.process, session.report_timeout_ms));
    stop_preferring_voter(record);
  }
  assign(slot);
}

void Delivery::reassign_stale(Session& session) {
  for (std::size_t n = session.queue.size(); n > 0 && has_budget(); --n, consume_budget()) {
    const Slot slot = session.queue.front();
    PendingCommand& record = table_[slot];
    if (record.state_time_ms + options_.max_queued_ms > now_ms_) return;

    unlink(slot);
    stop_preferring_voter(record);
    // If no other session can take the command, it moves to the back of the same queue.
    assign(slot);
  }
}

std::uint64_t Delivery::hedge_at_ms(const Session& session) const {
  if (!session.is_agent || session.load.outstanding == 0) return Session::never;

  const Slot oldest = session.in_flight.empty() ? session.queue.front() : session.in_flight.front();
  return std::max(table_[oldest].state_time_ms, session.hedged_at_ms) + options_.hedge_after_ms;
}

// The agent may still finish the command. The other instance then finds the branch missing, and its probe finds the
// marker of a commit, so the duplicate cannot look like a lost branch.
void Delivery::hedge(Session& agent) {
  agent.hedged_at_ms = now_ms_;

  std::vector<Slot> slow;
  for (const StateList* list : {&agent.in_flight, &agent.queue}) {
    Slot slot = list->empty() ? no_slot : list->front();
    for (; slot != no_slot && has_budget(); slot = table_[slot].state_links.next, consume_budget()) {
      const PendingCommand& record = table_[slot];
      if (record.state_time_ms + options_.hedge_after_ms > now_ms_) break;
      if (!record.is_hedged && has_other_instance(record)) slow.push_back(slot);
    }
  }

  for (const Slot slot : slow) {
    PendingCommand& record = table_[slot];
    record.is_hedged = true;
    record.voter = 0;
    agent.load.record_latency(now_ms_ - record.state_time_ms);
    unlink(slot);
    assign(slot);
  }
}

void Delivery::shutdown() {
  // Sorting makes the order of the output deterministic.
  std::vector<txn::SessionNumber> polling;
  for (const auto& [number, session] : sessions_.all()) {
    if (session.poll) polling.push_back(number);
  }
  std::sort(polling.begin(), polling.end());
  for (const txn::SessionNumber number : polling)
    complete_poll(*sessions_.find(number), PollResult::Status::ended);

  table_ = PendingCommandTable();
  resources_ = {};
  served_count_ = 0;
  stuck_count_ = 0;
  sessions_ = {};
  participants_.clear();
  hosts_.clear();
  sessions_weight_ = 0;
  wheel_ = TimerWheel(options_.backoff.cap_ms);
  orphans_.clear();
  ready_.clear();
  freed_.clear();
  is_behind_ = false;
}

}  // namespace vow::services

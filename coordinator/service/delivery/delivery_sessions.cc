// Session lifecycle: opening, polling, expiry and closing.
#include <algorithm>
#include <utility>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/checksum.h"
#include "coordinator/service/delivery/delivery.h"

namespace vow::services {

void Delivery::open(txn::SessionNumber number, const OpenSession& request, std::uint64_t now_ms) {
  pass(now_ms);
  VOW_CHECK(!number.is_zero() && number.value() <= txn::Xid::session_max, "invalid session number {}",
            number.value());
  Session& session = sessions_.add(number);
  session.process = request.process;
  session.owner = request.owner;
  if (session.owner != 0) ++owners_[session.owner];
  session.last_sign_ms = now_ms_;
  std::vector<std::pair<Resources::Number, std::uint32_t>> weights;
  for (const Served& served : request.serves)
    weights.emplace_back(resource_number(served.resource), served.weight);
  std::stable_sort(weights.begin(), weights.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  const std::uint64_t process = checksum(request.process);
  for (const auto& [resource, weight] : weights) {
    const auto nth = static_cast<std::uint32_t>(session.serves.size());
    if (nth > 0 && session.serves.back().resource == resource) continue;  // duplicate resource
    Instances& instances = resources_[resource].instances;
    session.serves.push_back({resource, static_cast<std::uint32_t>(instances.size())});
    if (instances.empty()) ++served_;
    instances.push_back({number, weight, nth, process, &session.load});
    if (!resources_[resource].waiting.empty()) mark_freed(session);
  }
  schedule(session);
}

void Delivery::close(txn::SessionNumber number, std::uint64_t now_ms) {
  pass(now_ms);
  Session* session = sessions_.find(number);
  if (session == nullptr) return;
  if (session->poll) answer(*session, Answered::End::ended);
  remove(*session);
}

void Delivery::remove(Session& session, bool lost) {
  for (const ServedResource& served : session.serves) {
    if (Resource& resource = resources_[served.resource]; resource.instances.size() == 1) {
      resource.lost_process = lost ? session.process : std::string();
      resource.lost_at_ms = now_ms_;
    }
    remove_instance(served);
  }
  step(session.serves.size());
  if (session.load.outstanding > 0)
    orphans_[session.number] = {session.in_flight, session.queue,
                                lost ? std::optional(session.process) : std::nullopt};
  if (const auto owner = owners_.find(session.owner); owner != owners_.end() && --owner->second == 0)
    owners_.erase(owner);
  sessions_.erase(session.number);
}

// Swaps with the last instance, for removal in constant time.
void Delivery::remove_instance(const ServedResource& served) {
  Instances& instances = resources_[served.resource].instances;
  const Instance& last = instances[served.at] = instances.back();
  sessions_.find(last.session)->serves[last.nth].at = served.at;
  instances.pop_back();
  if (instances.empty()) --served_;
  const bool is_missed =
      !resources_[served.resource].lost_process.empty() && resources_.size() <= Resources::unused_max;
  if (!is_missed) resources_.drop_if_unused(served.resource);
}

void Delivery::poll(const Poll& poll, PollToken token, std::uint64_t now_ms) {
  pass(now_ms);
  Session* session = sessions_.find(poll.session);
  if (session == nullptr) {
    output_.polls.push_back({token, Answered::End::no_session, {}});
    return;
  }
  if (session->poll) answer(*session, Answered::End::commands);
  session->over = poll.over;
  session->is_cut_off = false;
  const std::uint64_t wait_ms = std::min<std::uint64_t>(poll.wait_ms, options_.poll_wait_ms_max);
  session->last_sign_ms = now_ms_;
  session->poll = HeldPoll{token, poll.commands_max, now_ms_ + wait_ms};
  mark_ready(*session);
  schedule(*session);
}

void Delivery::cut_off(txn::SessionNumber number, std::uint64_t over, std::uint64_t now_ms) {
  pass(now_ms);
  Session* session = sessions_.find(number);
  if (session == nullptr || session->over != over || VOW_INJECTED_BUG(cut_off_unheard)) return;
  if (session->poll) answer(*session, Answered::End::commands);  // the response is discarded
  session->last_sign_ms = now_ms_;
  session->is_cut_off = true;
  schedule(*session);
}

std::uint64_t Delivery::expires_at_ms(const Session& session) const {
  return session.last_sign_ms +
         (session.is_cut_off ? options_.cut_off_expires_ms : options_.session_expires_ms);
}

void Delivery::mark_ready(Session& session) {
  if (session.is_ready || !session.poll || session.queue.empty()) return;
  session.is_ready = true;
  ready_.push_back(session.number);
}

void Delivery::hand_out(Session& session) {
  if (!session.poll) return;
  const std::size_t in_flight = session.in_flight.size();
  const std::size_t count =
      std::min({session.queue.size(), static_cast<std::size_t>(session.poll->commands_max),
                options_.in_flight_max - std::min(in_flight, options_.in_flight_max)});
  if (count == 0) return;
  std::vector<Command> commands;
  commands.reserve(count);
  while (commands.size() < count) {
    const Slot slot = session.queue.front();
    Undelivered& record = table_[slot];
    session.queue.erase(table_, slot);
    session.in_flight.push_back(table_, slot);
    record.place = Place::in_flight;
    record.when_ms = now_ms_;
    ++record.attempts;
    commands.push_back(
        {record.action, record.xid, record.key, resources_[record.resource].name, record.attempts});
  }
  step(count);
  answer(session, Answered::End::commands, std::move(commands));
  schedule(session);
}

void Delivery::answer(Session& session, Answered::End how, std::vector<Command> commands) {
  // A pending poll counts as a heartbeat, but only until its deadline.
  session.last_sign_ms = std::min(now_ms_, session.poll->until_ms);
  output_.polls.push_back({session.poll->token, how, std::move(commands)});
  session.poll.reset();
}

void Delivery::schedule(Session& session) {
  std::uint64_t at_ms = session.poll ? session.poll->until_ms : expires_at_ms(session);
  if (!session.queue.empty()) {
    at_ms = std::min(at_ms, table_[session.queue.front()].when_ms + options_.queued_ms_max);
  }
  sessions_.wake(session, std::min(at_ms, overdue_at_ms(session)));
}

std::uint64_t Delivery::overdue_at_ms(const Session& session) const {
  if (session.in_flight.empty() || VOW_INJECTED_BUG(overdue_reports_awaited)) return Session::never;
  return table_[session.in_flight.front()].when_ms + options_.report_timeout_ms;
}

void Delivery::awake(Session& session) {
  // If the budget runs out, schedule() arms the timer again for the remaining commands.
  for (; overdue_at_ms(session) <= now_ms_ && may_go_on(); step())
    report_overdue(session, session.in_flight.front());
  pass_on_unclaimed(session);
  if (session.poll && session.poll->until_ms <= now_ms_) answer(session, Answered::End::commands);
  if (!session.poll && expires_at_ms(session) <= now_ms_) return remove(session, true);
  schedule(session);
}

void Delivery::report_overdue(Session& session, Slot slot) {
  Undelivered& record = table_[slot];
  session.load.took(now_ms_ - record.when_ms);
  leave_place(slot);
  if (record.key.is_step()) {
    record.voter = record.holder;  // the step may still be running
  } else {
    count_failure(record, fmt::format("session {} ({}) did not report within {} ms", session.number.value(),
                                      session.process, options_.report_timeout_ms));
    record.voter = 0;
  }
  assign(slot);
}

void Delivery::pass_on_unclaimed(Session& session) {
  for (std::size_t n = session.queue.size(); n > 0 && may_go_on(); --n, step()) {
    const Slot slot = session.queue.front();
    Undelivered& record = table_[slot];
    if (record.when_ms + options_.queued_ms_max > now_ms_) return;
    leave_place(slot);
    record.voter = 0;
    // If no other session can take the command, it moves to the back of the same queue.
    assign(slot);
  }
}

void Delivery::end() {
  std::vector<txn::SessionNumber> polling;
  for (const auto& [number, session] : sessions_.all()) {
    if (session.poll) polling.push_back(number);
  }
  std::sort(polling.begin(), polling.end());
  for (const txn::SessionNumber number : polling) answer(*sessions_.find(number), Answered::End::ended);
  table_ = {};
  resources_ = {};
  served_ = 0;
  sessions_ = {};
  owners_.clear();
  wheel_ = BackoffWheel(options_.backoff.cap_ms);
  orphans_.clear();
  ready_.clear();
  freed_.clear();
  is_behind_ = false;
}

}  // namespace vow::services

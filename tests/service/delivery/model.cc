#include "tests/service/delivery/model.h"

#include <algorithm>
#include <utility>

#include "tests/service/delivery/test_util.h"

namespace vow::services {
namespace {

const std::vector<std::string> resources = {"ledger", "mail", "stock"};

}  // namespace

DeliveryOptions DeliverySimulation::options(Random& random) {
  DeliveryOptions options;
  options.backoff = {.first_ms = 50, .cap_ms = 2'000};
  options.max_in_flight = random.between(2, 8);
  options.max_assigned = options.max_in_flight + random.below(6);
  options.work_budget = random.chance(0.5) ? random.between(1, 4) : 1'000;
  options.policy = static_cast<Policy>(random.below(6));
  options.policies["mail"] = static_cast<Policy>(random.below(6));
  return options;
}

DeliverySimulation::DeliverySimulation(std::uint64_t seed)
    : random_(seed), options_(options(random_)), delivery_(options_, random_.fork()) {}

void DeliverySimulation::run_random_steps(int steps) {
  for (int i = 0; i < steps; ++i) {
    step();
    if (random_.chance(0.7)) take();
    check();
  }
}

void DeliverySimulation::step() {
  const txn::SessionNumber session = any_session();
  const auto process = processes_.find(session);
  switch (random_.below(13)) {
    case 0:
    case 1:
      return enqueue();
    case 2:
      return supersede();
    case 3:
      if (processes_.size() < 5)
        open(static_cast<Process::Behavior>(random_.below(6)),
             {resources[random_.below(3)], resources[random_.below(3)]});
      return;
    case 4:
      if (random_.chance(0.2)) {
        delivery_.close(session, now_);
        processes_.erase(session);
      }
      return;
    case 5:
      if (random_.chance(0.3)) cancel();
      if (random_.chance(0.3)) retry();
      return;
    case 6:
      if (random_.chance(0.05)) return advance(random_.between(1, 15'000));
      return advance(random_.between(1, 300));
    case 7:
      if (random_.chance(0.3)) disconnect(session);
      return;
    case 8:
    case 9:
    case 10:
      if (process != processes_.end()) poll(session, process->second);
      return;
    default:
      if (process != processes_.end()) report(session, process->second);
  }
}

void DeliverySimulation::settle() {
  for (const std::string& resource : resources) open(Process::Behavior::good, {resource});
  const std::uint64_t until = now_ + 600'000;
  const auto is_pending = [this](const auto& entry) { return is_executable(entry.second); };
  while (std::any_of(expected_.begin(), expected_.end(), is_pending)) {
    VOW_CHECK(now_ < until, "of {} commands pending, some executable ones are unconfirmed after 10 min",
              expected_.size());
    for (auto& [session, process] : processes_) {
      if (!process.polling) poll(session, process);
    }
    take();
    for (auto& [session, process] : processes_) {
      while (!process.received.empty()) report(session, process);
    }
    take();
    advance(50);
    check();
  }
}

// Any instance can execute a command, except that for the unprepared branch of a stateless participant.
bool DeliverySimulation::is_executable(const Expected& expected) const {
  if (expected.poisoned) return false;

  const txn::Instruction& instruction = expected.instruction;
  const auto voter = processes_.find(instruction.session);
  if (voter == processes_.end() || !instruction.preparation.nonce.is_zero()) return true;

  const bool is_instance = std::ranges::count(voter->second.resources, instruction.resource) > 0;
  return is_instance || voter->second.behavior == Process::Behavior::good;
}

void DeliverySimulation::advance(std::uint64_t ms) {
  // Collect the output first, so that it is attributed to the time before the tick.
  take();
  now_ += ms;
  delivery_.tick(now_);
  while (delivery_.has_more()) {
    delivery_.check_invariants();
    take();
  }
  for (const auto& [session, process] : processes_) {
    const bool is_expired =
        process.disconnected_at && *process.disconnected_at + options_.disconnect_timeout_ms <= now_;
    VOW_CHECK(!is_expired || !delivery_.has_session(session), "session {} did not expire after disconnecting",
              session.value());
  }
  for (auto it = processes_.begin(); it != processes_.end();) {
    if (delivery_.has_session(it->first)) {
      ++it;
    } else {
      ++coverage_.expired;
      it = processes_.erase(it);
    }
  }
}

void DeliverySimulation::take() {
  Delivery::Output output = delivery_.take_output();
  for (const Delivery::PollResult& result : output.polls) take(result);
  for (const Delivery::Confirmed& confirmed : output.confirmed) {
    const auto it = expected_.find(make_key(confirmed.xid, confirmed.key.preparation()));
    VOW_CHECK(it != expected_.end(), "{} was confirmed but is not pending", to_string(confirmed.xid));
    VOW_CHECK(it->second.reported_done && it->second.instruction.action == confirmed.action,
              "{} was confirmed without a success report", to_string(confirmed.xid));
    expected_.erase(it);
    ++coverage_.confirmed;
  }
}

void DeliverySimulation::take(const Delivery::PollResult& result) {
  const auto it = polls_.find(result.token);
  VOW_CHECK(it != polls_.end(), "poll {} was completed twice", result.token.value());
  const txn::SessionNumber session = it->second;
  polls_.erase(it);
  const auto process = processes_.find(session);
  if (process != processes_.end() && process->second.polling == result.token) process->second.polling.reset();
  for (const Command& command : result.commands) {
    take_command(session, command);
    if (process != processes_.end()) process->second.received.push_back(command);
  }
}

void DeliverySimulation::take_command(txn::SessionNumber session, const Command& command) {
  Expected* expected = find(command);
  VOW_CHECK(expected != nullptr, "{} was dispatched but is not pending", to_string(command.xid));
  VOW_CHECK(expected->instruction.resource == command.resource, "a command for {} names {}",
            expected->instruction.resource, command.resource);
  VOW_CHECK(command.attempt == expected->attempts + 1, "attempt {} came after {}", command.attempt,
            expected->attempts);
  VOW_CHECK(now_ >= expected->not_before_ms, "retried {} ms too early", expected->not_before_ms - now_);
  if (expected->last && !expected->last->returned && delivery_.has_session(expected->last->session)) {
    VOW_CHECK(expected->last->since_ms + options_.report_timeout_ms <= now_,
              "sessions {} and {} have the same command", expected->last->session.value(), session.value());
    ++coverage_.overdue;
  }
  if (expected->attempts > 0) ++coverage_.repeated;
  expected->attempts = command.attempt;
  expected->last = Assignment{session, now_, false};
}

DeliverySimulation::Expected* DeliverySimulation::find(const Command& command) {
  const auto it = expected_.find(make_key(command.xid, command.key.preparation()));
  return it == expected_.end() || it->second.instruction.action != command.action ? nullptr : &it->second;
}

void DeliverySimulation::enqueue() {
  if (expected_.size() >= 60) return;
  const txn::Xid xid = make_xid(++last_sequence_);
  for (const char* branch : {"a", "b", "c"}) {
    if (random_.chance(0.4)) continue;
    txn::Instruction instruction{txn::Action::commit, xid, make_preparation(branch),
                                 resources[random_.below(3)],
                                 random_.chance(0.8) ? any_session() : txn::SessionNumber()};
    if (random_.chance(0.3)) {
      instruction.action = txn::Action::prepare;
      instruction.preparation.nonce = {};
    } else if (random_.chance(0.3)) {
      instruction.action = txn::Action::rollback;
    }
    delivery_.enqueue(instruction, now_);
    Expected& expected = expected_[make_key(xid, instruction.preparation)];
    expected.instruction = instruction;
    expected.poisoned = random_.chance(0.05);
  }
}

// Replaces a pending prepare with a commit or rollback.
void DeliverySimulation::supersede() {
  take();
  for (auto it = expected_.begin(); it != expected_.end(); ++it) {
    if (it->second.instruction.action != txn::Action::prepare || random_.chance(0.5)) continue;
    txn::Instruction instruction = it->second.instruction;
    const bool voted = random_.chance(0.5);
    if (voted) instruction.preparation.nonce = txn::Nonce(7);
    instruction.action = voted && random_.chance(0.5) ? txn::Action::commit : txn::Action::rollback;
    delivery_.enqueue(instruction, now_);
    expected_.erase(it);
    expected_[make_key(instruction.xid, instruction.preparation)].instruction = instruction;
    ++coverage_.superseded;
    return;
  }
}

void DeliverySimulation::cancel() {
  take();
  if (expected_.empty()) return;
  const txn::Xid xid =
      std::get<0>(std::next(expected_.begin(), static_cast<int>(random_.below(expected_.size())))->first);
  delivery_.cancel(xid);
  std::erase_if(expected_, [&](const auto& entry) { return std::get<0>(entry.first) == xid; });
}

void DeliverySimulation::retry() {
  const txn::Xid xid = make_xid(static_cast<std::uint32_t>(random_.below(last_sequence_ + 1)));
  (void)delivery_.retry(xid, now_);
  for (auto& [name, expected] : expected_) {
    if (std::get<0>(name) == xid) expected.not_before_ms = 0;
  }
}

void DeliverySimulation::open(Process::Behavior behavior, const std::vector<std::string>& served) {
  const txn::SessionNumber session(++last_session_);
  OpenSessionRequest request{.process = "p" + std::to_string(random_.below(4)), .resources = {}};
  for (const std::string& resource : served) {
    request.resources.push_back({resource, static_cast<std::uint32_t>(random_.below(4))});
  }
  delivery_.open(session, request, now_);
  processes_[session].behavior = behavior;
  processes_[session].resources = served;
}

txn::SessionNumber DeliverySimulation::any_session() {
  return txn::SessionNumber(random_.below(last_session_ + 1) + 1);
}

void DeliverySimulation::poll(txn::SessionNumber session, Process& process) {
  const PollToken token(++last_token_);
  polls_[token] = session;
  process.polling = token;
  process.connection_id = random_.between(1, 3);
  process.disconnected_at.reset();
  const std::uint64_t max_commands = process.behavior == Process::Behavior::idle ? 0 : random_.between(1, 10);
  delivery_.poll({session, static_cast<std::uint32_t>(max_commands),
                  static_cast<std::uint32_t>(random_.below(3'000)), process.connection_id},
                 token, now_);
}

// Reports on one command according to the process's behavior, sometimes twice.
void DeliverySimulation::report(txn::SessionNumber session, Process& process) {
  if (process.received.empty()) return;
  const Command command = process.received.back();
  process.received.pop_back();
  const Expected* expected = find(command);
  const bool poisoned = expected != nullptr && expected->poisoned;
  auto behavior = process.behavior;
  if (behavior == Process::Behavior::mixed) behavior = static_cast<Process::Behavior>(random_.between(1, 4));
  if (behavior == Process::Behavior::mute) return;
  const bool done = behavior == Process::Behavior::good && !poisoned;
  send(session, command, done, behavior == Process::Behavior::refuses);
  if (random_.chance(0.2)) send(session, command, done, behavior == Process::Behavior::refuses);
}

void DeliverySimulation::send(txn::SessionNumber session, const Command& command, bool done, bool reassign) {
  Report report = services::failure_report(command, "no");
  report.completed = done;
  report.reassign = reassign;
  if (Expected* expected = find(command)) {
    expected->reported_done |= done;
    const bool is_holder = expected->last && expected->last->session == session && !expected->last->returned;
    const auto progress = delivery_.find_progress(command.xid, command.key);
    if (!done && is_holder && progress && progress->state == CommandState::in_flight) {
      expected->last->returned = true;
      if (!reassign) expected->not_before_ms = now_ + options_.backoff.first_ms / 2;
    }
  }
  delivery_.report(session, report, now_);
  const auto process = processes_.find(session);
  if (process != processes_.end() && process->second.disconnected_at) process->second.disconnected_at = now_;
}

// Closes a random connection, which may be one that the session no longer uses.
void DeliverySimulation::disconnect(txn::SessionNumber session) {
  const std::uint64_t connection_id = random_.between(1, 3);
  delivery_.on_disconnect(session, connection_id, now_);
  const auto process = processes_.find(session);
  if (process == processes_.end() || process->second.connection_id != connection_id) return;
  process->second.disconnected_at = now_;
  ++coverage_.disconnect;
}

void DeliverySimulation::check() {
  delivery_.check_invariants();
  std::size_t pending = 0;
  for (const auto& [name, expected] : expected_) {
    const auto progress = delivery_.find_progress(expected.instruction.xid, expected.instruction.preparation);
    // Confirmed, but the output has not been collected yet.
    if (!progress && expected.reported_done) continue;
    VOW_CHECK(progress.has_value(), "{} is lost", to_string(expected.instruction.xid));
    VOW_CHECK(progress->next_attempt_in_ms <= options_.backoff.cap_ms, "the next attempt is in {} ms",
              progress->next_attempt_in_ms);
    if (progress->state == CommandState::waiting) ++coverage_.waited;
    ++pending;
  }
  VOW_CHECK(pending == delivery_.undelivered(), "expected {} pending commands, found {}", pending,
            delivery_.undelivered());
}

}  // namespace vow::services

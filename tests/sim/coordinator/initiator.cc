#include "tests/sim/coordinator/initiator.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/check.h"
#include "coordinator/state/saga/parser/definition_parser.h"
#include "tests/sim/saga/plan.h"

namespace vow::sim::coordinator {

using txn::Verdict;
using Kind = WorkRequest::Kind;

void Initiator::on_start() {
  keep_session({});
  schedule_next(random_.below(behavior_.think_time + 1));
}

void Initiator::on_crash() {
  Client::on_crash();
  current_ = {};
  ++serial_;
}

void Initiator::finish_with(std::uint64_t transactions) {
  finishing_ = true;
  remaining_ = transactions;
}

bool Initiator::should_abandon() { return !finishing_ && random_.chance(behavior_.abandon); }

void Initiator::schedule_next(Time delay) {
  after(delay, [this] { begin(); });
}

// With a session, the initiator generates xids locally.
void Initiator::begin() {
  if (is_finished()) return;
  ++serial_;
  current_ = {};
  const std::uint32_t timeout_s =
      finishing_ ? 10 : 1 + static_cast<std::uint32_t>(random_.below(behavior_.max_timeout_s));
  if (random_.chance(behavior_.begin_by_call)) {
    return begin_transaction(timeout_s, [this](const std::optional<txn::Xid>& xid) {
      if (!xid) return schedule_next(jitter(random_, timeouts_.backoff));
      world_.record_event(Rare::begun_by_request);
      start_calls(*xid);
    });
  }
  if (!session()) return schedule_next(jitter(random_, timeouts_.backoff));
  const std::pair session_id(session()->term, session()->session);
  if (sequence_session_ != session_id) sequence_ = 0;
  sequence_session_ = session_id;
  txn::Xid xid;
  xid.cluster_id = session()->cluster_id;
  xid.epoch = session()->epoch;
  xid.term = static_cast<std::uint32_t>(session()->term.value());
  xid.begin_ms = leader_clock_ms();
  xid.timeout_s = timeout_s;
  xid.session = txn::session_index(session()->session);
  xid.sequence = ++sequence_;
  start_calls(xid);
}

void Initiator::start_calls(const txn::Xid& xid) {
  ++world_.counters.transactions;
  registry_.transactions.push_back(xid);
  current_.xid = xid;
  current_.commits_early = !finishing_ && random_.chance(behavior_.early_commit);
  const std::size_t count = random_.chance(0.1) ? 1 : random_.between(2, 4);
  world_.trace.line("{} begins {}, with {} branches", name(), brief(xid), count);
  for (std::size_t index = 0; index < count; ++index) {
    Participant* to = registry_.participants[random_.below(registry_.participants.size())];
    current_.calls.push_back({.request = draw_request(xid, index),
                              .to = to,
                              .attempts = 0,
                              .handle_outcome = false,
                              .abandoned = false,
                              .reply = {}});
  }
  while (current_.sagas.size() < 3 && random_.chance(behavior_.sagas)) current_.sagas.push_back(draw_saga());
  for (std::size_t index = 0; index < count; ++index) make_call(serial_, index);
}

// A saga as code receives its steps as its input, and a Worker adds them.
sagas::Definition Initiator::draw_saga() {
  const bool is_code = random_.chance(0.3);
  const std::size_t count = random_.between(1, 4);
  const std::size_t pivot = random_.below(count * 2);  // often out of range: no pivot
  std::string steps;
  for (std::size_t index = 0; index < count; ++index) {
    Participant* const participant = registry_.step_executors[random_.below(registry_.step_executors.size())];
    const char* const call = random_.chance(0.3) ? "transaction" : "step";
    const std::uint64_t max_attempts = random_.between(1, 6);
    steps += fmt::format(R"({}{{"name":"s{}","call":"{}/{}","pivot":{},)"
                         R"("retry":{{"max_attempts":{},"initial_backoff":"{}ms","max_backoff":"1s"}})",
                         index == 0 ? "" : ",", index, participant->database().resource(), call,
                         index == pivot, max_attempts, random_.between(1, 100));
    if (pivot >= count && random_.chance(0.1)) steps += R"(,"compensate":"none")";
    // A step runs after or in parallel with the previous one. With a pivot, all steps are sequential.
    if (!is_code && pivot >= count && random_.chance(0.4)) steps += R"(,"after":[])";
    steps += '}';
  }
  const std::string text =
      fmt::format(R"({{"name":"{}","timeout":"{}ms","{}":[{}]}})", is_code ? listed_saga : "drawn",
                  random_.between(200, 20'000), is_code ? "input" : "steps", steps);
  auto definition = sagas::parse_definition(text);
  VOW_CHECK(definition.ok(), "{} is invalid: {}", text, definition.error().front());
  return *std::move(definition);
}

WorkRequest Initiator::draw_request(const txn::Xid& xid, std::size_t index) {
  WorkRequest request{.xid = xid, .branch = *txn::BranchName::parse(fmt::format("b{}", index))};
  request.early_reply = random_.chance(behavior_.early_reply);
  if (finishing_) return request;
  const std::uint64_t kind = random_.below(100);
  if (random_.chance(behavior_.shared))
    request.kind = Kind::shared;
  else if (kind < 15)
    request.kind = Kind::reads_only;
  else if (kind < 18)
    request.kind = Kind::refuses;
  return request;
}

// A retried call may reach another instance, which knows nothing of the first attempt.
Participant* Initiator::another_instance(Participant* known) {
  if (!random_.chance(0.4)) return known;
  std::vector<Participant*> instances;
  for (Participant* participant : registry_.participants) {
    if (&participant->database() == &known->database()) instances.push_back(participant);
  }
  return instances[random_.below(instances.size())];
}

void Initiator::make_call(std::uint64_t serial, std::size_t index) {
  if (serial != serial_ || current_.calls[index].handle_outcome) return;
  Call& call = current_.calls[index];
  if (++call.attempts > 1) call.to = another_instance(call.to);
  send_call(call, [this, serial, index](const std::optional<WorkReply>& reply) {
    if (serial != serial_ || current_.calls[index].handle_outcome) return;
    Call& current_call = current_.calls[index];
    if (reply) {
      current_call.handle_outcome = true;
      current_call.reply = *reply;
      return call_ended();
    }
    world_.record_event(Rare::work_timed_out);
    if (current_call.attempts >= 3) {
      current_call.handle_outcome = true;
      return call_ended();
    }
    make_call(serial, index);
  });
  if (finishing_ || call.attempts > 1 || !random_.chance(behavior_.repeat_late)) return;
  Call copy = call;
  copy.to = another_instance(call.to);
  const Time late = copy.request.kind == Kind::shared ? 300 * millisecond : 2 * second;
  after(jitter(random_, late), [this, copy] { send_call(copy, [](const std::optional<WorkReply>&) {}); });
}

void Initiator::send_call(const Call& call, std::function<void(std::optional<WorkReply>)> done) {
  Process::call<WorkReply>(
      call.to->id(), behavior_.call_timeout,
      [to = call.to, request = call.request](const std::function<void(WorkReply)>& reply) {
        to->receive([to, request, reply] { to->work(request, reply); });
      },
      std::move(done));
}

// Some initiators do not wait for the last call, and commit the branches that they know of.
void Initiator::call_ended() {
  std::vector<Call*> missing;
  for (Call& call : current_.calls) {
    if (!call.handle_outcome) missing.push_back(&call);
  }
  if (missing.size() == 1 && current_.commits_early) {
    world_.record_event(Rare::call_not_waited_for);
    missing.front()->handle_outcome = missing.front()->abandoned = true;
    missing.clear();
  }
  if (missing.empty()) all_calls_ended();
}

// A call without a reply may have left an unknown branch, so the transaction is rolled back.
void Initiator::all_calls_ended() {
  if (should_abandon()) {
    world_.record_event(Rare::initiator_abandoned);
    return finish_transaction();
  }
  for (const Call& call : current_.calls) {
    if (!call.reply.done && !call.abandoned) current_.wants_rollback = true;
    const bool has_work = call.reply.done && !call.reply.reads_only && !call.reply.is_withdrawn;
    if (has_work) current_.listed.push_back(call.reply.preparation);
  }
  if (!finishing_ && random_.chance(0.05)) current_.wants_rollback = true;
  if (!finishing_ && !current_.listed.empty() && random_.chance(behavior_.wrong_list)) {
    current_.has_wrong_list = true;
    world_.record_event(Rare::commit_with_wrong_list);
    const txn::Preparation unknown_branch{*txn::BranchName::parse("stranger"), txn::Nonce(1)};
    current_.listed.pop_back();
    if (random_.chance(0.5)) current_.listed.push_back(unknown_branch);
  }
  const Time delay = finishing_ ? 0 : random_.below(behavior_.commit_delay + 1);
  after(delay, [this, serial = serial_] { request_completion(serial); });
}

void Initiator::request_completion(std::uint64_t serial) {
  if (serial != serial_) return;
  if (should_abandon()) {
    world_.record_event(Rare::initiator_abandoned);
    return finish_transaction();
  }
  ++current_.attempts;
  const auto on_response = [this, serial](const std::optional<txn::Response>& response) {
    if (serial == serial_) handle_outcome(response);
  };
  if (current_.wants_rollback) return roll_back(current_.xid, random_.chance(0.3) ? 500 : 0, on_response);
  if (current_.attempts > 1 && random_.chance(0.1))
    return query_outcome(pick_target(), current_.xid, std::nullopt, txn::CallerRole::involved, on_response);
  const std::uint32_t wait_ms = random_.chance(0.6) ? behavior_.wait_finished_ms : 0;
  std::vector<txn::Preparation> listed = current_.listed;
  for (const Call& call : current_.calls) {
    if (call.reply.reads_only) listed.push_back(call.reply.preparation);
  }
  commit({current_.xid, std::move(listed), wait_ms, current_.sagas},
         timeouts_.request + wait_ms * millisecond, on_response);
}

void Initiator::retry_at(NodeId leader) {
  receive([this, leader] {
    if (current_.attempts == 0 || !random_.chance(0.7)) return;
    set_leader(leader);
    wire_.skip_next_delay();
    request_completion(serial_);
  });
}

void Initiator::handle_outcome(const std::optional<txn::Response>& response) {
  const Verdict verdict = response ? response->verdict : Verdict::unknown;
  if (current_.attempts > 1 && response) world_.record_event(Rare::completion_retried);
  if (current_.in_doubt && verdict == Verdict::committed)
    world_.record_event(Rare::commit_in_doubt_committed);
  if (current_.in_doubt && verdict == Verdict::rolled_back)
    world_.record_event(Rare::commit_in_doubt_rolled_back);
  if (verdict == Verdict::unknown && !current_.wants_rollback) current_.in_doubt = true;
  switch (verdict) {
    case Verdict::committed:
      if (current_.wants_rollback) {
        world_.record_event(Rare::rollback_found_committed);
      } else {
        checker_.check_acknowledged(current_.xid, current_.listed);
      }
      return finish_transaction();
    case Verdict::rolled_back:
      if (!current_.wants_rollback && response->reason == txn::Reason::deadline_exceeded)
        world_.record_event(Rare::commit_past_deadline);
      [[fallthrough]];
    case Verdict::nothing_to_commit:
    case Verdict::forgotten:
      ++world_.counters.transactions_rolled_back;
      return finish_transaction();
    case Verdict::invalid:
      current_.wants_rollback = true;
      break;
    case Verdict::overloaded:
      world_.record_event(Rare::overloaded);
      break;
    default:
      break;
  }
  // The initiator may switch to a rollback, although the commit may already be decided.
  if (!current_.wants_rollback && random_.chance(behavior_.rollback_in_doubt)) current_.wants_rollback = true;
  after(jitter(random_, timeouts_.backoff), [this, serial = serial_] { request_completion(serial); });
}

void Initiator::finish_transaction() {
  ++serial_;
  current_ = {};
  if (remaining_ > 0) --remaining_;
  if (!is_finished()) schedule_next(jitter(random_, finishing_ ? 20 * millisecond : behavior_.think_time));
}

}  // namespace vow::sim::coordinator

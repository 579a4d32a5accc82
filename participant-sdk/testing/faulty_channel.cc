#include "participant-sdk/testing/faulty_channel.h"

#include <future>
#include <string_view>
#include <utility>

namespace vow::testing {
namespace {

// Returns the request type, or nullopt if faults do not apply to the method.
std::optional<request> request_of(std::string_view method) {
  if (method == "vote" || method == "votes") return request::vote;
  if (method == "commit" || method == "commits") return request::commit;
  if (method == "rollback" || method == "rollbacks") return request::rollback;
  if (method == "outcome" || method == "outcomes") return request::outcome;
  if (method == "poll") return request::poll;
  if (method == "report") return request::report;
  if (method == "acquire_lock") return request::acquire_lock;
  if (method == "release_lock") return request::release_lock;
  return std::nullopt;
}

void fail(const rpc::CallDone& done, rpc::CallFailure::Kind kind, const char* why) {
  const rpc::CallFailure failure{kind, why};
  done({nullptr, &failure});
}

}  // namespace

Wire::Wire(std::shared_ptr<Process> of, rpc::Caller& to)
    : process_(std::move(of)), to_(to), late_(process_->stage().alarms(), to) {}

void Wire::call(rpc::CallFrame& frame, rpc::CallTimeout timeout, rpc::CallDone done) {
  pass(frame, timeout, std::move(done),
       [&](rpc::CallDone then) { to_.call(frame, timeout, std::move(then)); });
}

void Wire::call_and_wait(rpc::CallFrame& frame, rpc::CallTimeout timeout, const rpc::CallDone& done) {
  const auto ended = std::make_shared<std::promise<void>>();
  pass(
      frame, timeout,
      [&done, ended](const rpc::CallOutcome& outcome) {
        done(outcome);
        ended->set_value();
      },
      [&](rpc::CallDone then) { to_.call_and_wait(frame, timeout, then); });
  ended->get_future().get();
}

// The callbacks capture the process instead of `this`, because responses may arrive after the channel is
// destroyed.
void Wire::pass(rpc::CallFrame& frame, rpc::CallTimeout timeout, rpc::CallDone done, const Send& send) {
  const auto what = request_of(frame.method());
  // A crash does not wait for long polls, which may block indefinitely.
  const bool is_awaited = what != request::poll && what != request::acquire_lock;
  const bool leaves = is_awaited ? process_->sends() : !process_->is_dead();
  if (!leaves) return fail(done, rpc::CallFailure::Kind::unsent, "the process was killed by an injected crash");
  if (is_awaited) {
    done = [process = process_, done = std::move(done)](const rpc::CallOutcome& outcome) {
      done(outcome);
      process->arrived();
    };
  }
  const auto passage = what ? process_->stage().faults().strikes(process_->name(), *what) : std::nullopt;
  if (!passage) return send(std::move(done));
  switch (passage->how) {
    case Passage::How::lost:
      return fail(done, rpc::CallFailure::Kind::unanswered, "the request was dropped by an injected fault");
    case Passage::How::answer_lost:
      return send([done = std::move(done)](const rpc::CallOutcome&) {
        fail(done, rpc::CallFailure::Kind::unanswered, "the response was dropped by an injected fault");
      });
    case Passage::How::late:
      return late_.add(frame, timeout, passage->late_by, std::move(done));
  }
}

}  // namespace vow::testing

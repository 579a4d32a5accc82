#include "coordinator/api/calls/call.h"

#include <utility>

namespace vow::api {

using Code = services::Problem::Code;

void Call::carry_out(services::Coordinator& coordinator, std::function<void()> done) {
  done_ = std::move(done);
  for (std::size_t nth = 0; nth < requests_; ++nth) {
    if (problems_.contains(nth)) continue;
    if (method.is_leader_only && !coordinator.is_leading()) {
      const services::Problem problem = coordinator.not_leading();
      settle(coordinator, nth, &problem);
    } else {
      ask(coordinator, nth);
    }
  }
}

void Call::settle(const services::Coordinator& at, std::size_t nth, const services::Problem* problem) {
  if (problem != nullptr) {
    wire::Problem& told = problems_[nth];
    told.code = static_cast<wire::ProblemCode::type>(problem->code);
    told.why = problem->what;
    if (!problem->leader.empty()) told.__set_leader(problem->leader);
    const bool leader_may_help = problem->code == Code::ask_leader || problem->code == Code::not_ready;
    if (leader_may_help && !at.leader().http.empty()) told.__set_leader_http(at.leader().http);
  }
  if (--unanswered_ == 0) std::exchange(done_, nullptr)();
}

void Call::refuse(std::size_t nth, wire::ProblemCode::type code, const std::string& why) {
  problems_[nth].code = code;
  problems_[nth].why = why;
  --unanswered_;
}

void Call::refuse(wire::ProblemCode::type code, const std::string& why) {
  for (std::size_t nth = 0; nth < requests_; ++nth)
    if (!problems_.contains(nth)) refuse(nth, code, why);
}

const wire::Problem* Call::problem(std::size_t nth) const {
  const auto at = problems_.find(nth);
  return at == problems_.end() ? nullptr : &at->second;
}

std::string Call::came_to() const {
  return problem() ? to_string(problem()->code) + ": " + problem()->why : "done";
}

wire::Answer Call::verdict(std::size_t nth, const txn::Answer& answer) const {
  wire::Answer told;  // the default verdict `unknown` makes the client retry
  if (const wire::Problem* why = problem(nth); why == nullptr) {
    told.verdict = static_cast<wire::Verdict::type>(answer.verdict);
    told.reason = static_cast<wire::Reason::type>(answer.reason);
    told.unfinished = static_cast<std::int32_t>(answer.unfinished);
  } else if (why->code == wire::ProblemCode::overloaded) {
    told.verdict = wire::Verdict::overloaded;
  } else if (why->code == wire::ProblemCode::ask_leader) {
    told.verdict = wire::Verdict::ask_leader;
    if (why->__isset.leader) told.__set_leader(why->leader);
  } else if (why->code == wire::ProblemCode::invalid) {
    told.verdict = wire::Verdict::invalid;
    told.__set_why(why->why);
  }
  return told;
}

}  // namespace vow::api

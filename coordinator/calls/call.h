// One request, from its arrival to its answer, by Thrift or by HTTP:
//
//   on the thread that reads    a Call is made of it (calls.h), if it keeps to its limits
//   on the loop                 carry_out() asks the coordinator
//   on the thread that writes   write_result(), or write_answer()
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <thrift/protocol/TProtocol.h>

#include "coordinator/base/call_id.h"
#include "coordinator/calls/contract.h"
#include "coordinator/calls/limits.h"
#include "coordinator/calls/wire.h"
#include "coordinator/dispatch/coordinator.h"

namespace vow::calls {

class Call : public std::enable_shared_from_this<Call> {
 public:
  explicit Call(const Method& method) : method_(method) {}
  virtual ~Call() = default;
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  [[nodiscard]] const Method& method() const { return method_; }
  // The coordinator need not be asked: the request was wrong, or asks for nothing.
  [[nodiscard]] virtual bool is_answered() const = 0;
  // To be called once, on the loop. `done` is called there exactly once, immediately or later.
  void carry_out(dispatch::Coordinator& coordinator, std::function<void()> done) {
    done_ = std::move(done);
    ask(coordinator);
  }
  // To be called instead of carry_out().
  virtual void refuse(const dispatch::Problem& why) = 0;

  // The next three are for answered calls. Writes the call's result, as in a Thrift message.
  virtual void write_result(Protocol& to) const = 0;
  // Why there is no answer; none if there is one.
  [[nodiscard]] virtual std::optional<wire::Problem> problem() const = 0;
  // Writes the answer alone, if there is one.
  virtual void write_answer(Protocol& to) const = 0;

  // The request if it is a poll, else null; for the thread that has read it.
  [[nodiscard]] virtual dispatch::Poll* as_poll() { return nullptr; }
  // How long the request asks to wait for its answer.
  [[nodiscard]] virtual std::chrono::milliseconds wait() const { return {}; }
  // Describes an operator's act: "force by ann (disk lost)". Empty if it is none.
  [[nodiscard]] virtual std::string act() const { return {}; }

  // For the server of the connection: where the call came from.
  CallId id;

 protected:
  virtual void ask(dispatch::Coordinator& coordinator) = 0;
  // One of the requests in this call is answered.
  virtual void one_is_answered() { done(); }
  void done() { std::exchange(done_, nullptr)(); }

 private:
  template <class T>
  friend class Reply;

  const Method& method_;
  std::function<void()> done_;
};

// "done", or the problem.
[[nodiscard]] std::string came_to(const Call& call);

// --- How the calls of the table in calls.cc are made.

// The problem as it is sent, with the leader's addresses where they are of use.
[[nodiscard]] wire::Problem problem_to_tell(const dispatch::Coordinator& coordinator,
                                            const dispatch::Problem& problem);
[[nodiscard]] wire::Problem ask_leader(const dispatch::Coordinator& coordinator);
// For calls that report problems by a verdict.
[[nodiscard]] wire::Answer answer_of(const wire::Problem& problem);

template <class T>
struct Answered {
  std::optional<T> response;
  std::optional<wire::Problem> problem;

  void settle(const dispatch::Coordinator& coordinator, Result<T, dispatch::Problem> result) {
    if (!result) {
      problem = problem_to_tell(coordinator, result.error());
      return;
    }
    response = *std::move(result);
    if constexpr (std::is_same_v<T, txn::Answer>) {
      if (response->verdict == txn::Verdict::ask_leader) problem = ask_leader(coordinator);
    }
  }
};

// Gives an answer that comes later. To be called once, on the loop.
template <class T>
class Reply {
 public:
  Reply(dispatch::Coordinator& coordinator, Call& call, Answered<T>& to)
      : coordinator_(&coordinator), call_(call.shared_from_this()), to_(&to) {}
  void operator()(Result<T, dispatch::Problem> result) const {
    to_->settle(*coordinator_, std::move(result));
    call_->one_is_answered();
  }

 private:
  dispatch::Coordinator* coordinator_;
  std::shared_ptr<Call> call_;
  Answered<T>* to_;  // in the call
};

// What a function of the table takes and gives:
//   (Coordinator&, const Request&) -> Response, or Result<Response, Problem>
//   (Coordinator&, Request&, Reply<Response>)
template <class Function>
struct Signature : Signature<decltype(&Function::operator())> {};
template <class F, class T, class A>
struct Signature<T (F::*)(dispatch::Coordinator&, A) const> {
  using Request = std::remove_cvref_t<A>;
  using Response = T;
};
template <class F, class T, class A>
struct Signature<Result<T, dispatch::Problem> (F::*)(dispatch::Coordinator&, A) const> {
  using Request = std::remove_cvref_t<A>;
  using Response = T;
};
template <class F, class T, class A>
struct Signature<void (F::*)(dispatch::Coordinator&, A, Reply<T>) const> {
  using Request = std::remove_cvref_t<A>;
  using Response = T;
};

// One question and its answer.
template <class Function>
struct Exchange : Answered<typename Signature<Function>::Response> {
  using Request = typename Signature<Function>::Request;
  using Response = typename Signature<Function>::Response;

  template <class Wire>
  void read(const Wire& from, const Struct& as) {
    std::string wrong;
    if constexpr (requires { take(from, request); }) {
      if (!take(from, request)) {
        wrong = wrong_with(from, as);
      } else if constexpr (requires { take_sagas(from, request); }) {
        wrong = take_sagas(from, request);
      }
      if (wrong.empty()) return;
    } else {
      wrong = wrong_with(from, as);
      if (wrong.empty()) wrong = from_wire(from, request);
    }
    if (!wrong.empty())
      refuse({.code = dispatch::Problem::Code::invalid, .what = std::move(wrong), .leader = {}});
  }
  void refuse(const dispatch::Problem& why) { this->problem = to_wire(why); }

  // True if it is answered at once. Otherwise the call's one_is_answered() is called later.
  [[nodiscard]] bool ask(dispatch::Coordinator& coordinator, Call& call) {
    if (this->problem) return true;
    if constexpr (std::is_invocable_v<Function, dispatch::Coordinator&, Request&>) {
      this->settle(coordinator, Function()(coordinator, request));
      return true;
    } else {
      Function()(coordinator, request, Reply<Response>(coordinator, call, *this));
      return false;
    }
  }

  Request request{};
};

// Writes `answer` or `problem` as the generated result of a call.
template <class Result, class Answer>
void write_as_result(Protocol& to, const std::optional<wire::Problem>& problem, Answer answer) {
  Result result;
  if constexpr (requires { result.problem; }) {
    if (problem) {
      result.problem = *problem;
      result.__isset.problem = true;
      result.write(&to);
      return;
    }
  }
  result.success = std::move(answer);
  result.__isset.success = true;
  result.write(&to);
}

template <class Result, class Function>
class SingleCall final : public Call {
 public:
  template <class Wire>
  SingleCall(const Method& method, const Wire& from) : Call(method) {
    exchange_.read(from, *method.takes);
    if constexpr (std::is_same_v<Wire, wire::Nothing> &&
                  std::is_same_v<typename Exchange<Function>::Response, wire::Done>)
      exchange_.response = wire::Done();  // it only asks for an answer
  }

  bool is_answered() const override { return exchange_.problem || exchange_.response; }
  void refuse(const dispatch::Problem& why) override { exchange_.refuse(why); }

  void write_result(Protocol& to) const override { write_as_result<Result>(to, exchange_.problem, answer()); }
  std::optional<wire::Problem> problem() const override { return exchange_.problem; }
  void write_answer(Protocol& to) const override { answer().write(&to); }

  dispatch::Poll* as_poll() override {
    if constexpr (std::is_same_v<typename Exchange<Function>::Request, dispatch::Poll>)
      return &exchange_.request;
    return nullptr;
  }
  std::chrono::milliseconds wait() const override {
    if constexpr (requires { exchange_.request.wait_ms; })
      return std::chrono::milliseconds(exchange_.request.wait_ms);
    if constexpr (requires { exchange_.request.wait_finished_ms; })
      return std::chrono::milliseconds(exchange_.request.wait_finished_ms);
    return {};
  }
  std::string act() const override {
    std::string text;
    if constexpr (requires { exchange_.request.who; }) {
      text = method().name;
      if constexpr (requires { exchange_.request.node; }) text += " " + exchange_.request.node;
      if constexpr (requires { exchange_.request.xid; }) text += " " + exchange_.request.xid;
      if constexpr (requires { exchange_.request.saga; }) text += " " + exchange_.request.saga;
      if constexpr (requires { exchange_.request.name; }) text += " " + exchange_.request.name;
      if constexpr (requires { exchange_.request.act; }) text += " " + to_string(exchange_.request.act);
      if constexpr (requires { exchange_.request.step; }) text += " " + exchange_.request.step;
      if constexpr (requires { exchange_.request.branch; }) text += " " + exchange_.request.branch;
      if constexpr (requires { exchange_.request.committed; })
        text += exchange_.request.committed ? " committed" : " rolled back";
      text += fmt::format(" by {} ({})", exchange_.request.who, exchange_.request.why);
    }
    return text;
  }

 private:
  void ask(dispatch::Coordinator& coordinator) override {
    if (exchange_.ask(coordinator, *this)) done();
  }
  using WireAnswer = decltype(Result::success);
  [[nodiscard]] WireAnswer answer() const {
    if constexpr (std::is_same_v<WireAnswer, wire::Answer>) {
      if (exchange_.problem) return answer_of(*exchange_.problem);
    }
    return exchange_.response ? WireAnswer(to_wire(*exchange_.response)) : WireAnswer();
  }

  Exchange<Function> exchange_;
};

// Many requests of one kind in one call, which is answered when the last of them is. A refused request does
// not affect the others.
template <class Result, class Function>
class BatchCall final : public Call {
 public:
  template <class Wire>
  BatchCall(const Method& method, const std::vector<Wire>& from) : Call(method), exchanges_(from.size()) {
    for (std::size_t i = 0; i < from.size(); ++i) exchanges_[i].read(from[i], *method.takes);
  }

  bool is_answered() const override { return exchanges_.empty(); }
  void refuse(const dispatch::Problem& why) override {
    for (Exchange<Function>& each : exchanges_) each.refuse(why);
  }

  void write_result(Protocol& to) const override {
    std::vector<wire::Answer> answers;
    answers.reserve(exchanges_.size());
    for (const Exchange<Function>& each : exchanges_)
      answers.push_back(each.problem ? answer_of(*each.problem) : to_wire(*each.response));
    write_as_result<Result>(to, {}, std::move(answers));
  }
  std::optional<wire::Problem> problem() const override { return std::nullopt; }
  void write_answer(Protocol&) const override {}  // HTTP has none of these

 private:
  void ask(dispatch::Coordinator& coordinator) override {
    missing_ = exchanges_.size();
    for (Exchange<Function>& each : exchanges_) {
      if (each.ask(coordinator, *this)) one_is_answered();
    }
  }
  void one_is_answered() override {
    if (--missing_ == 0) done();
  }

  std::vector<Exchange<Function>> exchanges_;
  std::size_t missing_ = 0;
};

}  // namespace vow::calls

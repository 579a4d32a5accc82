// The Call of one method, with the types of its requests and answers.
#pragma once

#include <fmt/format.h>

#include "coordinator/api/calls/call.h"
#include "coordinator/api/calls/json.h"
#include "coordinator/api/calls/wire.h"

namespace vow::api {

// Describes an operator's act for the log: the call, the ids and names in its request, who asked, and why.
template <class Request>
std::string describe_act(std::string_view call, const Request& request) {
  std::string text(call);
  visit_fields(request, [&]<class T>(const Field& field, const T& value, bool is_set) {
    if constexpr (std::is_enum_v<T>) text += " " + to_string(value);
    if constexpr (std::is_same_v<T, std::string>) text += is_set && field.check ? " " + value : "";
    return true;
  });
  if constexpr (requires { request.committed; }) text += request.committed ? " committed" : " rolled back";
  return fmt::format("{} by {} ({})", text, request.who, request.why);
}

// Only for decltype: the type of a list's elements, or the type itself if it is no list.
template <class T>
T element_of(T);
template <class T>
T element_of(std::vector<T>);

// Only for decltype: the object that a handler works on, which is its class or its first parameter.
template <class Member, class Service>
Service& receiver_of(Member Service::*);
template <class Returned, class Service, class... Rest>
Service& receiver_of(Returned (*)(Service&, Rest...));

// Returns the coordinator itself, or its service of type `Service`.
template <class Service, const Method& method>
Service service_of(services::Coordinator& at) {
  using namespace services;
  if constexpr (std::is_same_v<Service, Coordinator&>) {
    return at;
  } else if constexpr (std::is_same_v<Service, TxnApi&>) {
    return at.transactions();
  } else if constexpr (std::is_same_v<Service, StatusApi&>) {
    return at.status();
  } else {
    static_assert(method.is_leader_only, "the call needs the annotation leader_only in thrift/client.thrift");
    if constexpr (std::is_same_v<Service, SessionApi&>) return at.sessions();
    if constexpr (std::is_same_v<Service, SagaApi&>) return at.sagas();
    if constexpr (std::is_same_v<Service, LockApi&>) return at.locks();
    if constexpr (std::is_same_v<Service, AdminApi&>) return at.admin();
  }
}

// Thrift has generated `Arguments` and `Results`. For `handler`, see handlers.cc.
template <const Method& described, class Arguments, class Results, auto handler>
class TypedCall final : public Call {
  static constexpr bool is_batch = is_list<decltype(Arguments::request)>;
  using WireRequest = decltype(element_of(Arguments().request));
  using WireAnswer = decltype(element_of(Results().success));
  using Request = std::remove_cvref_t<decltype(*from_wire(std::declval<WireRequest&>()))>;
  // The frequent answers are converted on the thread that writes.
  static constexpr bool is_verdict = std::is_same_v<WireAnswer, wire::Answer>;
  static constexpr bool is_poll = std::is_same_v<WireAnswer, wire::Polled>;
  using Answer =
      std::conditional_t<is_verdict, txn::Answer, std::conditional_t<is_poll, services::Polled, WireAnswer>>;

 public:
  explicit TypedCall(std::size_t requests) : Call(described, requests) {
    if constexpr (is_batch) exchanges_.resize(requests);
  }

  static std::shared_ptr<Call> from_thrift(Protocol& from) {
    Arguments arguments;
    arguments.read(&from);
    if constexpr (is_batch)
      return made_of(arguments.request, {});
    else
      return made_of({&arguments.request, 1}, {});
  }
  static std::shared_ptr<Call> from_json(const json::Object& from) {
    WireRequest request;
    Mistake mistake;
    api::from_json({}, from, request, mistake);
    return made_of({&request, 1}, std::move(mistake));
  }

  void write(Protocol* to) const override {
    Results results;
    results.__isset.success = true;
    if constexpr (is_batch) {
      results.success.reserve(requests_);
      for (std::size_t nth = 0; nth < requests_; ++nth) results.success.push_back(answer(nth));
    } else {
      results.success = answer(0);
    }
    if constexpr (requires { results.problem; }) {
      if (problem()) results.problem = *problem();
      results.__isset.problem = problem() != nullptr;
      results.__isset.success = problem() == nullptr;
    }
    results.write(to);
  }
  std::string answer_as_json() const override { return to_json(answer(0)); }

 private:
  // If the request could not be read, `mistake` says why, and the request is refused.
  static std::shared_ptr<Call> made_of(std::span<WireRequest> requests, Mistake mistake) {
    auto call = std::make_shared<TypedCall>(requests.size());
    for (std::size_t nth = 0; nth < requests.size(); ++nth) {
      if (mistake.is_found() || !is_within_limits({}, requests[nth], mistake) ||
          !call->take(requests[nth], nth, mistake))
        call->refuse(nth, wire::ProblemCode::invalid, std::exchange(mistake, {}).text());
    }
    return call;
  }

  bool take(WireRequest& from, std::size_t nth, Mistake& mistake) {
    if constexpr (requires { from.who; }) act = describe_act(method.name, from);
    if constexpr (requires { from.wait_ms; }) wait = std::chrono::milliseconds(from.wait_ms);
    if constexpr (requires { from.wait_finished_ms; })
      wait = std::chrono::milliseconds(from.wait_finished_ms);
    if constexpr (is_poll) poll = &exchanges_[nth].request;
    if constexpr (std::is_null_pointer_v<decltype(handler)>) --unanswered_;
    auto request = from_wire(from);
    if (request) exchanges_[nth].request = *std::move(request);
    return request || mistake.is(request.error());
  }

  void ask(services::Coordinator& at, std::size_t nth) override {
    if constexpr (!std::is_null_pointer_v<decltype(handler)>) {
      auto& service = service_of<decltype(receiver_of(handler)), described>(at);
      Request& request = exchanges_[nth].request;
      if constexpr (std::is_invocable_v<decltype(handler), decltype(service), Request>)
        keep(at, nth, std::invoke(handler, service, std::move(request)));
      else
        std::invoke(
            handler, service, std::move(request),
            [this, alive = shared_from_this(), &at, nth](auto result) { keep(at, nth, std::move(result)); });
    }
  }

  template <class T>
  void keep(const services::Coordinator& at, std::size_t nth, Result<T, services::Problem> result) {
    if (!result) return settle(at, nth, &result.error());
    if constexpr (!std::is_void_v<T>) exchanges_[nth].answer = *std::move(result);
    settle(at, nth, nullptr);
  }
  void keep(const services::Coordinator& at, std::size_t nth, Answer result) {
    if constexpr (is_verdict) {
      if (result.verdict == txn::Verdict::ask_leader) {
        const services::Problem why{services::Problem::Code::ask_leader,
                                    "only the leader can answer this: ask there", at.leader().client};
        return settle(at, nth, &why);
      }
    }
    exchanges_[nth].answer = std::move(result);
    settle(at, nth, nullptr);
  }

  WireAnswer answer(std::size_t nth) const {
    if constexpr (is_verdict)
      return verdict(nth, exchanges_[nth].answer);
    else if constexpr (is_poll)
      return to_wire(exchanges_[nth].answer);
    else
      return exchanges_[nth].answer;
  }

  struct Exchange {
    Request request{};
    Answer answer{};
  };
  std::conditional_t<is_batch, std::vector<Exchange>, std::array<Exchange, 1>> exchanges_;
};

}  // namespace vow::api

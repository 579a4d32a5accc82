// Implementation of Call for the request and response types of one method.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "coordinator/api/calls/authorization.h"
#include "coordinator/api/calls/call.h"
#include "coordinator/api/calls/footprint.h"
#include "coordinator/api/calls/json.h"
#include "coordinator/api/calls/thrift.h"
#include "coordinator/api/calls/wire.h"
#include "coordinator/service/types/routes.h"

namespace vow::api {

// Returns the IDs and names in a request, such as "xid=0p3k... branch=2". It omits free text, which may
// contain secrets.
template <class Request>
std::string describe_target(const Request& request) {
  std::vector<std::string> parts;
  if constexpr (requires { fields_of(request); }) {
    // Describe a struct of the IDL by its fields. Only a string with a format check is an ID or a name.
    visit_fields(request, [&]<class T>(const Field& field, const T& value, bool is_set) {
      if (!is_set) return true;
      if constexpr (std::is_enum_v<T>) {
        parts.push_back(fmt::format("{}={}", field.name, to_string(value)));
      } else if constexpr (std::is_integral_v<T>) {
        if (!field.name.ends_with("_ms")) parts.push_back(fmt::format("{}={}", field.name, value));
      } else if constexpr (std::is_same_v<T, std::string>) {
        if (field.check)
          parts.push_back(fmt::format("{}={}", field.name,
                                      field.name == "resource" ? services::display_resource(value) : value));
      } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
        if (!field.check || value.empty()) return true;
        std::vector<std::string> shown = value;
        if (field.name == "resources") {
          for (std::string& resource : shown) resource = services::display_resource(resource);
        }
        parts.push_back(fmt::format("{}={}", field.name, fmt::join(shown, ",")));
      }
      return true;
    });
  } else if constexpr (requires { request.scan; }) {
    parts.push_back("resource=" + request.scan.resource);
  } else if constexpr (std::is_same_v<Request, services::CheckDatabaseRequest>) {
    parts.push_back("resource=" + request.check.resource);
  } else if constexpr (std::is_same_v<Request, services::StartSagaRequest>) {
    parts.push_back("saga_name=" + request.definition.name);
  } else if constexpr (std::is_same_v<Request, services::SignalRequest>) {
    parts.push_back(request.saga ? "saga=" + to_string(*request.saga) : "saga_name=" + request.saga_name);
    parts.push_back("signal=" + request.name);
  } else if constexpr (requires { request.xid; }) {
    parts.push_back("xid=" + to_string(request.xid));
  } else {
    parts.push_back(fmt::format("session={}", request.session.value()));
  }
  return fmt::format("{}", fmt::join(parts, " "));
}

// For decltype only: the element type of a list, or the type itself otherwise.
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
Service service_of(services::Coordinator& coordinator) {
  using namespace services;
  if constexpr (std::is_same_v<Service, Coordinator&>) {
    return coordinator;
  } else if constexpr (std::is_same_v<Service, TxnApi&>) {
    return coordinator.transactions();
  } else if constexpr (std::is_same_v<Service, StatusApi&>) {
    return coordinator.status();
  } else {
    static_assert(method.is_leader_only, "the call needs the annotation leader_only in thrift/client.thrift");
    if constexpr (std::is_same_v<Service, SessionApi&>) return coordinator.sessions();
    if constexpr (std::is_same_v<Service, RegisteredApi&>) return coordinator.registered();
    if constexpr (std::is_same_v<Service, SagaApi&>) return coordinator.sagas();
    if constexpr (std::is_same_v<Service, SagaStartApi&>) return coordinator.saga_starts();
    if constexpr (std::is_same_v<Service, LockApi&>) return coordinator.locks();
    if constexpr (std::is_same_v<Service, HoldApi&>) return coordinator.holds();
    if constexpr (std::is_same_v<Service, AdminApi&>) return coordinator.admin();
    if constexpr (std::is_same_v<Service, RestoreApi&>) return coordinator.restore();
    if constexpr (std::is_same_v<Service, const AccessApi&>) return coordinator.access();
  }
}

// `Arguments` and `Results` are from thrift/envelope.h; `handler` is defined in handlers.cc.
template <const Method& method_info, class Arguments, class Results, auto handler>
class TypedCall final : public Call {
  static_assert(method_info.index < services::CallBudget::max_methods);
  static constexpr bool is_batch = is_list<decltype(Arguments::request)>;
  using WireRequest = decltype(element_of(Arguments().request));
  using WireResponse = decltype(element_of(Results().success));
  using Request = Converted<WireRequest>::Type;
  // Frequent responses are converted on the writing thread, off the event loop.
  static constexpr bool is_verdict = std::is_same_v<WireResponse, wire::TransactionResponse>;
  static constexpr bool is_poll = std::is_same_v<WireResponse, wire::PollResponse>;
  using Response = std::conditional_t<is_verdict, txn::Response,
                                      std::conditional_t<is_poll, services::PollResponse, WireResponse>>;

 public:
  explicit TypedCall(std::size_t requests) : Call(method_info, requests) {
    if constexpr (is_batch) exchanges_.resize(requests);
    if constexpr (std::is_same_v<Request, wire::AuthenticateRequest>) credentials = &exchanges_[0].request;
  }

  static std::shared_ptr<Call> from_thrift(Protocol& from, std::size_t message_bytes, bool is_denied) {
    net::Allowance allowance(message_bytes);
    std::shared_ptr<TypedCall> call;
    wire::envelope::FieldReader arguments(from);
    while (arguments.next()) {
      if (call || !arguments.take(1, thrift_type<decltype(Arguments::request)>())) continue;
      call = std::make_shared<TypedCall>(is_batch ? read_list_size(from) : 1);
      call->read_requests(from, allowance, is_denied);
      if (is_batch) from.readListEnd();
    }
    if (call) return call;

    // A missing argument stands for an empty one.
    call = std::make_shared<TypedCall>(is_batch ? 0 : 1);
    WireRequest empty;
    if (!is_batch) call->add_request(empty, 0, {});
    return call;
  }
  static std::shared_ptr<Call> from_json(const json::Text& body, const Parameters& parameters) {
    WireRequest request;
    ValidationError error;
    api::from_json(body, request, error, parameters);

    auto call = std::make_shared<TypedCall>(1);
    call->add_request(request, 0, std::move(error));
    return call;
  }

  void write(Protocol* protocol) const override {
    Results results;
    results.__isset.success = true;
    if constexpr (is_batch) {
      results.success.reserve(requests_);
      for (std::size_t index = 0; index < requests_; ++index) results.success.push_back(wire_response(index));
    } else {
      results.success = wire_response(0);
    }
    if constexpr (requires { results.error; }) {
      if (error()) results.error = *error();
      results.__isset.error = error() != nullptr;
      results.__isset.success = error() == nullptr;
    }
    results.write(protocol);
  }
  std::string response_json() const override { return to_json(wire_response(0)); }

 private:
  // Decodes one request at a time, so that a batch is never in memory in both forms.
  void read_requests(Protocol& from, net::Allowance& allowance, bool is_denied) {
    if (is_denied) {
      skip_elements<WireRequest>(from, requests_);
      return reject(wire::ErrorCode::forbidden, {});  // set_caller() states the cause
    }

    for (std::size_t index = 0; index < requests_; ++index) {
      WireRequest request;
      api::from_thrift(from, request, allowance);
      if (allowance.is_exceeded()) {
        skip_elements<WireRequest>(from, requests_ - index - 1);
        break;
      }

      add_request(request, index, {});
      // Charge the sagas after parsing them, because their size is not known earlier. Parsing has its own
      // limits for each request.
      if constexpr (std::is_same_v<Request, services::CommitRequest>) {
        for (const sagas::Definition& saga : exchanges_[index].request.sagas) {
          const std::size_t step_bytes = saga.steps.size() * sizeof(sagas::Step);  // far more than their JSON
          request_bytes += step_bytes;
          (void)allowance.charge(saga.bytes() + step_bytes);
        }
      }
    }

    if (!allowance.is_exceeded()) return;
    reject(wire::ErrorCode::invalid,
           fmt::format("decoding this call needs more than the limit of {} bytes; send smaller batches",
                       allowance.max_bytes()));
  }

  // Validates and stores a request. `error` is set if decoding already failed.
  void add_request(WireRequest& request, std::size_t index, ValidationError error) {
    request_bytes += request_overhead_bytes + sizeof(Exchange) + heap_bytes(request);

    const bool is_valid = !error.is_set() && is_within_limits({}, request, error);
    if (!is_valid || !accept(request, index, error)) reject(index, wire::ErrorCode::invalid, error.text());
  }

  bool accept(WireRequest& from, std::size_t index, ValidationError& error) {
    if constexpr (requires { from.operator_name; }) is_admin_action = true;
    if constexpr (requires { from.wait_ms; }) wait = std::chrono::milliseconds(from.wait_ms);
    if constexpr (requires { from.wait_finished_ms; })
      wait = std::chrono::milliseconds(from.wait_finished_ms);
    if constexpr (is_poll) poll = &exchanges_[index].request;
    if constexpr (std::is_null_pointer_v<decltype(handler)>) --pending_;

    if constexpr (requires { api::from_wire(from); }) {
      auto request = from_wire(from);
      if (!request) return error.set(request.error());
      exchanges_[index].request = *std::move(request);
    } else {
      exchanges_[index].request = std::move(from);
    }
    return true;
  }

  AuditEntry describe(std::size_t index) const override {
    const Request& request = exchanges_[index].request;
    AuditEntry entry{method.name, describe_target(request)};
    if constexpr (requires { request.operator_name; }) {
      entry.reason = request.reason;
      if (!context.caller->grant) entry.operator_name = request.operator_name;
    }
    return entry;
  }

  void describe_response([[maybe_unused]] AuditEntry& entry) const override {
    if constexpr (is_verdict) entry.result = name(exchanges_[0].response.verdict);
    if constexpr (std::is_same_v<Response, wire::CreateTokenResponse>)
      entry.target += " id=" + exchanges_[0].response.token.id;
  }

  Denial authorize([[maybe_unused]] services::Coordinator& coordinator, std::size_t index) override {
    [[maybe_unused]] Request& request = exchanges_[index].request;
    if constexpr (requires { request.operator_name; }) request.operator_name = context.caller->principal;
    if constexpr (requires(Authorizer rules) { rules.authorize(request); }) {
      return Authorizer{coordinator.access(), *context.caller->grant}.authorize(request);
    } else {
      using access::Role;
      static_assert((method_info.roles & (bit(Role::participant) | bit(Role::initiator))) == 0 ||
                        (method_info.roles & bit(Role::viewer)) != 0,
                    "the request needs a rule in authorization.h");
      return std::nullopt;
    }
  }

  // Returns the callback that completes a request.
  auto responder(const services::Coordinator& coordinator, std::size_t index) {
    return services::with_context(&context,
                                  [this, alive = shared_from_this(), &coordinator, index](auto result) {
                                    this->store_result(coordinator, index, std::move(result));
                                  });
  }

  void dispatch(services::Coordinator& coordinator, std::size_t index) override {
    if constexpr (!std::is_null_pointer_v<decltype(handler)>) {
      auto& service = service_of<decltype(receiver_of(handler)), method_info>(coordinator);
      using Handler = decltype(handler);
      using Service = decltype(service);
      Request&& request = std::move(exchanges_[index].request);
      const services::RequestContext& origin = context;
      if constexpr (std::is_invocable_v<Handler, Service, Request>) {
        store_result(coordinator, index, std::invoke(handler, service, std::move(request)));
      } else if constexpr (std::is_invocable_v<Handler, Service, Request, decltype(origin)>) {
        store_result(coordinator, index, std::invoke(handler, service, std::move(request), origin));
      } else if constexpr (std::is_invocable_v<Handler, Service, Request, services::DeferOutcome>) {
        bool is_deferred = false;
        const auto defer = [&]() -> services::OutcomeCallback {
          is_deferred = true;
          return responder(coordinator, index);
        };
        // A std::function stores a reference without allocating.
        const txn::Response response = std::invoke(handler, service, request, std::cref(defer));
        if (!is_deferred) store_result(coordinator, index, response);
      } else {
        auto done = responder(coordinator, index);
        if constexpr (std::is_invocable_v<Handler, Service, Request, decltype(done)>)
          std::invoke(handler, service, std::move(request), std::move(done));
        else
          std::invoke(handler, service, std::move(request), origin, std::move(done));
      }
    }
  }

  template <class T>
  void store_result(const services::Coordinator& coordinator, std::size_t index,
                    Result<T, services::Error> result) {
    if (!result) return complete(coordinator, index, &result.error());
    if constexpr (std::is_void_v<T>)
      complete(coordinator, index, nullptr);
    else
      store_result(coordinator, index, *std::move(result));
  }
  void store_result(const services::Coordinator& coordinator, std::size_t index, Response result) {
    if constexpr (is_verdict) {
      if (result.verdict == txn::Verdict::not_leader) {
        const services::Error failure{services::Error::Code::not_leader,
                                      "this node is not the leader; send the request to the leader",
                                      coordinator.leader().client};
        return complete(coordinator, index, &failure);
      }
      if (result.verdict == txn::Verdict::overloaded) explain_overload(coordinator, index);

      // The error may quote the application's data, so no other participant gets it.
      if constexpr (std::is_same_v<Request, services::CommitRequest>) {
        const bool is_refused = result.reason == txn::Reason::vote_refused;
        if (is_refused && !explain_refusal(coordinator, index, exchanges_[index].request.xid)) return;
      }
    } else {
      if (!admit_response(coordinator, index, heap_bytes(result))) return;
    }
    exchanges_[index].response = std::move(result);
    complete(coordinator, index, nullptr);
  }

  WireResponse wire_response(std::size_t index) const {
    if constexpr (is_verdict)
      return verdict(index, exchanges_[index].response);
    else if constexpr (is_poll)
      return to_wire(exchanges_[index].response);
    else
      return exchanges_[index].response;
  }

  struct Exchange {
    Request request{};
    Response response{};
  };
  std::conditional_t<is_batch, std::vector<Exchange>, std::array<Exchange, 1>> exchanges_;
};

}  // namespace vow::api

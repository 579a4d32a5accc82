// The origin of a call. Each protocol front end builds a context for every call that it passes to a handler.
#pragma once

#include <atomic>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>

#include "coordinator/state/access/grant.h"

namespace vow::services {

// The principal of every caller if authentication is disabled.
inline constexpr const char* anonymous_principal = "anonymous";

// Bounds a tick's work when many waits time out or are cancelled together. The others end at later ticks.
inline constexpr std::size_t max_waits_ended_per_tick = 10'000;

// The usage of one principal in the front ends of a node.
struct PrincipalUsage {
  std::atomic<std::size_t> pending_bytes{0};  // charged to the CallBudget
  std::atomic<std::size_t> http_calls{0};     // that wait for a response
};

// An authenticated client. Immutable, so that the calls of a connection can share it across threads.
struct Caller {
  std::string principal = anonymous_principal;   // with its kind: "cert:orders", "token:ci"
  std::string token_id{};                        // empty unless the caller presented a token
  std::string address{};                         // of the client, also for a forwarded call
  std::shared_ptr<const access::Grant> grant{};  // null if authentication is disabled, which gives all rights
  std::uint64_t expiry_ms = 0;                   // of the token or certificate; 0 if there is none
  std::shared_ptr<PrincipalUsage> usage{};       // null unless the caller is authenticated and has a role

  [[nodiscard]] bool has_any(access::Roles roles) const {
    return !grant || (grant->effective_roles() & roles) != 0;
  }
  [[nodiscard]] bool is_expired(std::uint64_t now_ms) const { return expiry_ms != 0 && now_ms >= expiry_ms; }
  // Returns the principal to store with the caller's objects, which is empty if authentication is disabled.
  [[nodiscard]] std::string owner() const { return grant ? principal : std::string(); }
  [[nodiscard]] std::string host() const { return address.substr(0, address.rfind(':')); }
};

// The W3C Trace Context headers of a call. Both are empty unless `parent` is valid.
struct TraceContext {
  std::string parent{};
  std::string state{};
};

struct RequestContext {
  // Returns the principal, or the host of a caller without credentials, which identifies a client for fair
  // queuing.
  [[nodiscard]] std::string client() const {
    if (!caller) return "";
    return caller->grant && caller->principal != access::network_principal ? caller->principal
                                                                           : caller->host();
  }

  std::shared_ptr<const Caller> caller{};
  TraceContext trace{};
  // Requested, from any thread, when the connection closes or the front end times out. Cancellation ends the
  // call's wait at the next tick, exactly as a timeout does. It never withdraws the request.
  std::stop_token cancellation{};
};

// A function with the context of the call that it completes. The function must keep the context alive.
template <class Function>
struct WithContext {
  Function function;
  const RequestContext* context = nullptr;
};

// The callback that completes a call. A service that stores it must check is_cancelled() at every tick.
template <class Value>
class Responder {
 public:
  Responder() = default;
  template <class Function>
    requires(!std::same_as<Function, Responder> && std::invocable<Function&, Value>)
  Responder(Function function) : function_(std::move(function)) {}
  template <class Function>
  Responder(WithContext<Function> bound) : function_(std::move(bound.function)), context_(bound.context) {}

  void operator()(Value value) const { function_(std::forward<Value>(value)); }
  explicit operator bool() const { return static_cast<bool>(function_); }
  // Returns null for a call that the coordinator makes itself.
  [[nodiscard]] const RequestContext* context() const { return context_; }
  // Returns the caller's principal, which is empty if authentication is disabled.
  [[nodiscard]] std::string owner() const {
    return context_ != nullptr && context_->caller ? context_->caller->owner() : std::string();
  }
  [[nodiscard]] bool is_cancelled() const {
    return context_ != nullptr && context_->cancellation.stop_requested();
  }

 private:
  std::function<void(Value)> function_;
  const RequestContext* context_ = nullptr;
};

template <class Function>
[[nodiscard]] WithContext<Function> with_context(const RequestContext* context, Function function) {
  return {std::move(function), context};
}

}  // namespace vow::services

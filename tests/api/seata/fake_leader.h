// A Caller that holds calls until the test completes them.
#pragma once

#include <algorithm>
#include <list>
#include <stdexcept>
#include <string>

#include "common/rpc/client.h"
#include "thrift/gen/client/Coordinator.h"

namespace vow::seata {

class FakeLeader final : public rpc::Caller {
 public:
  void call(rpc::CallFrame& frame, rpc::CallTimeout, rpc::CallCallback done) override {
    calls_.push_back({std::string(frame.method()), std::string(frame.bytes().substr(net::frame_header_bytes)),
                      std::move(done)});
  }
  void call_and_wait(rpc::CallFrame&, rpc::CallTimeout, const rpc::CallCallback&) override {
    throw std::logic_error("a blocking call");
  }

  [[nodiscard]] bool has(const std::string& method) const {
    return std::ranges::count(calls_, method, &HeldCall::method) > 0;
  }
  // The remaining functions use the oldest call of the method.
  template <class Arguments>
  [[nodiscard]] auto request(const std::string& method) {
    Arguments arguments;
    begin(find(method)->message);
    (void)reader_.read(arguments);
    return arguments.request;
  }
  template <class Results>
  void respond(const std::string& method, const decltype(Results::success)& value) {
    Results results;
    results.success = value;
    results.__isset.success = true;
    complete(method, results);
  }
  // All methods have the error in the same field.
  void reject(const std::string& method, wire::ErrorCode::type code) {
    wire::Coordinator_poll_result results;
    results.error.code = code;
    results.__isset.error = true;
    complete(method, results);
  }
  void lose(const std::string& method) {
    const rpc::CallFailure failure{rpc::CallFailure::Kind::no_response, "the connection failed"};
    take(method)({nullptr, &failure});
  }

 private:
  struct HeldCall {
    std::string method;
    std::string message;
    rpc::CallCallback done;
  };

  std::list<HeldCall>::iterator find(const std::string& method) {
    if (!has(method)) throw std::logic_error("no call of " + method);
    return std::ranges::find(calls_, method, &HeldCall::method);
  }
  rpc::CallCallback take(const std::string& method) {
    const auto held = find(method);
    rpc::CallCallback done = std::move(held->done);
    calls_.erase(held);
    return done;
  }
  void begin(const std::string& message) {
    (void)reader_.begin({reinterpret_cast<const std::uint8_t*>(message.data()), message.size()});
  }
  template <class Results>
  void complete(const std::string& method, const Results& results) {
    std::string message;
    net::MessageWriter().write(message, apache::thrift::protocol::T_REPLY, method, 0, results);
    begin(message);
    take(method)({&reader_, nullptr});
  }

  std::list<HeldCall> calls_;
  net::MessageReader reader_{net::MessageLimits{}};
};

}  // namespace vow::seata

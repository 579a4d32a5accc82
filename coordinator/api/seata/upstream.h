// The path from a Seata connection to the leader.
//
// On the leader, calls are posted to the loop. On any other node they travel over a Thrift connection of
// their own, whose first call asserts the client's identity. Both paths pass the same validation,
// authorization, budget and audit log.
#pragma once

#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "common/rpc/channel.h"
#include "coordinator/api/calls/call.h"
#include "coordinator/api/seata/options.h"

namespace vow::seata {

// Executes the calls of all connections on this node's loop, with one task in each direction per iteration.
class LocalCalls {
 public:
  LocalCalls(const Options& options, services::Loop& loop) : options_(options), loop_(loop) {}

  // These two functions run on the listener's thread, as does `done`.
  void add(const rpc::CallFrame& frame, const api::Identity& identity, std::stop_token cancellation,
           rpc::CallCallback done);
  void post_calls();
  // Runs on the loop, at the end of each iteration.
  void post_responses(net::Mailbox& listener);

 private:
  struct Job {
    std::shared_ptr<api::Call> call;
    rpc::CallCallback done;

    api::Call* operator->() const { return call.get(); }
  };

  void respond(const Job& job);

  const Options& options_;
  services::Loop& loop_;
  std::vector<Job> completed_;  // loop only
  std::vector<Job> burst_;
  net::MessageReader reader_{net::MessageLimits{.max_string_bytes = 1u << 20}};
  net::MessageWriter writer_;
  std::string buffer_;
};

// Used on the listener's thread. Local calls have no timeout, because the services complete every call when
// the node loses its leadership.
class Upstream final : public rpc::Caller {
 public:
  Upstream(const Options& options, net::EventLoop& loop, LocalCalls& local)
      : options_(options), loop_(loop), local_(local) {}
  ~Upstream() override { cancellation_.request_stop(); }

  [[nodiscard]] const api::Identity& identity() const { return identity_; }
  // These two functions fail the forwarded calls in flight if the principal or the address changes. They must
  // not be called from a callback. An empty address selects this node.
  void set_identity(api::Identity identity);
  void set_leader(const std::string& client_address);

  void call(rpc::CallFrame& frame, rpc::CallTimeout timeout, rpc::CallCallback done) override;
  void call_and_wait(rpc::CallFrame& frame, rpc::CallTimeout timeout, const rpc::CallCallback& done) override;

 private:
  void reconnect();

  const Options& options_;
  net::EventLoop& loop_;
  LocalCalls& local_;
  api::Identity identity_;
  std::string leader_;
  std::stop_source cancellation_;
  std::optional<rpc::Channel> channel_;  // absent if calls are local
};

}  // namespace vow::seata

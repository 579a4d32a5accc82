// One connection of a Seata client: its registration and identity, and its requests until they have a
// response.
//
//    unregistered ──type 101 or 103──▶ registered ──▶ closed
//
// A request has one attempt in flight at a time. It is repeated unchanged, and so with the same branch id,
// until it has a definite result or the client has timed out. A commit or rollback without a definite result
// gets no response.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/api/seata/dialect.h"
#include "coordinator/api/seata/participant.h"
#include "coordinator/api/seata/requests.h"
#include "coordinator/api/seata/upstream.h"

namespace vow::seata {

// The state that the connections share. It is used only on the listener's thread.
struct ListenerContext {
  const Options& options;
  net::Io& io;
  LocalCalls& local;
  net::ThrottledLog& log;
  std::function<void(const CallId&)> wake;  // schedules a flush() at the end of the iteration
  std::string leader{};      // the client address of the last known leader, unless it is this node
  bool is_isolated = false;  // no leader has been known for Options::leader_timeout_ms
  // The connections of one host or principal share a quota of the budget, unless the authenticator provides
  // one.
  std::map<std::string, std::weak_ptr<services::PrincipalUsage>> usages{};
};

// Must be owned by a shared_ptr, which the caller of a method holds, because the method may close the
// connection.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(ListenerContext& context, const CallId& id);

  void on_frame(std::string_view bytes);
  // Sends the responses of batches that are ready, and the calls of phase two.
  void flush();
  // Follows the leader, repeats requests, sends heartbeats and checks timeouts.
  void tick();
  void on_close();

 private:
  // A frame of requests. It counts as a call of the server until all of them have ended, which provides
  // backpressure.
  struct Inbound {
    explicit Inbound(const CallBudgetAccount& account) : charge(account) {}
    std::int32_t id = 0;
    Batching batching = Batching::none;
    std::size_t pending = 0;
    std::size_t rows = 0;     // of the messages so far
    bool is_dropped = false;  // an ordered batch lacks a response
    std::vector<Response> responses;
    CallBudgetCharge charge;
  };
  // The place of one response.
  struct Slot {
    std::shared_ptr<Inbound> frame;
    std::size_t position = 0;
    Type type = Type::begin;
    std::int32_t id = 0;
  };
  struct Pending {
    Slot slot;
    Request request;
    std::uint64_t deadline_ms = 0;
  };

  void on_registration(const Message& message);
  [[nodiscard]] Result<api::Identity, std::string> identify(const Message& message) const;
  // Returns the cause of the rejection, or an empty string.
  [[nodiscard]] std::string admit(const Message& message);
  // These two functions complete admit() for their type of registration.
  void admit_initiator(bool may_serve);
  [[nodiscard]] std::string admit_participant(const Message& message);
  [[nodiscard]] Participant& participant();
  void on_requests(const Frame& frame);
  // Returns false, and ends the request, if it needs an access key that the client has not presented.
  [[nodiscard]] bool check_access_key(const Message& message, const Slot& slot);
  void start(const Message& message, Slot slot);
  void attempt(const std::shared_ptr<Pending>& pending);
  // Ends a request whose result is not known.
  void give_up(const Slot& slot, std::string error);
  void finish(const Slot& slot, std::optional<Response> response);
  void close(const std::string& reason);
  void wake();

  ListenerContext& context_;
  const CallId id_;
  const net::Peer peer_;
  const std::int64_t connection_id_;
  Upstream upstream_;
  rpc::Client leader_{upstream_};
  CallBudgetAccount account_;
  std::uint64_t access_version_ = 0;  // of the authenticator, before the identity was determined
  std::string application_;
  Dialect dialect_;
  bool is_initiator_ = false;
  bool is_awake_ = false;
  std::shared_ptr<Participant> participant_;

  std::size_t pending_count_ = 0;
  std::vector<std::shared_ptr<Pending>> retries_;
  std::vector<std::shared_ptr<Inbound>> ready_;  // batches with ids that have unsent responses
  std::uint64_t received_ms_;
  std::uint64_t heartbeat_ms_;
};

}  // namespace vow::seata

// The client's session with one cluster: discovers the leader, opens a session and polls for commands.
//
//                  leader found, session opened
//    discovering ────────────────────────────────▶ connected
//     ▲ │      ▲                                       │
//     └─┘      └───────────────────────────────────────┘
//    redirect     connection failed, leader changed or session expired
//    or backoff
//
// A dedicated thread runs this state machine. Other threads send requests over the current connection and
// wait if there is none. Each connection has one session, and an abandoned connection is never reused.
// The session is also replaced when the process begins or ceases to serve something.
//
// This class retries every request to the leader, and rejects the nodes of another cluster. It closes a replaced
// session explicitly, because its expiry would roll back this process's transactions; see the source file.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "common/base/random.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"
#include "participant-sdk/cpp/session/leader_monitor.h"
#include "participant-sdk/cpp/session/xid_generator.h"
#include "participant-sdk/cpp/support/runtime.h"
#include "participant-sdk/cpp/support/semaphore.h"

namespace vow::sdk {

// The maximum number of branches in one outcome query or page of a scan.
inline constexpr std::size_t max_outcome_queries = 1'000;

// What a caller does once there has been no connection for client_options::coordinator_timeout. New work fails, so
// that an outage does not occupy the application's threads. A request that may already have taken effect waits.
enum class OnOutage : std::uint8_t { wait, fail };

// The kind of session that a client opens (docs/protocol.md, "Dead processes"). The leader sends an agent only the
// commits and rollbacks of prepared branches.
enum class SessionKind : std::uint8_t { service, agent };

// Must not be destroyed on the I/O thread, since callbacks that run there may hold a plain pointer.
struct Connection {
  Connection(net::EventLoop& io_loop, const rpc::ChannelOptions& options, LeaderMonitor::Options monitoring,
             Probe* probe)
      : address(monitoring.address),
        gate(probe == nullptr ? nullptr : probe->intercept(channel)),
        channel(io_loop, options),
        monitor(io_loop, channel, std::move(monitoring)) {}
  ~Connection() {
    if (gate) gate->close();
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  [[nodiscard]] rpc::Client client() {
    return rpc::Client(gate ? *gate : static_cast<rpc::Caller&>(channel));
  }
  [[nodiscard]] std::int64_t session() const {
    return static_cast<std::int64_t>(xids->session().number.value());
  }

  const std::string address;
  std::optional<XidGenerator> xids;         // set once the session is open
  const std::unique_ptr<Interceptor> gate;  // null except in tests
  rpc::Channel channel;
  LeaderMonitor monitor;  // Last, so that it cancels the channel's calls while the other members exist.
};

class CoordinatorSession {
 public:
  // Called on the session thread and must not block. Returns whether any command was new.
  using OnCommands = std::function<bool(CoordinatorSession& session, std::vector<wire::Command> commands)>;
  struct Options {
    std::string name{};  // empty unless the endpoints name their clusters
    std::vector<std::string> endpoints{};
    std::uint32_t cluster_id = 0;  // 0 pins the cluster of the first session
    SessionKind kind = SessionKind::service;
    // If set, called before a cluster is pinned. Returns the error that rejects the cluster, or an empty
    // string.
    std::function<std::string(std::uint32_t cluster_id, std::uint32_t home_id)> admit{};
  };

  CoordinatorSession(Runtime& runtime, Options cluster, OnCommands on_commands);
  ~CoordinatorSession();
  CoordinatorSession(const CoordinatorSession&) = delete;
  CoordinatorSession& operator=(const CoordinatorSession&) = delete;

  // Signals the thread to exit and wakes all callers that wait for a connection.
  void stop();
  // Stops and joins the thread. No commands are delivered afterwards.
  void finish();
  // Wakes waiters after a jump of the test clock.
  void time_jumped();

  [[nodiscard]] const std::string& name() const { return cluster_.name; }
  [[nodiscard]] const std::vector<std::string>& endpoints() const { return cluster_.endpoints; }
  // Returns 0 until the cluster is pinned. The id never changes afterwards.
  [[nodiscard]] std::uint32_t cluster_id() const { return cluster_id_; }
  // Returns whether Options::admit has rejected the cluster that responded last. Discovery continues
  // nevertheless.
  [[nodiscard]] bool is_rejected() const { return is_rejected_; }
  [[nodiscard]] bool is_connected() const { return is_connected_; }
  [[nodiscard]] bool is_drained() const { return is_drained_; }
  // Returns whether the cluster has rejected work for lack of capacity within the last second.
  [[nodiscard]] bool is_overloaded() const { return clock_.now() < overloaded_until_.load(); }
  void mark_overloaded() { overloaded_until_ = clock_.now() + std::chrono::seconds(1); }

  // Sets the resources and saga steps that this process serves. A change opens a new session to announce them.
  void serve(std::vector<std::string> resources, std::vector<std::string> steps);
  // Adds a saga as code that this process defines, and opens a new session to announce it.
  void define_saga(std::string name);
  void undefine_saga(const std::string& name);

  // Returns the current connection, waiting if necessary. Returns null on timeout, `stop` or shutdown.
  [[nodiscard]] std::shared_ptr<Connection> connection(Instant until, const std::stop_token& stop,
                                                       OnOutage on_outage = OnOutage::wait);
  // Returns the time at which the last outage has lasted one second, which covers a leader election, but not later
  // than outage_deadline().
  [[nodiscard]] Instant election_deadline() const;
  // Returns the time at which the last outage has lasted client_options::coordinator_timeout.
  [[nodiscard]] Instant outage_deadline() const;
  // Returns whether there is no connection, and outage_deadline() has passed.
  [[nodiscard]] bool is_unreachable() const;
  // Returns whether there is a connection. Waits until election_deadline().
  [[nodiscard]] bool await_connection(const std::stop_token& stop);
  // Abandons a failed connection and restarts discovery, unless it was already replaced. `leader` is a
  // redirect address, if any.
  void abandon(const std::shared_ptr<Connection>& connection, const std::string& leader = {});
  // Returns whether there has been no connection for so long that the leader has expired the session.
  [[nodiscard]] bool has_expired() const;
  // Returns the last connection error, for messages.
  [[nodiscard]] std::string last_error() const;
  // Returns the error if the last search for the leader failed because access was denied, or an empty string.
  [[nodiscard]] std::string denial() const;
  // Throws misuse if there is a denial. `name` is for the message.
  void throw_if_denied(const std::string& name) const;

  // Sends one attempt of a transaction request.
  using Call = std::function<void(Connection& connection, rpc::CallTimeout timeout,
                                  rpc::Done<wire::TransactionResponse> done)>;
  // Retries `call` until the verdict is not not_leader, pending or unknown. Returns nullopt at `until`. After
  // `stop`, retries for one more call timeout, so that the caller usually learns the outcome.
  [[nodiscard]] std::optional<wire::TransactionResponse> request(const Call& call, Instant until,
                                                                 const std::stop_token& stop);
  // Same as request(), but returns immediately on `stop`. For requests whose response is optional.
  [[nodiscard]] std::optional<wire::TransactionResponse> request_unless_stopped(const Call& call,
                                                                                Instant until,
                                                                                const std::stop_token& stop);

  // Calls `call(client, done)` until a leader responds or rejects it, for idempotent requests. At `until` or
  // `stop`, returns the last error.
  template <class Response>
  [[nodiscard]] rpc::CallResult<Response> request_idempotent(const auto& call, Instant until,
                                                             const std::stop_token& stop,
                                                             OnOutage on_outage = OnOutage::wait) {
    const auto send = [&](Connection& connection, rpc::Done<Response> done) {
      call(connection.client(), std::move(done));
      return true;
    };
    const auto retry = [](const auto& result) {
      return result.ok() ? std::nullopt : retry_after(result.error());
    };

    if (auto result = call_leader<Response>(send, retry, until, stop, on_outage)) return *std::move(result);
    return Failure{rpc::CallError{rpc::CallFailure{rpc::CallFailure::Kind::no_response, last_error()}}};
  }

  struct Retry {
    bool reconnect = false;  // Look for the leader again.
    std::string leader{};    // The leader's address, if the response names it.
    std::chrono::milliseconds delay{20};
  };
  // The retry loop for all requests to the leader. `send(connection, done)` starts an attempt, or returns
  // false to give up. `retry(result)` returns a Retry, or nullopt if the result is final. Returns the last
  // result, which is not final if `until` or `stop` came during the delay; nullopt if there was no connection
  // or no result.
  template <class Response>
  [[nodiscard]] std::optional<rpc::CallResult<Response>> call_leader(const auto& send, const auto& retry,
                                                                     Instant until,
                                                                     const std::stop_token& stop,
                                                                     OnOutage on_outage = OnOutage::wait) {
    while (const auto connection = this->connection(until, stop, on_outage)) {
      auto result = call_once<Response>(send, *connection, stop);
      if (!result) break;

      const std::optional<Retry> next = retry(*result);
      if (!next) return result;

      if (!result->ok()) {
        runtime_.log(log_level::debug, connection->address + ": " + result->error().message());
      }
      if (next->reconnect) abandon(connection, next->leader);
      wait_until(std::min(until, clock_.now() + next->delay), stop);
      if (stop.stop_requested() || clock_.now() >= until) return result;
    }
    return std::nullopt;
  }

  // Calls `send` with the current connection, if any, and on the session thread with every later one while
  // the returned handle exists. `send` must not block and must own its captures, because a call may outlive
  // the handle.
  using Send = std::function<void(Connection& connection)>;
  [[nodiscard]] std::shared_ptr<Send> on_each_connection(Send send);

  // Calls `send` once, with the current connection or else with the next one. Drops it if too many are waiting.
  void on_next_connection(Send send);

  // Queues the result of a command for the next batch, which an urgent one starts immediately. If the report
  // is lost, the coordinator resends the command.
  void report(wire::Report report, bool is_urgent);

 private:
  using PollResult = std::optional<rpc::CallResult<wire::PollResponse>>;
  // The member to try after a failed attempt to open a session.
  struct Redirect {
    std::string address;
    bool is_confirmed = false;  // That member has just responded as the leader.
  };
  // The batching window for reports and commands under load, where per-request overhead dominates.
  static constexpr std::chrono::milliseconds batch_window{3};

  [[nodiscard]] static std::optional<Retry> retry_after(const rpc::CallError& error);
  // Returns nullopt if `send` gives up or a stop is requested before the result arrives.
  template <class Response>
  static std::optional<rpc::CallResult<Response>> call_once(const auto& send, Connection& connection,
                                                            const std::stop_token& stop) {
    struct State {
      Semaphore ready;
      std::mutex mutex;
      std::optional<rpc::CallResult<Response>> result;
    };

    const auto state = std::make_shared<State>();  // The callback may run after this function has returned.
    const auto done = [state](rpc::CallResult<Response> result) {
      {
        const std::lock_guard lock(state->mutex);
        state->result.emplace(std::move(result));
      }
      state->ready.release();
    };

    if (!send(connection, done)) return std::nullopt;
    const std::stop_callback on_stop(stop, [&] { state->ready.release(); });
    state->ready.acquire();

    const std::lock_guard lock(state->mutex);
    return std::move(state->result);
  }
  void run();
  [[nodiscard]] std::shared_ptr<Connection> find_leader();
  [[nodiscard]] std::shared_ptr<Connection> open_session(const std::string& address, std::uint32_t round,
                                                         Redirect& redirect);
  // Initializes the connection and this object from a valid response, which arrived at `now`.
  void adopt_session(Connection& connection, const wire::OpenSessionResponse& opened, Instant now);
  // Logs and stores the reason why a member has not opened a session.
  void record_open_error(const std::string& message, bool is_denied, std::uint32_t round);
  void back_off(std::uint32_t round);
  // Pins the cluster of the first session. Closes a session with another or a rejected cluster, and returns
  // false.
  [[nodiscard]] bool check_cluster(Connection& connection, std::uint32_t home_id);
  // Polls until the connection is abandoned or the served resources change.
  void poll(const std::shared_ptr<Connection>& connection);
  // Closes the session of a connection that is no longer polled, and notes where to look for the leader.
  void end_session(Connection& connection);
  // Closes the earlier sessions of this term through a new connection, without waiting for the responses.
  void close_replaced_sessions(Connection& connection);
  // Waits for the poll's response and sends reports meanwhile. Returns nullopt if the connection is abandoned
  // or the session is outdated.
  [[nodiscard]] PollResult wait_for(PollResult& polling, const std::shared_ptr<Connection>& connection);
  void publish(const std::shared_ptr<Connection>& connection);
  void send_reports(Connection& connection);
  void wait_until(Instant until, const std::stop_token& stop = {});

  Runtime& runtime_;
  const client_options& options_ = runtime_.options();
  const Clock& clock_ = runtime_.clock();
  const std::uint64_t seed_ = runtime_.random_below(~std::uint64_t{0});
  const Options cluster_;
  const OnCommands on_commands_;
  net::EventLoop io_loop_;

  // Placement reads these without the mutex.
  std::atomic<std::uint32_t> cluster_id_{cluster_.cluster_id};
  std::atomic<bool> is_rejected_{false};
  std::atomic<bool> is_connected_{false};
  std::atomic<bool> is_drained_{false};
  std::atomic<Instant> overloaded_until_{};

  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable_any changed_;
  bool stopping_ = false;
  std::shared_ptr<Connection> connection_;
  std::size_t waiters_ = 0;                                 // threads in connection()
  Instant down_since_;                                      // valid while there is no connection
  std::atomic<std::chrono::milliseconds> expires_after_{};  // of the last session
  std::vector<std::string> resources_;
  std::vector<std::string> steps_;
  std::vector<std::string> sagas_;
  bool reopen_ = false;      // the served resources changed after the session opened
  std::string leader_hint_;  // the presumed leader's address
  std::string last_error_ = "no coordinator has responded yet";
  std::string denial_;               // the access error of the current or last round of discovery, if any
  std::string wrong_cluster_;        // set if another cluster has responded since the last session
  std::set<std::int64_t> unclosed_;  // the sessions of this term whose close the leader has not confirmed
  std::vector<std::weak_ptr<Send>> sends_;
  std::vector<Send> deferred_sends_;
  std::vector<wire::Report> reports_;
  Instant next_report_at_ = {};  // the earliest time for the next batch

  Random random_;                   // session thread only
  std::uint32_t denied_round_ = 0;  // session thread only; the round that set `denial_`
  std::string unresponsive_;        // session thread only; the member that did not respond to close_session
  std::optional<wire::KnownEpoch> known_epoch_;  // session thread only
  std::set<std::int32_t> superseded_;  // session thread only; incarnations that a restore has replaced
  std::thread thread_;
};

}  // namespace vow::sdk

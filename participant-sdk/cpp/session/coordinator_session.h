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
// LeaderFinder discovers, Poller keeps the session alive, and CurrentConnection passes the connection to the other
// threads. This class joins them, and retries every request to the leader.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "participant-sdk/cpp/session/connection.h"
#include "participant-sdk/cpp/session/connection_errors.h"
#include "participant-sdk/cpp/session/current_connection.h"
#include "participant-sdk/cpp/session/leader_finder.h"
#include "participant-sdk/cpp/session/poller.h"
#include "participant-sdk/cpp/session/unclosed_sessions.h"
#include "participant-sdk/cpp/support/runtime.h"
#include "participant-sdk/cpp/support/semaphore.h"

namespace vow::sdk {

// The maximum number of branches in one outcome query or page of a scan.
inline constexpr std::size_t max_outcome_queries = 1'000;

class CoordinatorSession {
 public:
  // Called on the session thread and must not block. Returns whether any command was new.
  using OnCommands = std::function<bool(CoordinatorSession& session, std::vector<wire::Command> commands)>;

  CoordinatorSession(Runtime& runtime, ClusterOptions cluster, OnCommands on_commands);
  ~CoordinatorSession();
  CoordinatorSession(const CoordinatorSession&) = delete;
  CoordinatorSession& operator=(const CoordinatorSession&) = delete;

  // Signals the thread to exit and wakes all callers that wait for a connection.
  void stop();
  // Stops and joins the thread. No commands are delivered afterwards.
  void finish();
  // Wakes waiters after a jump of the test clock.
  void time_jumped();

  [[nodiscard]] const std::string& name() const { return finder_.cluster().name; }
  [[nodiscard]] const std::vector<std::string>& endpoints() const { return finder_.cluster().endpoints; }
  // Returns 0 until the cluster is pinned. The id never changes afterwards.
  [[nodiscard]] std::uint32_t cluster_id() const { return finder_.cluster_id(); }
  // Returns whether ClusterOptions::admit has rejected the cluster that responded last. Discovery continues
  // nevertheless.
  [[nodiscard]] bool is_rejected() const { return finder_.is_rejected(); }
  [[nodiscard]] bool is_connected() const { return current_.is_connected(); }
  [[nodiscard]] bool is_drained() const { return poller_.is_drained(); }
  // Returns whether the cluster has rejected work for lack of capacity within the last second.
  [[nodiscard]] bool is_overloaded() const { return now() < overloaded_until_.load(); }
  void mark_overloaded() { overloaded_until_ = now() + std::chrono::seconds(1); }

  // Sets the resources and saga steps that this process serves. A change opens a new session to announce them.
  void serve(std::vector<std::string> resources, std::vector<std::string> steps);
  // Adds a saga as code that this process defines, and opens a new session to announce it.
  void define_saga(std::string name);
  void undefine_saga(const std::string& name);

  // Returns the current connection, waiting if necessary. Returns null on timeout, `stop` or shutdown.
  [[nodiscard]] std::shared_ptr<Connection> connection(Instant until, const std::stop_token& stop,
                                                       OnOutage on_outage = OnOutage::wait) {
    return current_.await(until, stop, on_outage);
  }
  // Returns the time at which the last outage has lasted one second, which covers a leader election, but not later
  // than outage_deadline().
  [[nodiscard]] Instant election_deadline() const;
  // Returns the time at which the last outage has lasted client_options::coordinator_timeout.
  [[nodiscard]] Instant outage_deadline() const;
  // Returns whether there is no connection, and outage_deadline() has passed.
  [[nodiscard]] bool is_unreachable() const { return current_.is_unreachable(); }
  // Returns whether there is a connection. Waits until election_deadline().
  [[nodiscard]] bool await_connection(const std::stop_token& stop);
  // Abandons a failed connection and restarts discovery, unless it was already replaced. `leader` is a
  // redirect address, if any.
  void abandon(const std::shared_ptr<Connection>& connection, const std::string& leader = {});
  // Returns whether there has been no connection for so long that the leader has expired the session.
  [[nodiscard]] bool has_expired() const { return current_.has_expired(); }
  // Returns the last connection error, for messages.
  [[nodiscard]] std::string last_error() const { return errors_.most_relevant(); }
  // Returns the error if the last search for the leader failed because access was denied, or an empty string.
  [[nodiscard]] std::string denial() const { return errors_.denial(); }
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
      current_.sleep_until(std::min(until, now() + next->delay), stop);
      if (stop.stop_requested() || now() >= until) return result;
    }
    return std::nullopt;
  }

  // Calls `send` with the current connection, if any, and on the session thread with every later one while
  // the returned handle exists. `send` must not block and must own its captures, because a call may outlive
  // the handle.
  using Send = CurrentConnection::Send;
  [[nodiscard]] std::shared_ptr<Send> on_each_connection(Send send) {
    return current_.on_each_connection(std::move(send));
  }

  // Calls `send` once, with the current connection or else with the next one. Drops it if too many are waiting.
  void on_next_connection(Send send) { current_.on_next_connection(std::move(send)); }

  // Queues the result of a command for the next batch, which an urgent one starts immediately. If the report
  // is lost, the coordinator resends the command.
  void report(wire::Report report, bool is_urgent) { poller_.report(std::move(report), is_urgent); }

 private:
  [[nodiscard]] Instant now() const { return runtime_.clock().now(); }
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
  void begin_session(const std::shared_ptr<Connection>& connection);
  // Closes the session of a connection that is no longer polled.
  [[nodiscard]] LeaderHints end_session(Connection& connection);
  [[nodiscard]] LeaderHints note_failed_poll(const Connection& connection, const rpc::CallError& error);
  // Returns the leader that the monitor or another thread has learned of through an abandoned connection, or an
  // empty string.
  [[nodiscard]] std::string newer_leader(Connection& connection) const;

  Runtime& runtime_;
  net::EventLoop io_loop_{"vow-sdk-io"};
  CurrentConnection current_{runtime_};
  ConnectionErrors errors_{runtime_};
  UnclosedSessions unclosed_;
  LeaderFinder finder_;
  Poller poller_;
  std::atomic<Instant> overloaded_until_{};
  std::thread thread_;
};

}  // namespace vow::sdk

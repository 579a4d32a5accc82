// The link to a cell: finds the leader, keeps a session with it, and fetches the commands for this process.
//
//               a member answers           it leads, a session is open
//   looking ─────────────────────▶ asking ────────────────────────────▶ up
//    ▲  ▲                             │ another leads: it is asked next   │
//    │  └─────────────────────────────┘ nobody does: a while later        │
//    └────────────────────────────────────────────────────────────────────┘
//                   broken, deposed, or the session has ended
//
// The link's own thread does all this, and polls while a connection is up. Other threads make their calls
// through that connection, and wait if there is none. Each connection has one session. A connection that was
// given up is never used again.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "coordinator/common/base/random.h"
#include "coordinator/common/rpc/channel.h"
#include "coordinator/common/rpc/client.h"
#include "participant-sdk/session/xid_generator.h"
#include "participant-sdk/support/runtime.h"

namespace vow::sdk {

// The maximum number of outcomes in one query.
inline constexpr std::size_t questions_max = 1'000;

// Must not be destroyed on the reactor's thread, since callbacks that run there may hold a plain pointer.
struct Connection {
  Connection(rpc::Reactor& reactor, const rpc::ChannelOptions& options, std::string at, Probe* probe)
      : address(std::move(at)),
        gate(probe == nullptr ? nullptr : probe->before(channel)),
        channel(reactor, options) {}
  ~Connection() {
    if (gate) gate->close();
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  [[nodiscard]] rpc::Client client() {
    return rpc::Client(gate ? *gate : static_cast<rpc::Caller&>(channel));
  }
  [[nodiscard]] std::int64_t session() const {
    return static_cast<std::int64_t>(minter->session().number.value());
  }

  const std::string address;
  std::optional<Minter> minter;      // once the session is open
  const std::unique_ptr<Gate> gate;  // of a probe; else null
  rpc::Channel channel;              // last: its destructor ends all calls while the rest still exists
};

class Link {
 public:
  // Called on the link's thread; must not block. Returns whether any of the commands was new here.
  using OnCommands = std::function<bool(std::vector<wire::Command> commands)>;

  Link(Runtime& runtime, OnCommands on_commands);
  ~Link();
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  // Ends the link's thread, and all waits for a connection.
  void stop();
  // Likewise, and waits until its thread has ended: then it passes on no commands any more.
  void finish();
  // Under this number the coordinator knows whether this process is still there, whichever session it has.
  [[nodiscard]] std::int64_t owner() const { return static_cast<std::int64_t>(seed_ >> 1 | 1); }
  // The clock has jumped.
  void time_jumped();

  // The resources that this process serves from now on, and its steps of sagas. A new session tells them to the coordinator.
  void serve(std::vector<std::string> resources, std::vector<std::string> steps);

  // The connection that is up; waits for one. Null: there was none in time, or `stop` or the link was
  // stopped.
  [[nodiscard]] std::shared_ptr<Connection> connection(Instant until, const std::stop_token& stop);
  // Whether a connection is up. Waits for one until there has been none for a second: finding another leader takes less.
  [[nodiscard]] bool is_up_soon(const std::stop_token& stop);
  // Call it when `connection` has failed. Looks for the leader anew, unless another connection is up already.
  // `leader`: the address that was named as the leader's.
  void doubt(const std::shared_ptr<Connection>& connection, const std::string& leader = {});
  // Why there is no connection now, for people.
  [[nodiscard]] std::string problem() const;

  // Makes the call, on one connection after another, until there is an answer other than "ask the leader",
  // "pending" or "unknown". None: there was no such answer by `until`, or it was stopped.
  using Call =
      std::function<void(Connection& connection, rpc::CallTimeout timeout, rpc::Done<wire::Answer> done)>;
  // If it is stopped it asks once more, so that the caller mostly knows what became of its work.
  [[nodiscard]] std::optional<wire::Answer> ask(const Call& call, Instant until, const std::stop_token& stop);
  // For those on whose answer nothing depends.
  [[nodiscard]] std::optional<wire::Answer> ask_unless_stopped(const Call& call, Instant until,
                                                               const std::stop_token& stop);

  // Calls `call(client, done)` until a leader responds or rejects it, for idempotent requests. At `until` or `stop`,
  // returns the last error.
  template <class Answer>
  [[nodiscard]] rpc::CallResult<Answer> ask_leader(const auto& call, Instant until,
                                                   const std::stop_token& stop) {
    const auto send = [&](Connection& connection, rpc::Done<Answer> done) {
      call(connection.client(), std::move(done));
      return true;
    };
    const auto retry = [](const auto& result) {
      return result.ok() ? std::nullopt : retry_after(result.error());
    };
    if (auto result = call_leader<Answer>(send, retry, until, stop)) return *std::move(result);
    return Failure{rpc::CallError{rpc::CallFailure{rpc::CallFailure::Kind::unanswered, problem()}}};
  }

  struct Retry {
    bool reconnect = false;  // Look for the leader again.
    std::string leader{};    // The leader's address, if the response names it.
    std::chrono::milliseconds delay{20};
  };
  // The retry loop for all requests to the leader. `send(connection, done)` starts an attempt, or returns false to
  // give up. `retry(result)` returns a Retry, or nullopt if the result is final. Returns the last result, which is not
  // final if `until` or `stop` came during the delay; nullopt if there was no connection or no result.
  template <class Answer>
  [[nodiscard]] std::optional<rpc::CallResult<Answer>> call_leader(const auto& send, const auto& retry,
                                                                   Instant until,
                                                                   const std::stop_token& stop) {
    while (const auto connection = this->connection(until, stop)) {
      auto result = call_once<Answer>(send, *connection, stop);
      if (!result) break;
      const std::optional<Retry> next = retry(*result);
      if (!next) return result;
      if (!result->ok()) runtime_.log(log_level::debug, connection->address + ": " + result->error().text());
      if (next->reconnect) doubt(connection, next->leader);
      wait_until(std::min(until, clock_.now() + next->delay), stop);
      if (stop.stop_requested() || clock_.now() >= until) return result;
    }
    return std::nullopt;
  }

  // Calls `send` with the connection that is up, if there is one, and on the link's thread with each later one while the
  // result lives. It must not block, and must own what it uses: its last call may still run when the result is gone.
  using Send = std::function<void(Connection& connection)>;
  [[nodiscard]] std::shared_ptr<Send> on_each_connection(Send send);

  // Reports what was done with a command. It is sent soon, together with others. If it is lost, the command
  // comes again.
  void report(wire::Report report);

 private:
  struct Polling;
  // Under load, reports and commands gather for this long before they are sent or fetched: a call costs more
  // than its content.
  static constexpr std::chrono::milliseconds gathering{3};

  [[nodiscard]] static std::optional<Retry> retry_after(const rpc::CallError& error);
  // Returns nullopt if `send` gives up or a stop is requested before the result arrives.
  template <class Answer>
  static std::optional<rpc::CallResult<Answer>> call_once(const auto& send, Connection& connection,
                                                          const std::stop_token& stop) {
    struct State {
      std::mutex mutex;
      std::condition_variable_any ready;
      std::optional<rpc::CallResult<Answer>> result;
    };
    const auto state = std::make_shared<State>();  // The callback may run after this function has returned.
    const auto done = [state](rpc::CallResult<Answer> result) {
      const std::lock_guard lock(state->mutex);
      state->result.emplace(std::move(result));
      state->ready.notify_all();
    };
    if (!send(connection, done)) return std::nullopt;
    std::unique_lock lock(state->mutex);
    state->ready.wait(lock, stop, [&] { return state->result.has_value(); });
    return std::move(state->result);
  }
  void run();
  [[nodiscard]] std::shared_ptr<Connection> find_leader();
  [[nodiscard]] std::shared_ptr<Connection> open_at(const std::string& address, std::string& leads);
  // Polls until the connection is given up, or the resources that this process serves have changed.
  void poll(const std::shared_ptr<Connection>& connection);
  // Sends reports while it waits. None: the connection is given up, or its session is no longer right.
  [[nodiscard]] std::optional<rpc::CallResult<wire::Polled>> wait_for(
      Polling& polling, const std::shared_ptr<Connection>& connection);
  void publish(const std::shared_ptr<Connection>& connection);
  // Does nothing while other reports are on their way.
  void send_reports(Connection& connection);
  void send_all_reports(Connection& connection);
  void wait_until(Instant until, const std::stop_token& stop = {});

  Runtime& runtime_;
  const client_options& options_ = runtime_.options();
  const Clock& clock_ = runtime_.clock();
  const std::uint64_t seed_ = runtime_.draw(~std::uint64_t{0});
  const OnCommands on_commands_;
  rpc::Reactor reactor_;

  mutable std::mutex mutex_;  // guards what follows
  std::condition_variable_any changed_;
  bool stopping_ = false;
  std::shared_ptr<Connection> connection_;
  Instant down_since_;  // if there is none
  std::vector<std::string> serves_;
  std::vector<std::string> steps_;
  bool reopen_ = false;  // what is served has changed since the session was opened
  std::string hint_;     // who is said to lead
  std::string problem_ = "no coordinator has answered yet";
  std::vector<std::weak_ptr<Send>> sends_;
  std::vector<wire::Report> reports_;
  bool reporting_ = false;     // a report is on its way
  Instant report_again_ = {};  // the next report is not sent earlier

  Random random_;       // only the link's thread uses it
  std::string silent_;  // likewise: the member that did not answer when its session was given up
  std::thread thread_;
};

}  // namespace vow::sdk

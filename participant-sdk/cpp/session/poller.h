// Keeps a session alive with long polls, which bring the leader's commands, and sends the commands' results.
//
// Under load, a request for each result would cost more than the command itself. A result therefore waits for a
// batch if another was sent in the last few milliseconds. A lost batch is harmless, because the leader resends
// every command without a result.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "participant-sdk/cpp/session/connection.h"
#include "participant-sdk/cpp/session/current_connection.h"
#include "participant-sdk/cpp/support/runtime.h"

namespace vow::sdk {

// Thread-safe, but only the session thread calls adopt(), run() and take_announcement().
class Poller {
 public:
  // Must not block. Returns whether any command was new.
  using OnCommands = std::function<bool(std::vector<wire::Command> commands)>;

  // How the polling of a session has ended.
  struct End {
    std::int32_t epoch = 0;                 // the last one that the leader has reported
    std::optional<rpc::CallError> error{};  // set if a poll has failed
  };

  Poller(const Runtime& runtime, CurrentConnection& current, OnCommands on_commands);

  // Takes the state of a new session from the response that has opened it.
  void adopt(const Connection& connection) { is_drained_ = connection.opened.drained; }
  // Polls until a poll fails, the connection is no longer in use, or the announcement changes.
  [[nodiscard]] End run(Connection& connection);
  // Makes run() check whether its connection is still in use.
  void wake();

  // Calls `change`, which returns whether it has changed the announcement. A change ends run(), because only a new
  // session can announce it.
  void change_announcement(const std::function<bool(Announcement&)>& change);
  // Returns the announcement for a new session.
  [[nodiscard]] Announcement take_announcement();

  // Queues the result of a command for the next batch, which an urgent one starts immediately.
  void report(wire::Report report, bool is_urgent);

  [[nodiscard]] bool is_drained() const { return is_drained_; }

 private:
  using PollResult = std::optional<rpc::CallResult<wire::PollResponse>>;

  // Waits for the poll's response and sends reports meanwhile. Returns nullopt if the session is to end.
  [[nodiscard]] PollResult wait_for(PollResult& polling, Connection& connection);
  void send_reports(Connection& connection);

  const Runtime& runtime_;
  CurrentConnection& current_;
  const OnCommands on_commands_;
  std::atomic<bool> is_drained_{false};

  std::mutex mutex_;  // guards the members below; taken before the mutex of `current_`
  std::condition_variable changed_;
  Announcement announcement_;
  bool is_outdated_ = false;  // The announcement has changed after the session was opened.
  std::vector<wire::Report> reports_;
  Instant next_report_at_ = {};  // the earliest time for the next batch
};

}  // namespace vow::sdk

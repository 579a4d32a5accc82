// Phase two for one participant connection: its delivery session at the leader, and the commands that the
// client has not yet answered.
//
// The connection outlives leaders and sessions, so it assigns the frame ids itself. A late response then
// cannot confirm another command. The class has no clock and no I/O: its callbacks only record results, and
// advance() acts on them.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "common/base/log_line.h"
#include "common/rpc/client.h"
#include "coordinator/api/seata/call_budget_charge.h"
#include "coordinator/api/seata/codec.h"

namespace vow::seata {

class Participant : public std::enable_shared_from_this<Participant> {
 public:
  static constexpr std::size_t max_resources = 1'000;
  static constexpr std::size_t max_outstanding = 1'024;

  struct Options {
    std::string process{};  // for display
    std::string application{};
    std::int64_t connection_id = 0;
    CallBudgetAccount account{};
    std::function<void(const std::string&)> send_frame{};
    std::function<void()> wake{};  // requests a call of advance()
    LogSink log{};
  };

  // Must be owned by a shared_ptr. `leader` must outlive it.
  Participant(rpc::Caller& leader, Options options);

  // Adds a resource to the session. Returns false if the connection has too many.
  [[nodiscard]] bool add_resource(std::string_view resource, bool has_undo_log);
  // Also requests the commands of the application for resources that no session serves.
  void serve_as_last_resort();
  // Handles the client's response to a command.
  void on_result(const Message& result);
  // Makes the calls and sends the frames that are due. The owner also calls it periodically.
  void advance(std::uint64_t now_ms);
  // Closes the session, so that the leader reassigns its commands. The next advance() opens another one.
  void close_session();

 private:
  struct Outstanding {
    wire::Report report;
    std::int64_t branch = 0;
    bool has_password = false;  // in the resource id, which an error message may repeat
    std::string frame;          // empty once it is sent
    std::size_t sent_bytes = 0;
    std::uint64_t polled_ms = 0;
    std::unique_ptr<CallBudgetCharge> charge;
  };

  void open_session();
  void poll();
  void on_error(const rpc::CallError& error);
  void add_command(const wire::Command& command);
  void send_commands();
  void delete_undo_logs();
  [[nodiscard]] std::int32_t next_frame_id();
  // Returns a callback that runs `handler` unless this object has been destroyed.
  template <class Value, class Handler>
  [[nodiscard]] rpc::Done<Value> callback(Handler handler);

  rpc::Client leader_;
  const Options options_;
  std::uint64_t now_ms_ = 0;
  std::map<std::string, bool, std::less<>> resources_;  // true if the resource has an undo log
  CallBudgetCharge resources_charge_;
  bool is_last_resort_ = false;

  std::int64_t session_ = 0;   // 0 if there is none
  std::int64_t replaced_ = 0;  // to be closed
  bool needs_session_ = true;  // `session_` is missing, may have lost commands, or lacks a resource
  bool is_opening_ = false;
  std::int64_t polling_ = 0;  // the session whose poll is in flight
  std::uint64_t retry_at_ms_ = 0;

  // A Java client responds on its current connection, also to commands from an earlier one, so the first id
  // is random.
  std::uint32_t last_frame_id_ = static_cast<std::uint32_t>(options_.connection_id & 0x3fff'ffff);
  std::map<std::int32_t, Outstanding> outstanding_;  // by frame id
  std::deque<std::int32_t> unsent_;
  std::size_t outstanding_bytes_ = 0;  // of the frames that are sent
  std::vector<wire::Report> reports_;
  std::uint64_t undo_due_ms_ = 0;  // 0 until a resource has an undo log
};

}  // namespace vow::seata

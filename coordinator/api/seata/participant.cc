#include "coordinator/api/seata/participant.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/api/seata/requests.h"
#include "coordinator/service/types/routes.h"

namespace vow::seata {
namespace {

constexpr rpc::CallTimeout session_call_timeout{5'000};
constexpr std::int32_t poll_wait_ms = 5'000;
constexpr std::int32_t max_polled_commands = 128;
// Further commands wait, so that a backlog cannot exceed the limit on a connection's output.
constexpr std::size_t max_outstanding_bytes = 512u << 10;
constexpr std::size_t outstanding_overhead_bytes = 512;
constexpr std::size_t resource_overhead_bytes = 128;
// The leader resends a command after 15 s, but a later success still counts.
constexpr std::uint64_t outstanding_lifetime_ms = 60'000;
constexpr std::uint64_t session_retry_ms = 25;
constexpr std::uint64_t rejected_session_retry_ms = 1'000;

constexpr std::uint16_t undo_retention_days = 7;
constexpr std::uint64_t undo_interval_ms = 24 * 3'600'000;
constexpr std::uint64_t undo_delay_ms = 180'000;

Mode to_mode(wire::BranchProtocol::type protocol) {
  if (protocol == wire::BranchProtocol::at) return Mode::at;
  if (protocol == wire::BranchProtocol::tcc) return Mode::tcc;
  if (protocol == wire::BranchProtocol::saga_annotation) return Mode::saga_annotation;
  return Mode::xa;
}

wire::BranchFailure::type classify_failure(const Message& result) {
  if (!result.is_success) return wire::BranchFailure::retryable;
  if (result.status == BranchStatus::commit_blocked || result.status == BranchStatus::rollback_blocked) {
    return wire::BranchFailure::permanent;
  }
  if (result.status == BranchStatus::commit_xa_unknown ||
      result.status == BranchStatus::rollback_xa_unknown) {
    return wire::BranchFailure::unknown_branch;
  }
  return wire::BranchFailure::retryable;
}

// Closes the session and sets it to 0, unless it is 0 already.
void close_if_open(rpc::Client& leader, std::int64_t& session) {
  if (session == 0) return;
  wire::CloseSessionRequest request;
  request.session = std::exchange(session, 0);
  leader.close_session(request, session_call_timeout, [](const auto&) {});
}

std::string_view failure_hint(wire::BranchFailure::type failure) {
  if (failure == wire::BranchFailure::permanent) return "a retry will not help";
  if (failure == wire::BranchFailure::unknown_branch) return "its database does not know the XA branch";
  return "see its log";
}

std::string describe_failure(const Message& result, wire::BranchFailure::type failure) {
  if (!result.error.empty()) return display_text(result.error, 1'000);
  return fmt::format("the participant responded with branch status {}: {}",
                     static_cast<unsigned>(result.status), failure_hint(failure));
}

}  // namespace

Participant::Participant(rpc::Caller& leader, Options options)
    : leader_(leader), options_(std::move(options)), resources_charge_(options_.account) {}

template <class Value, class Handler>
rpc::Done<Value> Participant::callback(Handler handler) {
  return [weak = weak_from_this(), handler](const rpc::CallResult<Value>& result) {
    const std::shared_ptr<Participant> self = weak.lock();
    if (!self) return;
    handler(result);
    self->options_.wake();
  };
}

bool Participant::add_resource(std::string_view resource, bool has_undo_log) {
  auto it = resources_.find(resource);
  if (it == resources_.end()) {
    if (resources_.size() == max_resources) return false;
    const bool is_charged =
        resources_charge_.add(resource.size() + resource_overhead_bytes, CallBudgetCharge::Share::waiting);
    if (!is_charged) return false;

    // A session serves only the resources that it was opened with.
    it = resources_.emplace(resource, false).first;
    needs_session_ = true;
    options_.wake();
  }

  if (!has_undo_log) return true;
  it->second = true;
  if (undo_due_ms_ == 0) undo_due_ms_ = now_ms_ + undo_delay_ms;
  return true;
}

void Participant::serve_as_last_resort() {
  if (is_last_resort_) return;
  is_last_resort_ = true;
  needs_session_ = true;
}

void Participant::advance(std::uint64_t now_ms) {
  now_ms_ = now_ms;

  // Forget the commands that the client has left unanswered, so that they release their capacity.
  while (!outstanding_.empty()) {
    const auto oldest = outstanding_.begin();
    if (now_ms < oldest->second.polled_ms + outstanding_lifetime_ms) break;
    outstanding_bytes_ -= oldest->second.sent_bytes;
    outstanding_.erase(oldest);
  }
  send_commands();

  // The leader repeats a command whose report is lost.
  if (session_ != 0 && !reports_.empty()) {
    wire::ReportRequest request;
    request.session = session_;
    request.reports.swap(reports_);
    leader_.report(request, session_call_timeout, [](const auto&) {});
  }

  close_if_open(leader_, replaced_);
  if (now_ms < retry_at_ms_) return;
  if (needs_session_ && !is_opening_) open_session();

  const bool has_capacity =
      outstanding_.size() + reports_.size() < max_outstanding && outstanding_bytes_ < max_outstanding_bytes;
  if (session_ != 0 && polling_ != session_ && has_capacity) poll();
  if (undo_due_ms_ != 0 && now_ms >= undo_due_ms_) delete_undo_logs();
}

void Participant::close_session() {
  needs_session_ = true;
  close_if_open(leader_, replaced_);
  close_if_open(leader_, session_);
}

void Participant::open_session() {
  wire::OpenSessionRequest request;
  request.process = options_.process;
  request.__isset.participant = true;
  request.participant.application = options_.application;
  request.participant.connection_id = options_.connection_id;
  request.participant.is_last_resort = is_last_resort_;
  for (const auto& entry : resources_) request.participant.resources.push_back(entry.first);

  needs_session_ = false;
  is_opening_ = true;
  const auto on_opened = [this](const rpc::CallResult<wire::OpenSessionResponse>& opened) {
    is_opening_ = false;
    if (!opened) {
      on_error(opened.error());
      return;
    }
    if (session_ != 0) replaced_ = session_;
    session_ = opened->session;
  };
  leader_.open_session(request, session_call_timeout, callback<wire::OpenSessionResponse>(on_opened));
}

void Participant::poll() {
  polling_ = session_;
  wire::PollRequest request;
  request.session = session_;
  request.max_commands = max_polled_commands;
  request.wait_ms = poll_wait_ms;

  const auto on_polled = [this, session = session_](const rpc::CallResult<wire::PollResponse>& polled) {
    if (polling_ == session) polling_ = 0;
    if (polled) {
      for (const wire::Command& command : polled->commands) add_command(command);
    } else if (session == session_) {
      // The response may have held commands, which the leader reassigns as soon as the session is closed.
      replaced_ = std::exchange(session_, 0);
      on_error(polled.error());
    }
  };
  leader_.poll(request, session_call_timeout + rpc::CallTimeout(poll_wait_ms),
               callback<wire::PollResponse>(on_polled));
}

void Participant::on_error(const rpc::CallError& error) {
  using Code = wire::ErrorCode;
  const Code::type code = error.server_error() ? error.server_error()->code : Code::not_ready;
  const bool is_rejected = code != Code::not_leader && code != Code::not_ready && code != Code::no_session;

  needs_session_ = true;
  retry_at_ms_ = now_ms_ + (is_rejected ? rejected_session_retry_ms : session_retry_ms);
  if (is_rejected) {
    options_.log(
        fmt::format("Seata participant {} cannot receive phase two: {}", options_.process, error.message()));
  }
}

std::int32_t Participant::next_frame_id() {
  return static_cast<std::int32_t>(++last_frame_id_ & 0x7fff'ffff);
}

void Participant::add_command(const wire::Command& command) {
  if (!command.__isset.registered) return;
  const wire::BranchTask& task = command.registered;
  wire::Report report;
  report.xid = command.xid;
  report.preparation = command.preparation;
  report.action = command.action;

  // Routes omit passwords, so a client can serve a route without knowing the password that the frame would
  // reveal.
  const bool has_password = services::display_resource(command.resource) != command.resource;
  if (has_password && !resources_.contains(command.resource)) {
    report.__set_error("the participant has not registered this resource with the same password");
    reports_.push_back(std::move(report));
    return;
  }

  if (task.protocol == wire::BranchProtocol::at && resources_.contains(command.resource)) {
    (void)add_resource(command.resource, /*has_undo_log=*/true);
  }

  const std::int32_t id = next_frame_id();
  std::string frame = encode_instruction(
      id, {.type = command.action == wire::Action::commit ? Type::commit_branch : Type::rollback_branch,
           .xid = command.xid,
           .branch = task.branch_id,
           .mode = to_mode(task.protocol),
           .resource = command.resource,
           .data = task.data});

  // The command has already been received, so its memory is charged whatever the quota.
  Outstanding& added = outstanding_[id];
  added.report = std::move(report);
  added.branch = task.branch_id;
  added.has_password = has_password;
  added.polled_ms = now_ms_;
  added.charge = std::make_unique<CallBudgetCharge>(options_.account);
  (void)added.charge->add(frame.size() + outstanding_overhead_bytes, CallBudgetCharge::Share::unlimited);
  added.frame = std::move(frame);
  unsent_.push_back(id);
}

void Participant::send_commands() {
  while (!unsent_.empty() && outstanding_bytes_ < max_outstanding_bytes) {
    // The command may have expired while it waited.
    const auto it = outstanding_.find(unsent_.front());
    if (it != outstanding_.end()) {
      Outstanding& command = it->second;
      command.sent_bytes = command.frame.size();
      outstanding_bytes_ += command.sent_bytes;
      const std::string frame = std::exchange(command.frame, {});
      options_.send_frame(frame);
    }
    unsent_.pop_front();
  }
}

void Participant::on_result(const Message& result) {
  const auto entry = outstanding_.extract(result.id);
  if (entry.empty()) return;
  Outstanding& command = entry.mapped();
  outstanding_bytes_ -= command.sent_bytes;

  // A success counts only if the response names the same branch and action, and has the final status.
  wire::Report& report = reports_.emplace_back(std::move(command.report));
  const bool is_commit = report.action == wire::Action::commit;
  const bool is_same_command = result.xid == report.xid && result.branch == command.branch &&
                               (result.type == Type::commit_branch_result) == is_commit;
  const BranchStatus final_status = is_commit ? BranchStatus::committed : BranchStatus::rolled_back;
  if (result.is_success && !is_same_command) {
    report.__set_error("the participant responded about another branch");
  } else if (result.is_success && result.status == final_status) {
    report.completed = true;
  } else {
    report.__set_failure(classify_failure(result));
    report.__set_error(describe_failure(result, report.failure));
    if (command.has_password) report.error = services::display_resource(report.error);
  }

  options_.wake();
}

// The instruction also deletes undo records that are still needed, so the leader must permit it.
void Participant::delete_undo_logs() {
  // Retry soon unless the leader permits the deletion.
  undo_due_ms_ = now_ms_ + undo_delay_ms;
  const auto on_response = [this](const rpc::CallResult<wire::UndoRetention>& retention) {
    if (!retention || !retention->may_delete) return;

    undo_due_ms_ = now_ms_ + undo_interval_ms;
    for (const auto& [resource, has_undo_log] : resources_) {
      if (!has_undo_log) continue;
      const Instruction instruction{
          .type = Type::delete_undo_logs, .resource = resource, .retention_days = undo_retention_days};
      const std::int32_t id = next_frame_id();
      options_.send_frame(encode_instruction(id, instruction));
    }
  };
  leader_.undo_retention(wire::Empty(), session_call_timeout, callback<wire::UndoRetention>(on_response));
}

}  // namespace vow::seata

#include "tests/support/seata_client.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

namespace vow::seata_client {

Client::Client(std::uint16_t port, const tls::Context* tls)
    : connection_(tls != nullptr ? http::RawClient(port, *tls) : http::RawClient(port)) {}

std::int32_t Client::send(const std::string& request, Kind kind) {
  return send_frame({.kind = kind, .body = request});
}

std::int32_t Client::send_frame(Frame frame) {
  frame.id = ++last_id_;
  send_bytes(encode(frame));
  return frame.id;
}

void Client::respond(const Message& command, int status) {
  send_bytes(
      encode({.kind = Kind::response, .id = command.id, .body = body::phase_two_result(command, status)}));
}

void Client::confirm(const Message& command) {
  const bool is_commit = command.type == message_type::commit_branch;
  respond(command, is_commit ? branch_status::committed : branch_status::rolled_back);
}

std::optional<Message> Client::try_await(std::int32_t id, Timeout timeout) {
  if (!read_until([&] { return responses_.contains(id); }, timeout)) return std::nullopt;
  return std::move(responses_.extract(id).mapped());
}

std::optional<Message> Client::try_next_command(Timeout timeout) {
  if (!read_until([&] { return !commands_.empty(); }, timeout)) return std::nullopt;
  Message command = std::move(commands_.front());
  commands_.pop_front();
  return command;
}

Message Client::await(std::int32_t id) {
  if (auto response = try_await(id, default_timeout)) return *std::move(response);
  throw std::runtime_error(fmt::format("no response to frame {}", id));
}

Message Client::next_command() {
  if (auto command = try_next_command(default_timeout)) return *std::move(command);
  throw std::runtime_error("no phase-two command arrived");
}

Message Client::call_successfully(const std::string& request) {
  Message response = call(request);
  if (response.ok) return response;
  throw std::runtime_error(fmt::format("response of type {} failed with code {}: {}", response.type,
                                       response.code, response.error));
}

void Client::register_initiator(const std::string& application, const std::string& extra) {
  call_successfully(body::register_initiator(application, extra));
}

void Client::register_participant(const std::string& application, const std::string& resources) {
  call_successfully(body::register_participant(application, resources));
}

std::string Client::begin(std::int32_t timeout_ms) { return call_successfully(body::begin(timeout_ms)).xid; }

std::int64_t Client::add_branch(const std::string& xid, const Branch& branch) {
  return call_successfully(body::register_branch(xid, branch)).branch;
}

bool Client::is_free(const std::string& rows, const std::string& xid) {
  return call_successfully(body::lock_query(xid, {.rows = rows})).is_free;
}

bool Client::read_until(const std::function<bool()>& condition, Timeout timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  const auto remaining = [&] {
    return std::max(Timeout(0), std::chrono::ceil<Timeout>(deadline - std::chrono::steady_clock::now()));
  };
  while (!condition()) {
    if (!header_) header_ = connection_.take(header_bytes, remaining());
    if (!header_) return false;
    const auto rest = connection_.take(frame_length(*header_) - header_bytes, remaining());
    if (!rest) return false;
    store(decode_frame(*header_ + *rest));
    header_.reset();
  }
  return true;
}

bool Client::is_closed(Timeout timeout) {
  read_until([] { return false; }, timeout);
  // TLS announces the end before the socket closes.
  return connection_.is_closed(std::min(timeout, Timeout(1'000)));
}

void Client::store(const Frame& frame) {
  if (frame.kind == Kind::heartbeat_response) {
    ++heartbeats_;
    return;
  }
  const Message message = decode_message(frame);
  if (message.type == message_type::delete_undo_logs) return;
  if (frame.kind == Kind::request) return commands_.push_back(message);
  if (frame.kind != Kind::response)
    throw std::runtime_error("a response or command has the wrong kind of frame");
  for (const Message& response :
       message.type == message_type::batch_results ? message.parts : std::vector<Message>(1, message)) {
    if (!responses_.emplace(response.id, response).second)
      throw std::runtime_error(fmt::format("two responses to frame {}", response.id));
  }
}

}  // namespace vow::seata_client

// A blocking connection that speaks Seata's protocol as an initiator, a participant or both. It reads only while a caller
// waits, and keeps the responses and commands that arrive in the meantime.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "tests/api/http/wire.h"
#include "tests/support/seata_frames.h"

namespace vow::seata_client {

class Client {
 public:
  using Timeout = std::chrono::milliseconds;
  static constexpr Timeout default_timeout{20'000};

  // Connects without registering. Throws std::runtime_error if the port is closed.
  explicit Client(std::uint16_t port, const tls::Context* tls = nullptr);

  // Each of these returns the id of the frame, for await().
  std::int32_t send(const std::string& request, Kind kind = Kind::request);
  std::int32_t send_frame(Frame frame);
  // Returns false if the server has closed the connection.
  bool send_bytes(std::string_view bytes) { return connection_.send(bytes); }
  // Responds to a phase-two command.
  void respond(const Message& command, int status);
  // Reports that the command succeeded.
  void confirm(const Message& command);

  // These return nullopt after the timeout, or if the connection is closed.
  [[nodiscard]] std::optional<Message> try_await(std::int32_t id, Timeout timeout);
  [[nodiscard]] std::optional<Message> try_next_command(Timeout timeout);

  // These throw std::runtime_error instead, which fails the test.
  Message await(std::int32_t id);
  Message call(const std::string& request) { return await(send(request)); }
  Message next_command();

  // These also throw if the request fails.
  void register_initiator(const std::string& application, const std::string& extra = "");
  void register_participant(const std::string& application, const std::string& resources);
  std::string begin(std::int32_t timeout_ms = 60'000);
  std::int64_t add_branch(const std::string& xid, const Branch& branch);
  [[nodiscard]] bool is_free(const std::string& rows, const std::string& xid = "");

  // These return the global status. Like the Java client, they ignore the result code.
  int commit(const std::string& xid) { return call(body::commit(xid)).status; }
  int rollback(const std::string& xid) { return call(body::rollback(xid)).status; }
  int status(const std::string& xid) { return call(body::status(xid)).status; }

  // Reads frames until `condition` holds. Returns false after the timeout, or if the connection is closed.
  bool read_until(const std::function<bool()>& condition, Timeout timeout = default_timeout);
  // Reads frames until the server closes the connection. Returns false after the timeout.
  [[nodiscard]] bool is_closed(Timeout timeout = default_timeout);
  [[nodiscard]] std::size_t heartbeats() const { return heartbeats_; }
  [[nodiscard]] std::size_t unclaimed_responses() const { return responses_.size(); }

 private:
  Message call_successfully(const std::string& request);
  void store(const Frame& frame);

  http::RawClient connection_;
  std::int32_t last_id_ = 0;
  std::optional<std::string> header_;  // of a frame whose body has not arrived
  std::map<std::int32_t, Message> responses_;
  std::deque<Message> commands_;
  std::size_t heartbeats_ = 0;
};

}  // namespace vow::seata_client

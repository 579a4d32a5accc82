// An HTTP connection. Used only on the server thread.
//
//    stage       ends with                     on timeout
//    idle        first byte of a request       408 if there was no request yet, otherwise close
//    reading     last byte of the request      408
//    processing  completion by the event loop  timeout response
//    writing     last byte of the response     close
//    draining    EOF from the client           close
//
//    idle ──▶ reading ──▶ processing ──▶ writing ──▶ idle
//                └──────── rejected ───────▶│  └────▶ draining
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/net/connection_table.h"
#include "common/net/stream.h"
#include "coordinator/api/http/request_parser.h"
#include "coordinator/api/http/router.h"

namespace vow::http {

class Connection;

// Identifies a request to the loop, which may complete it after the connection has closed.
struct Completion {
  std::uint64_t connection = 0;
  std::uint64_t request = 0;
};

// Eviction order: idle keep-alive connections first, then those still sending a request or receiving a
// response; oldest first within each group.
using EvictionKey = std::pair<bool, std::uint64_t>;

// State shared by a server's connections. Server thread only, except for the callbacks created by `done`.
struct ServerContext {
  const Options& options;
  net::EventLoop& loop;
  Router& router;
  ConnectionCounts& counts;
  std::function<std::function<void()>(Completion)> done;  // creates the loop's completion callback
  std::function<void(std::uint64_t connection)> on_closed;
  std::set<std::pair<EvictionKey, Connection*>> evictable{};
  std::uint64_t eviction_clock = 0;
};

class Connection final : private net::Stream::Handler {
 public:
  Connection(ServerContext& shared, net::Transport transport, std::uint64_t number);
  ~Connection() override { enter(Stage::closed); }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Sends the response to a request that the loop has completed.
  void on_complete(std::uint64_t request);
  void check_deadline(std::uint64_t now_ms);
  // Closes the connection to admit a new one.
  void evict();
  // Responds immediately to a waiting client during shutdown.
  void stop();
  [[nodiscard]] bool has_unsent() const { return stage_ == Stage::writing; }

 private:
  enum class Stage : std::uint8_t { idle, reading, processing, writing, draining, closed };

  void enter(Stage stage);
  [[nodiscard]] std::uint64_t stage_timeout_ms() const;
  // Frees the resources of a connection that has entered the stage `closed`.
  void release();
  void on_data(std::span<const std::uint8_t> input) override;
  void on_sent() override;
  void on_end(const std::string& error) override;
  void on_eof();
  // Serves buffered requests until it would block.
  void proceed();
  // Charges the buffered input to the connection's quota. Returns false if it does not fit.
  [[nodiscard]] bool charge_partial_request();
  // Accounts for an incomplete request.
  void await_input();
  // Determines the request's caller, and assigns the connection to it.
  [[nodiscard]] api::Identity authenticate(Request& request);
  void serve(Request& request);
  void reject_and_close(const Response& response);
  void respond(const Response& response);
  // Returns the result of `build`, or an internal error response if it throws.
  template <class Build>
  [[nodiscard]] static Response build_response(Build build);
  // Abandons the deferred request, and returns the response that says so.
  [[nodiscard]] Response abort_response(AbortReason reason);
  // Accounts for the unsent part of the response, or moves on if there is none.
  void after_write();

  ServerContext& shared_;
  const std::uint64_t number_;
  std::optional<net::Stream> stream_;  // empty once the connection is closed
  net::Event yield_;                   // continues with pipelined requests in the next iteration
  Stage stage_ = Stage::closed;
  std::uint64_t deadline_ms_ = 0;
  EvictionKey eviction_key_;     // key in `evictable`
  bool has_eof_ = false;         // the client has sent EOF
  bool discards_input_ = false;  // further input is discarded

  RequestParser reader_;
  std::uint64_t requests_ = 0;
  // State of the current request.
  RouteLabels labels_;
  std::chrono::steady_clock::time_point start_time_;
  std::string version_ = "HTTP/1.1";
  bool keep_alive_ = false;
  bool is_head_ = false;
  std::optional<DeferredResponse> deferred_;
  std::function<void()> on_disconnect_;  // of the latest request

  std::size_t discarded_ = 0;  // bytes discarded after the last request
};

}  // namespace vow::http

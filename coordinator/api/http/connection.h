// One connection, on the server's thread.
//
//   stage      ends with                        at its deadline
//   idle       a request's first byte           told so (408) if none ever came; else closed
//   reading    the request's last byte          told so (408)
//   answering  the loop's answer                told that there is no answer
//   writing    the response's last byte         cut off
//   leaving    the client's end                 cut off
//
//   idle ──▶ reading ──▶ answering ──▶ writing ──▶ idle
//               └──────── refused ───────▶│  └────▶ leaving
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/api/http/request_parser.h"
#include "coordinator/api/http/router.h"
#include "coordinator/common/net/events.h"
#include "coordinator/common/net/server_core.h"
#include "coordinator/common/net/socket.h"

namespace vow::http {

class Connection;

// Identifies a request to the loop, which may answer when the connection is already gone.
struct Completion {
  std::uint64_t connection = 0;
  std::uint64_t request = 0;
};

// The order in which connections make room for others. Those that were answered before are closed first, then
// those that are yet to ask; within each kind, first the one that has been so for longest.
using Place = std::pair<bool, std::uint64_t>;

// What the connections of a server share. Used on its thread alone, but for `done`.
struct Shared {
  const Options& options;
  const net::EventBase& base;
  Router& router;
  Counts& counts;
  std::function<std::function<void()>(Completion)> done;  // makes the function that the loop is to call
  net::MemoryBudget partial;
  net::MemoryBudget unsent;
  std::set<std::pair<Place, Connection*>> may_go{};
  std::uint64_t moments = 0;
  std::vector<char> buffer = std::vector<char>(64u << 10);
  std::vector<std::uint64_t> closed{};
};

class Connection {
 public:
  Connection(Shared& shared, net::Socket socket, std::uint64_t number);
  ~Connection() { enter(Stage::closed); }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // The loop has done its part for this request.
  void answered(std::uint64_t request);
  void look_at_clock(std::uint64_t now_ms);
  // Closes the connection, because another one needs its place.
  void make_room();
  // The server ends: clients that wait get a response now.
  void stop();
  [[nodiscard]] bool has_unsent() const { return stage_ == Stage::writing; }

 private:
  enum class Stage : std::uint8_t { idle, reading, answering, writing, leaving, closed };

  void enter(Stage stage);
  void readable();
  void at_end();
  // Serves the requests that have arrived, until it must wait for something.
  void proceed();
  void serve(const Request& request);
  void refuse_and_leave(const Response& refusal);
  void respond(const Response& response);
  // The response to the current request: that of `say`, or a description of the defect if it throws.
  template <class Say>
  [[nodiscard]] static Response said(Say say);
  // Sends what the socket accepts. True if all is sent, and another request may follow.
  [[nodiscard]] bool flush();

  Shared& shared_;
  const net::Socket socket_;
  const std::uint64_t number_;
  net::Event readable_;
  net::Event writable_;
  Stage stage_ = Stage::closed;
  std::uint64_t deadline_ms_ = 0;
  Place place_;             // in `may_go`
  bool has_ended_ = false;  // the client will send no more
  bool is_deaf_ = false;    // whatever it still sends is ignored

  RequestReader reader_;
  std::size_t charged_ = 0;
  std::uint64_t requests_ = 0;
  // Of the current request.
  RouteLabels labels_;
  std::uint64_t begun_us_ = 0;
  std::string version_ = "HTTP/1.1";
  bool stays_ = false;
  bool is_head_ = false;
  std::optional<DeferredResponse> deferred_;

  std::string out_;
  std::size_t sent_ = 0;
  std::size_t unsent_charged_ = 0;
  std::size_t left_behind_ = 0;  // bytes that came after the last answer
};

}  // namespace vow::http

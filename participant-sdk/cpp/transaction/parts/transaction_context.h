// The identity of a transaction, and its way to the coordinator, which all its parts share.
//
// A transaction belongs to one cluster. Its role chooses that cluster's session when it begins or joins, and no
// part knows of any other.
#pragma once

#include <memory>
#include <string>

#include "participant-sdk/cpp/core/client_core.h"
#include "participant-sdk/cpp/transaction/parts/retry_state.h"

namespace vow::sdk {

// The role sets the fields before the application sees the transaction. Only `xid` and `rollback_reason` change
// afterwards, under the mutex of the Gate or once it is closed.
struct TransactionContext {
  ClientCore& core;
  const std::string name;
  const run_options options;
  std::string xid{};
  Path path = root_path;  // of the served request
  bool is_registered = false;
  call_mode calls = call_mode::single;  // of the transaction, or of the served request
  Instant deadline{};
  std::uint64_t start_time_ms = 0;         // of the first attempt, by the coordinator's clock
  CoordinatorSession* session = nullptr;   // null without a coordinator
  std::shared_ptr<RetryState> attempts{};  // null unless client::run() has begun the transaction
  std::string rollback_reason{};           // for the coordinator's history
  TraceSpan span{};
  bool is_visible = false;  // the transaction has committed, and all of its branches have finished

  [[nodiscard]] Instant now() const { return core.clock().now(); }
  // Throws if the deadline has passed. `operation` completes "the branch cannot ...".
  void check_deadline(const std::string& resource, std::string_view operation) const;
  // Sets `session`, and returns its connection. Waits until the deadline. Throws unavailable or misuse.
  std::shared_ptr<Connection> connect(const Target& target);
  // Waits for a connection to the transaction's cluster. Throws unavailable during an outage. Must precede the
  // first vote and the commit request, after which this process may no longer roll back on its own.
  void await_session() const;
  [[noreturn]] void throw_unavailable(const Target& target) const;
};

}  // namespace vow::sdk

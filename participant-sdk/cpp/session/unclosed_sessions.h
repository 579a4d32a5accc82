// Closes the sessions that this process has replaced.
//
// The leader takes the expiry of a session for the death of its process, and rolls back the undecided transactions
// that began in it. Suppose that a connection breaks, and the process opens a new session a moment later. Its
// transactions continue over the new connection. But no poll keeps the old session alive, so it would expire, and
// the leader would roll back the work of a healthy process.
//
// A replaced session is therefore closed explicitly. Its own connection has usually failed, so every later
// connection repeats the close until the leader responds, or until a new term has ended all sessions.
#pragma once

#include <cstdint>
#include <mutex>
#include <set>
#include <utility>

#include "participant-sdk/cpp/session/connection.h"

namespace vow::sdk {

// Thread-safe. Must outlive the connections.
class UnclosedSessions {
 public:
  // Notes the session of a new connection, and closes the earlier ones through it. Does not wait for the responses.
  void replace_with(Connection& connection, rpc::CallTimeout timeout) {
    const std::pair term(connection.opened.incarnation, connection.opened.term);
    std::set<std::int64_t> replaced;
    {
      const std::lock_guard lock(mutex_);
      if (term != term_) sessions_.clear();
      term_ = term;
      replaced = sessions_;
      sessions_.insert(connection.session());
    }

    for (const std::int64_t session : replaced) {
      const auto on_response = [this, session](const rpc::CallResult<wire::Empty>& closed) {
        const bool has_responded = closed.ok() || closed.error().failure() == nullptr;
        if (has_responded) forget(session);
      };

      wire::CloseSessionRequest request;
      request.session = session;
      connection.client().close_session(request, timeout, on_response);
    }
  }

  // Notes that the leader has responded to the close of a session.
  void forget(std::int64_t session) {
    const std::lock_guard lock(mutex_);
    sessions_.erase(session);
  }

 private:
  std::mutex mutex_;                            // guards the members below
  std::pair<std::int32_t, std::int64_t> term_;  // the incarnation and the term of `sessions_`
  std::set<std::int64_t> sessions_;
};

}  // namespace vow::sdk

// A branch implemented as an XA transaction of MariaDB or MySQL.
//
//            prepare(): XA END, XA PREPARE              commit(), rollback(), same session
//    active ──────────────────────────────▶ prepared ───────────────────────────────────────▶ finished
//     │  │                                     │ failure, detach(), or the server detaches        ▲
//     │  │                                     ▼                                                  │
//     │  │                                  detached ── commit(), rollback(), by name ────────────┤
//     │  │  connection lost in XA PREPARE                                                         │
//     │  └────────────────────────────────▶ in_doubt ── rollback(), by name ──────────────────────┤
//     └── rollback(), or prepare() failed or found the branch read-only ──────────────────────────┘
//
//    active     The application uses the connection. The session holds the branch's lock (names.h).
//    prepared   The connection is pinned. The server accepts only XA COMMIT and XA ROLLBACK on it, and
//               rejects them on other connections.
//    detached   No connection is held. Any session can finish the branch once the old one is gone.
//    in_doubt   No connection is held. The branch may be prepared, but has not voted and cannot commit.
//
// A branch in doubt never votes, because the replicas may lack it even if XA RECOVER lists it.
//
// A branch that locked rows but wrote none votes `prepared` to keep its locks until the decision. However,
// locks on unchanged rows do not survive a server crash or, on MariaDB, the end of the session. commit()
// still succeeds in that case, since there is nothing to commit.
//
// Writes to tables of engines other than InnoDB are never rolled back. check.h reports such tables.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/mysql/phase_two.h"
#include "participant-sdk/cpp/databases/mysql/server.h"

#include "vow/branch.h"

namespace vow::mysql {

// Returns whether the session's transaction has written or locked anything in InnoDB, or nullopt if that is
// unknown. The server responds from a cache that may be 100 ms old, or older while others read it. A fresh
// result is recognized because it contains this statement with its `nonce`, so a nonce must never be reused.
[[nodiscard]] std::optional<bool> has_changed_anything(Session& conn, const std::string& nonce);

class XaBranch final : public branch {
 public:
  // `conn` must hold the branch's lock and have run XA START.
  XaBranch(Server& owner, Server::Lease conn, const preparation& id, const begin_request& request);

  // Valid until prepare(). The server rejects BEGIN, COMMIT, ROLLBACK and DDL in the branch.
  [[nodiscard]] void* handle() override;
  [[nodiscard]] std::int64_t session_id() const override { return lease_ ? (*lease_)->id() : 0; }
  [[nodiscard]] bool access_row(const row_request& request) override;
  [[nodiscard]] prepare_result prepare() override;
  [[nodiscard]] preparation prepared_id(const preparation&) const override { return id_; }
  // One-phase commit requires vow_branch, whose row records the outcome.
  [[nodiscard]] bool can_commit_one_phase() const override { return owner_.records()->table_exists(); }
  void commit_one_phase(const preparation& record_id) override;
  void commit() override;
  void rollback() override;
  void detach() override;
  [[nodiscard]] bool is_transient(const std::exception& cause) const override;

  // Returns the session. Valid only while the branch is active or prepared.
  [[nodiscard]] Session& current_session() const { return **lease_; }

 private:
  enum class State : std::uint8_t { active, prepared, detached, in_doubt, finished };

  [[nodiscard]] bool is_read_only(bool may_predict);
  void keep_locks();
  [[nodiscard]] bool try_finish_pooled(XaDecision decision);
  void finish(XaDecision decision);
  void resolve_one_phase(const preparation& record_id, const sql::error_info& info);
  // Rolls back an unprepared branch. Closes the session if the server does not confirm it.
  void rollback_unprepared();
  [[nodiscard]] error describe(sql::error_info info, const std::string& operation) const;
  // Rolls back the branch and returns the error to throw.
  [[nodiscard]] error abort_with(const sql::error_info& info, const std::string& operation);
  void set_finished(XaDecision decision);
  // Ends the transaction with `statements`, and gives up the session: closes it if they fail.
  std::optional<sql::error_info> leave_session(std::vector<std::string> statements);
  [[nodiscard]] error state_error(const std::string& detail) const;

  Server& owner_;
  std::optional<Server::Lease> lease_;  // set while active or prepared
  const preparation id_;
  const std::string name_;
  const ServerInfo server_;
  const Server::Instant deadline_;
  const std::string transaction_name_;
  void* handle_ = nullptr;
  bool has_written_ = false;  // false if unknown
  bool has_locked_ = false;   // false if unknown
  State state_ = State::active;
  XaDecision decision_ = XaDecision::rollback;
};

}  // namespace vow::mysql

// A branch implemented as a PostgreSQL prepared transaction.
//
//                prepare()                     commit(), rollback()
//    active ───────────────▶ prepared ───────────────────────────────▶ finished
//       │    read-only, prepare() failed, or rollback()                   ▲
//       └─────────────────────────────────────────────────────────────────┘
//
//    active     A pooled session is inside the transaction. Losing the session loses the work.
//    prepared   The transaction is durable and listed in pg_prepared_xacts. No session is held.
//    finished   This object has nothing left to do.
//
// The name of a prepared branch contains its transaction ID (nonce.h). A branch that is predicted to write
// takes the ID with BEGIN and is prepared in one round trip. Any other branch is inspected first, and is
// finished without PREPARE if it is read-only. If a prediction may have caused an error, the error is
// retryable, and that transaction name is inspected from then on.
//
// A PREPARE that fails may still take effect. The branch never votes then, because the standbys may lack it even if the
// primary lists it. Only recovery rolls it back: after a crash, a duplicate request can vote under the same name.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <string>

#include "participant-sdk/cpp/databases/postgres/server.h"

#include "vow/branch.h"

namespace vow::postgres {

class XaBranch final : public branch {
 public:
  // `conn` must be inside the branch's transaction; see begin.h. `txid` is set if a write is predicted.
  XaBranch(Server& owner, const begin_request& request, Server::Lease conn, std::optional<std::int64_t> txid);

  [[nodiscard]] void* handle() override;
  [[nodiscard]] std::int64_t session_id() const override { return backend_pid_; }
  [[nodiscard]] bool access_row(const row_request& request) override;
  [[nodiscard]] prepare_result prepare() override;
  [[nodiscard]] preparation prepared_id(const preparation&) const override { return id_; }
  // One-phase commit requires vow_branch, whose row records the outcome.
  [[nodiscard]] bool can_commit_one_phase() const override { return server_.records()->table_exists(); }
  void commit_one_phase(const preparation& record_id) override;
  void commit() override;
  void rollback() override;
  [[nodiscard]] bool is_transient(const std::exception& cause) const override;

 private:
  enum class State : std::uint8_t { active, prepared, finished };

  // Ends the application's work. Returns false if the branch was read-only, in which case it is finished.
  [[nodiscard]] bool finish_work(Session::Ending how);
  // Returns SQL that fails unless the branch's own transaction is open and intact, and restores the session.
  [[nodiscard]] std::string closing_sql(Session::Ending how) const;
  // Returns true, and stops predicting, if the error might not have occurred without the prediction.
  [[nodiscard]] bool is_mispredicted(const sql::error_info& cause) const;
  [[nodiscard]] std::optional<std::int64_t> txid_if_locked();
  void resolve_one_phase(const preparation& record_id, const std::string& problem);
  [[noreturn]] void throw_prepare_error(const sql::error_info& cause) const;
  // Returns the session, which must already be restored, to the pool.
  void release_connection();
  // Closes the session and returns the database error behind `cause`.
  [[nodiscard]] sql::error_info close_session(const std::exception& cause);

  Server& server_;
  const std::string transaction_name_;
  const bool is_predicted_;
  std::optional<std::int64_t> txid_;
  preparation id_;  // gets the nonce of nonce.h in prepare()
  State state_ = State::active;
  std::optional<Server::Lease> lease_;  // set while active
  void* handle_ = nullptr;              // set while active
  const Identity origin_;
  const std::int64_t backend_pid_;
  const bool has_sync_standby_;
};

}  // namespace vow::postgres

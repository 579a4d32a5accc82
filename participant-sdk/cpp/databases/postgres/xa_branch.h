// A branch implemented as a PostgreSQL prepared transaction.
//
//                prepare()                     commit(), rollback()
//    active ───────────────▶ prepared ───────────────────────────────▶ finished
//       │    read-only, PREPARE failed, or rollback()                     ▲
//       └─────────────────────────────────────────────────────────────────┘
//
//    active     A pooled session is inside the transaction. Losing the session loses the work.
//    prepared   The transaction, with its marker, is durable and listed in pg_prepared_xacts. No session is
//               held.
//    finished   This object has nothing left to do.
//
// A PREPARE that fails may still take effect. The branch never votes then, because the standbys may lack it
// even if the primary lists it. Recovery rolls it back.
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
  // `conn` must be inside the branch's transaction.
  XaBranch(Server& owner, const begin_request& request, Server::Lease conn);

  [[nodiscard]] void* handle() override;
  [[nodiscard]] std::int64_t session_id() const override { return backend_pid_; }
  [[nodiscard]] bool access_row(const row_request& request) override;
  void begin_call() override;
  void end_call(bool keep) override;
  [[nodiscard]] prepare_result prepare() override;
  // A connection of the application's pool may belong to the request's thread.
  [[nodiscard]] bool can_prepare_late() const override {
    return mode_ == access_mode::read_write && server_.config().keep_connections;
  }
  // One-phase commit requires vow_branch, whose row records the outcome.
  [[nodiscard]] bool can_commit_one_phase() const override { return server_.records()->table_exists(); }
  void commit_one_phase(const preparation& record_id) override;
  void commit() override;
  void rollback() override;
  [[nodiscard]] bool is_transient(const std::exception& cause) const override;

 private:
  enum class State : std::uint8_t { active, prepared, finished };

  // Ends the state `active`. The returned session is closed unless the caller releases it.
  [[nodiscard]] Server::Lease take_session();
  void run_savepoint_sql(const std::string& sql);
  void finish_read_only();
  void resolve_one_phase(const preparation& record_id, const std::string& problem);
  // Throws the error for work that has certainly been rolled back.
  [[noreturn]] void throw_rolled_back(const sql::error_info& cause) const;

  Server& server_;
  const preparation id_;
  const access_mode mode_;
  State state_ = State::active;
  std::optional<Server::Lease> lease_;  // set while active
  void* const handle_;
  const std::int64_t backend_pid_;
  mutable bool is_session_read_only_ = false;
};

}  // namespace vow::postgres

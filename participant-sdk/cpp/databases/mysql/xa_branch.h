// A branch implemented as an XA transaction of MariaDB or MySQL.
//
//                prepare()                     commit(), rollback()
//    active ───────────────▶ prepared ───────────────────────────────▶ committed, rolled_back
//       │    read-only, prepare() failed, or rollback()                                ▲
//       └──────────────────────────────────────────────────────────────────────────────┘
//
//    active     The application uses the connection.
//    prepared   The work and its marker are durable. MySQL has detached the branch. On MariaDB, the
//               connection stays pinned and holds the branch's lock (names.h), until detach() or a failure
//               closes it.
//
// An XA PREPARE that fails may still take effect. The branch never votes then, because the replicas may lack
// it even if XA RECOVER lists it. Recovery rolls it back.
//
// Locks on unchanged rows do not survive a restart or a failover of the server. Writes to tables of engines
// other than InnoDB are never rolled back; check.h reports such tables.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <string>
#include <utility>

#include "participant-sdk/cpp/databases/mysql/error_watch.h"
#include "participant-sdk/cpp/databases/mysql/server.h"

#include "vow/branch.h"

namespace vow::mysql {

class XaBranch final : public branch {
 public:
  // `conn` must have run XA START.
  XaBranch(Server& owner, Server::Lease conn, const begin_request& request);

  // Valid until prepare(). The server rejects BEGIN, COMMIT, ROLLBACK and DDL in the branch.
  [[nodiscard]] void* handle() override;
  [[nodiscard]] std::int64_t session_id() const override { return lease_ ? (*lease_)->id() : 0; }
  [[nodiscard]] bool access_row(const row_request& request) override;
  void begin_call() override;
  void end_call(bool keep) override;
  [[nodiscard]] prepare_result prepare() override;
  // A connection of the application's pool may belong to the request's thread.
  [[nodiscard]] bool can_prepare_late() const override {
    return mode_ == access_mode::read_write && owner_.config().keep_connections;
  }
  // One-phase commit requires vow_branch, whose row records the outcome.
  [[nodiscard]] bool can_commit_one_phase() const override { return owner_.records()->table_exists(); }
  void commit_one_phase(const preparation& record_id) override;
  void commit() override;
  void rollback() override;
  void detach() override;
  [[nodiscard]] bool is_transient(const std::exception& cause) const override;

 private:
  enum class State : std::uint8_t { active, prepared, committed, rolled_back };

  [[nodiscard]] Session& session() const { return **lease_; }
  void require_state(State expected, const char* operation) const;
  // Rolls back and throws if the application has swallowed a transient error.
  void require_no_transient_error();
  void run_savepoint_sql(const std::string& sql);
  void send_prepare();
  void finish_read_only();
  void finish(bool is_commit);
  void resolve_one_phase(const preparation& record_id, const sql::error_info& cause);
  // Rolls back an unprepared branch. Returns true if the server has confirmed that.
  bool send_rollback();
  // Gives up the session, and closes it unless its transaction has ended normally.
  void leave_session(bool is_clean);
  // Rolls back the branch, closes the session, and returns the error to throw.
  [[nodiscard]] error abort_with(sql::error_info cause, const std::string& operation);

  Server& owner_;
  std::optional<Server::Lease> lease_;
  const preparation id_;
  const std::string name_;
  const access_mode mode_;
  void* const handle_;
  std::optional<ErrorWatch> watch_{std::in_place, handle_};  // while the application uses the connection
  State state_ = State::active;
};

}  // namespace vow::mysql

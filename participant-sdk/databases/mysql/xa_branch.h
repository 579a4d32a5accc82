// A branch as an XA transaction of MariaDB or MySQL.
//
//            prepare(): XA END, XA PREPARE              commit(), rollback(), there
//   working ──────────────────────────────▶ prepared ───────────────────────────────────────────▶ over
//    │  │  its connection is lost in it, and   │ the connection is lost, or the server detaches      ▲
//    │  │  another one sees it listed          ▼                                                     │
//    │  └─────────────────────────────────▶ detached ── commit(), rollback(), by name ───────────────┤
//    │  │  likewise, and nobody could look                                                           │
//    │  └─────────────────────────────────▶ doubtful ── rollback(), by name ─────────────────────────┤
//    └── rollback(), or prepare() found nothing to prepare, or could not ─────────────────────────────┘
//
//   working    the connection is the user's; the session has the lock of the branch (names.h)
//   prepared   the connection is nobody's: the server refuses all statements on it but those that end the
//              branch, and refuses to end it anywhere else. It is neither in the pool nor closed
//   detached   no connection; any can end it, once the server has let go of the old one
//   doubtful   no connection; not known whether it is prepared. It has not voted, so nobody can commit it
//
// If the connection is lost during XA PREPARE, it is not known whether the branch is prepared. The session
// may even still be preparing it, so that XA RECOVER does not list it yet. Whoever gets the session's lock
// knows that the session has ended, and that the answer of XA RECOVER is final. If the branch is listed then,
// it is prepared and votes so. If not, the server has rolled it back.
//
// A branch that locked rows but wrote none votes `prepared`, to keep its locks until the decision. But no server keeps
// locks on unchanged rows when it crashes, nor MariaDB when the session ends. If that happens before the decision,
// these locks are gone. commit() still succeeds, since there is nothing to commit.
//
// Tables of engines other than InnoDB take no part in any of this: what is written to them stays. check.h
// reports such tables.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <string>

#include "participant-sdk/databases/mysql/phase_two.h"
#include "participant-sdk/databases/mysql/server.h"

#include "vow/branch.h"

namespace vow::mysql {

// Whether the session's open transaction has written or locked anything in InnoDB; nullopt if the server does
// not tell. Servers answer from a copy of their list of transactions, which may be a tenth of a second old,
// or older while others read it. A fresh copy contains this very statement, which is recognized by `nonce`:
// so a nonce must not be used twice.
[[nodiscard]] std::optional<bool> has_changed_anything(session& on, const std::string& nonce);

class xa_branch final : public branch {
 public:
  // The session of `on` has the lock of the branch, and has begun it.
  xa_branch(server& from, server::lease on, const preparation& as);

  // Until the branch is prepared. The server refuses BEGIN, COMMIT, ROLLBACK and changes of tables in it.
  [[nodiscard]] void* handle() override;
  [[nodiscard]] std::int64_t session_number() const override { return lease_ ? (*lease_)->number() : 0; }
  [[nodiscard]] bool ask(const row_request& about) override;
  [[nodiscard]] ballot prepare() override;
  // It can commit in one phase if the table vow_branch exists: a row in it tells the outcome afterwards.
  [[nodiscard]] bool can_commit_alone() const override { return from_.records()->is_there(); }
  void commit_alone(const preparation& recorded_as) override;
  void commit() override;
  void rollback() override;
  [[nodiscard]] bool is_transient(const std::exception& why) const override;

  // Of a branch that is at work.
  [[nodiscard]] session& on() const { return **lease_; }

 private:
  enum class state : std::uint8_t { working, prepared, detached, doubtful, over };

  [[nodiscard]] bool has_only_read();
  void keep_locks();
  [[nodiscard]] bool has_ended_anywhere(ending how);
  void end(ending how);
  void settle_alone(const preparation& recorded_as, const sql::problem& said);
  // For a branch that is not prepared. If the server does not confirm it, closing the session rolls it back.
  void roll_back_here();
  // Rolls back what is left of the branch, and returns the error to throw.
  [[nodiscard]] error give_up(const sql::problem& said, const std::string& doing);
  [[nodiscard]] ballot find_out_whether_prepared(const sql::problem& said);
  void be_over(ending how);
  void keep_session();
  [[nodiscard]] error not_now(const std::string& what) const;

  server& from_;
  std::optional<server::lease> lease_;  // working, prepared
  const preparation is_;
  const std::string name_;
  const server_facts server_;
  void* handle_ = nullptr;
  state state_ = state::working;
  ending ended_by_ = ending::rollback;
};

}  // namespace vow::mysql

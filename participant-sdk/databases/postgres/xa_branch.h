// A transaction's work in one PostgreSQL database, prepared by the database itself.
//
//               prepare()                     commit(), rollback()
//   working ──────────────▶ prepared ────────────────────────────────▶ ended
//      │  │ nothing written nor locked, or rollback()                    ▲ ▲
//      │  └──────────────────────────────────────────────────────────────┘ │
//      │  connection lost in PREPARE, not found out in time      rollback() │
//      └────────────────────────────▶ in_doubt ─────────────────────────────┘
//
//   working    a session of the pool is inside the transaction; with it, the work is lost
//   prepared   the name is in the server's list, on its disk; no session is held
//   in_doubt   prepare() has thrown. The branch has not voted, so its transaction rolls back; recovery rolls
//              back what comes to be prepared
//   ended      nothing is left to be done
//
// If the connection is lost during PREPARE, prepare() looks for the name. If it is found, the branch is
// prepared. If it is not found, that proves nothing: the server's process may still be preparing, and the
// name may appear later. The branch will certainly never be prepared if the server calls the transaction's
// number aborted, or if the server process is gone. (After a crash the number alone is not enough, because it
// may be given out again.) While neither is so, prepare() waits, and at last leaves the branch in doubt.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <string>

#include "participant-sdk/databases/postgres/server.h"

#include "vow/branch.h"

namespace vow::postgres {

class xa_branch final : public branch {
 public:
  // `begun`: inside the transaction of the work (begin.h).
  xa_branch(server& on, const beginning& how, server::lease begun);

  [[nodiscard]] void* handle() override;
  // Behind a transaction pooler, the process may serve somebody else next.
  [[nodiscard]] std::int64_t session_number() const override {
    return server_.how().allow_transaction_pooler ? 0 : process_.number;
  }
  [[nodiscard]] bool ask(const row_request& about) override;
  [[nodiscard]] ballot prepare() override;
  [[nodiscard]] preparation prepared_as(const preparation&) const override { return as_; }
  // It can if the table vow_branch exists: a row in it tells the outcome afterwards.
  [[nodiscard]] bool can_commit_alone() const override { return server_.records()->is_there(); }
  void commit_alone(const preparation& recorded_as) override;
  void commit() override;
  void rollback() override;
  [[nodiscard]] bool is_transient(const std::exception& why) const override;

 private:
  enum class state : std::uint8_t { working, prepared, in_doubt, ended };

  // Returns false if the work has only read. The branch is then over.
  [[nodiscard]] bool finish_work();
  [[nodiscard]] std::optional<std::int64_t> number_if_locked();
  void resolve_alone(const preparation& recorded_as, const std::string& problem);
  // Asks the server whether a branch in doubt is prepared. Returns none while the server may still be preparing it. Throws
  // if the server does not answer.
  [[nodiscard]] std::optional<bool> is_prepared() const;
  [[nodiscard]] ballot resolve_doubt(const std::string& problem);
  [[noreturn]] void throw_refusal(const sql::problem& why) const;
  // The session is as new.
  void give_back();
  // What the server said; the session is closed.
  [[nodiscard]] sql::problem let_go(const std::exception& why);

  server& server_;
  const preparation begun_as_;
  const bool may_be_repeated_;
  preparation as_;  // with the nonce of nonce.h, once it has a number
  state state_ = state::working;
  std::optional<server::lease> lease_;  // working
  void* handle_ = nullptr;              // working
  const identity home_;
  const server_process process_;  // that serves the work
};

}  // namespace vow::postgres

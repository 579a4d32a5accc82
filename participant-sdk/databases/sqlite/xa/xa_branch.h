// One transaction's work on one SQLite database.
//
//   working ──prepare()──▶ prepared ──commit(), rollback()──▶ ended
//      │  prepare() threw, or found nothing written               ▲
//      └──commit_alone(), rollback(), destructor──────────────────┘
//
//   working    a write transaction of SQLite's is open, so nobody else writes; the turn is ours
//   prepared   that transaction is over, without a trace of the work in the user's tables; the kept rows
//              and the guards are committed, and nobody else writes. Nothing of it is held in this process
#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include "participant-sdk/databases/sqlite/database.h"
#include "participant-sdk/databases/sqlite/write_set.h"
#include "participant-sdk/databases/sqlite/write_transaction.h"

#include "vow/branch.h"

namespace vow::sqlite {

class xa_branch final : public vow::branch {
 public:
  // Waits for the connection, and for the branch that holds the database, as long as `options` allow and
  // never past `until`, nor after `stop` is requested. Throws already_prepared if an earlier call has prepared this branch.
  xa_branch(database& in, preparation as, database::clock::time_point until,
            const std::stop_token& stop = {});
  ~xa_branch() override = default;

  // For the user's statements, until prepare() or rollback(). Statements that authorizer.h refuses fail with
  // SQLITE_AUTH.
  [[nodiscard]] sqlite3* connection() const { return writing_->connection(); }
  [[nodiscard]] void* handle() override { return connection(); }
  [[nodiscard]] bool ask(const row_request& about) override;

  [[nodiscard]] ballot prepare() override;
  [[nodiscard]] bool can_commit_alone() const override { return true; }
  void commit_alone(const preparation& recorded_as) override;
  void commit() override;
  void rollback() override;

 private:
  // Who holds the database; empty: nobody, and the work may begin.
  std::string look(engine& on) const;
  void check_record(engine& on) const;
  void as_its_end(const std::function<void(engine& on)>& end);
  ballot keep(engine& on);
  void commit_here(engine& on, const preparation& recorded_as);

  database& in_;
  const preparation as_;
  touched touched_{in_.known()};
  std::optional<writing> writing_;
  bool is_prepared_ = false;
  bool is_relied_on_ = false;  // what it has read, until the transaction has ended
};

}  // namespace vow::sqlite

// A branch in a SQLite database, with an emulated prepared state.
//
//    active ───prepare()──▶ prepared ──commit(), rollback()──▶ finished
//       │  prepare() failed or found the branch read-only          ▲
//       └──commit_one_phase(), rollback(), destructor──────────────┘
//
//    active     A SQLite write transaction is open, and the branch holds the connection.
//    prepared   The work is rolled back from the application's tables. The row images and the guard
//               triggers are committed and block other writers. This process holds nothing.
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
  // Waits for the connection and for the branch that holds the database, until options::lock_timeout expires,
  // `until` passes or `stop` is requested. Throws already_prepared if an earlier request prepared this
  // branch.
  xa_branch(database& in, preparation as, database::clock::time_point until,
            const std::stop_token& stop = {});
  ~xa_branch() override = default;

  // Returns the connection for the application's statements, valid until prepare() or rollback(). Statements
  // that authorizer.h rejects fail with SQLITE_AUTH.
  [[nodiscard]] sqlite3* connection() const { return writing_->connection(); }
  [[nodiscard]] void* handle() override { return connection(); }
  [[nodiscard]] bool ask(const row_request& about) override;

  [[nodiscard]] ballot prepare() override;
  [[nodiscard]] bool can_commit_alone() const override { return true; }
  void commit_alone(const preparation& recorded_as) override;
  void commit() override;
  void rollback() override;

 private:
  // Returns a description of the database's holder, or an empty string if the work may begin.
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
  bool is_relied_on_ = false;  // whether its reads must stay valid until the transaction finishes
};

}  // namespace vow::sqlite

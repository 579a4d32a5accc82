// Ends branches by their names, whoever prepared them: this process, or one that is gone.
//
// Each end is one transaction of SQLite. If the process is killed in the middle of it, nothing has happened.
// If it is repeated, it finds that it is already done.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "participant-sdk/databases/sqlite/branch_table.h"
#include "participant-sdk/databases/sqlite/database.h"

#include "vow/branch.h"

namespace vow::sqlite {

// A write transaction of the adapter's own; undone unless it was committed.
class transaction {
 public:
  explicit transaction(engine& on);
  ~transaction();
  transaction(const transaction&) = delete;
  transaction& operator=(const transaction&) = delete;
  void commit();

 private:
  engine& on_;
};

// Runs `work` on the connection, between the branches of this process. `problem` says what fails if it throws: "what
// is prepared could not be listed".
void between_branches(database& in, const std::string& problem, const std::string& xid,
                      const std::function<void(engine& on)>& work);

// Returns once the commit is durable, also if it was durable before.
void commit_prepared(database& in, const preparation& which);
// Likewise. If the branch has not begun its work, leaves a row so that it never will.
void rollback_prepared(database& in, const preparation& which);
// What is prepared: one branch, or none.
[[nodiscard]] std::vector<vow::database::found> list_prepared(database& in);
// Locks a file beside the database, instead of using a row in it. A row would need the database's one writer
// for as long as the task lasts, and would have to be cleaned up after a crash. The lock on a file ends with
// its process. Returns false if another process has it.
bool alone(const database& in, const std::function<void()>& task);

}  // namespace vow::sqlite

// Commits or rolls back prepared branches by name, regardless of which process prepared them. Each operation
// is a single SQLite transaction, so it is atomic across crashes, and is idempotent.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/sqlite/branch_table.h"
#include "participant-sdk/cpp/databases/sqlite/database.h"

#include "vow/branch.h"

namespace vow::sqlite {

// An internal write transaction. Rolls back unless committed.
class Transaction {
 public:
  explicit Transaction(Engine& conn);
  ~Transaction();
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;
  void commit();

 private:
  Engine& conn_;
};

// Runs `work` on the connection between this process's branches. `problem` starts the message of any error,
// for example "cannot list prepared branches".
void between_branches(Database& db, const std::string& problem, const std::string& xid,
                      const std::function<void(Engine& conn)>& work);

// Commits the branch and returns once the commit is durable.
void commit_prepared(Database& db, const preparation& id);
// Rolls back the branch durably. If its work has not begun, leaves a row that prevents it from beginning.
void rollback_prepared(Database& db, const preparation& id);
// Returns the prepared branch, if any. There is at most one.
[[nodiscard]] std::vector<vow::database::prepared_branch> list_prepared(Database& db);
// Runs `task` under a lock on a file next to the database. Returns false if another process holds the lock. A
// lock row would occupy the only writer during the task and need cleanup after a crash; a file lock ends with
// its process.
bool run_with_file_lock(const Database& db, const std::function<void()>& task);

}  // namespace vow::sqlite

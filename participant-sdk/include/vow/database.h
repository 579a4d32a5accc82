/// @file
/// The interface that an adapter for a kind of database provides; postgres.h, mysql.h and sqlite.h do.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "vow/branch.h"
#include "vow/doctor.h"
#include "vow/export.h"
#include "vow/record.h"

namespace vow {

/// How a branch begins.
struct beginning {
  preparation as;
  std::chrono::steady_clock::time_point deadline;  ///< of its transaction
  /// Whether an earlier request for the same branch may have come, here or to another process. If it did, begin()
  /// throws already_prepared, or an error that says so.
  bool may_be_repeated = false;
  /// Ends a wait for a connection, or for the database as a whole, with any exception: the transaction gives way.
  std::stop_token gives_way{};
};

/// One database, as this process sees it. Thread-safe. It outlives its branches.
class VOW_EXPORT database {
 public:
  database() = default;
  database(const database&) = delete;
  database& operator=(const database&) = delete;
  virtual ~database() = default;

  /// Begins a branch: whoever works in it sees its own changes, and nobody else does until the commit.
  [[nodiscard]] virtual std::unique_ptr<branch> begin(const beginning& how) = 0;

  /// Commits what is prepared under that name. Called when this process has no branch object for it. Returns
  /// once the commit is durable, also if it was durable before. Throws if it cannot commit now, or if the
  /// result is not certain.
  virtual void commit_prepared(const preparation& which) = 0;
  /// Likewise, but rolls back. Does not throw if nothing is prepared under that name.
  virtual void rollback_prepared(const preparation& which) = 0;

  /// What any process has prepared in the database under Vow's names, and how long ago.
  struct found {
    preparation which;
    std::chrono::milliseconds age{0};
  };
  /// Lists the branches that any process has prepared in this database.
  [[nodiscard]] virtual std::vector<found> list_prepared() = 0;
  /// Runs `task` while no other instance, in any process, runs one on the same database. Returns false if
  /// another one is running now; then `task` does not run at all.
  virtual bool alone(const std::function<void()>& task) = 0;
  /// The table where its actions are recorded. Null: there is none, so there are no actions.
  [[nodiscard]] virtual record::book* records() { return nullptr; }
  /// Makes the table vow_fence (resource::fence()) unless it is there, and returns its name for a row_request.
  [[nodiscard]] virtual std::string make_fence_table();

  // --- for transactions in several databases, which may wait for each other: no database sees that

  /// Which of these sessions (branch::session_number()) have waited for another transaction's lock for `at_least` so long.
  [[nodiscard]] virtual std::vector<std::int64_t> waiting(const std::vector<std::int64_t>& sessions,
                                                          std::chrono::milliseconds at_least) {
    (void)sessions;
    (void)at_least;
    return {};
  }
  /// Makes the statement fail that the session runs now, if it runs one.
  virtual void interrupt(std::int64_t session) { (void)session; }

  /// What doctor() reports about it.
  [[nodiscard]] virtual std::vector<finding> examine() { return {}; }
};

}  // namespace vow

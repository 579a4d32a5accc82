// Commits or rolls back a prepared branch by name, on a control connection.
//
// MariaDB needs care. When a session ends, the server releases its prepared branch in three steps: the name
// becomes visible to XA COMMIT in other sessions, the branch's named lock is released, and InnoDB detaches
// the transaction. Before the last step, XA COMMIT and XA ROLLBACK report success but have no effect: the
// transaction stays prepared, its rows stay locked, and it cannot be finished until the server restarts. On
// MariaDB 10.11 this affected 1-5% of branches whose lock had a waiter.
//
// The last step cannot be observed. It normally follows the second within microseconds; under CPU contention
// it took over 1 ms in 0.1% of cases, and never 10 ms. A branch is therefore finished only one second after
// its lock was seen free. The locks of all prepared branches are checked together, so a process that orphans
// many branches costs only one wait.
#include <algorithm>
#include <chrono>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "common/base/scope_exit.h"
#include "participant-sdk/cpp/databases/mysql/names.h"
#include "participant-sdk/cpp/databases/mysql/server.h"

namespace vow::mysql {
namespace {

// Returns the prepared branches whose lock no other session holds. Checks `own` and up to about 1,000 others.
std::vector<preparation> unlocked_branches(Session& conn, const preparation& own) {
  constexpr std::size_t max_candidates = 1'000;
  std::vector<preparation> candidates;
  std::string query = "SELECT 1";
  for (const preparation& item : list_prepared_branches(conn)) {
    if (item != own && candidates.size() > max_candidates) continue;
    candidates.push_back(item);
    query += item == own ? ",1" : ",IS_FREE_LOCK('" + lock_name(item) + "')";
  }

  const auto result = conn.run(query).rows.at(0);
  std::vector<preparation> unlocked;
  for (std::size_t i = 0; i < candidates.size(); ++i) {
    if (result.at(i + 1) == "1") unlocked.push_back(candidates[i]);
  }
  return unlocked;
}

// Blocks until InnoDB has detached the branch, if it is prepared. `conn` must hold the branch's lock.
void wait_for_release(Session& conn, const preparation& id, BranchAges& unlocked_since) {
  constexpr std::chrono::seconds safety_delay{1};
  if (const auto since = unlocked_since.first_seen(id)) {
    std::this_thread::sleep_until(*since + safety_delay);
    return;
  }

  const std::vector<preparation> listed = unlocked_branches(conn, id);
  const auto observed = unlocked_since.observe(listed, std::chrono::steady_clock::now());
  for (const database::prepared_branch& item : observed) {
    if (item.id == id) std::this_thread::sleep_for(safety_delay - item.age);
  }
}

// Returns false if the server has no such branch.
bool send_decision(Session& conn, const preparation& id, bool is_commit) {
  const auto problem = conn.try_run(xa_statement(is_commit) + " " + xa_name(id));
  if (!problem) return true;
  if (problem->code == code::xa_unknown || problem->code == code::xa_rolled_back) return false;
  throw sql::failure(*problem);
}

error phase_two_error(const sql::error_info& info, const preparation& id, bool is_commit) {
  const error cause = to_error(info, "", id.xid);
  return error({.code = cause.code(),
                .message = fmt::format("{} of {} failed ({}: {}); the branch may still be prepared",
                                       xa_statement(is_commit), id.name(), info.code, info.message),
                .remedy = "Vow retries automatically" + (cause.remedy().empty() ? "" : "; " + cause.remedy()),
                .xid = id.xid,
                .retryable = true,
                .outcome = outcome::unknown});
}

}  // namespace

bool Server::finish_on_mariadb(Session& conn, const preparation& id, bool is_commit) {
  // While this lock is held, no other session of Vow prepares, holds or finishes the branch.
  const std::string lock = lock_name(id);
  conn.set_deadline(std::chrono::steady_clock::now() + options_.release_timeout + sql::request_timeout);
  if (!acquire_lock(conn, lock, options_.release_timeout)) {
    throw failures::attached_to_session(id, xa_statement(is_commit),
                                        "server session " + lock_holder(conn, lock));
  }
  const ScopeExit unlock([&] { release_lock(conn, lock); });

  wait_for_release(conn, id, released_);
  if (send_decision(conn, id, is_commit)) return true;
  if (std::ranges::count(list_prepared_branches(conn), id) == 0) return false;

  released_.forget(id);
  throw failures::attached_to_session(id, xa_statement(is_commit), "an unknown server session");
}

bool Server::finish_listed(const preparation& id, bool is_commit) {
  sql::validate_name(id);
  bool is_finished = false;
  try {
    connections_.with_control([&](Session& conn) {
      if (conn.is_mariadb()) {
        is_finished = finish_on_mariadb(conn, id, is_commit);
      } else {
        is_finished = send_decision(conn, id, is_commit);
      }
    });
  } catch (const sql::failure& cause) {
    throw phase_two_error(cause.info(), id, is_commit);
  }
  return is_finished;
}

void Server::finish(const preparation& id, bool is_commit) {
  if (finish_listed(id, is_commit)) return;

  try {
    records_.confirm_missing(id, is_commit, [&](const std::string& sql) { return connections_.run(sql); });
  } catch (const sql::failure& cause) {
    throw phase_two_error(cause.info(), id, is_commit);
  }
}

}  // namespace vow::mysql

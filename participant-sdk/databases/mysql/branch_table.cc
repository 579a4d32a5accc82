#include "participant-sdk/databases/mysql/branch_table.h"

#include <utility>

#include <fmt/format.h>

#include "participant-sdk/databases/mysql/error_mapping.h"
#include "participant-sdk/databases/mysql/server.h"
#include "participant-sdk/databases/sql/values.h"
#include "participant-sdk/support/scope_exit.h"

#include "vow/action.h"

namespace vow::mysql {

std::string table_in(const std::string& database) {
  return database.empty() ? "vow_branch" : sql::in_quotes(database, '`') + ".vow_branch";
}

namespace {

// Returns a statement runner whose errors name the branch and omit the SQL, which contains the payload.
sql::run_function runs_for(const preparation& as, session& on) {
  return [&as, &on](const std::string& sql) {
    sql::answer all;
    if (const auto problem = on.try_run(sql, &all))
      throw failure(*problem, "accessing vow_branch for " + as.name(), as.xid);
    return all;
  };
}

// Returns the table's storage engine, or an empty string if the table is missing or invisible to this user.
std::string engine(session& on, const std::string& table) {
  const auto found = on.run(
      "SELECT engine FROM information_schema.tables WHERE table_schema=DATABASE() AND "
      "table_name='" +
      table + "'");
  return found.rows.empty() ? std::string() : sql::text(found.rows[0].at(0));
}

// Any error from COMMIT leaves the outcome unknown.
void commit(session& on, const preparation& as) {
  const auto problem = on.try_run("RELEASE SAVEPOINT vow_work");
  if (problem && problem->number == number::no_such_savepoint) throw failures::ended_by_its_work(as);
  if (problem) throw failure(*problem, "finishing the local transaction of " + as.name(), as.xid);
  if (const auto doubt = on.try_run("COMMIT")) throw failures::local_commit_in_doubt(as, doubt->words);
}

// Checks for the table first, because a user with access to it may lack the CREATE privilege.
void make_table(session& on, const std::string& name, std::string_view statement) {
  if (engine(on, name).empty()) on.run(std::string(statement));
  if (const std::string is = engine(on, name); is != "InnoDB") throw failures::wrong_engine(name, is, name);
}

}  // namespace

// Uses an unpooled connection, because the caller's branch may hold the last pooled one. Names are VARBINARY
// so that no collation treats distinct names as equal.
std::string server::make_fence_table() {
  const auto on = fresh();
  make_table(*on, "vow_fence",
             "CREATE TABLE IF NOT EXISTS vow_fence (name VARBINARY(200) PRIMARY KEY, token BIGINT NOT NULL, "
             "uses BIGINT NOT NULL DEFAULT 0) ENGINE=InnoDB");
  return on->home() + ".vow_fence";
}

void record_book::make() {
  server::lease on = in_.take();
  make_table(*on, "vow_branch", table_sql);
  give_back(std::move(on));
  is_there_ = true;
}

void record_book::look_for_table() {
  server::lease on = in_.take();
  is_there_ = engine(*on, "vow_branch") == "InnoDB";
  give_back(std::move(on));
}

void record_book::transact(const preparation& as, const transaction& work) {
  server::lease on = in_.take();
  const sdk::AtExit end([&] { give_back(std::move(on)); });  // rolls back uncommitted work
  for (const char* each : {"SET SESSION autocommit=0", "SAVEPOINT vow_work"}) on->run(each);
  const auto ask = [&](const row_request& about) {
    try {
      return answer_row(*on, in_.how().version_column, about);
    } catch (const sql::failure& why) {
      if (is_passing(why.about())) throw failure(why.about(), "accessing a row of " + about.table, as.xid);
      throw;
    }
  };
  try {
    sql::record_rows table(runs_for(as, *on), dialect, table_in(on->home()), ask);
    work(on->connection().begin_work(), table);
    commit(*on, as);
  } catch (const error&) {
    throw;
  } catch (const refused&) {  // regardless of the connection's last error
    throw;
  } catch (const std::exception& why) {
    // Report transient database errors as retryable; rethrow the application's other exceptions.
    const sql::problem said = on->connection().problem_of(why);
    if (!is_passing(said)) throw;
    throw failure(said, "the local transaction of " + as.name() + " (" + why.what() + ")", as.xid);
  }
}

void record_book::with_table(const std::string& doing, const table_use& use) {
  server::lease on = in_.take();
  try {
    use([&](const std::string& sql) { return on->connection().run(sql); });
  } catch (const sql::failure& why) {
    if (why.about().number != number::no_such_table) throw failure(why.about(), doing);
  }
  give_back(std::move(on));
}

}  // namespace vow::mysql

#include "participant-sdk/databases/postgres/branch_table.h"

#include <cstdint>

#include <fmt/format.h>

#include "participant-sdk/databases/postgres/begin.h"
#include "participant-sdk/databases/postgres/server.h"
#include "participant-sdk/databases/sql/values.h"
#include "participant-sdk/support/scope_exit.h"

namespace vow::postgres {
namespace {

// Must never change: all SDK versions share this lock.
constexpr std::int64_t making_lock = 0x766f772e'6d616b65;  // "vow.make"

error not_done(const preparation& as, const sql::problem& why) {
  return failures::not_done.retryable_if(is_lost(why) || is_passing(why))(as, why.words);
}

void commit(session& on, const preparation& as) {
  const auto found = on.run(fmt::format("select current_setting('{}', true)", mark));
  if (sql::text(found.rows.at(0)[0]) != as.name()) throw failures::ended_by_its_work(as);
  try {
    on.run("set constraints all immediate; " + on.all_as_new() + "; commit");
  } catch (const sql::failure& why) {
    const sql::problem said = on.problem_of(why);
    if (leaves_doubt(said)) throw failures::local_commit_in_doubt(as, said.words);
    throw not_done(as, said);
  }
}

}  // namespace

// Checks for the table first, because a role with access to it may lack the CREATE privilege. The lock is
// needed because concurrent CREATE TABLE statements can fail despite IF NOT EXISTS.
void make_table(session& on, std::string_view name, std::string_view statement) {
  if (!sql::is_true(on.run(fmt::format("select to_regclass('{}') is not null", name)).rows.at(0)[0]))
    on.run(fmt::format("select pg_advisory_xact_lock({}); {}", making_lock, statement));
}

void record_book::make() {
  in_.reading("creating the table vow_branch", [](session& on) { make_table(on, "vow_branch", table_sql); });
  look_for_table();
}

void record_book::look_for_table() {
  const sql::answer found = in_.read("looking up the table vow_branch", R"(
      select quote_ident(nspname) || '.vow_branch' from pg_catalog.pg_class t
        join pg_catalog.pg_namespace n on n.oid = relnamespace
       where t.oid = to_regclass('vow_branch') and has_table_privilege(t.oid, 'select')
         and has_table_privilege(t.oid, 'insert') and has_table_privilege(t.oid, 'update')
         and has_table_privilege(t.oid, 'delete'))");
  const std::lock_guard lock(mutex_);
  table_ = found.rows.empty() ? std::string() : sql::text(found.rows[0][0]);
}

std::string record_book::table() const {
  const std::lock_guard lock(mutex_);
  return table_;
}

void record_book::transact(const preparation& as, const transaction& work) {
  server::lease on = in_.take(server::purpose::step);
  begin_on(in_, on, as, in_.how().lock_timeout, false);
  bool is_committed = false;
  const sdk::AtExit end([&] { is_committed ? on.give_back() : roll_back(on); });
  // The application may have changed the role.
  const auto run = [&](const std::string& sql) { return on->run_as_login(sql); };
  const auto ask = [&](const row_request& about) {
    try {
      return in_.ask(*on, about);
    } catch (const sql::failure& why) {
      const sql::problem said = on->problem_of(why);
      if (is_lost(said) || is_passing(said)) throw not_done(as, said);
      throw;
    }
  };
  try {
    sql::record_rows rows(run, dialect, is_there() ? table() : "vow_branch", ask);
    work(on->begin_work(), rows);
    commit(*on, as);
    on->end_work();
    is_committed = true;
  } catch (const error&) {
    throw;
  } catch (const std::exception& why) {
    // Report transient database errors as retryable; rethrow the application's other exceptions.
    const sql::problem said = on->problem_of(why);
    const bool is_ours = dynamic_cast<const sql::failure*>(&why) != nullptr;
    if (is_ours || is_lost(said) || is_passing(said)) throw not_done(as, said);
    throw;
  }
}

void record_book::with_table(const std::string& doing, const table_use& use) {
  in_.reading(doing, [&](session& on) {
    try {
      use([&](const std::string& sql) { return on.run(sql); });
    } catch (const sql::failure& why) {
      if (why.about().sqlstate != "42P01") throw;
    }
  });
}

}  // namespace vow::postgres

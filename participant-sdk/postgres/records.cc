#include "participant-sdk/postgres/records.h"

#include <cstdint>

#include <fmt/format.h>

#include "participant-sdk/postgres/begin.h"
#include "participant-sdk/postgres/rows.h"
#include "participant-sdk/postgres/server.h"
#include "participant-sdk/sql/cells.h"

namespace vow::postgres {

const sql::dialect dialect{
    .now = "(extract(epoch from clock_timestamp()) * 1000)::bigint",
    .bytes = [](const std::string& digits) { return "decode('" + digits + "', 'hex')"; },
    .text = [](const std::string& digits) { return "convert_from(decode('" + digits + "', 'hex'), 'UTF8')"; },
    .bytes_of = [](std::string_view column) { return fmt::format("encode({}, 'hex')", column); },
    .text_of =
        [](std::string_view column) { return fmt::format("encode(convert_to({}, 'UTF8'), 'hex')", column); },
    .from_no_table = "",
    .unless_there = [](const std::string&) { return std::string("on conflict do nothing"); }};

namespace {

// Fixed for ever.
constexpr std::int64_t making_lock = 0x766f772e'6d616b65;  // "vow.make"

// It looks first, since a role that may use the table is not always allowed to create it. The lock is needed
// because two sessions that create it at once can fail in spite of `if not exists`.
void make_table(session& on, std::string_view name, std::string_view statement) {
  if (!sql::is_true(on.run(fmt::format("select to_regclass('{}') is not null", name)).rows.at(0)[0]))
    on.run(fmt::format("select pg_advisory_xact_lock({}); {}", making_lock, statement));
}

// Its name with its schema; empty if there is none, or if this role may not use it.
std::string usable_table(session& on) {
  const auto found = on.run(R"(
      select quote_ident(nspname) || '.vow_branch' from pg_catalog.pg_class t
        join pg_catalog.pg_namespace n on n.oid = relnamespace
       where t.oid = to_regclass('vow_branch') and has_table_privilege(t.oid, 'select')
         and has_table_privilege(t.oid, 'insert') and has_table_privilege(t.oid, 'update')
         and has_table_privilege(t.oid, 'delete'))");
  return found.rows.empty() ? std::string() : sql::text(found.rows[0][0]);
}

sql::run_function runs_on(session& on) {
  return [&on](const std::string& sql) { return on.run(sql); };
}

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

void undo(server::lease& on) noexcept {
  try {
    on->end_work();
    on->renew();
    on.give_back();
  } catch (const std::exception&) {
    // It is closed instead.
  }
}

}  // namespace

std::string server::make_fence_table() {
  return reading("making the table vow_fence", [](session& on) {
    // Fences run with the role of the work.
    const std::string role =
        sql::text(on.run(on.work_role() + "; select quote_ident(current_user)").rows.at(0)[0]);
    make_table(on, "vow_fence",
               "create table if not exists vow_fence (name text primary key, token bigint not null); grant "
               "select, insert, update on vow_fence to " +
                   role);
    const auto found = on.run(
        "select nspname from pg_catalog.pg_class t join pg_catalog.pg_namespace n on n.oid = relnamespace "
        "where t.oid = to_regclass('vow_fence')");
    return sql::text(found.rows.at(0)[0]) + ".vow_fence";
  });
}

void record_book::make() {
  in_.reading("making the table vow_branch", [](session& on) {
    make_table(on, "vow_branch", table_sql);
    return true;
  });
  look_for_table();
}

void record_book::look_for_table() {
  std::string found = in_.reading("looking for the table vow_branch", usable_table);
  const std::lock_guard lock(mutex_);
  table_ = std::move(found);
}

std::string record_book::table() const {
  const std::lock_guard lock(mutex_);
  return table_;
}

void record_book::transact(const preparation& as, const transaction& work) {
  server::lease on = in_.take(server::purpose::step);
  begin_on(in_, on, as, in_.how().lock_timeout, false);
  try {
    void* const handle = on->begin_work();
    // The work may have changed the role.
    const auto run = [&](const std::string& sql) { return on->run_as_login(sql); };
    const auto ask = [&](const row_request& about) {
      try {
        return answer_row(in_, *on, about);
      } catch (const sql::failure& why) {
        const sql::problem said = on->problem_of(why);
        if (is_lost(said) || is_passing(said)) throw not_done(as, said);
        throw;
      }
    };
    sql::record_rows rows(run, dialect, is_there() ? table() : "vow_branch", ask);
    work(handle, rows);
    commit(*on, as);
    on->end_work();
  } catch (const error&) {
    undo(on);
    throw;
  } catch (const std::exception& why) {
    // A transient error is reported as retryable. Any other exception is the program's own.
    const sql::problem said = on->problem_of(why);
    const bool is_ours = dynamic_cast<const sql::failure*>(&why) != nullptr;
    undo(on);
    if (is_ours || is_lost(said) || is_passing(said)) throw not_done(as, said);
    throw;
  } catch (...) {
    undo(on);
    throw;
  }
  on.give_back();
}

std::vector<record::book::listed> record_book::list(bool have_ended, std::size_t at_most) {
  return in_.reading("listing what is on record", [&](session& on) {
    return sql::list_records(have_ended, at_most, runs_on(on), dialect);
  });
}

bool record_book::says_committed(const std::string& xid) {
  return in_.reading("looking for " + xid, [&](session& on) {
    try {
      return sql::has_committed_record(runs_on(on), xid);
    } catch (const sql::failure& why) {
      const bool has_no_table = on.problem_of(why).sqlstate == "42P01";
      if (!has_no_table) throw;
      return false;
    }
  });
}

std::vector<std::string> record_book::old_sagas(const std::string& after, std::size_t at_most) {
  return in_.reading("looking for old steps of sagas", [&](session& on) {
    return sql::old_sagas(after, at_most, runs_on(on), dialect, in_.how().retention);
  });
}

void record_book::sagas_have_ended(const std::vector<std::string>& xids) {
  in_.reading("noting sagas that have ended", [&](session& on) {
    sql::sagas_have_ended(xids, runs_on(on), dialect);
    return true;
  });
}

void record_book::clean() {
  in_.reading("cleaning the table vow_branch", [&](session& on) {
    sql::clean_records(runs_on(on), dialect, in_.how().retention);
    return true;
  });
}

}  // namespace vow::postgres

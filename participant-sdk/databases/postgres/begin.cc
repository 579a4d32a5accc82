#include "participant-sdk/databases/postgres/begin.h"

#include <algorithm>
#include <cstdint>

#include <fmt/format.h>

#include "participant-sdk/databases/postgres/errors.h"
#include "participant-sdk/databases/postgres/server.h"
#include "participant-sdk/databases/sql/values.h"

namespace vow::postgres {
namespace {

// Returns the name prefix shared by all preparations of a branch.
std::string prefix_of(const preparation& as) { return "vow." + as.xid + '.' + as.branch + '.'; }

// A hash collision between two branches only causes a retryable error.
std::int64_t lock_named(const std::string& name) { return static_cast<std::int64_t>(sql::hash_of(name)); }

// Returns an SQL condition on pg_locks that matches the named lock.
std::string is_lock(const std::string& name) {
  return fmt::format("(objsubid = 1 and classid::bigint << 32 | objid::bigint = {})", lock_named(name));
}

std::string begin_sql(isolation level, std::chrono::milliseconds lock_timeout) {
  static constexpr const char* levels[] = {"", " isolation level read committed",
                                           " isolation level repeatable read",
                                           " isolation level serializable"};
  // A lock_timeout of 0 would disable the timeout.
  return fmt::format("begin{}; set local lock_timeout = {}; ", levels[static_cast<int>(level)],
                     std::max<std::int64_t>(1, lock_timeout.count()));
}

std::string guard_sql(const preparation& as) {
  const std::string prefix = prefix_of(as);
  return fmt::format(
      "with guard as (select pg_try_advisory_xact_lock({}) and pg_try_advisory_xact_lock({}) as got) "
      "select set_config('{}', '{}', true), guard.got, "
      "(select gid from pg_catalog.pg_prepared_xacts where guard.got is not null and database = "
      "current_database() "
      "and left(gid, {}) = '{}' order by prepared limit 1) from guard",
      lock_named(prefix), lock_named(as.name()), mark, as.name(), prefix.size(), prefix);
}

}  // namespace

void begin_on(server& in, sql::pool<session>::lease& on, const preparation& as,
              std::chrono::milliseconds lock_timeout, bool may_be_repeated) {
  for (;;) {
    try {
      const std::string first = begin_sql(in.how().isolation, lock_timeout) + on->work_role();
      if (!may_be_repeated) {
        on->run(fmt::format("{}set local {} = '{}'", first, mark, as.name()));
        return;
      }
      const auto row = on->run(first + guard_sql(as)).rows.at(0);
      preparation there;
      const bool is_there = row[2] && preparation::parse(*row[2], there);
      if (!is_there && sql::is_true(row[1])) return;
      roll_back(on);
      if (is_there) throw already_prepared(failures::there_already(there).about(), there);
      throw failures::another_is_at_it(as);
    } catch (const sql::failure& why) {
      const sql::problem said = on->problem_of(why);
      if (!on.is_reused() || !is_lost(said))
        throw failures::not_begun.retryable_if(is_passing(said))(as, said.words);
    }
    in.replace_dead(on);  // the connection died while idle, so nothing ran on it
  }
}

void roll_back(sql::pool<session>::lease& on) noexcept {
  try {
    on->end_work();
    on->renew();
    on.give_back();
  } catch (const std::exception&) {
    // Closing the session rolls back the work instead.
  }
}

std::string is_other_lock(const preparation& as) {
  return fmt::format("not ({} or {})", is_lock(prefix_of(as)), is_lock(as.name()));
}

std::string request_has_its_lock(const preparation& as) {
  return fmt::format("exists (select from pg_catalog.pg_locks where locktype = 'advisory' and {})",
                     is_lock(as.name()));
}

}  // namespace vow::postgres

#include "participant-sdk/databases/postgres/server.h"

#include <algorithm>
#include <optional>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "participant-sdk/databases/postgres/begin.h"
#include "participant-sdk/databases/postgres/check.h"
#include "participant-sdk/databases/postgres/nonce.h"
#include "participant-sdk/databases/postgres/xa_branch.h"
#include "participant-sdk/databases/sql/values.h"
#include "participant-sdk/support/scope_exit.h"

namespace vow::postgres {
namespace {

// Must never change: all SDK versions share this lock.
constexpr std::int64_t recovery_lock = 0x766f772e'72656376;  // "vow.recv"

std::string verb(bool commits) { return commits ? "commit prepared" : "rollback prepared"; }

// Handles a prepared transaction that the server did not find. Returns an error unless the branch already has
// the requested outcome. A branch lost in a failover counts as rolled back.
std::optional<error> problem_if_gone(session& on, bool commits, const preparation& which,
                                     const identity* home) {
  const auto status = on.run("select " + status_sql(which)).rows.at(0)[0];
  const identity at = on.identity_now();
  const bool is_there = home != nullptr ? *home == at : was_prepared_at(at, which);
  if (is_there && status == (commits ? "aborted" : "committed"))
    return failures::ended_otherwise(which, verb(commits), commits ? "rolled back" : "committed");
  if (!commits || (is_there && status == "committed")) return std::nullopt;
  return failures::end_unknown(
      which, is_there ? "the server no longer knows its outcome"
                      : "it was not prepared on the current server (" + at.text() + ")");
}

}  // namespace

std::unique_ptr<database> open(sql::connect_function connect, options how) {
  refuse_if_unfit(check(connect, how));
  auto made = std::make_unique<server>(std::move(connect), std::move(how));
  made->records()->look_for_table();
  return made;
}

server::server(sql::connect_function connect, options how)
    : connect_(std::move(connect)),
      options_(std::move(how)),
      sessions_(
          options_.connections_max, options_.keep_connections, [this] { return open(); },
          [this] { return failures::no_connection_free(options_.connections_max); }) {}

std::unique_ptr<session> server::open() const {
  try {
    auto made = std::make_unique<session>(connect_(), options_);
    // A session on a standby would survive promotion and tag its branches with the wrong timeline.
    if (made->identity().timeline == 0) throw std::runtime_error("the server is a standby");
    return made;
  } catch (const std::exception& why) {
    throw failures::not_connected(trimmed(why.what()));
  }
}

server::lease server::take(purpose of, const std::stop_token& stop) {
  const auto until = std::chrono::steady_clock::now() + options_.connection_timeout;
  return sessions_.take(until, static_cast<std::size_t>(of) * sessions_.reserve(), stop);
}

void server::replace_dead(lease& one) {
  sessions_.drop_idle();
  one.replace();
}

std::unique_ptr<branch> server::begin(const beginning& how) {
  const auto left =
      std::chrono::duration_cast<std::chrono::milliseconds>(how.deadline - std::chrono::steady_clock::now());
  lease on = take(purpose::work, how.gives_way);
  begin_on(*this, on, how.as, std::min(left, options_.lock_timeout), how.may_be_repeated);
  return std::make_unique<xa_branch>(*this, how, std::move(on));
}

void server::end(bool commits, const preparation& which, const identity* home) {
  const auto until = std::chrono::steady_clock::now() + options_.doubt_timeout;
  for (;;) {
    std::string problem;
    try {
      lease on = take(until);
      if (try_to_end(on, commits, which, home, problem)) return;
    } catch (const error& why) {
      if (!why.retryable()) throw;
      problem = sdk::without_retry_advice(why);
    }
    if (std::chrono::steady_clock::now() >= until) throw failures::not_ended(which, verb(commits), problem);
    std::this_thread::sleep_for(retry_pause);
  }
}

bool server::try_to_end(lease& on, bool commits, const preparation& which, const identity* home,
                        std::string& problem) {
  try {
    std::optional<error> wrong;
    try {
      on->run(verb(commits) + " '" + which.name() + "'");
    } catch (const sql::failure& why) {
      if (why.about().sqlstate != "42704") throw;
      wrong = problem_if_gone(*on, commits, which, home);
    }
    on.give_back();
    if (wrong) throw *wrong;
    return true;
  } catch (const sql::failure& why) {
    const sql::problem said = on->problem_of(why);
    problem = said.words;
    if (is_lost(said)) return false;
    on.give_back();
    if (said.sqlstate == "42501") throw failures::not_permitted(which, verb(commits), said.words);
    if (said.sqlstate == "0A000") throw failures::wrong_database(which, verb(commits), said.words);
    const bool is_being_ended = said.sqlstate == "55000";  // by a concurrent session
    if (!is_being_ended && !is_passing(said)) throw failures::not_ended(which, verb(commits), said.words);
    return false;
  }
}

void server::reading(const std::string& doing, const std::function<void(session& on)>& read) {
  for (lease on = take();; replace_dead(on)) {
    try {
      read(*on);
      return on.give_back();
    } catch (const std::exception& why) {
      const sql::problem said = on->problem_of(why);
      if (!on.is_reused() || !is_lost(said)) throw failures::not_readable(doing, said.words);
    }
  }
}

sql::answer server::read(const std::string& doing, const std::string& query) {
  sql::answer found;
  reading(doing, [&](session& on) { found = on.run(query); });
  return found;
}

// Uses statement_timestamp() because clock_timestamp() would differ for each row.
std::vector<database::found> server::list_prepared() {
  const sql::answer listed = read("listing prepared transactions", R"(
      select gid, greatest(0, extract(epoch from statement_timestamp() - prepared) * 1000)::bigint
        from pg_catalog.pg_prepared_xacts
       where database = current_database() and left(gid, 4) = 'vow.' order by prepared)");
  std::vector<found> all;
  for (const auto& row : listed.rows) {
    if (preparation which; preparation::parse(sql::text(row[0]), which))
      all.push_back({which, std::chrono::milliseconds(sql::number(row[1]))});
  }
  return all;
}

bool server::alone(const std::function<void()>& task) {
  const std::unique_ptr<session> own = open();
  try {
    const auto got = own->run(fmt::format("select pg_try_advisory_lock({})", recovery_lock));
    if (!sql::is_true(got.rows.at(0)[0])) {
      own->hand_back();
      return false;
    }
  } catch (const sql::failure& why) {
    throw failures::not_readable("acquiring the recovery lock", own->problem_of(why).words);
  }
  // Release the lock explicitly: the server takes a while to notice a closed session.
  const sdk::AtExit release([&] {
    try {
      own->run(fmt::format("select pg_advisory_unlock({})", recovery_lock));
      own->hand_back();
    } catch (const std::exception&) {  // the lock ends with the session
    }
  });
  task();
  return true;
}

std::vector<std::int64_t> server::waiting(const std::vector<std::int64_t>& sessions,
                                          std::chrono::milliseconds at_least) {
  return sql::numbers(beside_.run(fmt::format(
      "select pid from pg_catalog.pg_stat_activity where wait_event_type = 'Lock' and pid in ({}) and "
      "query_start < clock_timestamp() - interval '{} ms'",
      fmt::join(sessions, ","), at_least.count())));
}

void server::interrupt(std::int64_t session) {
  (void)beside_.run(fmt::format("select pg_cancel_backend({})", session));
}

std::vector<finding> server::examine() { return postgres::examine(connect_, options_); }

}  // namespace vow::postgres

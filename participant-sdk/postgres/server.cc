#include "participant-sdk/postgres/server.h"

#include <algorithm>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "participant-sdk/postgres/begin.h"
#include "participant-sdk/postgres/check.h"
#include "participant-sdk/postgres/xa_branch.h"
#include "participant-sdk/sql/cells.h"

namespace vow::postgres {
namespace {

// Fixed for ever: processes of all versions must choose the same.
constexpr std::int64_t recovery_lock = 0x766f772e'72656376;  // "vow.recv"

}  // namespace

std::unique_ptr<database> open(sql::connect_function connect, options how) {
  refuse_if_unfit(check(connect, how));
  auto made = std::make_unique<server>(std::move(connect), std::move(how));
  made->take().give_back();  // so that the identity of the server is known from the beginning
  made->records()->look_for_table();
  return made;
}

server::server(sql::connect_function connect, options how)
    : connect_(std::move(connect)),
      options_(std::move(how)),
      sessions_(
          options_.connections_max, options_.keep_connections,
          [this] {
            auto made = open();
            const std::lock_guard lock(mutex_);
            if (!home_) home_ = made->identity();
            return made;
          },
          [this] { return failures::no_connection_free(options_.connections_max); }) {}

std::unique_ptr<session> server::open() const {
  try {
    return std::make_unique<session>(connect_(), options_);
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

std::optional<identity> server::home() const {
  const std::lock_guard lock(mutex_);
  return home_;
}

std::unique_ptr<branch> server::begin(const beginning& how) {
  const auto left =
      std::chrono::duration_cast<std::chrono::milliseconds>(how.deadline - std::chrono::steady_clock::now());
  lease on = take(purpose::work, how.gives_way);
  begin_on(*this, on, how.as, std::min(left, options_.lock_timeout), how.may_be_repeated);
  return std::make_unique<xa_branch>(*this, how.as, std::move(on));
}

void server::commit_prepared(const preparation& which) {
  const ending how_it_went = end("commit prepared", which);
  if (how_it_went.was_found) return;
  const std::optional<identity> before = home();
  if (before && *before != how_it_went.at)
    throw failures::other_server(which, before->text(), how_it_went.at.text());
}

void server::rollback_prepared(const preparation& which) { (void)end("rollback prepared", which); }

server::ending server::end(const std::string& verb, const preparation& which) {
  const auto until = std::chrono::steady_clock::now() + options_.doubt_timeout;
  for (;;) {
    std::string problem;
    try {
      lease on = take(until);
      if (const auto ended = try_to_end(on, verb, which, problem)) return *ended;
    } catch (const error& why) {
      if (!why.retryable()) throw;
      problem = why.what();
    }
    if (std::chrono::steady_clock::now() >= until) throw failures::not_ended(which, verb, problem);
    std::this_thread::sleep_for(retry_pause);
  }
}

std::optional<server::ending> server::try_to_end(lease& on, const std::string& verb, const preparation& which,
                                                 std::string& problem) {
  const identity at = on->identity();
  try {
    on->run(verb + " '" + which.name() + "'");
    on.give_back();
    return ending{true, at};
  } catch (const sql::failure& why) {
    const sql::problem said = on->problem_of(why);
    problem = said.words;
    if (is_lost(said)) return std::nullopt;
    on.give_back();
    if (said.sqlstate == "42704") return ending{false, at};
    if (said.sqlstate == "42501") throw failures::not_permitted(which, verb, said);
    if (said.sqlstate == "0A000") throw failures::wrong_database(which, verb, said);
    const bool is_being_ended = said.sqlstate == "55000";  // by another session, now
    if (!is_being_ended && !is_passing(said)) throw failures::not_ended(which, verb, said.words);
    return std::nullopt;
  }
}

std::vector<database::found> server::list_prepared() {
  return reading("listing what is prepared", [](session& on) {
    std::vector<found> all;
    // All ages count up to the same moment: clock_timestamp() would be read anew for each row.
    for (const auto& row : on.run(R"(
             select gid, greatest(0, extract(epoch from statement_timestamp() - prepared) * 1000)::bigint
             from pg_catalog.pg_prepared_xacts
             where database = current_database() and left(gid, 4) = 'vow.' order by prepared)")
                               .rows) {
      found one;
      if (!preparation::parse(sql::text(row[0]), one.which)) continue;
      one.age = std::chrono::milliseconds(sql::number(row[1]));
      all.push_back(std::move(one));
    }
    return all;
  });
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
    throw failures::not_readable("becoming the only one that recovers", own->problem_of(why).words);
  }
  // Releases the lock explicitly: the server takes a while to notice that a session was closed.
  struct at_end {
    session& own;
    ~at_end() {
      try {
        own.run(fmt::format("select pg_advisory_unlock({})", recovery_lock));
      } catch (const std::exception&) {
        return;  // it ends with the session
      }
      own.hand_back();
    }
  } const gives_up{*own};
  task();
  return true;
}

// The name is looked up last: if the work is over by then, the name is listed already or never will be.
server::sighting server::look(const preparation& which, std::int64_t number, const server_process& by) {
  return reading("looking for " + which.name(), [&](session& on) {
    const auto row =
        on
            .run(fmt::format(
                "with seen as (select case when {0} < txid_snapshot_xmax(txid_current_snapshot()) then "
                "coalesce(txid_status({0}), 'forgotten') else 'in progress' end as status, "
                "exists (select from pg_catalog.pg_stat_activity where pid = {1} and "
                "(extract(epoch from backend_start)::text = '{2}' or backend_start is null or '{2}' = '')) "
                "as served) "
                "select status, served, (select count(*) from pg_catalog.pg_prepared_xacts where gid = '{3}' "
                "and status is not null and served is not null) from seen",
                number, by.number, by.began, which.name()))
            .rows.at(0);
    const std::string status = sql::text(row[0]);
    return sighting{sql::number(row[2]) > 0,
                    status == "in progress" ? standing::in_progress
                    : status == "committed" ? standing::committed
                    : status == "aborted"   ? standing::aborted
                                            : standing::forgotten,
                    !sql::is_true(row[1]), on.identity()};
  });
}

std::vector<std::int64_t> server::waiting(const std::vector<std::int64_t>& sessions,
                                          std::chrono::milliseconds at_least) {
  std::vector<std::int64_t> all;
  for (const auto& row :
       beside_
           .run(fmt::format("select pid from pg_catalog.pg_stat_activity where wait_event_type = "
                            "'Lock' and pid in ({}) and query_start < clock_timestamp() - "
                            "interval '{} ms'",
                            fmt::join(sessions, ","), at_least.count()))
           .rows)
    all.push_back(sql::number(row[0]));
  return all;
}

void server::interrupt(std::int64_t session) {
  (void)beside_.run(fmt::format("select pg_cancel_backend({})", session));
}

std::vector<finding> server::examine() { return postgres::examine(connect_, options_); }

}  // namespace vow::postgres

#include "participant-sdk/databases/mysql/server.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "participant-sdk/databases/mysql/check.h"
#include "participant-sdk/databases/mysql/error_mapping.h"
#include "participant-sdk/databases/mysql/names.h"
#include "participant-sdk/databases/mysql/phase_two.h"
#include "participant-sdk/databases/mysql/xa_branch.h"
#include "participant-sdk/databases/sql/values.h"
#include "participant-sdk/support/scope_exit.h"

namespace vow::mysql {

std::unique_ptr<database> open(sql::connect_function connect, options with) {
  auto made = std::make_unique<server>(std::move(connect), std::move(with));
  const auto first = made->fresh();
  refuse_unusable(check(*first, made->how()), made->how(), first->home());
  // Branches on MySQL write to vow_branch; see xa_branch::keep_locks().
  if (first->server().detaches_at_prepare) {
    made->records()->make();
    for (const char* use : {"INSERT INTO vow_branch SELECT * FROM vow_branch WHERE 1 = 0",
                            "DELETE FROM vow_branch WHERE 1 = 0"})
      first->run(use);
  } else {
    made->records()->look_for_table();
  }
  return made;
}

server::server(sql::connect_function connect, options with)
    : connect_(std::move(connect)),
      options_(std::move(with)),
      sessions_(
          options_.connections_max, options_.keep_connections, [this] { return open(); },
          [this] {
            return failures::none_free(options_.connections_max, options_.connection_wait.count());
          }) {}

// Converts any exception from the application's connect function to vow::error.
std::unique_ptr<sql::connection> server::connected() const {
  try {
    return connect_();
  } catch (const error&) {
    throw;
  } catch (const std::exception& why) {
    throw failure({.sqlstate = {}, .words = sdk::without_retry_advice(why), .connection_lost = true},
                  "connecting");
  }
}

std::unique_ptr<session> server::open() {
  auto made = std::make_unique<session>(connected());
  const std::lock_guard lock(mutex_);
  if (first_server_.empty()) first_server_ = made->server().identity;
  is_mariadb_ = made->server().is_mariadb;
  return made;
}

std::shared_ptr<session> server::fresh() {
  auto made = open();
  made->run(setup(*made, instant::max()));
  return {made.release(), [is_lent = !options_.keep_connections](session* used) {
            const std::unique_ptr<session> last(used);
            if (is_lent && last->renew()) last->hand_back();
          }};
}

bool server::is_same_server(const std::string& identity) const {
  const std::lock_guard lock(mutex_);
  return first_server_.empty() || first_server_ == identity;
}

std::string server::setup(const session& on, instant deadline, const std::string& condition,
                          sql::isolation level) const {
  auto wait = options_.lock_wait;
  if (deadline != instant::max()) {
    const auto left = deadline - std::chrono::steady_clock::now();
    wait = std::min(wait, std::chrono::duration_cast<std::chrono::milliseconds>(left));
  }
  const auto seconds = std::max<std::int64_t>(1, std::chrono::ceil<std::chrono::seconds>(wait).count());
  const std::string isolated = on.isolated(level);
  return fmt::format(
      "SET SESSION autocommit=1,{3}{4}"
      "innodb_lock_wait_timeout={0},lock_wait_timeout={0},wait_timeout={1}+9223372036854775807*(NOT({2}))",
      seconds, options_.silence_max.count(), condition, isolated, isolated.empty() ? "" : ",");
}

server::lease server::take(instant deadline) {
  lease on = sessions_.take(std::chrono::steady_clock::now() + options_.connection_wait);
  while (on.is_reused() && on->try_run(setup(*on, deadline, on->is_at_home()))) on.replace();
  if (!on.is_reused()) on->run(setup(*on, deadline));
  return on;
}

server::lease server::take_with_lock(const std::string& lock, instant deadline, bool& has_lock,
                                     const std::string& then, const std::stop_token& stop) {
  // Branches leave spare connections for the action callbacks that they may wait for.
  lease on =
      sessions_.take(std::chrono::steady_clock::now() + options_.connection_wait, sessions_.reserve(), stop);
  while (on.is_reused()) {
    const std::string is_at_home = on->is_at_home();
    const std::string has_got = is_at_home + " AND COALESCE(GET_LOCK('" + lock + "',0),0)=1";
    has_lock = !on->try_run(setup(*on, deadline, has_got, options_.isolation), then);
    if (has_lock) return on;
    if (!on->try_run(setup(*on, deadline, is_at_home, options_.isolation)))
      break;  // another session holds the lock, or the next statement failed
    on.replace();
  }
  if (!on.is_reused()) on->run(setup(*on, deadline, "1", options_.isolation));
  has_lock = take_lock(*on, lock, std::chrono::seconds(0));
  if (has_lock) on->run(then);
  return on;
}

void give_back(server::lease on) {
  if (on->renew()) on.give_back();
}

// The session holds the branch's lock until the branch finishes or the session ends. It takes the lock before
// listing prepared branches: a branch that is unlisted while no other session holds its lock is not prepared
// and never will be.
std::unique_ptr<branch> server::begin(const beginning& how) {
  const std::string start = "XA START " + xa_name(how.as);  // throws if the name is malformed
  bool is_alone = false;
  lease on = take_with_lock(lock_name(how.as), how.deadline, is_alone, how.may_be_repeated ? "DO 0" : start,
                            how.gives_way);
  std::vector<preparation> prepared;
  if (how.may_be_repeated) prepared = prepared_in(*on);
  const auto found = std::find_if(prepared.begin(), prepared.end(), [&](const preparation& each) {
    return each.xid == how.as.xid && each.branch == how.as.branch;
  });
  if (found == prepared.end() && is_alone) {
    if (how.may_be_repeated) on->run(start);
    return std::make_unique<xa_branch>(*this, std::move(on), how.as);
  }
  give_back(std::move(on));
  if (found == prepared.end()) throw failures::repeated(how.as, "active in another session");
  throw already_prepared(failures::repeated(how.as, "already prepared as " + found->name()).about(), *found);
}

void server::commit_prepared(const preparation& which) { end_by_name(*this, which, ending::commit); }
void server::rollback_prepared(const preparation& which) { end_by_name(*this, which, ending::rollback); }

std::vector<database::found> server::list_prepared() {
  const std::vector<preparation> prepared = prepared_in(*fresh());
  return seen_.see(prepared, std::chrono::steady_clock::now());
}

bool server::alone(const std::function<void()>& task) {
  const auto on = fresh();
  // Hash the database name, because MySQL limits lock names to 64 characters.
  const std::string lock = "vow.recovery." + std::to_string(sql::hash_of(on->home()));
  if (!take_lock(*on, lock, std::chrono::seconds(0))) return false;
  // Release the lock explicitly: the server takes a while to notice a closed session.
  const sdk::AtExit release([&] { release_lock(*on, lock); });
  task();
  return true;
}

// MariaDB reports lock waits in a cached table that is never refreshed while it is polled every few
// milliseconds. Instead, any long-running statement counts as blocked while the server has at least one row
// lock wait.
std::vector<std::int64_t> server::waiting(const std::vector<std::int64_t>& sessions,
                                          std::chrono::milliseconds at_least) {
  const char* const question =
      is_mariadb_
          ? "SELECT id FROM information_schema.processlist WHERE id IN ({}) AND command = 'Query' AND "
            "time_ms > {} AND (SELECT variable_value FROM information_schema.global_status WHERE "
            "variable_name = 'Innodb_row_lock_current_waits') > 0"
          : "SELECT DISTINCT t.processlist_id FROM performance_schema.data_lock_waits w JOIN "
            "performance_schema.threads t ON t.thread_id = w.requesting_thread_id JOIN "
            "performance_schema.events_statements_current s ON s.thread_id = t.thread_id "
            "WHERE t.processlist_id IN ({}) AND s.timer_wait > {}000000000";
  return sql::numbers(
      beside_.run(fmt::format(fmt::runtime(question), fmt::join(sessions, ","), at_least.count())));
}

void server::interrupt(std::int64_t session) { (void)beside_.run(fmt::format("KILL QUERY {}", session)); }

std::vector<finding> server::examine() { return mysql::examine(*fresh(), options_); }

}  // namespace vow::mysql

#include "participant-sdk/databases/postgres/xa_branch.h"

#include <chrono>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/databases/postgres/begin.h"
#include "participant-sdk/databases/postgres/nonce.h"
#include "participant-sdk/databases/sql/values.h"

namespace vow::postgres {
namespace {

error not_prepared(const preparation& as, const sql::problem& why) {
  return failures::not_prepared.retryable_if(is_passing(why))(as, why.words);
}

// Returns the remedy for a transaction that the server cannot prepare. The causes share one SQLSTATE and the
// message may be localized, so all causes are listed if none is recognized.
const char* advice_on(const std::string& words) {
  static constexpr std::pair<const char*, const char*> traps[] = {
      {"session-level", "do not hold both session-level and transaction-level locks on one object"},
      {"snapshot", "export the snapshot in a separate transaction"},
      {"temporary",
       "replace the temporary table with a regular or unlogged table, or a common table expression"},
      {"LISTEN", "run NOTIFY, LISTEN or UNLISTEN after the commit, or write to an outbox"},
      {"WITH HOLD", "close the cursor WITH HOLD before the commit, or read it in full"}};
  for (const auto& [sign, advice] : traps)
    if (words.find(sign) != std::string::npos) return advice;
  return "a branch must not use temporary tables, NOTIFY, LISTEN or cursors WITH HOLD, or export its "
         "snapshot";
}

}  // namespace

xa_branch::xa_branch(server& on, const beginning& how, server::lease begun)
    : server_(on),
      begun_as_(how.as),
      may_be_repeated_(how.may_be_repeated),
      as_(how.as),
      lease_(std::move(begun)),
      handle_((*lease_)->begin_work()),
      home_((*lease_)->identity()),
      process_((*lease_)->process()) {}

void* xa_branch::handle() {
  if (state_ != state::working) throw failures::ended_by_its_work(as_);
  return handle_;
}

bool xa_branch::ask(const row_request& about) {
  if (state_ != state::working) throw failures::ended_by_its_work(as_);
  return server_.ask(**lease_, about);
}

void xa_branch::give_back() {
  (*lease_)->end_work();
  lease_->give_back();
  lease_.reset();
}

sql::problem xa_branch::let_go(const std::exception& why) {
  sql::problem said = (*lease_)->problem_of(why);
  lease_.reset();
  return said;
}

bool xa_branch::is_transient(const std::exception& why) const {
  if (!lease_) return false;
  const sql::problem said = (*lease_)->problem_of(why);
  return said.connection_lost || said.sqlstate.starts_with("40") || said.sqlstate.starts_with("57P") ||
         said.sqlstate == "55P03";
}

bool xa_branch::finish_work() {
  if (state_ != state::working) throw failures::ended_by_its_work(as_);
  state_ = state::ended;  // unless it is prepared later
  try {
    const session::end_of_work end = (*lease_)->inspect();
    if (end.mark != as_.name()) throw failures::ended_by_its_work(as_);
    if (const auto number = end.number ? end.number : number_if_locked()) {
      as_.nonce = nonce_of(home_, *number);
      return true;
    }
    // The reads of a serializable transaction are valid only if it commits.
    if (end.is_serializable) (*lease_)->run("commit");
    (*lease_)->end_work();
    (*lease_)->renew();
    give_back();
    return false;
  } catch (const error&) {
    lease_.reset();
    throw;
  } catch (const std::exception& why) {
    const sql::problem said = let_go(why);
    if (is_lost(said)) throw failures::connection_lost(as_, said.words);
    throw not_prepared(as_, said);
  }
}

// Assigns and returns a transaction ID if the branch holds locks beyond those of plain reads. An UPDATE that
// matches no row, or LOCK TABLE, takes a lock without assigning an ID.
std::optional<std::int64_t> xa_branch::number_if_locked() {
  const auto number =
      (*lease_)
          ->run(fmt::format(
              "select case when exists (select from pg_catalog.pg_locks where pid = pg_backend_pid() and "
              "granted and case locktype when 'advisory' then {} when 'virtualxid' then false else mode "
              "not in ('AccessShareLock', 'SIReadLock') end) then txid_current() end",
              is_other_lock(as_)))
          .rows.at(0)[0];
  return number ? std::optional(sql::number(number)) : std::nullopt;
}

ballot xa_branch::prepare() {
  if (!finish_work()) return ballot::read_only;
  try {
    (*lease_)->run(fmt::format("{}; prepare transaction '{}'", (*lease_)->as_new(), as_.name()));
  } catch (const std::exception& why) {
    const sql::problem said = let_go(why);
    if (leaves_doubt(said)) return resolve_doubt(said.words);
    throw_refusal(said);
  }
  state_ = state::prepared;
  give_back();
  return ballot::prepared;
}

// Commits the vow_branch row atomically with the work, under the login role.
void xa_branch::commit_alone(const preparation& recorded_as) {
  if (!finish_work()) return;
  session& on = **lease_;
  bool is_committing = false;
  try {
    on.run(on.all_as_new());
    sql::record_rows rows([&](const std::string& sql) { return on.run(sql); }, dialect,
                          server_.records()->table());
    if (!rows.add({recorded_as, record::kind::alone, {}, record::state::committed, {}}))
      throw failures::too_late(recorded_as, "be committed");
    is_committing = true;
    on.run("commit");
  } catch (const error&) {
    lease_.reset();
    throw;
  } catch (const std::exception& why) {
    const sql::problem said = let_go(why);
    if (!leaves_doubt(said)) throw not_prepared(as_, said);
    if (!is_committing) throw failures::connection_lost(as_, said.words);
    return resolve_alone(recorded_as, said.words);
  }
  give_back();
}

void xa_branch::resolve_alone(const preparation& recorded_as, const std::string& problem) {
  const auto until = std::chrono::steady_clock::now() + server_.how().doubt_timeout;
  const outcome came_to = record::settle_alone(*server_.records(), recorded_as, until);
  if (came_to == outcome::unknown) throw failures::alone_in_doubt(recorded_as, problem);
  if (came_to == outcome::rolled_back) throw failures::connection_lost(as_, problem);
}

// The query checks the name last: if the transaction has ended by then, the name is either listed or never
// will be.
std::optional<bool> xa_branch::is_prepared() const {
  const std::string question = fmt::format(
      "with seen as (select coalesce({0} = 'aborted', false) or not exists (select from "
      "pg_catalog.pg_stat_activity where pid = {1} and (extract(epoch from backend_start)::text = '{2}' or "
      "backend_start is null or '{2}' = '')) as is_over) "
      "select is_over, case when exists (select from pg_catalog.pg_prepared_xacts where gid = '{3}' and "
      "is_over is not null) then {4} end from seen",
      status_sql(as_), process_.number, process_.began, as_.name(),
      may_be_repeated_ ? request_has_its_lock(begun_as_) : "true");
  std::optional<bool> is;
  server_.reading("looking up " + as_.name(), [&](session& on) {
    const auto row = on.run(question).rows.at(0);
    // After a failover, the new primary either has the branch already or never will.
    if (sql::is_true(row[0]) || sql::is_true(row[1]) || on.identity() != home_) is = sql::is_true(row[1]);
  });
  return is;
}

ballot xa_branch::resolve_doubt(const std::string& problem) {
  state_ = state::in_doubt;
  const auto until = std::chrono::steady_clock::now() + server_.how().doubt_timeout;
  for (std::string last = problem;;) {
    try {
      if (const auto is = is_prepared()) state_ = *is ? state::prepared : state::ended;
    } catch (const error& why) {
      if (!why.retryable()) throw;
      last = sdk::without_retry_advice(why);
    }
    if (state_ != state::in_doubt) break;
    if (std::chrono::steady_clock::now() >= until) throw failures::preparing_in_doubt(as_, last);
    std::this_thread::sleep_for(server::retry_pause);
  }
  if (state_ == state::ended) throw failures::connection_lost(as_, problem);
  return ballot::prepared;
}

void xa_branch::throw_refusal(const sql::problem& why) const {
  if (why.sqlstate == "55000" && why.words.find("session-level") == std::string::npos)
    throw failures::preparing_is_off(as_);
  if (why.sqlstate == "0A000" || why.sqlstate == "55000")
    throw failures::cannot_be_prepared(as_, why.words, advice_on(why.words));
  if (why.sqlstate == "53200") throw failures::no_room_to_prepare(as_, why.words);
  throw not_prepared(as_, why);
}

void xa_branch::commit() {
  if (state_ == state::ended) return;
  if (state_ != state::prepared) throw failures::not_ended(as_, "committing", "it is not prepared");
  server_.end(true, as_, &home_);
  state_ = state::ended;
}

void xa_branch::rollback() {
  if (state_ == state::ended) return;
  if (state_ == state::working) {
    state_ = state::ended;
    roll_back(*lease_);
    return lease_.reset();
  }
  if (state_ == state::prepared || is_prepared() == true) server_.end(false, as_, &home_);
  state_ = state::ended;
}

}  // namespace vow::postgres

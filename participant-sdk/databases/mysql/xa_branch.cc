#include "participant-sdk/databases/mysql/xa_branch.h"

#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/databases/mysql/branch_table.h"
#include "participant-sdk/databases/mysql/error_mapping.h"
#include "participant-sdk/databases/mysql/names.h"
#include "participant-sdk/databases/sql/values.h"

namespace vow::mysql {

std::optional<bool> has_changed_anything(session& on, const std::string& nonce) {
  sql::answer seen;
  const auto problem =
      on.try_run("SELECT trx_rows_modified, trx_lock_structs, trx_query LIKE '%" + nonce +
                     "%' FROM information_schema.innodb_trx WHERE trx_mysql_thread_id = CONNECTION_ID()",
                 &seen);
  if (problem || seen.rows.size() != 1 || seen.rows[0].at(2) != "1") return std::nullopt;
  return seen.rows[0][0] != "0" || seen.rows[0][1] != "0";
}

xa_branch::xa_branch(server& from, server::lease on, const preparation& as)
    : from_(from),
      lease_(std::move(on)),
      is_(as),
      name_(xa_name(as)),
      server_((*lease_)->server()),
      handle_(this->on().connection().begin_work()) {}

void* xa_branch::handle() {
  if (state_ != state::working) throw not_now("cannot run statements");
  return handle_;
}

bool xa_branch::ask(const row_request& about) {
  if (state_ != state::working) throw not_now("cannot lock rows");
  return answer_row(on(), from_.how().version_column, about);
}

void xa_branch::keep_session() {
  server::lease on = std::move(*lease_);
  lease_.reset();
  give_back(std::move(on));
}

// Returns false if the server cannot confirm that the branch is read-only.
bool xa_branch::has_only_read() {
  return from_.how().find_read_only && has_changed_anything(on(), is_.name()) == false;
}

// MySQL releases all locks of a branch that is prepared without changes, and offers no reliable way to detect
// that case. Every branch therefore inserts and deletes a row.
void xa_branch::keep_locks() {
  const std::string table = table_in(on().home());
  for (const std::string& each :
       {fmt::format("INSERT INTO {} VALUES ('{}','{}',{},'','','',NULL,0,0)", table, is_.xid, is_.branch,
                    is_.nonce),
        fmt::format("DELETE FROM {} WHERE xid = '{}' AND branch = '{}'", table, is_.xid, is_.branch)}) {
    const auto problem = on().try_run(each);
    if (!problem) continue;
    (void)on().try_run("XA END " + name_);
    throw give_up(*problem, "the marker write");
  }
}

ballot xa_branch::prepare() {
  if (state_ != state::working) throw not_now("cannot prepare");
  const bool has_changed = on().connection().has_just_changed_rows();
  if (!has_changed && has_only_read()) {
    if (const auto problem = on().try_run("XA END " + name_)) throw give_up(*problem, "XA END");
    roll_back_here();
    return ballot::read_only;
  }
  if (server_.detaches_at_prepare) keep_locks();
  if (const auto problem = on().try_run("XA END " + name_, "XA PREPARE " + name_)) {
    if (is_lost(*problem)) return find_out_whether_prepared(*problem);
    throw give_up(*problem, "XA PREPARE");
  }
  state_ = state::prepared;
  if (server_.detaches_at_prepare) {
    state_ = state::detached;
    keep_session();
  }
  return ballot::prepared;
}

void xa_branch::commit_alone(const preparation& recorded_as) {
  if (state_ != state::working) throw not_now("cannot commit");
  if (!on().connection().has_just_changed_rows() && has_only_read()) return rollback();
  std::optional<sql::problem> problem;
  const auto run = [&](const std::string& sql) {
    sql::answer all;
    problem = on().try_run(sql, &all);
    if (problem) throw sql::failure(*problem);
    return all;
  };
  try {
    sql::record_rows table(run, dialect, table_in(on().home()));
    const bool is_in_time = table.add({recorded_as, record::kind::alone, {}, record::state::committed, {}});
    if (!is_in_time) {
      rollback();
      throw failures::too_late(is_, "be committed");
    }
    run("XA END " + name_);
  } catch (const sql::failure& why) {
    throw give_up(why.about(), "the one-phase commit");
  }
  if (const auto doubt = on().try_run("XA COMMIT " + name_ + " ONE PHASE"))
    return settle_alone(recorded_as, *doubt);
  be_over(ending::commit);
  keep_session();
}

void xa_branch::commit() {
  if (state_ == state::over && ended_by_ == ending::commit) return;
  if (state_ != state::prepared && state_ != state::detached) throw not_now("cannot commit");
  end(ending::commit);
}

void xa_branch::rollback() {
  if (state_ == state::over && ended_by_ == ending::rollback) return;
  if (state_ == state::over) throw not_now("cannot roll back");
  if (state_ == state::working) {
    (void)on().try_run("XA END " + name_);
    roll_back_here();
  } else {
    end(ending::rollback);
  }
}

bool xa_branch::is_transient(const std::exception& why) const {
  if (const auto* known = dynamic_cast<const error*>(&why)) return known->retryable();
  if (const auto* said = dynamic_cast<const sql::failure*>(&why)) return is_passing(said->about());
  return state_ == state::working && is_passing(on().connection().problem_of(why));
}

// Finishes a detached branch on any pooled session. Returns false if its state remains unknown.
bool xa_branch::has_ended_anywhere(ending how) {
  try {
    // Do not wait for a session: those in use may be blocked on this branch.
    server::lease on = from_.take_free();
    const auto problem = on->try_run(verb(how) + " " + name_);
    if (!problem || !is_lost(*problem)) give_back(std::move(on));
    return !problem;
  } catch (const error&) {
    return false;
  }
}

void xa_branch::end(ending how) {
  if (state_ == state::prepared) {
    const auto problem = on().try_run(verb(how) + " " + name_);
    if (!problem) {
      be_over(how);
      return keep_session();
    }
    if (!is_lost(*problem) && problem->number != number::xa_unknown) throw not_ended(*problem, is_, how);
    lease_.reset();
    state_ = state::detached;
  }
  if (server_.detaches_at_prepare && state_ == state::detached && has_ended_anywhere(how))
    return be_over(how);
  end_by_name(from_, is_, how, server_.identity);
  be_over(how);
}

// Any error from COMMIT leaves the outcome unknown, so close the session and consult vow_branch.
void xa_branch::settle_alone(const preparation& recorded_as, const sql::problem& said) {
  const error why = failure(said, "XA COMMIT of " + is_.name(), is_.xid);
  lease_.reset();
  be_over(ending::rollback);
  const auto until = std::chrono::steady_clock::now() + from_.how().release_wait;
  const outcome came_to = record::settle_alone(*from_.records(), recorded_as, until);
  if (came_to == outcome::unknown)
    throw failures::alone_in_doubt(recorded_as, sdk::without_retry_advice(why));
  if (came_to == outcome::rolled_back) throw why;
  be_over(ending::commit);
}

void xa_branch::roll_back_here() {
  const bool is_confirmed = !on().try_run("XA ROLLBACK " + name_);
  be_over(ending::rollback);
  is_confirmed ? keep_session() : lease_.reset();
}

error xa_branch::give_up(const sql::problem& said, const std::string& doing) {
  error why = failure(said, doing + " of " + is_.name(), is_.xid);
  // The server has already rolled back the work, usually after a deadlock, and expects XA ROLLBACK.
  const bool is_rolled_back = said.words.find("ROLLBACK ONLY") != std::string::npos;
  if (is_rolled_back) {
    sql::problem as_such = said;
    as_such.number = number::xa_rolled_back;
    why = failure(as_such, doing + " of " + is_.name(), is_.xid);
  } else if (said.number == number::xa_wrong_state || said.number == number::xa_unknown) {
    why = failures::left_the_branch(is_, doing, said.number, said.words);
  }
  roll_back_here();
  return why;
}

ballot xa_branch::find_out_whether_prepared(const sql::problem& said) {
  const error why = failure(said, "XA PREPARE of " + is_.name(), is_.xid);
  lease_.reset();
  state_ = state::doubtful;
  try {
    const auto another = from_.fresh();
    const bool has_ended = take_lock(*another, lock_name(is_), from_.how().release_wait);
    if (has_ended && another->server().identity == server_.identity) {
      if (is_listed(*another, is_)) {
        state_ = state::detached;
        return ballot::prepared;
      }
      be_over(ending::rollback);
    }
  } catch (const error&) {  // the branch stays in doubt
  }
  if (state_ == state::over) throw why;
  throw failures::preparing_in_doubt(is_, sdk::without_retry_advice(why));
}

void xa_branch::be_over(ending how) {
  state_ = state::over;
  ended_by_ = how;
}

error xa_branch::not_now(const std::string& what) const {
  static constexpr const char* said[] = {"active", "prepared", "prepared", "in doubt", "finished"};
  return failures::not_now(is_, said[static_cast<int>(state_)], what);
}

}  // namespace vow::mysql

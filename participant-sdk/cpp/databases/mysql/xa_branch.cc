#include "participant-sdk/cpp/databases/mysql/xa_branch.h"

#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/mysql/names.h"

namespace vow::mysql {
namespace {

// Returns the statements that prepare an ended branch on MariaDB. The lock keeps other sessions from finishing
// the branch too early; see phase_two.cc.
std::string lock_and_prepare_sql(const preparation& id) {
  return fmt::format(
      "IF GET_LOCK('{}', 0) IS NOT TRUE THEN SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = {}; END IF; "
      "XA PREPARE {}",
      lock_name(id), code::lock_wait_timeout, xa_name(id));
}

// Returns the statement that durably commits an ended branch that needs no decision.
//
// With a binary log, MariaDB acknowledges a commit before InnoDB has written it, and completes it from that log
// after a crash. But it does not do so for XA COMMIT ... ONE PHASE: the branch returns as prepared, and
// recovery would roll it back. The commit of a prepared branch is written immediately. Both phases are in
// one statement, so that the death of the client cannot separate them.
std::string one_phase_sql(const preparation& id, bool is_mariadb) {
  const std::string commit = "XA COMMIT " + xa_name(id);
  if (!is_mariadb) return commit + " ONE PHASE";

  return fmt::format("IF @@log_bin THEN {0}; {1}; DO RELEASE_LOCK('{2}'); ELSE {1} ONE PHASE; END IF",
                     lock_and_prepare_sql(id), commit, lock_name(id));
}

}  // namespace

XaBranch::XaBranch(Server& owner, Server::Lease conn, const begin_request& request)
    : owner_(owner),
      lease_(std::move(conn)),
      id_(request.id),
      name_(xa_name(id_)),
      mode_(request.mode),
      handle_(session().begin_work()) {}

void* XaBranch::handle() {
  require_state(State::active, "cannot run statements");
  return handle_;
}

bool XaBranch::access_row(const row_request& request) {
  require_state(State::active, "cannot lock rows");
  watch_->note_last_error(session());

  const std::string& column = owner_.config().version_column;
  if (request.operation == row_request::kind::expect) return pin_version(session(), column, request);
  return execute_row_request(session(), column, request);
}

void XaBranch::begin_call() { run_savepoint_sql("SAVEPOINT vow_call"); }

// The release fails if the application has swallowed a deadlock, or has left the branch.
void XaBranch::end_call(bool keep) {
  require_state(State::active, "cannot run statements");
  require_no_transient_error();
  if (!keep) run_savepoint_sql("ROLLBACK TO SAVEPOINT vow_call");
  run_savepoint_sql("RELEASE SAVEPOINT vow_call");
}

void XaBranch::require_no_transient_error() {
  watch_->note_last_error(session());
  if (const auto failure = watch_->failure(id_)) {
    rollback();
    throw *failure;
  }
}

void XaBranch::run_savepoint_sql(const std::string& sql) {
  require_state(State::active, "cannot run statements");
  std::optional<sql::error_info> problem = session().try_run(sql);
  if (!problem) return;

  // A deadlock rolls back the branch, which removes its savepoints.
  if (problem->code == code::no_such_savepoint) problem->code = code::xa_rolled_back;
  throw abort_with(*problem, sql);
}

bool XaBranch::is_transient(const std::exception& cause) const {
  if (const auto* known = dynamic_cast<const error*>(&cause)) return known->retryable();
  if (const auto* info = dynamic_cast<const sql::failure*>(&cause)) return is_retryable(info->info());
  if (state_ != State::active) return false;
  return (watch_ && watch_->failure(id_)) || is_retryable(session().describe_error(cause));
}

prepare_result XaBranch::prepare() {
  require_state(State::active, "cannot prepare");
  require_no_transient_error();
  watch_.reset();
  if (mode_ == access_mode::read_only) {
    finish_read_only();
    return prepare_result::read_only;
  }

  try {
    send_prepare();
  } catch (const sql::failure& cause) {
    const error problem = abort_with(cause.info(), "XA PREPARE");
    if (is_connection_lost(cause.info())) {
      throw failures::prepare_in_doubt(id_, sdk::without_retry_advice(problem));
    }
    throw problem;
  }

  state_ = State::prepared;
  session().clear_deadline();
  if (session().detaches_at_prepare()) leave_session(/*is_clean=*/true);
  return prepare_result::prepared;
}

void XaBranch::send_prepare() {
  // The insert fails if the application has reset the session, which would have enabled autocommit.
  const std::string insert =
      owner_.records()->insert_marker_sql(id_, fmt::format("{} * @vow_session", id_.nonce));

  if (session().is_mariadb()) {
    session().run_write(
        fmt::format("BEGIN NOT ATOMIC {}; XA END {}; {}; END", insert, name_, lock_and_prepare_sql(id_)));
    return;
  }

  // If the insert fails, the branch may be prepared without its marker. It is then rolled back, and never
  // votes.
  session().run_pipelined({insert, "XA END " + name_, "XA PREPARE " + name_});
}

void XaBranch::finish_read_only() {
  if (const auto problem = session().try_run("XA END " + name_)) throw abort_with(*problem, "XA END");
  state_ = State::rolled_back;
  const bool is_clean = !session().try_run("XA ROLLBACK " + name_);
  leave_session(is_clean);
}

void XaBranch::commit_one_phase(const preparation& record_id) {
  require_state(State::active, "cannot commit");
  require_no_transient_error();
  watch_.reset();
  if (mode_ == access_mode::read_only) {
    finish_read_only();
    return;
  }

  try {
    // If the application has reset the session, autocommit would commit the row without the work.
    session().run("SET SESSION autocommit=0");
    const auto run = [&](const std::string& sql) { return session().run(sql); };
    sql::RecordRows table(run, dialect, session().qualify("vow_branch"));
    const bool is_added = table.add({record_id, record::kind::one_phase, {}, record::state::committed, {}});
    if (!is_added) {
      rollback();
      throw sdk::database_deadline_passed(id_, "be committed");
    }
    session().run("XA END " + name_);
  } catch (const sql::failure& cause) {
    throw abort_with(cause.info(), "the one-phase commit");
  }

  try {
    session().run_write(one_phase_sql(id_, session().is_mariadb()));
    leave_session(/*is_clean=*/true);
  } catch (const sql::failure& cause) {
    resolve_one_phase(record_id, cause.info());
  }
  state_ = State::committed;
}

// Any error from COMMIT leaves the outcome unknown. Throws unless vow_branch shows the commit.
void XaBranch::resolve_one_phase(const preparation& record_id, const sql::error_info& cause) {
  const error problem = abort_with(cause, "XA COMMIT");
  const auto until = std::chrono::steady_clock::now() + owner_.config().release_timeout;
  const outcome result = record::resolve_one_phase(*owner_.records(), record_id, until);
  if (result == outcome::unknown) {
    throw failures::one_phase_in_doubt(record_id, sdk::without_retry_advice(problem));
  }
  if (result == outcome::rolled_back) throw problem;
}

void XaBranch::commit() {
  if (state_ == State::committed) return;
  require_state(State::prepared, "cannot commit");
  finish(/*is_commit=*/true);
}

void XaBranch::rollback() {
  if (state_ == State::rolled_back) return;
  if (state_ == State::active) {
    // Close a session that earlier work has made read-only, because it would fail every later branch too.
    const bool is_clean = send_rollback() && session().may_write();
    leave_session(is_clean);
    return;
  }

  require_state(State::prepared, "cannot roll back");
  finish(/*is_commit=*/false);
}

void XaBranch::detach() {
  if (state_ == State::prepared) lease_.reset();
}

void XaBranch::finish(bool is_commit) {
  bool is_finished = false;
  if (lease_) {
    is_finished = !session().try_run(fmt::format("BEGIN NOT ATOMIC {} {}; DO RELEASE_LOCK('{}'); END",
                                                 xa_statement(is_commit), name_, lock_name(id_)));
    leave_session(is_finished);
  }

  if (!is_finished) owner_.finish(id_, is_commit);
  state_ = is_commit ? State::committed : State::rolled_back;
}

bool XaBranch::send_rollback() {
  watch_.reset();
  state_ = State::rolled_back;
  session().clear_deadline();
  (void)session().try_run("XA END " + name_);  // fails after a deadlock, or if it has already run
  return !session().try_run("XA ROLLBACK " + name_);
}

void XaBranch::leave_session(bool is_clean) {
  if (is_clean) owner_.recycle(std::move(*lease_));
  lease_.reset();
}

error XaBranch::abort_with(sql::error_info cause, const std::string& operation) {
  // The explicit rollback frees the rows before a retry needs them.
  (void)send_rollback();
  leave_session(/*is_clean=*/false);

  // The server has already rolled back the work, usually after a deadlock.
  if (cause.message.find("ROLLBACK ONLY") != std::string::npos) cause.code = code::xa_rolled_back;
  if (cause.code == code::duplicate_key) return sdk::duplicate_branch(id_);
  if (cause.code == code::xa_wrong_state || cause.code == code::xa_unknown ||
      cause.code == code::null_value) {
    return failures::session_left_branch(id_, operation, cause.code, cause.message);
  }
  return to_error(cause, operation + " of " + id_.name(), id_.xid);
}

void XaBranch::require_state(State expected, const char* operation) const {
  static constexpr const char* state_names[] = {"active", "prepared", "committed", "rolled back"};
  if (state_ != expected) throw failures::wrong_state(id_, state_names[static_cast<int>(state_)], operation);
}

}  // namespace vow::mysql

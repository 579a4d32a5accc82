#include "participant-sdk/cpp/databases/mysql/xa_branch.h"

#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/mysql/branch_table.h"
#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/mysql/names.h"

namespace vow::mysql {

std::optional<bool> has_changed_anything(Session& conn, const std::string& nonce) {
  sql::query_result result;
  const auto problem =
      conn.try_run("SELECT trx_rows_modified, trx_lock_structs, trx_query LIKE '%" + nonce +
                       "%' FROM information_schema.innodb_trx WHERE trx_mysql_thread_id = CONNECTION_ID()",
                   &result);
  if (problem || result.rows.size() != 1 || result.rows[0].at(2) != "1") return std::nullopt;
  return result.rows[0][0] != "0" || result.rows[0][1] != "0";
}

XaBranch::XaBranch(Server& owner, Server::Lease conn, const preparation& id, const begin_request& request)
    : owner_(owner),
      lease_(std::move(conn)),
      id_(id),
      name_(xa_name(id)),
      server_((*lease_)->server()),
      deadline_(request.deadline),
      transaction_name_(request.name),
      handle_(this->current_session().connection().begin_work()) {}

void* XaBranch::handle() {
  if (state_ != State::active) throw state_error("cannot run statements");
  return handle_;
}

bool XaBranch::access_row(const row_request& request) {
  if (state_ != State::active) throw state_error("cannot lock rows");
  const bool is_found = execute_row_request(current_session(), owner_.config().version_column, request);
  has_locked_ = has_locked_ || is_found;
  return is_found;
}

std::optional<sql::error_info> XaBranch::leave_session(std::vector<std::string> statements) {
  auto problem = current_session().try_finish(std::move(statements));
  if (!problem) owner_.recycle(std::move(*lease_));
  lease_.reset();
  return problem;
}

// Returns false if the server cannot confirm that the branch is read-only.
bool XaBranch::is_read_only(bool may_predict) {
  has_written_ = current_session().connection().last_statement_changed_rows();
  if (has_written_ || has_locked_ || !owner_.config().detect_read_only) return false;
  if (may_predict && owner_.predictor().predicts_write(transaction_name_)) return false;
  const std::optional<bool> has_changed = has_changed_anything(current_session(), id_.name());
  if (has_changed) owner_.predictor().observe(transaction_name_, *has_changed);
  return has_changed == false;
}

// MySQL releases all locks of a branch that is prepared without changes, and offers no reliable way to detect
// that case. Every branch therefore inserts and deletes a row.
void XaBranch::keep_locks() {
  const std::string table = qualified_table(current_session().initial_database());
  for (const std::string& statement :
       {fmt::format("INSERT INTO {} VALUES ('{}','{}',{},'','','',NULL,0,0)", table, id_.xid, id_.branch,
                    id_.nonce),
        fmt::format("DELETE FROM {} WHERE xid = '{}' AND branch = '{}'", table, id_.xid, id_.branch)}) {
    const auto problem = current_session().try_run(statement);
    if (!problem) continue;
    (void)current_session().try_run("XA END " + name_);
    throw abort_with(*problem, "the marker write");
  }
}

prepare_result XaBranch::prepare() {
  if (state_ != State::active) throw state_error("cannot prepare");
  if (is_read_only(!transaction_name_.empty())) {
    if (const auto problem = current_session().try_run("XA END " + name_))
      throw abort_with(*problem, "XA END");
    rollback_unprepared();
    return prepare_result::read_only;
  }
  if (server_.detaches_at_prepare) keep_locks();
  if (const auto problem = current_session().try_run_all({"XA END " + name_, "XA PREPARE " + name_})) {
    if (!is_connection_lost(*problem)) throw abort_with(*problem, "XA PREPARE");
    lease_.reset();
    state_ = State::in_doubt;
    throw failures::prepare_in_doubt(id_, sdk::without_retry_advice(describe(*problem, "XA PREPARE")));
  }
  state_ = State::prepared;
  if (server_.detaches_at_prepare) {
    state_ = State::detached;
    (void)leave_session({});
  }
  return prepare_result::prepared;
}

void XaBranch::commit_one_phase(const preparation& record_id) {
  if (state_ != State::active) throw state_error("cannot commit");
  if (is_read_only(false)) return rollback();
  // If the work has left the branch, autocommit would commit the row without the work.
  if (const auto problem = current_session().try_run_for_records("SET SESSION autocommit=0"))
    throw abort_with(*problem, "the one-phase commit");
  const auto run = [&](const std::string& sql) { return current_session().connection().run(sql); };
  try {
    sql::RecordRows table(run, dialect, qualified_table(current_session().initial_database()));
    const bool is_in_time = table.add({record_id, record::kind::one_phase, {}, record::state::committed, {}});
    if (!is_in_time) {
      rollback();
      throw failures::deadline_passed(id_, "be committed");
    }
  } catch (const sql::failure& cause) {
    throw abort_with(cause.info(), "the one-phase commit");
  }
  if (const auto commit_error = leave_session({"XA END " + name_, "XA COMMIT " + name_ + " ONE PHASE"}))
    return resolve_one_phase(record_id, *commit_error);
  set_finished(XaDecision::commit);
}

void XaBranch::commit() {
  if (state_ == State::finished && decision_ == XaDecision::commit) return;
  if (state_ != State::prepared && state_ != State::detached) throw state_error("cannot commit");
  finish(XaDecision::commit);
}

void XaBranch::rollback() {
  if (state_ == State::finished && decision_ == XaDecision::rollback) return;
  if (state_ == State::finished) throw state_error("cannot roll back");
  if (state_ == State::active) {
    (void)current_session().try_run("XA END " + name_);
    rollback_unprepared();
  } else {
    finish(XaDecision::rollback);
  }
}

// A branch that wrote nothing loses its locks with its session, so it waits until no decision can follow.
void XaBranch::detach() {
  if (state_ != State::prepared || (!has_written_ && std::chrono::steady_clock::now() < deadline_)) return;
  lease_.reset();
  state_ = State::detached;
}

bool XaBranch::is_transient(const std::exception& cause) const {
  if (const auto* known = dynamic_cast<const error*>(&cause)) return known->retryable();
  if (const auto* info = dynamic_cast<const sql::failure*>(&cause)) return is_retryable(info->info());
  return state_ == State::active && is_retryable(current_session().connection().describe_error(cause));
}

// Finishes a detached branch on any pooled session. Returns false if its state remains unknown.
bool XaBranch::try_finish_pooled(XaDecision decision) {
  try {
    // Do not wait for a session: those in use may be blocked on this branch.
    Server::Lease conn = owner_.acquire_nowait();
    const auto problem = conn->try_run(xa_statement(decision) + " " + name_);
    if (!problem || !is_connection_lost(*problem)) conn.release();
    return !problem;
  } catch (const error&) {
    return false;
  }
}

void XaBranch::finish(XaDecision decision) {
  if (state_ == State::prepared) {
    state_ = State::detached;
    if (!leave_session({xa_statement(decision) + " " + name_})) return set_finished(decision);
  }
  if (server_.detaches_at_prepare && state_ == State::detached && try_finish_pooled(decision))
    return set_finished(decision);
  finish_by_name(owner_, id_, decision, server_.identity);
  set_finished(decision);
}

// Any error from COMMIT leaves the outcome unknown, so consult vow_branch.
void XaBranch::resolve_one_phase(const preparation& record_id, const sql::error_info& info) {
  const error cause = describe(info, "XA COMMIT");
  set_finished(XaDecision::rollback);
  const auto until = std::chrono::steady_clock::now() + owner_.config().release_timeout;
  const outcome result = record::resolve_one_phase(*owner_.records(), record_id, until);
  if (result == outcome::unknown)
    throw failures::one_phase_in_doubt(record_id, sdk::without_retry_advice(cause));
  if (result == outcome::rolled_back) throw cause;
  set_finished(XaDecision::commit);
}

void XaBranch::rollback_unprepared() {
  set_finished(XaDecision::rollback);
  (void)leave_session({"XA ROLLBACK " + name_});
}

error XaBranch::describe(sql::error_info info, const std::string& operation) const {
  // The server has already rolled back the work, usually after a deadlock, and expects XA ROLLBACK.
  if (info.message.find("ROLLBACK ONLY") != std::string::npos) info.code = code::xa_rolled_back;
  if (info.code == code::xa_wrong_state || info.code == code::xa_unknown)
    return failures::session_left_branch(id_, operation, info.code, info.message);
  return to_error(info, operation + " of " + id_.name(), id_.xid);
}

error XaBranch::abort_with(const sql::error_info& info, const std::string& operation) {
  rollback_unprepared();
  return describe(info, operation);
}

void XaBranch::set_finished(XaDecision decision) {
  state_ = State::finished;
  decision_ = decision;
}

error XaBranch::state_error(const std::string& detail) const {
  static constexpr const char* state_names[] = {"active", "prepared", "prepared", "in doubt", "finished"};
  return failures::wrong_state(id_, state_names[static_cast<int>(state_)], detail);
}

}  // namespace vow::mysql

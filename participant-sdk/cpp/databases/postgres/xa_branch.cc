#include "participant-sdk/cpp/databases/postgres/xa_branch.h"

#include <chrono>
#include <utility>

#include <fmt/format.h>

namespace vow::postgres {
namespace {

// Returns the remedy for a transaction that the server cannot prepare. The causes share one SQLSTATE and the
// message may be localized, so all causes are listed if none is recognized.
const char* remedy_for(const std::string& message) {
  static constexpr std::pair<const char*, const char*> remedies[] = {
      {"session-level", "do not hold both session-level and transaction-level locks on one object"},
      {"snapshot", "export the snapshot in a separate transaction"},
      {"temporary",
       "replace the temporary table with a regular or unlogged table, or a common table expression"},
      {"LISTEN", "run NOTIFY, LISTEN or UNLISTEN after the commit, or write to an outbox"},
      {"WITH HOLD", "close the cursor WITH HOLD before the commit, or read it in full"}};

  for (const auto& [keyword, remedy] : remedies) {
    if (message.find(keyword) != std::string::npos) return remedy;
  }
  return "a branch must not use temporary tables, NOTIFY, LISTEN or cursors WITH HOLD, or export its "
         "snapshot";
}

}  // namespace

XaBranch::XaBranch(Server& owner, const begin_request& request, Server::Lease conn)
    : server_(owner),
      id_(request.id),
      mode_(request.mode),
      lease_(std::move(conn)),
      handle_((*lease_)->begin_work()),
      backend_pid_((*lease_)->backend_pid()) {}

void* XaBranch::handle() {
  if (state_ != State::active) throw failures::ended_by_application(id_);
  return handle_;
}

bool XaBranch::access_row(const row_request& request) {
  if (state_ != State::active) throw failures::ended_by_application(id_);
  return server_.execute_row_request(**lease_, request);
}

void XaBranch::begin_call() { run_savepoint_sql("savepoint vow_call"); }

// The release fails if the application has swallowed an error, or has ended the transaction.
void XaBranch::end_call(bool keep) {
  // Report a violated deferred constraint to the call that has caused it. The return to the savepoint keeps the
  // constraints deferred for the next call.
  constexpr const char* check =
      "savepoint vow_check; set constraints all immediate; rollback to savepoint vow_check";
  constexpr const char* revert = "rollback to savepoint vow_call";
  run_savepoint_sql(fmt::format("{}; release savepoint vow_call", keep ? check : revert));
}

void XaBranch::run_savepoint_sql(const std::string& sql) {
  if (state_ != State::active) throw failures::ended_by_application(id_);
  try {
    (*lease_)->run(sql);
  } catch (const sql::failure& cause) {
    // The errors are no_active_sql_transaction and invalid_savepoint_specification.
    const std::string& state = cause.info().sqlstate;
    if (state == "25P01" || state == "3B001") throw failures::ended_by_application(id_);
    throw_rolled_back(cause.info());
  }
}

bool XaBranch::is_transient(const std::exception& cause) const {
  if (!lease_) return false;
  const sql::error_info info = (*lease_)->describe_error(cause);
  if (is_read_only(info) && mode_ == access_mode::read_write) {
    is_session_read_only_ = true;
    return true;
  }
  return Session::is_lost(info) || info.sqlstate.starts_with("40") || info.sqlstate == "55P03";
}

Server::Lease XaBranch::take_session() {
  if (state_ != State::active) throw failures::ended_by_application(id_);
  state_ = State::finished;
  Server::Lease conn = std::move(*lease_);
  lease_.reset();
  return conn;
}

prepare_result XaBranch::prepare() {
  if (mode_ == access_mode::read_only) {
    finish_read_only();
    return prepare_result::read_only;
  }

  server_.require_prepared_transactions();
  Server::Lease conn = take_session();
  const std::string insert = server_.records()->insert_marker_sql(id_, Session::nonce_sql);
  try {
    conn->run_write(Session::after_work_sql + insert + "; " + conn->prepare_sql(id_));
  } catch (const sql::failure& cause) {
    if (is_outcome_unknown(cause.info())) throw failures::prepare_in_doubt(id_, cause.what());
    throw_rolled_back(cause.info());
  }

  state_ = State::prepared;
  conn.release();
  return prepare_result::prepared;
}

// The reads of a serializable transaction are valid only if it commits.
void XaBranch::finish_read_only() {
  Server::Lease conn = take_session();
  try {
    conn->run(
        fmt::format("{}select {}; {}", Session::after_work_sql, Session::nonce_sql, conn->commit_sql()));
  } catch (const sql::failure& cause) {
    throw_rolled_back(cause.info());
  }
  conn.release();
}

void XaBranch::commit_one_phase(const preparation& record_id) {
  if (mode_ == access_mode::read_only) {
    finish_read_only();
    return;
  }

  bool is_committing = false;
  try {
    Server::Lease conn = take_session();
    const auto run = [&](const std::string& sql) {
      return conn->run(fmt::format("{}select {}; {}", Session::after_work_sql, Session::nonce_sql, sql));
    };
    sql::RecordRows rows(run, dialect, server_.records()->branch_table());
    const bool is_added = rows.add({record_id, record::kind::one_phase, {}, record::state::committed, {}});
    if (!is_added) throw sdk::database_deadline_passed(record_id, "be committed");

    is_committing = true;
    conn->run_write(conn->commit_sql());
    conn.release();
  } catch (const sql::failure& cause) {
    if (!is_committing || !is_outcome_unknown(cause.info())) throw_rolled_back(cause.info());
    resolve_one_phase(record_id, cause.what());
  }
}

void XaBranch::resolve_one_phase(const preparation& record_id, const std::string& problem) {
  const auto until = std::chrono::steady_clock::now() + server_.config().in_doubt_timeout;
  const outcome result = record::resolve_one_phase(*server_.records(), record_id, until);
  if (result == outcome::unknown) throw failures::one_phase_in_doubt(record_id, problem);
  if (result == outcome::rolled_back) throw failures::connection_lost(id_, problem);
}

void XaBranch::throw_rolled_back(const sql::error_info& cause) const {
  if (is_outcome_unknown(cause)) throw failures::connection_lost(id_, cause.message);
  if (is_nonce_missing(cause)) throw failures::ended_by_application(id_);
  if (cause.sqlstate == "HY010") throw failures::rejected_by_driver(id_, cause.message);
  if (cause.sqlstate == "23505" && cause.message.find("vow_xa") != std::string::npos)
    throw sdk::duplicate_branch(id_);

  if (cause.sqlstate == "55000" && cause.message.find("session-level") == std::string::npos)
    throw failures::prepare_disabled(id_);
  if (cause.sqlstate == "0A000" || cause.sqlstate == "55000")
    throw failures::cannot_be_prepared(id_, cause.message, remedy_for(cause.message));
  if (cause.sqlstate == "53200") throw failures::too_many_prepared(id_, cause.message);

  const char* const hint =
      is_read_only(cause) ? " (enlist read-only work with vow::access_mode::read_only)" : "";
  throw failures::prepare_failed.retryable_if(is_retryable(cause))(id_, cause.message + hint);
}

void XaBranch::commit() {
  if (state_ == State::finished) return;
  if (state_ != State::prepared) throw failures::phase_two_failed(id_, "committing", "it is not prepared");
  server_.finish(id_, /*is_commit=*/true);
  state_ = State::finished;
}

void XaBranch::rollback() {
  if (state_ == State::finished) return;
  if (state_ == State::active) {
    Server::Lease conn = take_session();
    const bool is_rolled_back = conn->try_rollback();
    if (conn->was_committed_by_application()) throw failures::ended_by_application(id_);
    if (is_rolled_back && !is_session_read_only_) conn.release();
    return;
  }

  server_.finish(id_, /*is_commit=*/false);
  state_ = State::finished;
}

}  // namespace vow::postgres

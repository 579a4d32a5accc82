#include "participant-sdk/cpp/databases/postgres/xa_branch.h"

#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/postgres/begin.h"
#include "participant-sdk/cpp/databases/postgres/nonce.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::postgres {
namespace {

error prepare_error(const preparation& id, const sql::error_info& cause) {
  return failures::prepare_failed.retryable_if(is_retryable(cause))(id, cause.message);
}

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
  for (const auto& [keyword, remedy] : remedies)
    if (message.find(keyword) != std::string::npos) return remedy;
  return "a branch must not use temporary tables, NOTIFY, LISTEN or cursors WITH HOLD, or export its "
         "snapshot";
}

}  // namespace

XaBranch::XaBranch(Server& owner, const begin_request& request, Server::Lease conn,
                   std::optional<std::int64_t> txid)
    : server_(owner),
      transaction_name_(request.name),
      is_predicted_(txid.has_value()),
      txid_(txid),
      id_(request.id),
      lease_(std::move(conn)),
      handle_((*lease_)->begin_work()),
      origin_((*lease_)->identity()),
      backend_pid_((*lease_)->backend_pid()),
      has_sync_standby_((*lease_)->has_sync_standby()) {}

void* XaBranch::handle() {
  if (state_ != State::active) throw failures::ended_by_application(id_);
  return handle_;
}

bool XaBranch::access_row(const row_request& request) {
  if (state_ != State::active) throw failures::ended_by_application(id_);
  return server_.execute_row_request(**lease_, request);
}

void XaBranch::release_connection() {
  (*lease_)->end_work();
  lease_->release();
  lease_.reset();
}

sql::error_info XaBranch::close_session(const std::exception& cause) {
  sql::error_info info = (*lease_)->describe_error(cause);
  lease_.reset();
  return info;
}

bool XaBranch::is_transient(const std::exception& cause) const {
  if (!lease_) return false;
  const sql::error_info info = (*lease_)->describe_error(cause);
  return is_mispredicted(info) || info.connection_lost || info.sqlstate.starts_with("40") ||
         info.sqlstate.starts_with("57P") || info.sqlstate == "55P03";
}

// The states are those of SET TRANSACTION after a query, of a one-phase commit in a read-only transaction,
// and of the features that PREPARE rejects.
bool XaBranch::is_mispredicted(const sql::error_info& cause) const {
  const std::string& code = cause.sqlstate;
  const bool is_caused =
      state_ == State::active ? code == "25001" : code == "25006" || code == "0A000" || code == "55000";
  if (is_predicted_ && is_caused) server_.predictor().observe(transaction_name_, false);
  return is_predicted_ && is_caused;
}

bool XaBranch::finish_work(Session::Ending how) {
  if (state_ != State::active) throw failures::ended_by_application(id_);
  state_ = State::finished;  // unless it is prepared later
  if (is_predicted_) return true;
  try {
    const Session::TransactionState end = (*lease_)->inspect();
    if (end.marker != id_.name()) throw failures::ended_by_application(id_);
    txid_ = end.txid ? end.txid : txid_if_locked();
    // Taking the ID with BEGIN also takes the snapshot, which only the higher isolation levels would keep.
    if (how == Session::Ending::prepare)
      server_.predictor().observe(transaction_name_, txid_ && end.isolation_level == "read committed");
    if (txid_) return true;
    // The reads of a serializable transaction are valid only if it commits.
    if (end.isolation_level == "serializable") (*lease_)->run(closing_sql(Session::Ending::other) + "commit");
    rollback_and_release(*lease_);
    lease_.reset();
    return false;
  } catch (const error&) {
    lease_.reset();
    throw;
  } catch (const std::exception& cause) {
    const sql::error_info info = close_session(cause);
    if (is_connection_lost(info)) throw failures::connection_lost(id_, info.message);
    throw prepare_error(id_, info);
  }
}

// Assigns and returns a transaction ID if the branch holds locks beyond those of plain reads. An UPDATE that
// matches no row, or LOCK TABLE, takes a lock without assigning an ID.
std::optional<std::int64_t> XaBranch::txid_if_locked() {
  const auto txid =
      (*lease_)
          ->run(fmt::format(
              "select case when exists (select from pg_catalog.pg_locks where pid = pg_backend_pid() and "
              "granted and case locktype when 'advisory' then {} when 'virtualxid' then false else mode "
              "not in ('AccessShareLock', 'SIReadLock') end) then txid_current() end",
              is_other_lock(id_)))
          .rows.at(0)[0];
  return txid ? std::optional(sql::number(txid)) : std::nullopt;
}

// Deferred constraints are checked first, under the application's role and settings. In a failed transaction
// that raises an error, whereas PREPARE or COMMIT would roll back silently.
std::string XaBranch::closing_sql(Session::Ending how) const {
  return "set constraints all immediate; " + (*lease_)->restore_sql(how, txid_);
}

prepare_result XaBranch::prepare() {
  if (!finish_work(Session::Ending::prepare)) return prepare_result::read_only;
  id_.nonce = make_nonce(origin_, *txid_);
  try {
    (*lease_)->run_replicated(
        fmt::format("{}prepare transaction '{}'", closing_sql(Session::Ending::prepare), id_.name()));
  } catch (const std::exception& cause) {
    const sql::error_info info = close_session(cause);
    if (is_outcome_unknown(info)) throw failures::prepare_in_doubt(id_, info.message);
    throw_prepare_error(info);
  }
  state_ = State::prepared;
  release_connection();
  return prepare_result::prepared;
}

// Commits the vow_branch row atomically with the work, under the login role.
void XaBranch::commit_one_phase(const preparation& record_id) {
  if (!finish_work(Session::Ending::other)) return;
  Session& conn = **lease_;
  bool is_committing = false;
  try {
    const auto run = [&](const std::string& sql) {
      return conn.run(closing_sql(Session::Ending::other) + sql);
    };
    sql::RecordRows rows(run, dialect, server_.records()->table());
    if (!rows.add({record_id, record::kind::one_phase, {}, record::state::committed, {}}))
      throw failures::deadline_passed(record_id, "be committed");
    is_committing = true;
    conn.run_replicated("commit");
  } catch (const error&) {
    lease_.reset();
    throw;
  } catch (const std::exception& cause) {
    const sql::error_info info = close_session(cause);
    if (!is_outcome_unknown(info) && is_predicted_) throw_prepare_error(info);
    if (!is_outcome_unknown(info)) throw prepare_error(id_, info);
    if (!is_committing) throw failures::connection_lost(id_, info.message);
    return resolve_one_phase(record_id, info.message);
  }
  release_connection();
}

void XaBranch::resolve_one_phase(const preparation& record_id, const std::string& problem) {
  const auto until = std::chrono::steady_clock::now() + server_.config().in_doubt_timeout;
  const outcome result = record::resolve_one_phase(*server_.records(), record_id, until);
  if (result == outcome::unknown) throw failures::one_phase_in_doubt(record_id, problem);
  if (result == outcome::rolled_back) throw failures::connection_lost(id_, problem);
}

void XaBranch::throw_prepare_error(const sql::error_info& cause) const {
  if (cause.message.find(Session::transaction_ended) != std::string::npos)
    throw failures::ended_by_application(id_);
  if (is_mispredicted(cause))
    throw failures::prepare_failed.retryable_if(true)(
        id_, cause.message + " (the branch was expected to write; a retry checks whether it is read-only)");
  if (cause.sqlstate == "55000" && cause.message.find("session-level") == std::string::npos)
    throw failures::prepare_disabled(id_);
  if (cause.sqlstate == "0A000" || cause.sqlstate == "55000")
    throw failures::cannot_be_prepared(id_, cause.message, remedy_for(cause.message));
  if (cause.sqlstate == "53200") throw failures::too_many_prepared(id_, cause.message);
  throw prepare_error(id_, cause);
}

void XaBranch::commit() {
  if (state_ == State::finished) return;
  if (state_ != State::prepared) throw failures::phase_two_failed(id_, "committing", "it is not prepared");
  server_.finish(true, id_, &origin_, has_sync_standby_);
  state_ = State::finished;
}

void XaBranch::rollback() {
  if (state_ == State::finished) return;
  if (state_ == State::active) {
    state_ = State::finished;
    rollback_and_release(*lease_);
    return lease_.reset();
  }
  server_.finish(false, id_, &origin_);
  state_ = State::finished;
}

}  // namespace vow::postgres

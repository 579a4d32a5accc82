// Emulates PREPARE TRANSACTION, which SQLite lacks.
//
// A vote promises that the branch can still commit or roll back after a crash. An open SQLite transaction
// cannot keep that promise: the process votes and dies, SQLite discards the work, and the other databases
// commit. Committing the work before the vote is no better, because readers would see changes that may be
// rolled back.
//
// The work therefore runs under a savepoint. The prepare captures the resulting rows, rolls back to the
// savepoint, and commits only those row images, into vow_branch. Any process can later apply or discard them
// (phase_two.h). The images are valid only while the rows that the work has read and written are unchanged,
// so triggers reject all other writes until the branch has finished (guard_triggers.h).
#include "participant-sdk/cpp/databases/sqlite/xa/xa_branch.h"

#include <utility>

#include "participant-sdk/cpp/databases/sqlite/errors.h"
#include "participant-sdk/cpp/databases/sqlite/xa/guard_triggers.h"
#include "participant-sdk/cpp/databases/sqlite/xa/phase_two.h"
#include "participant-sdk/cpp/databases/sqlite/xa/row_images.h"

namespace vow::sqlite {

XaBranch::XaBranch(Database& db, preparation id, Database::Clock::time_point until,
                   const std::stop_token& stop)
    : db_(db), id_(std::move(id)) {
  transaction_.emplace(db_, until, id_.xid, [&](Engine& conn) { return try_start(conn); }, &writes_, stop);
}

bool XaBranch::access_row(const row_request& request) {
  const bool only_writes = request.operation == row_request::kind::advance || request.is_message();
  holds_locks_ = holds_locks_ || !only_writes;
  return db_.execute_row_request(request);
}

void XaBranch::begin_call() { run_savepoint_sql("SAVEPOINT vow_call"); }

// The write set keeps the keys of a reverted call. That is harmless, because their rows are then unchanged.
void XaBranch::end_call(bool keep) {
  if (!keep) run_savepoint_sql("ROLLBACK TO vow_call");
  run_savepoint_sql("RELEASE vow_call");
}

void XaBranch::run_savepoint_sql(std::string_view sql) {
  if (api->get_autocommit(connection()) != 0) throw failures::rolled_back_by_sqlite(id_.xid, db_.path());
  try {
    db_.as_adapter([&] {
      reset_statements(connection());
      Statement(transaction_->cached(), sql).run();
    });
  } catch (const EngineError& cause) {
    throw failures::prepare_failed(id_, db_.path(), cause.what());
  }
}

std::string XaBranch::try_start(Engine& conn) const {
  records::create_table(conn);
  check_record(conn);
  if (const auto found = records::holder(conn)) {
    if (found->id.xid == id_.xid) throw sdk::self_deadlock(id_.xid, db_.path());
    return records::describe_holder(found->id);
  }

  Statement(conn, "SAVEPOINT vow_work").run();
  return {};
}

// Ensures that the work runs only once, even if the request is duplicated.
void XaBranch::check_record(Engine& conn) const {
  const auto found = records::find(conn, id_);
  if (found && found->state == record::state::prepared) {
    throw already_prepared(failures::duplicate_prepared(found->id, db_.path()).info(), found->id);
  }
  if (found && found->state == record::state::cancelled) throw failures::cancelled_before(id_, db_.path());
  if (found) throw sdk::already_committed(id_);
  if (records::is_past_deadline(conn, id_.xid)) throw sdk::database_deadline_passed(id_, "begin");
}

// Runs `step`, and releases the connection even if it throws.
void XaBranch::run_final_step(const std::function<void(Engine& conn)>& step) {
  const ScopeExit cleanup([&] { transaction_.reset(); });
  try {
    db_.as_adapter([&] { step(transaction_->cached()); });
  } catch (const vow::error&) {
    throw;
  } catch (const std::exception& cause) {
    throw failures::prepare_failed(id_, db_.path(), cause.what());
  }
}

prepare_result XaBranch::prepare() {
  auto result = prepare_result::read_only;
  run_final_step([&](Engine& conn) { result = store_images(conn); });
  is_prepared_ = result == prepare_result::prepared;
  return result;
}

// Commits the work and its vow_branch row in one ordinary SQLite transaction.
void XaBranch::commit_one_phase(const preparation& record_id) {
  run_final_step([&](Engine& conn) { commit_locally(conn, record_id); });
}

void XaBranch::commit_locally(Engine& conn, const preparation& record_id) {
  transaction_->finish_work(id_.xid);
  if (writes_.recorded_keys().empty()) return;

  const bool is_added =
      records::add(conn, {record_id, record::kind::one_phase, {}, record::state::committed, {}});
  if (!is_added) throw sdk::database_deadline_passed(record_id, "be committed");
  const auto commit_error = transaction_->commit();
  if (commit_error) throw failures::one_phase_in_doubt(record_id, *commit_error);
}

// A branch that modified nothing votes read-only, after which other transactions may overwrite the rows that
// it read. If it requested a lock, it is prepared like any other branch and holds the database.
prepare_result XaBranch::store_images(Engine& conn) {
  transaction_->finish_work(id_.xid);

  // Capture the rows as the work has left them, then roll the work back.
  RowImages images = keeping::capture(conn, db_.schema(), writes_.recorded_keys());
  Statement(conn, "ROLLBACK TO vow_work").run();
  Statement(conn, "RELEASE vow_work").run();
  keeping::record_before_state(conn, db_.schema(), images);
  if (!holds_locks_ && images.tables.empty() && images.sequences.empty()) return prepare_result::read_only;

  // The commit of the row and the guard triggers makes the branch prepared.
  const record::row prepared{.id = id_,
                             .kind = record::kind::xa,
                             .action = {},
                             .state = record::state::prepared,
                             .payload = images.encode(),
                             .ignore_deadline = true};
  if (!records::add(conn, prepared)) throw std::runtime_error("cannot insert the branch into vow_branch");
  guards::create_missing(conn, db_.schema());
  Statement(conn, "COMMIT").run();

  db_.queue().set_holder(records::describe_holder(id_));
  return prepare_result::prepared;
}

void XaBranch::commit() { commit_prepared(db_, id_); }

void XaBranch::rollback() {
  if (is_prepared_) rollback_prepared(db_, id_);
  transaction_.reset();
}

}  // namespace vow::sqlite

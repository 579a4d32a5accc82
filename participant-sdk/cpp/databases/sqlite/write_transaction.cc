#include "participant-sdk/cpp/databases/sqlite/write_transaction.h"

#include <algorithm>
#include <cstdint>

#include "participant-sdk/cpp/databases/sqlite/errors.h"

namespace vow::sqlite {
namespace {

// SQLite's busy wait cannot be interrupted, so it is done in slices of this length.
constexpr std::int64_t busy_slice_ms = 20;

}  // namespace

WriteTransaction::WriteTransaction(Database& db, Clock::time_point until, const std::string& xid,
                                   const HolderCheck& check_holder, WriteSet* writes,
                                   const std::stop_token& stop)
    : db_(db) {
  until = std::min(until, Clock::now() + db.config().lock_timeout);
  ConnectionQueue::Ticket place(db.queue());

  // Take the connection and try to begin, until nothing else holds the database. The ticket keeps this
  // transaction's place in the queue across the attempts.
  for (;;) {
    lease_ = std::make_unique<Database::Lease>(db, place, until, xid, stop);
    std::string holder;
    try {
      holder = db.as_adapter([&] { return try_begin(until, check_holder); });
    } catch (const EngineError& cause) {
      if (!cause.is_busy()) {
        rollback();
        throw failures::prepare_failed(xid, db.path(), cause.what());
      }
      holder = "another process that is writing to it";
    } catch (...) {
      rollback();
      throw;
    }

    // If the database is held, give up the connection before waiting. Phase two of the holding branch needs
    // it, so keeping it would block both.
    db.queue().set_holder(holder);
    if (holder.empty()) break;
    rollback();
  }

  db.begin_work(xid, writes);
}

WriteTransaction::~WriteTransaction() { rollback(); }

std::string WriteTransaction::try_begin(Clock::time_point until, const HolderCheck& check_holder) {
  reset_statements(connection());
  const auto remaining = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now());
  api->busy_timeout(connection(),
                    static_cast<int>(std::clamp<std::int64_t>(remaining.count(), 0, busy_slice_ms)));
  Statement begin(cached(), "BEGIN IMMEDIATE");
  const int result = begin.try_run();
  api->busy_timeout(connection(), static_cast<int>(db_.config().lock_timeout.count()));
  if (result != SQLITE_DONE) throw EngineError(connection(), result);

  db_.schema().refresh(cached());  // before the callback can create vow_branch
  return check_holder(cached());
}

// Checks deferred foreign keys, because prepare rolls back the work before SQLite would check them.
void WriteTransaction::finish_work(const std::string& xid) const {
  reset_statements(connection());
  db_.check_hooks(xid);
  if (api->get_autocommit(connection()) != 0) throw failures::rolled_back_by_sqlite(xid, db_.path());

  int violations = 0;
  int highest = 0;
  api->db_status(connection(), SQLITE_DBSTATUS_DEFERRED_FKS, &violations, &highest, 0);
  if (violations != 0) throw failures::dangling_keys(xid, db_.path());
}

std::optional<std::string> WriteTransaction::commit() const {
  const int result = api->exec(connection(), "COMMIT", nullptr, nullptr, nullptr);
  if (result == SQLITE_OK) return std::nullopt;
  const EngineError cause(connection(), result);
  if (api->get_autocommit(connection()) == 0) throw cause;
  return db_.path() + ": " + cause.what();
}

void WriteTransaction::rollback() noexcept {
  if (!lease_) return;
  if (!db_.is_owner_process()) {
    (void)lease_.release();  // A forked child leaks the lease, and leaves its parent's transaction alone.
    return;
  }

  db_.as_adapter([&] {
    reset_statements(connection());
    if (api->get_autocommit(connection()) == 0) {
      api->exec(connection(), "ROLLBACK", nullptr, nullptr, nullptr);
    }
  });
  lease_.reset();
}

}  // namespace vow::sqlite

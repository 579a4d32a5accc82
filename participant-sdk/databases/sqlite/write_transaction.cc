#include "participant-sdk/databases/sqlite/write_transaction.h"

#include <algorithm>
#include <cstdint>

#include "participant-sdk/databases/sqlite/errors.h"

namespace vow::sqlite {
namespace {

// SQLite's busy wait cannot be interrupted, so it is done in slices of this length.
constexpr std::int64_t at_once_ms = 20;

}  // namespace

writing::writing(database& in, clock::time_point until, const std::string& xid, const look& first,
                 touched* noting, const std::stop_token& stop)
    : in_(in) {
  until = std::min(until, clock::now() + in.how().wait_max);
  line::place place(in.waiting());
  for (;;) {
    turn_ = std::make_unique<database::turn>(in, place, until, xid, stop);
    std::string holder;
    try {
      holder = in.as_vow([&] { return try_to_begin(until, first); });
    } catch (const engine_error& why) {
      if (!why.is_busy()) {
        undo();
        throw failures::not_prepared(xid, in.path(), why.what());
      }
      holder = "another process that is writing to it";
    } catch (...) {
      undo();
      throw;
    }
    in.waiting().is_held(holder);
    if (holder.empty()) break;
    undo();  // phase two of that branch needs the connection
  }
  in.begin_work(xid, noting);
}

writing::~writing() { undo(); }

std::string writing::try_to_begin(clock::time_point until, const look& first) {
  reset_statements(connection());
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - clock::now());
  api->busy_timeout(connection(), static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, at_once_ms)));
  statement begin(on(), "BEGIN IMMEDIATE");
  const int result = begin.try_run();
  api->busy_timeout(connection(), static_cast<int>(in_.how().wait_max.count()));
  if (result != SQLITE_DONE) throw engine_error(connection(), result);
  if (in_.wants_fence_table) {
    execute(connection(),
            "CREATE TABLE IF NOT EXISTS main.vow_fence(name TEXT PRIMARY KEY NOT NULL, token INTEGER NOT "
            "NULL); COMMIT");
    in_.wants_fence_table = false;
    return try_to_begin(until, first);
  }
  in_.known().refresh(on());  // before the callback can create vow_branch
  return first(on());
}

// Checks deferred foreign keys, because prepare rolls back the work before SQLite would check them.
void writing::finish_work(const std::string& xid) const {
  reset_statements(connection());
  in_.check_hooks(xid);
  if (api->get_autocommit(connection()) != 0) throw failures::rolled_back_by_sqlite(xid, in_.path());
  int violations = 0;
  int highest = 0;
  api->db_status(connection(), SQLITE_DBSTATUS_DEFERRED_FKS, &violations, &highest, 0);
  if (violations != 0) throw failures::dangling_keys(xid, in_.path());
}

std::optional<std::string> writing::commit() const {
  const int result = api->exec(connection(), "COMMIT", nullptr, nullptr, nullptr);
  if (result == SQLITE_OK) return std::nullopt;
  const engine_error why(connection(), result);
  if (api->get_autocommit(connection()) == 0) throw why;
  return in_.path() + ": " + why.what();
}

void writing::undo() noexcept {
  if (!turn_) return;
  if (!in_.is_of_this_process()) return (void)turn_.release();
  in_.as_vow([&] {
    reset_statements(connection());
    if (api->get_autocommit(connection()) == 0) {
      api->exec(connection(), "ROLLBACK", nullptr, nullptr, nullptr);
    }
  });
  turn_.reset();
}

}  // namespace vow::sqlite
